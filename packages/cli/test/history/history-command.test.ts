import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeEach, expect, test, vi } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { runCommand } from '../../src/run-command.ts'

/** Written by Apache's servers. */
const GOLDEN = join(import.meta.dirname, '../../../storage/test/golden')
const FOLDER = mkdtempSync(join(tmpdir(), 'tskeeper-history-'))

beforeEach(() => vi.stubEnv('TZ', 'UTC'))
afterAll(() => rmSync(FOLDER, { recursive: true, force: true }))

async function run(...argv: string[]): Promise<{ exitCode: number; stdout: string; stderr: string }> {
  const environment = new FakeEnvironment({ ZOOCFGDIR: FOLDER }, FOLDER)
  const exitCode = await runCommand(argv, environment)
  return { exitCode, stdout: environment.stdout, stderr: environment.stderr }
}

test('lists the changes of a node, newest first, and then their session', async () => {
  expect(await run('history', '/a/e', '--data', `${GOLDEN}/s1`)).toEqual({
    exitCode: 0,
    stdout: `2026-11-20 15:49:44.654Z  0x10000000f   0x100000b40f40000   deleted with its session
2026-11-20 15:49:41.979Z  0x100000004   0x100000b40f40000   created, ephemeral: "x"

Sessions:
0x100000b40f40000   from 2026-11-20 15:49:41.929Z to 2026-11-20 15:49:44.654Z (2.7 s), closed by its client; time-out 20 s

The logs go back to 2026-11-20 15:49:41.929Z (0x100000001).
`,
    stderr: '',
  })
})

test('without --data, the directory comes from the configuration', async () => {
  writeFileSync(join(FOLDER, 'zoo.cfg'), `dataDir=${GOLDEN.replaceAll('\\', '/')}/s1\n`)
  const { stdout } = await run('history', '/a', '-R', '--since', '2026-11-20 15:49:42', '--json')
  const lines = stdout.trimEnd().split('\n')
  expect(lines.map((line) => Object.keys(JSON.parse(line) as object)[0])).toEqual(['change', 'change', 'session', 'reach'])
  expect(JSON.parse(lines[1] ?? '')).toEqual({
    change: {
      timeMs: Date.UTC(2026, 10, 20, 15, 49, 42, 21),
      zxid: '0x100000008',
      path: '/a',
      session: '0x100000b40f40000',
      type: 'acl-set',
      aclVersion: 1,
      acl: [{ scheme: 'world', id: 'anyone', perms: 'r' }],
    },
  })
})

test('the creation of a node that is older than the logs comes from a snapshot', async () => {
  const version = join(FOLDER, 'purged/version-2')
  mkdirSync(version, { recursive: true })
  for (const name of ['snapshot.200000003', 'log.500000001']) cpSync(`${GOLDEN}/s1/version-2/${name}`, join(version, name))
  expect((await run('history', '/a', '--data', 'purged')).stdout).toBe(`\
2026-11-20 15:49:41.968Z  0x100000003   ?                   set to version 1: "world!"
2026-11-20 15:49:41.952Z  0x100000002   ?                   created
No change since 2026-11-20 15:55:54.080Z (0x500000001), where the logs begin.
`)
  expect((await run('history', '/nope', '--data', 'purged')).stdout).toMatch(/^No change since /)
})

test.each([
  [['history'], 'PATH is missing'],
  [['history', 'a'], 'Path must start with / character'],
  [['history', '/a', '/b'], 'Expected one path, but also got /b'],
  [['history', '/a', '-n', '0'], '-n must be a number of changes, 1 or more, not 0'],
  [['history', '/a', '--since', 'noon'], '--since must be a time (14:03,'],
  [['history', '/a', '--data', 'nowhere'], `There is nothing at ${join(FOLDER, 'nowhere')}`],
  [['history', '/a', '--data', '.'], 'has neither snapshots nor transaction logs'],
])('%j fails with a clear message', async (argv, message) => {
  const { exitCode, stdout, stderr } = await run(...argv)
  expect([exitCode, stdout]).toEqual([1, ''])
  expect(stderr).toContain(message)
})
