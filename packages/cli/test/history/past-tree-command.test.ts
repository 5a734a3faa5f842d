import { join } from 'node:path'
import { beforeEach, expect, test, vi } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { runCommand } from '../../src/run-command.ts'

/** Written by Apache's servers. */
const GOLDEN = join(import.meta.dirname, '../../../storage/test/golden/s1')

beforeEach(() => vi.stubEnv('TZ', 'UTC'))

async function run(...argv: string[]): Promise<{ exitCode: number; stdout: string; stderr: string }> {
  const environment = new FakeEnvironment()
  const exitCode = await runCommand([...argv, '--data', GOLDEN], environment)
  return { exitCode, stdout: environment.stdout, stderr: environment.stderr }
}

test.each([
  [['get', '/a', '--at', '2026-11-20 15:49:41.960'], 'hello\n'],
  [['get', '/a', '--at=0x100000003'], 'world!\n'],
  [['get', '-b', '/a'], 'd29ybGQh\n'],
  [['ls', '/', '--at', '0x100000004'], '[a, zookeeper]\n'],
  [['ls', '-R', '/a', '--at', '0x100000004'], '/a\n/a/e\n'],
  [['tree', '/a', '--at', '0x100000004'], '/a\n└── e\n'],
  [['getAcl', '/a', '--at', '0x100000007'], "'world,'anyone\n: cdrwa\n"],
  [['getAcl', '/a', '--at', '0x100000008'], "'world,'anyone\n: r\n"],
  [['find', '-type', 'ephemeral', '--at', '0x100000004'], '/a/e\n'],
  [
    ['export', '-noacl', '/a', '--at', '0x100000004'],
    '{"path":"/","data":"world!","encoding":"utf8"}\n{"path":"/e","data":"x","encoding":"utf8","kind":"ephemeral"}\n',
  ],
])('%j shows the tree as it was', async (argv, stdout) => {
  expect(await run(...argv)).toEqual({ exitCode: 0, stdout, stderr: '' })
})

test('--json prints the same JSON as the shell', async () => {
  const { stdout } = await run('stat', '/a/e', '--json', '--at', '0x100000004')
  expect(JSON.parse(stdout)).toMatchObject({ path: '/a/e', stat: { czxid: '0x100000004', ephemeralOwner: '0x100000b40f40000' } })
})

test('diff lists the changes in a subtree, with the old and new data', async () => {
  expect(await run('diff', '/', '--from', '0x100000002', '--to', '0x10000000c')).toEqual({
    exitCode: 1,
    stdout: `~ /a (data, acl)  "hello" -> "world!"  access list world:anyone:cdrwa -> world:anyone:r
+ /a/e  "x"
+ /cont  ""
+ /null  no data
+ /s-0000000001  ""
`,
    stderr: '',
  })
  expect(await run('diff', '/a/e', '--from', '0x100000005', '--to', '0x10000000c')).toMatchObject({ exitCode: 0, stdout: '' })
  const { stdout } = await run('diff', '/a/e', '--from', '0x10000000c', '--json')
  expect(JSON.parse(stdout)).toMatchObject({ path: '/a/e', before: { data: 'x', version: 0 }, after: null })
})

test.each([
  [
    ['get', '/a', '--at', '2025-01-01'],
    'That time is no longer known: the logs go back to 2026-11-20 15:49:41.929Z (0x100000001)\n',
  ],
  [['get', '/a', '--at', '0x900000001'], 'There is no transaction 0x900000001 yet: the last one is 0x500000003\n'],
  [['get', '/a', '--at', '0x100000001'], 'Node does not exist: /a\n'],
  [['get'], 'get [-s] [-b] [-x] path\n'],
  [['get', '/a', '--when', '14:03'], "Unknown option '--when'"],
  [['diff', '/'], '--from is missing. Usage: tskeeper diff PATH --from MOMENT '],
  [['diff', '/', '--from', '0x100000005', '--to', '0x100000004'], 'The second moment must not be before the first: '],
])('%j fails with a clear message', async (argv, message) => {
  const { exitCode, stdout, stderr } = await run(...argv)
  expect([exitCode, stdout]).toEqual([1, ''])
  expect(stderr.startsWith(message)).toBe(true)
})
