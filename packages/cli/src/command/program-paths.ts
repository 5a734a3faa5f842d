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

/** An ancestor directory of this module. Null for a single executable, which can be installed anywhere. */
export function moduleAncestorDirectory(levels: number): string | null {
  return isExecutable() ? null : fileURLToPath(new URL('../'.repeat(levels), import.meta.url))
}

/** The directory of the manual. Null for `@tskeeper/cli`, the single file and the executable, which come without it. */
export function manualDirectory(): string | null {
  // The root of the installation is one level up in the archive, and four in the sources and the npm package.
  const roots = [1, 4].flatMap((levels) => moduleAncestorDirectory(levels) ?? [])
  return roots.map((root) => join(root, 'docs')).find((docs) => existsSync(join(docs, 'using', 'divergence.md'))) ?? null
}

/** The entry file of the bundle. A single-file build, recognized by its `.mjs` extension, is its own entry. */
function programFile(): string {
  const self = fileURLToPath(import.meta.url)
  return self.endsWith('.mjs') ? self : fileURLToPath(new URL('../bundle/main.js', import.meta.url))
}
