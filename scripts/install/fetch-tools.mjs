// Runs `build-program.mjs` in a temporary copy of the sources, into which npm installs what the build needs. So no project gets
// these packages as dependencies. npm usually has them in its cache, from the installation.

import { execFileSync, execSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** The bundler and the program's third-party packages, with their versions. */
export function neededPackages() {
  const read = (folder) => JSON.parse(readFileSync(join(ROOT, folder, 'package.json'), 'utf8'))
  const contained = ['packages/cli', 'packages/console', 'packages/server', 'packages/storage']
    .map(read)
    .flatMap(({ dependencies, devDependencies }) => Object.entries({ ...dependencies, ...devDependencies }))
    .filter(([name]) => !name.startsWith('@tskeeper/'))
  return { esbuild: read('.').devDependencies.esbuild, ...Object.fromEntries(contained) }
}

export function buildWithFetchedTools(directory) {
  const copy = mkdtempSync(join(tmpdir(), 'tskeeper-build-'))
  try {
    for (const folder of ['conf', 'packages', 'scripts']) cpSync(join(ROOT, folder), join(copy, folder), { recursive: true })
    writeFileSync(join(copy, 'package.json'), JSON.stringify({ private: true, type: 'module', dependencies: neededPackages() }))
    // esbuild's program is an optional dependency.
    execSync('npm install --no-global --ignore-scripts --include=optional --prefer-offline --no-audit', {
      cwd: copy,
      stdio: 'pipe',
    })
    // In a process of its own, because Windows cannot remove esbuild's program while it runs.
    const builder = pathToFileURL(join(copy, 'scripts/install/build-program.mjs')).href
    const program = 'import(process.argv[1]).then(({ buildProgram }) => buildProgram(process.argv[2]))'
    execFileSync(process.execPath, ['--eval', program, builder, directory], { stdio: 'pipe' })
  } finally {
    rmSync(copy, { recursive: true, force: true, maxRetries: 5 })
  }
}
