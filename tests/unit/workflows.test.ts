// Checks the names in GitHub's workflows, because the workflows themselves run only there: npm scripts, files of the repository,
// and inputs of actions.

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { GROUPS, PROJECTS } from '../../vitest.config.ts'
import { CHANGE_SUITES, NIGHTLY_SUITES, partsOf } from '../tools/suites/table.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))
const read = (path: string): string => readFileSync(`${root}${path}`, 'utf8')

interface Step {
  readonly uses?: string
  readonly with?: Readonly<Record<string, unknown>>
}

interface Job {
  readonly needs?: string
  readonly uses?: string
  readonly steps?: readonly Step[]
}

interface Workflow {
  readonly on?: object
  readonly jobs?: Readonly<Record<string, Job>>
  readonly runs?: { readonly steps: readonly Step[] }
}

const SET_UP = '.github/actions/set-up/action.yml'
const files = [
  ...readdirSync(`${root}.github/workflows`).map((name) => `.github/workflows/${name}`),
  SET_UP,
  '.github/actions/toolchains/action.yml',
]

/** The inputs of other projects' actions that we use, from the `action.yml` of that version. */
const FOREIGN_INPUTS: Readonly<Record<string, readonly string[]>> = {
  'actions/checkout@v7': ['fetch-depth'],
  'actions/setup-node@v7': ['node-version-file'],
  'actions/upload-artifact@v7': ['name', 'path', 'if-no-files-found'],
  'docker/setup-buildx-action@v3': [],
  'docker/setup-qemu-action@v3': [],
  'mamba-org/setup-micromamba@v2': ['init-shell'],
}

function inputsOf(action: string): readonly string[] | undefined {
  if (!action.startsWith('./')) return FOREIGN_INPUTS[action]
  const { inputs = {} } = parse(read(`${action.slice(2)}/action.yml`)) as { readonly inputs?: object }
  return Object.keys(inputs)
}

/** The npm scripts that a text calls. */
function scriptsIn(text: string): string[] {
  return [...text.matchAll(/\bnpm (?:run (?:--silent )?([\w:-]+)|(test)\b)/g)].map(([, name, short]) => name ?? short ?? '')
}

const PATH = /(?<![\w./-])(?:(?:\.github|\.ci|docker|docs|scripts|tests|packages|conf|bin)\/[\w./-]*\w|[A-Z]+\.md|\.nvmrc)/g

/** Returns the names in a text that the repository does not have. */
function missingIn(text: string): string[] {
  const { scripts } = JSON.parse(read('package.json')) as { readonly scripts: object }
  // Docker's actions begin like one of our directories.
  const paths = text.replaceAll(/uses: docker\/\S+/g, '').match(PATH) ?? []
  return [
    ...scriptsIn(text).filter((name) => !Object.hasOwn(scripts, name)),
    ...paths.filter((path) => !existsSync(`${root}${path}`)),
  ]
}

test.each(files)('the scripts, files and inputs that %s names exist', (path) => {
  const text = read(path)
  expect(missingIn(text)).toEqual([])
  const { jobs = {}, runs } = parse(text) as Workflow
  for (const step of [...Object.values(jobs).flatMap((job) => job.steps ?? []), ...(runs?.steps ?? [])]) {
    if (step.uses === undefined) continue
    const inputs = inputsOf(step.uses)
    expect(inputs, step.uses).toBeDefined()
    expect(inputs, step.uses).toEqual(expect.arrayContaining(Object.keys(step.with ?? {})))
  }
})

test('a script and a file that do not exist are noticed', () => {
  expect(missingIn('npm run test:slow && npm run test:moon -- docker/Dockerfile docker/Moonfile')).toEqual([
    'test:moon',
    'docker/Moonfile',
  ])
})

test('each suite of the table has a name of its own, and its scripts and files exist', () => {
  const suites = [...CHANGE_SUITES, ...NIGHTLY_SUITES].flatMap(partsOf)
  expect(new Set(suites.map(({ name }) => name)).size).toBe(suites.length)
  expect(suites.flatMap(({ command, setUp = '' }) => missingIn(`${command} ${setUp}`))).toEqual([])
})

test('every test script is in the table', () => {
  const { scripts } = JSON.parse(read('package.json')) as { readonly scripts: object }
  const commands = [...CHANGE_SUITES, ...NIGHTLY_SUITES].flatMap(({ command }) => command).join('\n')
  // These run the groups that precede the table.
  expect(Object.keys(scripts).filter((name) => name.startsWith('test:') && !commands.includes(name))).toEqual([
    'test:slow',
    'test:unit',
  ])
})

test('the slow tests follow npm test in every job, and in .ci/run', () => {
  const { jobs = {} } = parse(read('.github/workflows/ci.yml')) as Workflow
  for (const job of [jobs['test'], jobs['systems']])
    expect(job?.steps?.slice(-2)).toEqual([{ run: 'npm test' }, { run: 'npm run test:slow' }])
  expect(read('.ci/run')).toContain('\nnpm test\nnpm run test:slow\n')
})

test('a suite runs every project of Vitest', () => {
  const commands = [...CHANGE_SUITES, ...NIGHTLY_SUITES].flatMap(({ command }) => command).join('\n')
  const named = [...`${commands} ${read('tests/deployment/kubernetes/run.sh')}`.matchAll(/--project ([\w.-]+)/g)]
  expect(new Set([...Object.keys(GROUPS), ...named.map(([, name]) => name)])).toEqual(new Set(Object.keys(PROJECTS)))
})

test('a tag publishes nothing before the checks of a change have passed', () => {
  const { jobs = {} } = parse(read('.github/workflows/release.yml')) as Workflow
  const firstBefore = (job?: Job): Job | undefined => (job?.needs === undefined ? job : firstBefore(jobs[job.needs]))

  expect(new Set(Object.values(jobs).map((job) => firstBefore(job)?.uses))).toEqual(new Set(['./.github/workflows/ci.yml']))
  expect((parse(read('.github/workflows/ci.yml')) as Workflow).on).toHaveProperty('workflow_call')
})

test.each([
  ['a power cut', /faults\/run\.ts .*--only \S*kill9/],
  ['a rolling upgrade from the last release', /--project upgrade/],
  ['a mixed ensemble', /compat\/run\.ts .*--only mixed/],
  ['a failover under Curator and kazoo', /faults\/run\.ts .*--only leader-changes/],
  ['a restore from an archive', /--project drill/],
  ["the README's install", /--project release/],
  ['the console in a browser', /--project console/],
])('every change is tried with %s', (_, command) => {
  expect(CHANGE_SUITES.map((suite) => suite.command)).toContainEqual(expect.stringMatching(command))
})
