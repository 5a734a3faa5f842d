// The public surface of a built checkout: packages, types, commands and flags, variables, settings, routes, words and metrics. It reads
// the checkout of an earlier release just as well as this one.

import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { lostTypes, type Members, type Shape, type TypeSurface } from './shapes.ts'
import { readTypes } from './type-reader.ts'

export interface Surface extends TypeSurface {
  /** Everything but types, one fact each. */
  readonly facts: ReadonlySet<string>
  /** The lowest and the highest value of each numeric setting; null for no limit. */
  readonly ranges: ReadonlyMap<string, Range>
}

type Range = readonly [lowest: number | null, highest: number | null]

export const RECORD_PATH = 'tests/unit/public-surface.txt'
const NUMERIC_TYPES = ['integer', 'long', 'ratio', 'hours', 'port']
const INTERNAL_MODULES = [
  '@tskeeper/core',
  '@tskeeper/storage/*',
  '@tskeeper/history/*',
  '@tskeeper/server/internal/*',
  '@tskeeper/server/internals',
  '@tskeeper/protocol/layouts',
  '@tskeeper/protocol/opcode-table',
  '@tskeeper/protocol/recipe-state',
]

export async function readSurface(root: string): Promise<Surface> {
  // Further paths are the places that the module had in earlier releases.
  const load = (path: string, ...earlier: string[]): Promise<unknown> => {
    const found = [path, ...earlier].find((each) => existsSync(join(root, 'packages', each))) ?? path
    return import(pathToFileURL(join(root, 'packages', found)).href)
  }
  const { configEntries, fileNames, propertyNames } = (await load(
    'server/dist/config/config-table.js',
  )) as typeof import('../../packages/server/src/config/config-table.ts')
  const { METRICS } = (await load(
    'server/dist/telemetry/metrics/metric-table.js',
    'server/dist/metrics/metric-table.js',
  )) as typeof import('../../packages/server/src/telemetry/metrics/metric-table.ts')
  const { WORDS } = (await load(
    'server/dist/admin/four-letter-words.js',
  )) as typeof import('../../packages/server/src/admin/four-letter-words.ts')
  const { COMMANDS } = (await load(
    'server/dist/admin/http/commands.js',
  )) as typeof import('../../packages/server/src/admin/http/commands.ts')
  const { builtins } = (await load('cli/dist/shell/builtins.js')) as typeof import('../../packages/cli/src/shell/builtins.ts')
  const { serverCommands, olderSpellings } = (await load(
    'cli/dist/shell/command-table.js',
  )) as typeof import('../../packages/cli/src/shell/command-table.ts')
  const manifests = manifestsOf(root)
  const facts = [
    ...manifests.flatMap(packageFacts),
    ...variableFacts(root),
    ...commandFacts(root),
    ...readdirSync(join(root, 'bin')).map((name) => `launcher ${name}`),
    ...[...builtins, ...olderSpellings, ...serverCommands].map(({ name }) => `shell ${name}`),
    ...serverCommands.flatMap(({ name, options }) =>
      options.map((option) => `shell ${name} -${option.name}${option.value === undefined ? '' : ' VALUE'}`),
    ),
    ...configEntries.flatMap((entry) => [
      ...fileNames(entry).map((name) => `setting ${name}`),
      ...propertyNames(entry).map((name) => `property ${name}`),
      ...(entry.choices === null
        ? [`setting ${entry.key} takes any ${NUMERIC_TYPES.includes(entry.type) ? 'number' : entry.type}`]
        : []),
      ...(entry.choices ?? []).map((choice) => `setting ${entry.key} takes ${choice}`),
      ...(entry.status === 'effective' || entry.status === 'ensemble' ? [`setting ${entry.key} has an effect`] : []),
    ]),
    ...routeFacts(root),
    ...COMMANDS.flatMap(({ name, aliases, takesPost }) =>
      [name, ...aliases].flatMap((each) =>
        (takesPost ? ['GET', 'POST'] : ['GET']).map((method) => `route ${method} /commands/${each}`),
      ),
    ),
    ...WORDS.map(({ name }) => `word ${name}`),
    ...METRICS.map(({ name, kind }) => `metric ${name} is a ${kind}`),
  ]
  const numeric = configEntries.filter(({ type }) => NUMERIC_TYPES.includes(type))
  const modules = modulesOf(manifests)
  const types = readTypes(
    root,
    modules,
    [...modules.keys()].filter((name) => !INTERNAL_MODULES.includes(name)),
  )
  return {
    facts: new Set(facts),
    ranges: new Map(numeric.map(({ key, type, minimum, maximum }) => [key, type === 'port' ? [0, 65535] : [minimum, maximum]])),
    ...types,
  }
}

interface Manifest {
  readonly folder: string
  readonly name: string
  readonly private?: boolean
  readonly bin?: Record<string, string>
  readonly exports?: Record<string, { readonly '@tskeeper/source'?: string }>
}

/** The published packages. The root is private, but people install it from git and as a tarball. */
function manifestsOf(root: string): Manifest[] {
  const names = readdirSync(join(root, 'packages')).toSorted()
  return [root, ...names.map((name) => join(root, 'packages', name))]
    .filter((folder) => existsSync(join(folder, 'package.json')))
    .map((folder) => ({ ...(JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest), folder }))
    .filter((manifest) => manifest.folder === root || manifest.private !== true)
}

/** The declaration file of each module. The root package's modules are only aliases of these. */
function modulesOf(manifests: readonly Manifest[]): Map<string, string> {
  const modules = new Map<string, string>()
  for (const { folder, name, exports = {} } of manifests)
    for (const [path, target] of Object.entries(exports)) {
      const source = /^\.\/src\/(.*)\.ts$/.exec(target['@tskeeper/source'] ?? '')?.[1]
      if (source !== undefined) modules.set(name + path.slice(1), join(folder, `dist/${source}.d.ts`))
    }
  return modules
}

function packageFacts({ name, bin = {}, exports = {} }: Manifest): string[] {
  const modules = Object.entries(exports).flatMap(([path, target]) => {
    const module = name + path.slice(1)
    if (INTERNAL_MODULES.includes(module)) return []
    const conditions = JSON.stringify(target).match(/(?<=")(require|import|default)(?=":)/g) ?? []
    return [`module ${module}`, ...conditions.map((each) => `module ${module} with ${each === 'require' ? each : 'import'}`)]
  })
  return [...modules, ...Object.keys(bin).map((program) => `program ${program} of ${name}`)]
}

/** The sources in and below these folders as one text, without lines of comment. */
function codeOf(root: string, ...folders: string[]): string {
  return folders
    .flatMap((folder) => readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name)))
    .filter((path) => /\.ts$|^bin/.test(path))
    .map((path) => readFileSync(join(root, path), 'utf8'))
    .join('\n')
    .replace(/^[ \t]*(\/\/|\/\*|\* |# ).*/gm, '')
}

function commandFacts(root: string): string[] {
  const asker = fileURLToPath(new URL('ask-commands.mjs', import.meta.url))
  // Commands that only images, charts and launchers call. They have no help, so their names come from the source.
  // Up to 0.5.0 a command's name is a field. Since then it is a key.
  const hidden =
    codeOf(root, 'packages/cli/src').match(/(?<=\bname: '|^ {2}'?)(container|pod|zk[A-Z][\w-]*)(?='|: async)/gm) ?? []
  const asked = execFileSync(process.execPath, [asker, root], { encoding: 'utf8' })
  return [...asked.trim().split('\n'), ...hidden.map((name) => `command ${name}`)]
}

/** The routes exist only in a running server, so they come from the text of its modules. */
function routeFacts(root: string): string[] {
  const text = codeOf(root, 'packages/server/src/admin')
  return [
    ...[...text.matchAll(/\bprefix: '(\/\w*)'/g)].map(([, path]) => `route ${path}`),
    ...[...text.matchAll(/\$\{HEALTH_PATH\}(\/\w+)/g)].map(([, path]) => `route /health${path}`),
    ...[...text.matchAll(/'(GET|POST) ([\w/-]+)'/g)].map(([, method, path]) => `route ${method} /console/api/${path}`),
  ]
}

/** The environment variables that the code names. The launchers use the prefix `TSKEEPER_` among themselves. */
function variableFacts(root: string): string[] {
  const ofLaunchers = codeOf(root, 'bin').match(/(?<=\$\{?)(ZOO|ZK_|NODE_)\w+/g) ?? []
  // Before 0.3.0, storage and history were parts of the server.
  const parts = ['packages/storage/src', 'packages/history/src'].filter((folder) => existsSync(join(root, folder)))
  const program = codeOf(root, 'packages/cli/src', 'packages/server/src', ...parts)
  const ofProgram = program.match(/(?<=')((ZOO|ZK_|TSKEEPER_|ALLOW_)\w+|\w+FLAGS)(?=')|\bZOO\w+(?=:)/g) ?? []
  return [...ofLaunchers.map((name) => `variable ${name} of the launchers`), ...ofProgram.map((name) => `variable ${name}`)]
}

/** Lists the breaking changes from `before` to `today`, one per line. Additions do not count. */
export function losses(before: Surface, today: Surface): string[] {
  const narrowed = [...before.ranges].filter(([key, [lowest, highest]]) => {
    const [low, high] = today.ranges.get(key) ?? [null, null]
    return (low !== null && (lowest === null || low > lowest)) || (high !== null && (highest === null || high < highest))
  })
  return [
    ...[...before.facts]
      .filter((fact) => !today.facts.has(fact) && !today.facts.has(fact.replace(/ takes .*/, ' takes any text')))
      .map((fact) => `gone: ${fact}`),
    ...narrowed.map(
      ([key, range]) => `setting ${key} took ${JSON.stringify(range)}, and now takes ${JSON.stringify(today.ranges.get(key))}`,
    ),
    ...lostTypes(before, today),
  ]
}

const HEADER = '# Written by `npm run generate`. See "The public surface" in CONTRIBUTING.md.'

/** One line for each fact, range, export and member of a type. */
export function formatRecord({ facts, ranges, exports, definitions }: Surface): string {
  const line = (key: string, value: unknown): string => `${key} = ${JSON.stringify(value)}`
  const types = [...definitions].flatMap(([name, shape]) => {
    const members = typeof shape === 'object' && 'members' in shape ? Object.entries(shape.members) : []
    return members.length === 0
      ? [line(`type ${name}`, shape)]
      : members.map(([key, member]) => line(`type ${name} ${key}`, member))
  })
  const lines = [
    ...facts,
    ...[...ranges].map(([key, range]) => line(`range ${key}`, range)),
    ...[...exports].map(([key, shape]) => line(`export ${key}`, shape)),
    ...types,
  ]
  return `${[HEADER, ...lines.toSorted()].join('\n')}\n`
}

export function parseRecord(text: string): Surface {
  const facts = new Set<string>()
  const ranges = new Map<string, Range>()
  const exports = new Map<string, Shape>()
  const definitions = new Map<string, Shape>()
  for (const line of text.split(/\r?\n/).filter((each) => each !== '' && !each.startsWith('#'))) {
    const [, kind, key = '', value = ''] = /^(range|export|type) (.*?) = (.*)$/.exec(line) ?? []
    const [, name = '', member] = /^(\S+) (.*)$/.exec(key) ?? []
    if (kind === undefined) facts.add(line)
    else if (kind === 'range') ranges.set(key, JSON.parse(value) as Range)
    else if (kind === 'export' || member === undefined)
      (kind === 'export' ? exports : definitions).set(key, JSON.parse(value) as Shape)
    else {
      const { members = {} } = (definitions.get(name) ?? {}) as { readonly members?: Members }
      definitions.set(name, { members: { ...members, [member]: JSON.parse(value) as Shape } })
    }
  }
  return { facts, ranges, exports, definitions }
}
