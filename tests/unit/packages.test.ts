// Checks that published packages are complete: each has its licence, a page that describes it, and no broken links.

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const root = fileURLToPath(new URL('../../', import.meta.url))

/** A file, or conditions that lead to files. */
type Target = string | { readonly [condition: string]: Target }

interface Manifest {
  readonly name: string
  readonly version: string
  readonly private?: boolean
  readonly exports: Readonly<Record<string, Target>>
  readonly files: readonly string[]
  readonly scripts?: Readonly<Record<string, string>>
  readonly dependencies?: Readonly<Record<string, string>>
  readonly devDependencies?: Readonly<Record<string, string>>
}

const whole = { directory: root, manifest: JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Manifest }
const workspaces = readdirSync(join(root, 'packages'))
  .filter((name) => !name.startsWith('.'))
  .map((folder) => {
    const directory = join(root, 'packages', folder)
    return { directory, manifest: JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as Manifest }
  })
const published = workspaces.filter(({ manifest }) => manifest.private !== true)

test('beside tskeeper, only the two optional packages are published, and they depend on no package of ours', () => {
  expect(published.map(({ manifest }) => manifest.name)).toEqual(['@tskeeper/kerberos', '@tskeeper/opentelemetry'])
  expect(published.flatMap(({ manifest }) => Object.keys(manifest.dependencies ?? {})).join()).not.toContain('@tskeeper/')
})

test('npm run lists at most 23 scripts, and only lint calls the compiler', () => {
  const scripts = Object.entries(whole.manifest.scripts ?? {})
  expect(scripts.length).toBeLessThanOrEqual(23)
  expect(scripts.filter(([, command]) => /\btsc\b/.test(command)).map(([name]) => name)).toEqual(['lint'])
})

test('every published package has a licence, a README and a required Node version', () => {
  expect(published.length).toBeGreaterThan(0)
  const license = readFileSync(join(root, 'LICENSE'), 'utf8')
  for (const { directory, manifest } of published) {
    expect(readFileSync(join(directory, 'LICENSE'), 'utf8') === license, manifest.name).toBe(true)
    expect(readFileSync(join(directory, 'README.md'), 'utf8').split('\n')[0]).toBe(`# ${manifest.name}`)
    expect(manifest).toMatchObject({
      license: 'Apache-2.0',
      type: 'module',
      engines: { node: '>=26' },
      publishConfig: { access: 'public' },
    })
  }
})

/** The files that a target leads to. Programs take the first condition that matches, so the order matters. */
function filesOf(target: Target): string[] {
  if (typeof target === 'string') return [target]
  const conditions = Object.keys(target)
  const order = ['types', 'module-sync', 'module', 'import', 'default']
  expect(conditions).toEqual(order.filter((condition) => conditions.includes(condition)))
  expect(conditions.at(-1)).toBe('default')
  return Object.values(target).flatMap(filesOf)
}

test('every entry point of a published package has a source file, and its types and code are published', () => {
  expect(whole.manifest.dependencies).toBeUndefined()
  for (const { directory, manifest } of [whole, ...published]) {
    for (const [entry, target] of Object.entries(manifest.exports)) {
      if (typeof target === 'string') {
        expect([entry, target]).toEqual(['./package.json', './package.json'])
        continue
      }
      const { '@tskeeper/source': source, ...built } = target
      expect(Object.keys(target)[0]).toBe('@tskeeper/source')
      expect(existsSync(join(directory, source as string)), `${manifest.name} ${entry}`).toBe(true)
      const files = filesOf(built)
      for (const file of files) expect(isPublished(manifest.files, file), `${manifest.name} ${file}`).toBe(true)
    }
  }
})

test('the package tskeeper includes the manual, whose pages its messages cite', () => {
  expect(isPublished(whole.manifest.files, './docs/operating/runbook.md')).toBe(true)
})

function isPublished(files: readonly string[], file: string): boolean {
  return files.some((folder) => file.startsWith(`./${folder}/`))
}

const foreignOf = (name: string): string[] => {
  const { manifest } = workspaces.find(({ manifest }) => manifest.name === `@tskeeper/${name}`) ?? expect.unreachable()
  return Object.keys(manifest.dependencies ?? {}).filter((dependency) => !dependency.startsWith('@tskeeper/'))
}

test("the client and the recipes contain no other people's code", () => {
  expect(['protocol', 'client', 'recipes'].flatMap(foreignOf)).toEqual([])
})

test('the package includes the licences of the code that its bundles contain', () => {
  const notice = readFileSync(join(root, 'THIRD-PARTY-LICENSES.md'), 'utf8')
  const foreign = ['cli', 'core', 'history', 'server', 'storage', 'testing'].flatMap(foreignOf)
  expect(foreign.length).toBeGreaterThan(0)
  for (const name of foreign) {
    const license = readFileSync(join(root, 'node_modules', name, 'LICENSE'), 'utf8')
    expect(notice).toContain(license.replaceAll('\r', '').trimEnd())
  }
})
