// Keeps the build current for everything that launches the program, so that a contributor never has to build by hand.

import { execFileSync } from 'node:child_process'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const BUILT_PACKAGES = 'cli client console core history kerberos opentelemetry protocol recipes server storage testing'.split(' ')
const INPUT_FOLDERS = [...BUILT_PACKAGES.map((name) => `packages/${name}/src`), 'packages/cli/bin', 'scripts/build']
const INPUT_FILES = ['conf/zoo_sample.cfg', 'package-lock.json', 'scripts/build.ts']

/** The build writes this file last, and gives it the time at which it began. */
export const STAMP: string = join(ROOT, 'dist/.built')

/** Leaves a current build alone, because another suite may be using it. */
export function buildIfStale(): void {
  if (isStale()) execFileSync(process.execPath, ['scripts/build.ts'], { cwd: ROOT, stdio: ['ignore', 2, 2] })
}

/** Folders count, too, because their times show a deleted file. */
function isStale(): boolean {
  const changedMs = (path: string): number => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
  const below = (folder: string): string[] => readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
  const inputs = INPUT_FOLDERS.flatMap((folder) => [folder, ...below(folder).map((name) => join(folder, name))])
  const builtMs = changedMs(STAMP)
  return [...inputs, ...INPUT_FILES].some((path) => changedMs(join(ROOT, path)) > builtMs)
}

if (import.meta.main) buildIfStale()
