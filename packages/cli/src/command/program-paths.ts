// Finds the command line that starts this program again, as a background server or as a member of a local ensemble. The program
// can be a bundle of several files, a single file, or an executable that includes Node.

import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** Whether this program is a single executable application (`node --build-sea`). */
function isExecutable(): boolean {
  // Bun and Deno may lack this module.
  const sea = process.getBuiltinModule('node:sea') as { isSea(): boolean } | undefined
  return sea?.isSea() ?? false
}

/** The arguments between `process.execPath` and this program's own arguments. */
export function relaunchArguments(nodeFlags: readonly string[]): readonly string[] {
  if (!isExecutable()) return [...nodeFlags, programFile()]
  return nodeFlags.length === 0 ? [] : [`--node-options=${nodeFlags.join(' ')}`]
}

/** The directory of the program's files. */
export function programDirectory(): string {
  return dirname(isExecutable() ? process.execPath : programFile())
}

/** The directory of the manual. Null for the single file and the executable, which come without it. */
export function manualDirectory(): string | null {
  // The program is in `bundle` in the archive, and in `dist/bundle` in a checkout or the npm package.
  const candidates = ['..', '../..'].map((root) => join(programDirectory(), root, 'docs'))
  return candidates.find((docs) => existsSync(join(docs, 'using', 'divergence.md'))) ?? null
}

/** The entry file of the bundle. A single-file build is its own entry, and the sources use the checkout's build. */
function programFile(): string {
  const self = fileURLToPath(import.meta.url)
  if (self.endsWith('.mjs')) return self
  return fileURLToPath(new URL(self.endsWith('.ts') ? '../../../../dist/bundle/main.js' : './main.js', import.meta.url))
}
