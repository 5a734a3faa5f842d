// Runs the previous release's examples, and the code in its manual, on today's packages. That release's own tests judge them.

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
import { join, relative } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { expectOnlyListed } from './breaks.ts'
import { previousCheckout, REPOSITORY } from './previous-release.ts'

/** All paths of tests in this file are those of the previous release. */
const FILES = [
  'examples/service/service.test.ts',
  ...['documented-code', 'examples', 'master-worker'].map((name) => `tests/integration/client/${name}.test.ts`),
]

/** The JSON report omits unhandled errors, so a second reporter writes those. */
const CONFIG = `import { writeFileSync } from 'node:fs'
const onTestRunEnd = (_, errors) => writeFileSync('unhandled.json', JSON.stringify(errors.map(({ stack }) => stack)))
export default {
  test: {
    include: ${JSON.stringify(FILES)},
    setupFiles: ['tests/support/before-each-file.ts'],
    server: { deps: { external: [/\\/dist\\//] } },
    testTimeout: 120_000,
    hookTimeout: 120_000,
    maxWorkers: ${FILES.length},
    chaiConfig: { truncateThreshold: 0 },
    reporters: [['json', { outputFile: 'report.json' }], { onTestRunEnd }],
  },
}
`

interface Report {
  readonly testResults: readonly {
    readonly name: string
    readonly status: string
    readonly message: string
    readonly assertionResults: readonly {
      readonly fullName: string
      readonly status: string
      readonly failureMessages: readonly string[]
    }[]
  }[]
}

/** Builds a directory with the release's tests, examples and manual, in which the names of packages lead to today's. */
function combine(release: string): string {
  const parent = realpathSync(mkdtempSync(join(tmpdir(), 'tskeeper-examples-')))
  onTestFinished(() => rmSync(parent, { recursive: true, force: true }))
  // The examples and the manual import `tskeeper`, like a program that has installed it.
  mkdirSync(join(parent, 'node_modules'))
  symlinkSync(REPOSITORY, join(parent, 'node_modules/tskeeper'))
  const tree = join(parent, 'tree')
  const copy = (path: string): void => cpSync(join(release, path), join(tree, path), { recursive: true })
  for (const path of ['tests', 'examples', 'conf', 'docs', 'README.md']) copy(path)
  // The manual's code is compiled together with today's sources.
  cpSync(join(REPOSITORY, 'tsconfig.base.json'), join(tree, 'tsconfig.base.json'))
  symlinkSync(join(REPOSITORY, 'node_modules'), join(tree, 'node_modules'))
  for (const folder of readdirSync(join(release, 'packages')).map((name) => join('packages', name))) {
    mkdirSync(join(tree, folder), { recursive: true })
    // The tests' helpers import internal modules by their paths, which today's sources need not have.
    symlinkSync(join(release, folder, 'src'), join(tree, folder, 'src'))
    if (existsSync(join(release, folder, 'README.md'))) copy(join(folder, 'README.md'))
  }
  copy('packages/recipes/test/support')
  writeFileSync(join(tree, 'package.json'), '{ "type": "module" }')
  writeFileSync(join(tree, 'vitest.config.ts'), CONFIG)
  return tree
}

/** One test compiles the whole manual. Each block gets its own finding, so that a listed one hides no other. */
function findingsOf(subject: string, message: string): string[] {
  console.log(`${subject}\n${message}`)
  const blocks = [...message.matchAll(/([\w.-]+\.md-\d+)\.ts\(\d+,\d+\): error (TS\d+)/g)]
  // Process ids, and the paths in the stack of a quoted output, differ between runs.
  if (blocks.length === 0) return [`${subject}: ${message.split(/\n|\\n/)[0]?.replaceAll(/\(node:\d+\) /g, '')}`]
  return [...new Set(blocks.map(([, block, code]) => `${block} does not compile: ${code}`))]
}

test("the previous release's examples and the code in its manual run on today's packages", async () => {
  const tree = combine(previousCheckout())
  const vitest = join(REPOSITORY, 'node_modules/vitest/vitest.mjs')
  await once(spawn(process.execPath, [vitest, 'run'], { cwd: tree, stdio: ['ignore', 'ignore', 'inherit'] }), 'exit')
  const read = (name: string): unknown => JSON.parse(readFileSync(join(tree, name), 'utf8'))
  const findings = (read('unhandled.json') as string[]).flatMap((stack) => findingsOf('an unhandled error', stack))
  const passing = new Set<string>()
  for (const { name, status, message, assertionResults } of (read('report.json') as Report).testResults) {
    const file = relative(tree, name)
    const failed = assertionResults.filter((each) => each.status === 'failed')
    if (assertionResults.some((each) => each.status === 'passed')) passing.add(file)
    if (status === 'failed' && failed.length === 0) findings.push(...findingsOf(file, message))
    for (const { fullName, failureMessages } of failed) findings.push(...findingsOf(fullName, failureMessages.join('\n')))
  }
  expectOnlyListed('examples', findings)
  expect(passing).toEqual(new Set(FILES))
})
