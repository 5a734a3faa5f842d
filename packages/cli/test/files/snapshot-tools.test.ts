// Runs the three snapshot tools on a real server's snapshot. The expected output is what Apache's 3.9.5 prints for the same file.

import { copyFileSync, mkdtempSync, readFileSync, rmSync, truncateSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import type { Environment } from '../../src/command/environment.ts'
import { runSnapshotComparison } from '../../src/files/compare-snapshots.ts'
import { runSnapshotPrint } from '../../src/files/print-snapshot.ts'
import { runSnapshotSummary } from '../../src/files/summarise-snapshot.ts'

const GOLDEN = join(import.meta.dirname, '../../../storage/test/golden')
const FOLDER = join(GOLDEN, 'format-1/member-1/version-2')
const OLDER = 'snapshot.100000009'
const NEWER = 'snapshot.100000013'

const zone = process.env['TZ']
beforeAll(() => {
  process.env['TZ'] = 'UTC'
})
afterAll(() => {
  if (zone === undefined) delete process.env['TZ']
  else process.env['TZ'] = zone
})

type Tool = (args: readonly string[], environment: Environment) => Promise<number>

async function run(tool: Tool, args: readonly string[], folder = FOLDER): Promise<FakeEnvironment & { exitCode: number }> {
  const environment = new FakeEnvironment({}, folder)
  return Object.assign(environment, { exitCode: await tool(args, environment) })
}

test('every node, every session and the last zxid are printed as Apache prints them', async () => {
  const { stdout, exitCode } = await run(runSnapshotPrint, [NEWER])
  expect(exitCode).toBe(0)
  expect(stdout).toBe(readFileSync(join(import.meta.dirname, 'expected/nodes.txt'), 'utf8'))
})

test('-d prints the data in base64', async () => {
  const { stdout } = await run(runSnapshotPrint, ['-d', NEWER])
  expect(stdout).not.toContain('dataLength')
  expect(stdout).toMatch(/\n\/closed\n[^/]*\n {2}data = cHJpdmF0ZQ==\n/)
  expect(stdout).toMatch(/\n\/container\n[^/]*\n {2}data = \n/)
})

test('-json prints the format that ncdu reads', async () => {
  const { stdout } = await run(runSnapshotPrint, ['-json', NEWER])
  expect(stdout).toMatch(/^\[1,0,\{"progname":"SnapshotFormatter.java","progver":"0.01","timestamp":\d+\},\[\{"name":"\/",/)
  const file = (name: string, size: number, ino: number): unknown => ({ name, asize: size, dsize: size, dev: 0, ino })
  const [, , , root] = JSON.parse(stdout) as unknown[]
  expect(root).toEqual([
    file('/', 0, 1001),
    file('container', 0, 1002),
    file('closed', 7, 1003),
    [
      file('zookeeper', 0, 1004),
      file('config', 138, 1005),
      [file('quota', 0, 1006), [file('plain', 0, 1007), file('zookeeper_limits', 54, 1008), file('zookeeper_stats', 16, 1009)]],
    ],
    file('lasting', 3, 1010),
    file('more', 1, 1011),
    [file('plain', 4, 1012), file('queue-0000000002', 6, 1013), file('queue-0000000001', 5, 1014), file('child', 3, 1015)],
  ])
})

test('the summary gives the totals of each node with children, down to the given depth', async () => {
  expect((await run(runSnapshotSummary, [NEWER, '/', '1'])).stdout).toBe(
    ` /
   children: 14
   data: 237
-- /zookeeper
--   children: 5
--   data: 208
-- /plain
--   children: 3
--   data: 18

`,
  )
  expect((await run(runSnapshotSummary, [NEWER, '/zookeeper', '0'])).stdout).toBe(
    ` /zookeeper
   children: 5
   data: 208
-- /zookeeper/quota
--   children: 3
--   data: 70
---- /zookeeper/quota/plain
----   children: 2
----   data: 70

`,
  )
  expect((await run(runSnapshotSummary, [NEWER, '/more', '0'])).stdout).toBe('\n')
})

const withoutTimes = (text: string): string => text.replace(/in \d+\.\d{6} seconds/g, 'in T seconds')

test('the comparer reports differences above the thresholds, level by level', async () => {
  const { stdout, exitCode } = await run(runSnapshotComparison, ['-l', OLDER, '-r', NEWER, '-b', '2', '-n', '1'])
  expect(exitCode).toBe(0)
  expect(withoutTimes(stdout)).toBe(`Successfully parsed options!
Deserialized snapshot in snapshot.100000009 in T seconds
Processed data tree in T seconds
Deserialized snapshot in snapshot.100000013 in T seconds
Processed data tree in T seconds
Node count: 12
Total size: 165
Max depth: 4
Count of nodes at depth 0: 1
Count of nodes at depth 1: 5
Count of nodes at depth 2: 5
Count of nodes at depth 3: 1

Node count: 15
Total size: 237
Max depth: 5
Count of nodes at depth 0: 1
Count of nodes at depth 1: 6
Count of nodes at depth 2: 5
Count of nodes at depth 3: 1
Count of nodes at depth 4: 2

Printing analysis for nodes difference larger than 2 bytes or node count difference larger than 1.
Analysis for depth 0
Node  found in both trees. Delta: 72 bytes, 3 descendants
Analysis for depth 1
Node /zookeeper found in both trees. Delta: 70 bytes, 2 descendants
Analysis for depth 2
Node /zookeeper/quota found in both trees. Delta: 70 bytes, 2 descendants
Analysis for depth 3
Node /zookeeper/quota/plain found in both trees. Delta: 70 bytes, 2 descendants
Analysis for depth 4
Node /zookeeper/quota/plain/zookeeper_limits found only in right tree. Descendant size: 54. Descendant count: 0
Node /zookeeper/quota/plain/zookeeper_stats found only in right tree. Descendant size: 16. Descendant count: 0
All layers compared.
`)
})

test('the comparer takes its options in every form, and negative thresholds', async () => {
  const forms = [
    ['-l', OLDER, '-r', NEWER, '-b', '-1', '-n', '0', '-d'],
    [`-l=${OLDER}`, `-r${NEWER}`, '-b-1', '-n0', '-d'],
    [`--left=${OLDER}`, '--right', NEWER, '-bytes', '-1', '--no', '0', '--debug'],
  ]
  const outputs = await Promise.all(forms.map(async (form) => withoutTimes((await run(runSnapshotComparison, form)).stdout)))
  expect(outputs[0]).toContain('Comparing /plain to /more\nright is less\nNode /more found only in right tree.')
  expect(new Set(outputs).size).toBe(1)
})

test('in interactive mode, the comparer reports the requested levels and nodes until the last level', async () => {
  const environment = new FakeEnvironment({}, FOLDER)
  const answers = Readable.from(['\n/zookeeper\n9\nx\n/none\n4\n\n'])
  await runSnapshotComparison(['-l', OLDER, '-r', NEWER, '-b', '2', '-n', '1', '-i'], environment, answers)
  const steps = environment.stdout
    .split(/Current depth is (\d)\n(?:- .*\n){3}Printing analysis for nodes .*\n/)
    .slice(1)
    .filter((_, index) => index % 2 === 1)
  expect(steps).toEqual([
    'Analysis for depth 0\nNode  found in both trees. Delta: 72 bytes, 3 descendants\n\n',
    `Analysis for node /zookeeper
Filtered node /zookeeper/config of left size 138, right size 138
Node /zookeeper/quota found in both trees. Delta: 70 bytes, 2 descendants\n\n`,
    'Depth must be in range [0, 4]\n',
    "Input x is not valid. Depth must be in range [0, 4]. Path must be an absolute path which starts with '/'.\n\n",
    'Analysis for node /none\nPath /none is neither found in left tree nor right tree.\n\n',
    expect.stringContaining('Analysis for depth 4\n'),
    expect.stringMatching(/^Analysis for depth 4\n[^]*\n\nAll layers compared.\n$/),
  ])
})

test('compressed snapshots are read, too', async () => {
  for (const file of ['gz/version-2/snapshot.0.gz', 'snappy/version-2/snapshot.0.snappy']) {
    expect((await run(runSnapshotPrint, [file], GOLDEN)).stdout).toMatch(/^ZNode Details \(count=5\):\n/)
  }
})

test('invalid arguments are refused with the reason and the usage', async () => {
  for (const args of [[], ['-d'], ['-x', NEWER], [NEWER, '-d']]) {
    expect(await run(runSnapshotPrint, args)).toMatchObject({
      exitCode: 2,
      stderr: expect.stringMatching(/^USAGE: SnapshotFormatter/),
    })
  }
  const both = await run(runSnapshotPrint, ['-d', '-json', NEWER])
  expect(both).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('both data dump (-d) and json mode (-json)') })
  const depth = await run(runSnapshotSummary, [NEWER, '/', 'all'])
  expect(depth).toMatchObject({
    exitCode: 2,
    stderr: expect.stringMatching(/^max_depth must be a whole number, not all\nUSAGE:/),
  })
  expect(await run(runSnapshotSummary, [NEWER])).toMatchObject({ exitCode: 2, stderr: expect.stringMatching(/^USAGE:/) })
  for (const [args, reason] of [
    [['-l', OLDER], 'Missing required options: r, b, n\n'],
    [['-l', OLDER, '-r', NEWER, '-b', '1'], 'Missing required option: n\n'],
    [['-z'], 'Unrecognized option: -z\n'],
    [['-l', OLDER, '-r', NEWER, '-b', '1', '-n'], 'Missing argument for option: n\n'],
    [['-l', OLDER, '-r', NEWER, '-b', 'x', '-n', '1'], '-b takes a whole number of bytes, not x\n'],
  ] as const) {
    const outcome = await run(runSnapshotComparison, args)
    expect(outcome).toMatchObject({ exitCode: 2, stderr: reason, stdout: expect.stringMatching(/^usage: /) })
  }
})

test('a missing file, a directory or an incomplete snapshot is reported with its name and the reason', async () => {
  expect(await run(runSnapshotPrint, ['nowhere'])).toMatchObject({
    exitCode: 2,
    stderr: `File '${join(FOLDER, 'nowhere')}' does not exist.\n`,
  })
  expect((await run(runSnapshotPrint, ['.'])).stderr).toBe(`'${FOLDER}' is a directory. it must be a file.\n`)
  await expect(run(runSnapshotSummary, ['nowhere', '/', '1'])).rejects.toThrow(
    `File '${join(FOLDER, 'nowhere')}' does not exist.`,
  )
  await expect(run(runSnapshotSummary, [NEWER, '/none', '1'])).rejects.toThrow(`There is no node /none in ${NEWER}`)
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-snapshot-'))
  try {
    const cut = join(directory, NEWER)
    copyFileSync(join(FOLDER, NEWER), cut)
    truncateSync(cut, 900)
    await expect(run(runSnapshotPrint, [cut])).rejects.toThrow(`corrupt snapshot ${cut}: the snapshot ends in its nodes`)
    const log = join(GOLDEN, 'README.md')
    copyFileSync(import.meta.filename, log.replace(GOLDEN, directory))
    await expect(run(runSnapshotPrint, ['README.md'], directory)).rejects.toThrow(
      'README.md: the snapshot does not begin with "ZKSN"',
    )
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
})
