// Tests bin/zkCli.sh as a real process: its output, its error output and its exit code.

import { execFile, spawn } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { startServer, type TestServer } from '@tskeeper/testing'
import { afterAll, expect, test } from 'vitest'
import { makeInstallation } from '../../support/installation.ts'
import { freePort } from '../../support/server-process.ts'

const INSTALLATION = makeInstallation('dist/bundle')
/** On a busy machine processes start slowly. */
const PATIENCE_MS = 60_000

const CONNECTED = '\nWATCHER::\n\nWatchedEvent state:SyncConnected type:None path:null zxid: -1\n'
const CLOSED = '\nWATCHER::\n\nWatchedEvent state:Closed type:None path:null zxid: -1\n'

afterAll(() => rmSync(INSTALLATION, { recursive: true, force: true }))

interface Ended {
  readonly out: string
  readonly err: string
  readonly code: number | null
}

/** Runs the script to its end; `input` is its complete input. */
function zkCli(args: readonly string[], input: string | Buffer = '', variables: Record<string, string> = {}): Promise<Ended> {
  return new Promise((resolve, reject) => {
    const child = spawn(join(INSTALLATION, 'bin', 'zkCli.sh'), args, { cwd: INSTALLATION, env: { ...process.env, ...variables } })
    let out = ''
    let err = ''
    child.stdout.setEncoding('utf8').on('data', (text: string) => (out += text))
    child.stderr.setEncoding('utf8').on('data', (text: string) => (err += text))
    child.once('error', reject)
    child.once('close', (code) => resolve({ out, err, code }))
    child.stdin.end(input)
  })
}

function serversOf(server: TestServer): string {
  return `127.0.0.1:${server.port}`
}

test('one command alone prints the banner, the event and the result, and ends with 0', {
  timeout: PATIENCE_MS,
}, async () => {
  await using server = await startServer()
  const servers = serversOf(server)
  expect(await zkCli(['-server', servers, 'create', '/my node', 'two words'])).toEqual({
    out: `Connecting to ${servers}\n${CONNECTED}`,
    err: 'Created /my node\n',
    code: 0,
  })
  expect(await zkCli(['-server', servers, 'get', '/my node'])).toEqual({
    out: `Connecting to ${servers}\n${CONNECTED}two words\n`,
    err: '',
    code: 0,
  })
})

test.runIf(existsSync('/dev/full'))(
  'a script with a full stdout makes its changes, but deletes nothing after a lost export',
  async () => {
    await using server = await startServer()
    const script = `printf 'create /kept data\\nls /\\nexport /kept kept.jsonl\\ncreate /kept/too\\nexport /kept\\ndeleteall /kept\\n' | "$@" > /dev/full`
    const args = ['-c', script, 'sh', join(INSTALLATION, 'bin', 'zkCli.sh'), '-server', serversOf(server)]

    await expect(promisify(execFile)('sh', args, { cwd: INSTALLATION })).rejects.toMatchObject({
      code: 1,
      stderr: expect.stringContaining('The result of export is lost, so no further line is run'),
    })
    expect((await zkCli(['-server', serversOf(server), 'ls', '/kept'])).out).toContain('[too]')
  },
)

test('TSKEEPER_SERVER names the servers, and is named if it is invalid', { timeout: PATIENCE_MS }, async () => {
  await using server = await startServer()
  expect(await zkCli(['ls', '/'], '', { TSKEEPER_SERVER: serversOf(server) })).toMatchObject({ code: 0 })
  expect(await zkCli(['ls', '/'], '', { TSKEEPER_SERVER: 'zk1:port' })).toMatchObject({
    err: expect.stringMatching(/^TSKEEPER_SERVER must look like .*zk1:port/),
    code: 1,
  })
})

test('a command that fails ends with 1, an unknown one with 127', { timeout: PATIENCE_MS }, async () => {
  await using server = await startServer()
  const servers = serversOf(server)
  expect(await zkCli(['-server', servers, 'get', '/nope'])).toMatchObject({ err: 'Node does not exist: /nope\n', code: 1 })
  expect(await zkCli(['-server', servers, 'get'])).toMatchObject({ code: 1 })
  expect(await zkCli(['-server', servers, 'frob'])).toMatchObject({ code: 127 })
})

test('without a server a command exits with 1 and reports the connection loss', { timeout: PATIENCE_MS }, async () => {
  const servers = `127.0.0.1:${await freePort()}`
  expect(await zkCli(['-server', servers, 'ls', '/'])).toEqual({
    out: `Connecting to ${servers}\n`,
    err: 'KeeperErrorCode = ConnectionLoss for /\n',
    code: 1,
  })
  expect(await zkCli(['-server', servers, '-timeout', '300', '-waitforconnection', 'ls', '/'])).toEqual({
    out: `Connecting to ${servers}\n`,
    err: 'KeeperErrorCode = ConnectionLoss\n',
    code: 1,
  })
})

test('a piped session has no prompt, and quit reports that it is closed', {
  timeout: PATIENCE_MS,
}, async () => {
  await using server = await startServer()
  const servers = serversOf(server)
  const input = 'create /my_test testData\nget /my_test\nquit\nget /never-asked\n'
  expect(await zkCli(['-server', servers, '-waitforconnection'], input)).toEqual({
    out: `Connecting to ${servers}\n${CONNECTED}Welcome to ZooKeeper!\nJLine support is disabled\ntestData\n${CLOSED}`,
    err: 'Created /my_test\n',
    code: 0,
  })
})

test('the end of the input ends the session silently, with the exit code of the last command', {
  timeout: PATIENCE_MS,
}, async () => {
  await using server = await startServer()
  const { out, code } = await zkCli(['-server', serversOf(server)], 'get /nope')
  expect(out).not.toContain('state:Closed')
  expect(code).toBe(1)
})

test('a script may be in UTF-16, and lines that were not understood are listed', { timeout: PATIENCE_MS }, async () => {
  await using server = await startServer()
  const script = (text: string): Promise<Ended> => zkCli(['-server', serversOf(server)], Buffer.from(`\uFEFF${text}`, 'utf16le'))
  const good = await script('create /a grün\r\ncreate /a again\r\nget /a\r\n# the end\r\n')
  expect(good).toMatchObject({ out: expect.stringMatching(/\ngrün\n$/), code: 0 })
  const skipped = await script('get /a\r\nset /a two words\r\nget /a\r\nquit\r\n')
  expect(skipped).toMatchObject({ err: expect.stringContaining('not understood, and skipped: 2\n'), code: 1 })
  const mistyped = await script('frob\r\nget -z /a\r\nget /a\r\n')
  expect(mistyped).toMatchObject({ err: expect.stringContaining('not understood, and skipped: 1, 2\n'), code: 0 })
})

test('a script ends at a failed export or copy, and an unknown long option runs nothing', { timeout: PATIENCE_MS }, async () => {
  await using server = await startServer()
  const servers = ['-server', serversOf(server)]
  await zkCli(servers, 'create /a kept\ncreate /taken\n')
  for (const line of [
    'export /a missing/file',
    'export -z /a',
    'exprot /a file',
    'cp /a /taken',
    'mv /a /taken',
    'import none /b',
    'connect 127.0.0.1:21x81',
  ]) {
    const { err, code } = await zkCli(servers, `${line}\ndeleteall /a\n`)
    expect([err, code !== 0], line).toEqual([expect.stringMatching(/so no further line is run\n$/), true])
  }
  expect(await zkCli([...servers, '--dry-run', 'deleteall', '/a'])).toMatchObject({ code: 2 })
  expect((await zkCli(['-frob', ...servers, 'get', '/a'])).out).toContain('\nkept\n')
})

test("a script with a mistake in an ACL closes the node as Apache's shell does, or ends with an error", {
  timeout: PATIENCE_MS,
}, async () => {
  await using server = await startServer()
  const servers = ['-server', serversOf(server)]
  await zkCli(servers, 'create /s secret\n')
  for (const acl of ['auth::CDRWA', 'auth::read', 'auth::cdrwa,app'])
    for (const line of [`setAcl /s ${acl}`, `create /t secret ${acl}`]) {
      const { err, code } = await zkCli(servers, `addauth digest app:pw\n${line}\nls /\n`)
      expect([err, code], line).toEqual([expect.stringMatching(/small letters.*so no further line is run\n$/s), 1])
    }
  const { err, code } = await zkCli(servers, 'addauth digest app:pw\nsetAcl /s auth::cdrwa, ip:127.0.0.1:r\nls /\n')
  expect([err, code]).toEqual([expect.stringMatching(/^Unexpected word.*so no further line is run\n$/s), 1])
  // Apache's shell refuses the first ACL too, and continues.
  expect(await zkCli(servers, 'addauth digest app:pw\nsetAcl /s app\nsetAcl /s auth::rwx\nls /\n')).toMatchObject({ code: 0 })
  expect((await zkCli([...servers, 'get', '/s'])).err).toContain('Insufficient permission')
})

test('a TLS key with a plain port is explained', { timeout: PATIENCE_MS }, async () => {
  await using server = await startServer()
  const servers = ['-server', serversOf(server)]
  const flag = `-Dzookeeper.ssl.trustStore.location=${join(import.meta.dirname, '../../support/golden/tls/authority.pem')}`
  const err = expect.stringMatching(/ConnectionLoss for \/\n.*it has no TLS.*zookeeper.client.secure=false/)
  expect(await zkCli([...servers, 'ls', '/'], '', { CLIENT_JVMFLAGS: flag })).toMatchObject({ err, code: 1 })
  expect(await zkCli(servers, 'ls /\n', { CLIENT_JVMFLAGS: flag })).toMatchObject({ err, code: 1 })
  expect(await zkCli(servers, 'ls /\n', { CLIENT_JVMFLAGS: `${flag} -Dzookeeper.client.secure=false` })).toMatchObject({
    code: 0,
  })
})

test('with --prompt the prompt is printed to a pipe, too', { timeout: PATIENCE_MS }, async () => {
  await using server = await startServer()
  const servers = serversOf(server)
  const { out } = await zkCli(['-server', servers, '-waitforconnection', '--prompt'], 'ls /\nclose\n')
  expect(out).toContain(`[zk: ${servers}(CONNECTED) 0] [zookeeper]\n[zk: ${servers}(CONNECTED) 1] `)
  expect(out).toContain(`[zk: ${servers}(CLOSED) 2] `)
})

test('with --json a command alone prints its answer and nothing else', { timeout: PATIENCE_MS }, async () => {
  await using server = await startServer()
  const { out, err, code } = await zkCli(['-server', serversOf(server), '--json', 'ls', '/'])
  expect([err, code]).toEqual(['', 0])
  expect(JSON.parse(out)).toMatchObject({ path: '/', children: ['zookeeper'] })
})

test("like Apache's shell, it adds no pin to a container", { timeout: PATIENCE_MS }, async () => {
  await using server = await startServer()
  const lines = [
    'create -c /unpinned',
    'create /unpinned/child',
    'set /unpinned note',
    'create /note new',
    'cp -f /note /unpinned',
  ]
  const { out } = await zkCli(['-server', serversOf(server)], [...lines, 'get -s /unpinned'].join('\n'))
  expect(out).toMatch(/new\n.*numChildren = 1\n/s)
})

test('import reads an export from the input', { timeout: PATIENCE_MS }, async () => {
  await using server = await startServer()
  const servers = serversOf(server)
  const { out } = await zkCli(['-server', servers, 'import', '-', '/t'], '{"path":"/","data":"1"}\n{"path":"/a","data":null}\n')
  expect(out).toContain('Imported 2 nodes\n')
  const exported = await zkCli(['-server', servers, '--json', 'export', '-noacl', '/t'])
  expect(exported.out.split('\n')).toEqual([
    '{"path":"/","data":"1","encoding":"utf8"}',
    '{"path":"/a","data":null,"encoding":null}',
    '',
  ])
})

test('an export to stdout contains nothing else, and arrives intact through a pipe shared with stderr', {
  timeout: PATIENCE_MS,
}, async () => {
  await using server = await startServer()
  const servers = serversOf(server)
  const lines = Array.from({ length: 2_000 }, (_, index) => JSON.stringify({ path: `/${index}`, data: 'x'.repeat(1_000) }))
  await zkCli(['-server', servers, 'import', '-', '/t'], ['{"path":"/"}', ...lines].join('\n'))
  const exported = await zkCli(['-server', servers, 'export', '/t'])
  expect(exported.out).toMatch(/^\{"path":"\/",/)
  expect(exported.err).toBe(`Connecting to ${servers}\n${CONNECTED}`)
  expect((await zkCli(['-server', servers, 'import', '-', '/again'], exported.out)).out).toBe('Imported 2001 nodes\n')
  const script = `"${join(INSTALLATION, 'bin', 'zkCli.sh')}" -server ${servers} export /t 2>&1 | grep -c '^{'`
  expect((await promisify(execFile)('sh', ['-c', script])).stdout).toBe('2001\n')
})

test('a single command has its own login, and takes data from the input', { timeout: PATIENCE_MS }, async () => {
  await using server = await startServer()
  const login = ['-server', serversOf(server), '--auth', 'digest bob:pw']
  expect((await zkCli([...login, 'create', '-file', '-', '/mine', 'auth::cdrwa'], 'two\nlines')).code).toBe(0)
  expect((await zkCli([...login, 'get', '/mine'])).out).toContain('\ntwo\nlines\n')
  expect((await zkCli(['-server', serversOf(server), 'get', '/mine'])).err).toBe('Insufficient permission : /mine\n')
  const wrong = await zkCli(['-server', serversOf(server), '--auth', 'bob:pw', 'get', '/mine'])
  expect(wrong.err).toContain('The server refuses a login, or does not know its scheme: bob\n')
})

test('a configuration for clients that cannot be read ends with 2', { timeout: PATIENCE_MS }, async () => {
  const { err, code } = await zkCli(['-client-configuration', 'missing.properties', 'ls', '/'])
  expect(err).toMatch(/^missing\.properties cannot be read: ENOENT/)
  expect(code).toBe(2)
})

test('--help explains the options without a server', { timeout: PATIENCE_MS }, async () => {
  const { out, code } = await zkCli(['--help'])
  expect(out).toContain('-waitforconnection     wait for a connection before running any command')
  expect(code).toBe(0)
})
