// Checks the allowed imports of packages and folders. The linter checks the boundaries between packages; these tests check the
// order of the folders, and rules that users rely on.

import { readdirSync, readFileSync } from 'node:fs'
import { join, posix, relative, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const RECIPES = fileURLToPath(new URL('../../packages/recipes/', import.meta.url))
const SOURCES = join(RECIPES, 'src')
/** Matches the end of an import or export at the start of a line, or a call of import. */
const IMPORT = /(?:^(?:import|export|\})(?:[^'"\n]*\bfrom)?|\bimport\()\s*['"]([^'"\n]+)['"]/gm

interface Import {
  readonly file: string
  readonly specifier: string
}

function importsBelow(directory: string): Import[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.tsx?$/.test(file))
    .map((file) => file.replaceAll(sep, '/'))
    .flatMap((file) =>
      [...readFileSync(join(directory, file), 'utf8').matchAll(IMPORT)].map(([, specifier = '']) => ({ file, specifier })),
    )
}

/** Whether an import is neither the client, the protocol nor a file of the recipes. */
function isForeign({ file, specifier }: Import): boolean {
  if (/^@tskeeper\/(client|protocol)(\/|$)/.test(specifier)) return false
  return !specifier.startsWith('.') || relative(SOURCES, resolve(SOURCES, file, '..', specifier)).startsWith('..')
}

test('recipes are built on the client and the protocol, and on nothing else', () => {
  const imports = importsBelow(SOURCES)
  expect(imports.filter(({ specifier }) => specifier === '@tskeeper/client').length).toBeGreaterThan(20)
  expect(imports.filter(isForeign)).toEqual([])
  const manifest = JSON.parse(readFileSync(join(RECIPES, 'package.json'), 'utf8')) as { readonly dependencies: object }
  expect(Object.keys(manifest.dependencies)).toEqual(['@tskeeper/client', '@tskeeper/protocol'])
})

test("an import of the server, of Node or of another package's file is noticed", () => {
  const inLock = (specifier: string): boolean => isForeign({ file: 'lock/lock.ts', specifier })
  expect(['@tskeeper/server', '@tskeeper/core', '../../../client/src/stat.ts', 'node:fs'].map(inLock)).toEqual(
    Array.from({ length: 4 }, () => true),
  )
  expect(['@tskeeper/client', '../line/place.ts', './lease.ts'].some(inLock)).toBe(false)
})

/** Reads the folder tables of ARCHITECTURE.md. Each lists the folders of one package from the highest layer to the lowest. */
function documentedLayers(): [name: string, layers: string[]][] {
  const page = readFileSync(new URL('../../ARCHITECTURE.md', import.meta.url), 'utf8')
  return [...page.matchAll(/^\| `packages\/(\w+)\/src\/` \|.*\n((?:\|.*\n)+)/gm)].map(([, name = '', rows = '']) => [
    name,
    [...rows.matchAll(/^\| `([\w-]+)` \|/gm)].map(([, folder = '']) => folder),
  ])
}

test('ARCHITECTURE.md has the folder tables of the layered packages', () => {
  expect(documentedLayers().map(([name]) => name)).toEqual(['cli', 'recipes', 'client', 'server', 'storage', 'core'])
})

/** In these packages, the files outside the folders are shared, except for those listed, which are above all folders. */
const TOP_FILES: Readonly<Record<string, readonly string[]>> = {
  client: ['index.ts', 'portable.ts', 'zookeeper.ts', 'install-recipe-hooks.ts'],
  recipes: ['index.ts'],
}

/** Without `topFiles`, all files outside the folders are above them. */
function upwardImports(imports: readonly Import[], layers: readonly string[], topFiles?: readonly string[]): string[] {
  const order = ['.', ...layers]
  const layerOf = (file: string): number => order.indexOf(file.includes('/') ? file.slice(0, file.indexOf('/')) : '.')
  return imports
    .filter(({ specifier }) => specifier.startsWith('.'))
    .map(({ file, specifier }) => ({ file, imported: posix.join(file, '..', specifier) }))
    .filter(({ imported }) => imported.includes('/') || (topFiles?.includes(imported) ?? true))
    .filter(({ file, imported }) => layerOf(imported) < layerOf(file))
    .map(({ file, imported }) => `${file} imports ${imported}`)
}

test.each(documentedLayers())('each folder of %s imports only from the folders below it in ARCHITECTURE.md', (name, layers) => {
  const sources = fileURLToPath(new URL(`../../packages/${name}/src/`, import.meta.url))
  const folders = readdirSync(sources, { withFileTypes: true }).filter((entry) => entry.isDirectory())
  expect(folders.map((entry) => entry.name).sort()).toEqual([...layers].sort())
  expect(upwardImports(importsBelow(sources), layers, TOP_FILES[name])).toEqual([])
})

test('an import from a higher folder is noticed, and one from a file above all folders', () => {
  const imports = [
    { file: 'tree/a.ts', specifier: '../txn/b.ts' },
    { file: 'txn/b.ts', specifier: '../tree/a.ts' },
    { file: 'txn/b.ts', specifier: './c.ts' },
    { file: 'tree/a.ts', specifier: '../index.ts' },
    { file: 'index.ts', specifier: './tree/a.ts' },
  ]
  expect(upwardImports(imports, ['txn', 'tree'])).toEqual(['tree/a.ts imports txn/b.ts', 'tree/a.ts imports index.ts'])
  expect(upwardImports(imports, ['txn', 'tree'], ['index.ts'])).toHaveLength(2)
  expect(upwardImports(imports, ['txn', 'tree'], [])).toEqual(['tree/a.ts imports txn/b.ts'])
})

test("an ensemble member's folders share code only through sync/ and link/", () => {
  const sources = fileURLToPath(new URL('../../packages/server/src/ensemble/', import.meta.url))
  const edges = importsBelow(sources).flatMap(({ file, specifier }) => {
    const imported = /^\.\.\/([\w-]+)\//.exec(specifier)?.[1]
    const folder = posix.dirname(file)
    return folder === '.' || imported === undefined || imported === 'link' ? [] : `${folder} imports ${imported}`
  })
  expect([...new Set(edges)].sort()).toEqual(['leader imports sync', 'learner imports sync'])
})

/** Programs hold and log objects of these packages. Members with `#` do not appear in logs, so passwords stay out of them. */
const HIDING_PACKAGES = ['client', 'recipes', 'testing']

test('members are hidden with # where programs hold the objects, and marked private everywhere else', () => {
  const packages = fileURLToPath(new URL('../../packages/', import.meta.url))
  const offenders = readdirSync(packages).flatMap((name) => {
    if (name.startsWith('.')) return []
    const other = HIDING_PACKAGES.includes(name)
      ? /^\s+private (?!constructor)/m
      : /^\s+(?:static |readonly |async |get |set |\*)*#[a-z]/m
    const sources = join(packages, name, 'src')
    return readdirSync(sources, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts') && other.test(readFileSync(join(sources, file), 'utf8')))
      .map((file) => `${name}/src/${file}`)
  })
  expect(offenders).toEqual([])
})
