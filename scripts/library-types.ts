// Copies a library's type declarations, including those that it imports from our other packages, so that the package is
// self-contained. There is one copy, for CommonJS. The types for `import` only re-export it, so each type has one identity:
//
//   index.d.mts -> index.d.ts -> types/client/index.d.ts -> types/protocol/...

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { resolveExport } from './install/package-exports.mjs'

const PACKAGES = fileURLToPath(new URL('../packages', import.meta.url))

/** For programs without the types of Node or of browsers, and with libraries older than `using`. */
const PRELUDE = `/// <reference lib="esnext.disposable" />
declare global {
  interface AbortSignal {}
  interface URL {}
  interface URLSearchParams {}
}
`

const SPECIFIER = /(\bfrom |\bimport\(|\bimport )(['"])((?:\.|@tskeeper\/)[^'"]+)\2/g
const COMMENT_LINE = /^\s*(?:\/\*\*|\*)/

/**
 * A `#private` line makes a class incompatible with the same class in another copy, so it is removed. A project can have two
 * copies, such as `tskeeper` and `@tskeeper/client`, and the recipes of one must accept the client of the other.
 */
const PRIVATE_MARK = /^ *#private;\r?\n/gm

/**
 * Writes the types of a package's entry points into the directory. The client's types are not copied: `client` is the package
 * name or absolute path under which they are imported.
 */
export function writeTypes(packageName: string, entries: readonly string[], directory: string, client: string): void {
  const placeOf = (file: string): string => join(directory, 'types', relative(PACKAGES, file).replace(/[\\/]dist(?=[\\/])/, ''))
  // A worklist: the second loop adds each file's imports and then visits them.
  const files = new Set<string>()
  for (const entry of entries) {
    const file = join(PACKAGES, packageName, 'dist', `${entry}.d.ts`)
    files.add(file)
    writeFileSync(join(directory, `${entry}.d.ts`), `${PRELUDE}export * from '${specifierOf(placeOf(file), directory)}'\n`)
    writeFileSync(join(directory, `${entry}.d.mts`), `export * from './${entry}.js'\n`)
  }
  for (const file of files) {
    const folder = dirname(placeOf(file))
    const copied = (specifier: string): string => {
      if (specifier === '@tskeeper/client') return specifierOf(client, folder)
      const named = typesOf(specifier, file)
      files.add(named)
      return specifierOf(placeOf(named), folder)
    }
    const lines = readFileSync(file, 'utf8')
      .replace(PRIVATE_MARK, '')
      .split('\n')
      .map((line) =>
        COMMENT_LINE.test(line)
          ? line
          : line.replace(SPECIFIER, (_, before: string, _quote, specifier: string) => `${before}'${copied(specifier)}'`),
      )
    mkdirSync(folder, { recursive: true })
    writeFileSync(placeOf(file), lines.join('\n'))
  }
}

/** The import specifier of `target` from a module in `folder`. A package name is returned unchanged. */
export function specifierOf(target: string, folder: string): string {
  if (target.startsWith('@')) return target
  const path = relative(folder, target)
    .replaceAll('\\', '/')
    .replace(/\.d\.ts$/, '.js')
  return path.startsWith('.') ? path : `./${path}`
}

/** Finds the compiler's declarations that an import in `file` names. */
function typesOf(specifier: string, file: string): string {
  if (specifier.startsWith('.')) return resolve(dirname(file), specifier).replace(/\.[jt]s$/, '.d.ts')
  return resolveExport(specifier, 'types')
}
