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
import { checkoutOf, RELEASES, REPOSITORY } from './releases.ts'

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

/**
 * The release's Vitest configuration without its build step, which would compile today's sources with the old settings. The JSON
 * report omits unhandled errors, so a second reporter writes those.
 */
const CONFIG = `import { writeFileSync } from 'node:fs'
import theirs from './vitest.config.ts'
const onTestRunEnd = (_, errors) =>
  writeFileSync('unhandled.json', JSON.stringify(errors.map(({ VITEST_TEST_PATH, stack }) => [VITEST_TEST_PATH ?? '.', stack])))
const reporters = [['json', { outputFile: 'report.json' }], { onTestRunEnd }]
export default { ...theirs, test: { ...theirs.test, globalSetup: [], reporters, chaiConfig: { truncateThreshold: 0 } } }
`

interface Report {
  readonly numPassedTests: number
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
  }
  writeFileSync(join(tree, 'package.json'), '{ "type": "module" }')
  writeFileSync(join(tree, 'today.config.ts'), CONFIG)
  return tree
}

/** Resolves with the number of passed tests, and the message of each failure by its name in `known-failures.ts`. */
async function runTests(
  tree: string,
  filters: readonly string[],
): Promise<{ passedCount: number; failures: Map<string, string> }> {
  const words = [join(REPOSITORY, 'node_modules/vitest/vitest.mjs'), 'run', '--config', 'today.config.ts', ...filters]
  await once(spawn(process.execPath, words, { cwd: tree, stdio: ['ignore', 'ignore', 'inherit'] }), 'exit')
  const read = (name: string): unknown => JSON.parse(readFileSync(join(tree, name), 'utf8'))
  const { numPassedTests, testResults } = read('report.json') as Report
  const failures = new Map<string, string>()
  for (const { name, status, message, assertionResults } of testResults) {
    const file = relative(tree, name)
    const failed = assertionResults.filter((each) => each.status === 'failed')
    for (const { fullName, failureMessages } of failed) failures.set(`${file}: ${fullName}`, failureMessages.join('\n'))
    if (status === 'failed' && failed.length === 0) failures.set(file, message)
  }
  for (const [path, stack] of read('unhandled.json') as [string, string][])
    failures.set(`${relative(tree, resolve(tree, path))}: an unhandled error`, stack)
  return { passedCount: numPassedTests, failures }
}

const RUNS = RELEASES.flatMap(({ version }) => Object.entries(PARTS).map(([part, filters]) => [version, part, filters] as const))

test.each(RUNS)('the tests of %s for its %s pass, except for the known failures', async (version, part, filters) => {
  const { passedCount, failures } = await runTests(combine(checkoutOf(version)), filters)
  console.log(`${version}, ${part}: ${passedCount} tests pass; ${failures.size} tests or files fail`)
  const known = KNOWN_FAILURES.filter(({ versions }) => versions.includes(version))
    .flatMap(({ tests }) => tests)
    .filter((name) => filters.some((filter) => name.startsWith(filter)))
  const unknown = [...failures.keys()].filter((name) => !known.includes(name))
  for (const name of unknown) console.log(`${name}\n${failures.get(name)}\n`)
  const advice = 'fix the regression, or add these names and a reason to known-failures.ts'
  expect.soft(unknown, advice).toEqual([])
  expect(
    known.filter((name) => !failures.has(name)),
    'listed, but no longer failing',
  ).toEqual([])
  expect(passedCount).toBeGreaterThan(10)
})
