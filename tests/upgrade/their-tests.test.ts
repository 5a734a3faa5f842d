// Runs the tests that each release had for its public interfaces against today's code.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative, resolve } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { KNOWN_FAILURES } from './known-failures.ts'
import { checkoutOf, IS_SHORT, RELEASES, REPOSITORY } from './releases.ts'
import { applyRenames } from './renamed.ts'

/** Vitest's filters for each part. Not every release has every file. */
const PARTS = {
  libraries: [
    'packages/client/test',
    'packages/recipes/test',
    'packages/testing/test',
    ...['client', 'fake-timers', 'missed-events', 'retried-writes'].map((name) => `tests/integration/${name}`),
  ],
  examples: ['examples', 'master-worker', 'documented-code'].map((name) => `tests/integration/${name}`),
  scripts: ['launcher', 'shell-process', 'container-entrypoint'].map((name) => `tests/integration/${name}`),
}

/** The short form runs these even if they are unchanged: the release's examples and manual, and one file of each other part. */
const ALWAYS_RUN = [...PARTS.examples, 'packages/recipes/test/every-recipe.test.ts', 'tests/integration/shell-process.test.ts']

/** The files of the short form. It leaves out those that are the same today, because `npm run test:all` runs them. */
function changedFiles(release: string, filters: readonly string[]): string[] {
  const folders = ['tests/integration', ...filters.filter((filter) => filter.startsWith('packages/'))]
  const isSame = (file: string): boolean =>
    existsSync(join(REPOSITORY, file)) && readFileSync(join(REPOSITORY, file)).equals(readFileSync(join(release, file)))
  return folders
    .flatMap((folder) =>
      readdirSync(join(release, folder), { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name)),
    )
    .filter((file) => file.endsWith('.test.ts') && filters.some((filter) => file.startsWith(filter)))
    .filter((file) => ALWAYS_RUN.some((start) => file.startsWith(start)) || !isSame(file))
}

/**
 * The release's Vitest configuration without its build step, which would compile today's sources with the old settings. The JSON
 * report omits unhandled errors, so a second reporter writes those. In 0.4.0 and 0.5.0, the settings are in the project `main`.
 * Later releases have groups, which run here as one. They are chosen by name, so that a release's default cannot narrow them.
 */
const CONFIG = `import { writeFileSync } from 'node:fs'
import theirs from './vitest.config.ts'
const onTestRunEnd = (_, errors) =>
  writeFileSync('unhandled.json', JSON.stringify(errors.map(({ VITEST_TEST_PATH, stack }) => [VITEST_TEST_PATH ?? '.', stack])))
const reporters = [['json', { outputFile: 'report.json' }], { onTestRunEnd }]
const groups = theirs.test.projects?.filter(({ test }) => ['main', 'unit', 'simulation', 'integration'].includes(test.name)) ?? [theirs]
const include = groups.flatMap(({ test }) => test.include)
const main = groups.find(({ test }) => test.name === 'simulation') ?? groups[0]
export default { ...main, test: { ...main.test, include, globalSetup: [], reporters, chaiConfig: { truncateThreshold: 0 } } }
`

interface Report {
  readonly testResults: readonly {
    readonly name: string
    readonly status: string
    readonly message: string
    readonly assertionResults: readonly {
      readonly fullName: string
      readonly status: string
      readonly failureMessages: string[]
    }[]
  }[]
}

/** Builds a directory with the release's tests, examples, sample configurations and manual, and today's code. */
function combine(release: string): string {
  const parent = realpathSync(mkdtempSync(join(tmpdir(), 'tskeeper-their-tests-')))
  onTestFinished(() => rmSync(parent, { recursive: true, force: true }))
  // The examples and the manual import `tskeeper`, like a program that has installed it.
  mkdirSync(join(parent, 'node_modules'))
  symlinkSync(REPOSITORY, join(parent, 'node_modules/tskeeper'))
  const tree = join(parent, 'tree')
  const copy = (path: string): void => cpSync(join(release, path), join(tree, path), { recursive: true })
  const link = (path: string): void => symlinkSync(join(REPOSITORY, path), join(tree, path))
  for (const path of ['vitest.config.ts', 'tests', 'examples', 'conf', 'docs', 'README.md']) copy(path)
  for (const path of ['node_modules', 'scripts', 'tsconfig.base.json']) link(path)
  // Tests install these elsewhere, and would copy a link as a link.
  for (const path of ['bin', 'docker']) cpSync(join(REPOSITORY, path), join(tree, path), { recursive: true })
  for (const name of readdirSync(join(release, 'packages'))) {
    const folder = join('packages', name)
    mkdirSync(join(tree, folder), { recursive: true })
    for (const part of ['src', 'dist', 'package.json']) link(join(folder, part))
    for (const part of ['test', 'README.md']) if (existsSync(join(release, folder, part))) copy(join(folder, part))
    if (existsSync(join(tree, folder, 'test'))) applyRenames(tree, join(folder, 'test'))
  }
  applyRenames(tree, 'tests')
  writeFileSync(join(tree, 'package.json'), '{ "type": "module" }')
  writeFileSync(join(tree, 'today.config.ts'), CONFIG)
  return tree
}

interface Failure {
  readonly name: string
  readonly text: string
}

/** Tests are named as in `known-failures.ts`. */
interface Results {
  readonly passed: readonly string[]
  /** Names can repeat: tests may share one, and a file may have several unhandled errors. */
  readonly failures: readonly Failure[]
}

async function runTests(tree: string, filters: readonly string[], namePattern: string): Promise<Results> {
  const options = ['--config', 'today.config.ts', '--testNamePattern', namePattern]
  const words = [join(REPOSITORY, 'node_modules/vitest/vitest.mjs'), 'run', ...options, ...filters]
  await once(spawn(process.execPath, words, { cwd: tree, stdio: ['ignore', 'ignore', 'inherit'] }), 'exit')
  const read = (name: string): unknown => JSON.parse(readFileSync(join(tree, name), 'utf8'))
  const passed: string[] = []
  const failures: Failure[] = []
  for (const { name, status, message, assertionResults } of (read('report.json') as Report).testResults) {
    const file = relative(tree, name)
    for (const { fullName, status, failureMessages } of assertionResults) {
      const test = `${file}: ${fullName.replace(/\s+/g, ' ')}`
      if (status === 'passed') passed.push(test)
      if (status === 'failed') failures.push({ name: test, text: failureMessages.join('\n') })
    }
    if (status === 'failed' && !assertionResults.some((each) => each.status === 'failed'))
      failures.push({ name: file, text: message })
  }
  for (const [path, stack] of read('unhandled.json') as [string, string][])
    failures.push({ name: `${relative(tree, resolve(tree, path))}: an unhandled error`, text: stack })
  return { passed, failures }
}

/** The source of a regular expression for a text with `*`. Names that are source code may have line breaks. */
function patternOf(text: string): string {
  const escaped = text.replace(/[$()+.?[\\\]^{|}]/g, '\\$&')
  return `^${escaped.replaceAll('*', '[^]*').replaceAll(' ', '\\s+')}$`
}

function matches(entry: string, name: string): boolean {
  return new RegExp(patternOf(entry)).test(name)
}

const RUNS = RELEASES.flatMap(({ version }) => Object.entries(PARTS).map(([part, filters]) => [version, part, filters] as const))

test.each(RUNS)('the tests of %s for its %s pass, except for the known failures', async (version, part, all) => {
  const filters = IS_SHORT ? changedFiles(checkoutOf(version), all) : all
  const expected = KNOWN_FAILURES.filter(({ versions }) => versions.includes(version))
    .flatMap(({ tests }) => tests)
    .filter(({ test }) => filters.some((filter) => test.startsWith(filter)))
  const known = expected.map(({ test }) => test)
  const named = known.map((entry) => /^(.+?): (.+)$/.exec(entry)).filter((match) => match !== null)
  const files = [...new Set(named.map(([, file = '']) => file))]
  const listedNames = named.map(([, , name = '']) => patternOf(name)).join('|') || '(?!)'
  // The listed tests run apart, because a failed test can spoil the nodes or servers of later tests in its file.
  const runs = await Promise.all([
    runTests(combine(checkoutOf(version)), filters, `^(?!${listedNames})`),
    ...(files.length === 0 ? [] : [runTests(combine(checkoutOf(version)), files, listedNames)]),
  ])
  const passed = runs.flatMap((run) => run.passed)
  const failures = runs.flatMap((run) => run.failures)
  const failed = new Set(failures.map(({ name }) => name))
  console.log(`${version}, ${part}: ${passed.length} tests pass; ${failed.size} tests or files fail`)
  const isExpected = ({ name, text }: Failure): boolean =>
    expected.some(({ test, message }) => matches(test, name) && message.test(text))
  const unknown = failures.filter((failure) => !isExpected(failure))
  expect.soft(unknown, 'fix the regression, or add these names, their messages and a reason to known-failures.ts').toEqual([])
  const mustFail = expected.filter(({ mayPass }) => !mayPass).map(({ test }) => test)
  const unused = mustFail.filter((entry) => ![...failed].some((name) => matches(entry, name)))
  const recovered = passed.filter((name) => !failed.has(name) && mustFail.some((entry) => matches(entry, name)))
  expect([...unused, ...recovered], 'listed, but no longer failing').toEqual([])
  expect(passed.length).toBeGreaterThan(10)
})
