/**
 * Compiles the packages before the tests, because the tests run the compiled code. In watch mode it compiles again before each
 * run.
 */
import { spawnSync } from 'node:child_process'
import { readdirSync, statSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { TestProject } from 'vitest/node'

const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url))

export default function setup(project: TestProject): void {
  compile()
  project.onTestsRerun(compile)
}

function compile(): void {
  runNode('node_modules/typescript/bin/tsc', '-b')
  if (areBundlesOld()) runNode('--import', 'tsx', 'scripts/bundle.ts')
}

/** The compiler does not make bundles. Other packages import those of client and recipes, and I/O threads and server processes run one of the server. */
function areBundlesOld(): boolean {
  const changedMs = (path: string): number => statSync(`${REPOSITORY}packages/${path}`, { throwIfNoEntry: false })?.mtimeMs ?? 0
  const bundledMs = changedMs('recipes/dist/commonjs/index.mjs')
  return ['client/src', 'protocol/src', 'recipes/src', 'core/src', 'storage/src', 'server/src', 'cli/src'].some((folder) =>
    readdirSync(`${REPOSITORY}packages/${folder}`, { recursive: true, encoding: 'utf8' }).some(
      (name) => changedMs(`${folder}/${name}`) > bundledMs,
    ),
  )
}

function runNode(...words: string[]): void {
  const { status, error } = spawnSync(process.execPath, words, { cwd: REPOSITORY, stdio: 'inherit' })
  if (status !== 0) throw new Error(`the packages do not compile: ${error?.message ?? 'see above'}`)
}
