// Writes the type declarations of a package. Those of a file follow from that file alone (`isolatedDeclarations`), so no compiler runs.
//
// There is one copy, for CommonJS. The types for `import` only re-export it, so each type has one identity:
//
//   client.d.mts -> client.d.ts -> client/src/index.d.ts -> protocol/src/...

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isolatedDeclarationSync } from 'rolldown/experimental'
import { sourcePath } from './bundle.ts'

/** For programs without the types of Node or of browsers, and with libraries older than `using`. */
const PRELUDE = `/// <reference lib="esnext.disposable" />
declare global {
  interface AbortSignal {}
  interface URL {}
  interface URLSearchParams {}
}
`

/** The import of one of our own modules, in a line that is no comment. */
const OWN_IMPORT = /(?<!^\s*\/?\*.*)(\bfrom |\bimport\(|\bimport )["']((?:\.|@tskeeper\/)[^"']+)["']/gm

/** `entries` has the sources below `packages/`, by the names of their output files. */
export function writeDeclarations(entries: Readonly<Record<string, string>>, directory: string): void {
  const placeOf = (source: string): string => join(directory, relative(sourcePath(''), source)).replace(/\.ts$/, '.d.ts')
  // The loop adds the imports of each file to this set, and so visits them, too.
  const sources = new Set(Object.values(entries).map(sourcePath))
  for (const source of sources) {
    const folder = dirname(placeOf(source))
    const text = declarationsOf(source).replace(OWN_IMPORT, (_, keyword: string, specifier: string) => {
      const imported = resolveImport(specifier, source)
      sources.add(imported)
      return `${keyword}'${specifierOf(placeOf(imported), folder)}'`
    })
    mkdirSync(folder, { recursive: true })
    writeFileSync(placeOf(source), text)
  }
  for (const [name, source] of Object.entries(entries)) {
    const specifier = specifierOf(placeOf(sourcePath(source)), directory)
    writeFileSync(join(directory, `${name}.d.ts`), `${PRELUDE}export * from '${specifier}'\n`)
    writeFileSync(join(directory, `${name}.d.mts`), `export * from './${name}.js'\n`)
  }
  writeFileSync(join(directory, 'package.json'), '{ "type": "commonjs" }\n')
}

export function declarationsOf(source: string): string {
  const { code, errors } = isolatedDeclarationSync(source, readFileSync(source, 'utf8'), { stripInternal: true })
  if (errors.length > 0) throw new Error(`${source} has no declarations: ${errors.map(({ message }) => message).join('\n')}`)
  return code
}

export function resolveImport(specifier: string, importer: string): string {
  return specifier.startsWith('.') ? resolve(dirname(importer), specifier) : fileURLToPath(import.meta.resolve(specifier))
}

/** The specifier with which a module in `folder` imports these declarations. */
function specifierOf(declarations: string, folder: string): string {
  const path = relative(folder, declarations).replaceAll('\\', '/')
  return `./${path.replace(/\.d\.ts$/, '.js')}`
}
