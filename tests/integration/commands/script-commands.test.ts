// Tests `tskeeper create`, `set`, `delete` and `watch`. Those that need standard input or a pipe run as real processes.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, type ZooKeeper } from '@tskeeper/client'
import { startServer, type TestServer } from '@tskeeper/testing'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { PROGRAM } from '../../support/installation.ts'
import { freePort } from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'

vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 })

let server: TestServer
let zk: ZooKeeper

beforeAll(async () => {
  server = await startServer()
  zk = await connect(server.connectString)
  await zk.create('/parent/child', 'kept', { withParents: true })
  await zk.create('/closed', '', { acl: [{ scheme: 'world', id: 'anyone', perms: 1 }] })
})

afterAll(async () => {
  await zk.close()
  await server[Symbol.asyncDispose]()
})

async function run(line: string, environment = new FakeEnvironment({ TSKEEPER_SERVER: server.connectString })) {
  return { code: await runCommand(line.split(' '), environment), out: environment.stdout, error: environment.stderr }
}

/** Runs a line of bash, in which `t` is the program. */
async function script(line: string) {
  const env = { ...process.env, TSKEEPER_SERVER: server.connectString, NODE: process.execPath, PROGRAM }
  const child = spawn('bash', ['-c', `t() { "$NODE" "$PROGRAM" "$@"; }; ${line}`], { env, stdio: ['ignore', 'pipe', 'pipe'] })
  const [out, error, [code]] = await Promise.all([child.stdout.toArray(), child.stderr.toArray(), once(child, 'close')])
  return { code, out: out.join(''), error: error.join('') }
}

const textOf = async (path: string) => Buffer.from((await zk.get(path)).data).toString('latin1')

test('the commands print only their result', async () => {
  expect(await run('create -p -s /jobs/job- one')).toEqual({ code: 0, out: '/jobs/job-0000000000\n', error: '' })
  expect(await run('create --json /plain one')).toEqual({ code: 0, out: '{"path":"/plain"}\n', error: '' })
  expect(await run('set /plain -- -')).toEqual({ code: 0, out: '', error: '' })
  expect(await textOf('/plain')).toBe('-')
  expect(JSON.parse((await run('set /plain two --json')).out)).toMatchObject({ path: '/plain', stat: { version: 2 } })
  expect(await run('delete -v 2 /plain')).toEqual({ code: 0, out: '', error: '' })
  expect(await zk.exists('/plain')).toBeNull()
})

test.each([
  ['set /parent/child two words', 2, 'one word of data'],
  ['set /parent/child -x', 2, /^Unrecognized option: -x/],
  ['create -e /brief x', 2, /^Unrecognized option: -e/],
  ['delete /parent/child /other', 2, 'Usage: tskeeper delete'],
  ['delete --force /parent/child', 2, '--force'],
  ['watch relative', 2, 'must start with /'],
  ['set /missing x', 3, 'Node does not exist: /missing'],
  ['create /spaces hello world', 2, 'Data with spaces needs quotes'],
  ['create /parent x', 4, 'Node already exists: /parent'],
  ['delete /parent', 4, 'Node not empty: /parent'],
  ['set -v 7 /parent/child x', 5, 'version'],
  ['set /closed x', 6, 'TSKEEPER_AUTH'],
])('%s exits with %i', async (line, code, message) => {
  expect(await run(line)).toEqual({ code, out: '', error: expect.stringMatching(message) })
  expect(await textOf('/parent/child')).toBe('kept')
})

test('set without a login says that its value was written if the pin is refused', async () => {
  await zk.create('/box', '', { mode: 'container', acl: [{ scheme: 'world', id: 'anyone', perms: 3 }] })
  const error = expect.stringMatching(/the write was carried out.*allow this client to create children/)
  expect([await run('set /box value'), await textOf('/box')]).toEqual([{ code: 76, out: '', error }, 'value'])
})

test('an unreachable server gives 75, and --json prints the error', async () => {
  const address = `127.0.0.1:${await freePort()}`
  const { code, out } = await run(`delete /x --json --server ${address}`)
  expect([code, JSON.parse(out).error]).toEqual([
    75,
    { code: 'NO_SESSION', message: expect.stringContaining(address), path: null },
  ])
})

test('data comes from standard input byte for byte, and missing data erases nothing', async () => {
  expect(await script(String.raw`printf '\377\0\n' | t create /piped -`)).toEqual({ code: 0, out: '/piped\n', error: '' })
  expect(await textOf('/piped')).toBe('\xff\0\n')
  expect((await script('t get -b /piped')).out).toBe('/wAK\n')
  expect(await script('echo new | t set /piped -')).toEqual({ code: 0, out: '', error: '' })
  expect((await script('t set /piped; echo $?; echo rest | { t set /piped; echo $?; cat; }')).out).toBe('2\n2\nrest\n')
  expect(await script('false | t set /piped -')).toMatchObject({
    code: 2,
    error: expect.stringContaining("pass '' instead of -"),
  })
  expect(await textOf('/piped')).toBe('new\n')
})

const NO_DATA = /^The node has no data\. After the path, add - .*\n$/

test.each([
  ['nothing', 'RUN', ''],
  ['an empty pipe', 'true | RUN', ''],
  ['a pipe', 'echo rest | RUN', 'rest\n'],
  ['a here-document', 'RUN <<< rest', 'rest\n'],
  ['a file', 'f=$(mktemp); echo rest > "$f"; RUN < "$f"; rm "$f"', 'rest\n'],
])('create without data says so, and leaves its input unread: %s', async (name, line, rest) => {
  const path = `/${name.replaceAll(' ', '-')}`
  expect(await script(line.replace('RUN', `{ t create ${path} && cat; }`))).toEqual({
    code: 0,
    out: `${path}\n${rest}`,
    error: expect.stringMatching(NO_DATA),
  })
  expect(await textOf(path)).toBe('')
})

test('create prints no notice if empty data is asked for, or if it fails', async () => {
  const { out, error } = await script("t create /asked ''; t create /asked-input -; t create -file /dev/null /asked-file")
  expect([out, error]).toEqual(['/asked\n/asked-input\n/asked-file\n', ''])
  expect(await run('create /asked')).toEqual({ code: 4, out: '', error: 'Node already exists: /asked\n' })
})

test('a remedy is never a command that lacks the options', async () => {
  for (const line of ['set -v 0 /parent/child', 'set -b /parent/child two words', 'set -b /parent/child eA== 0']) {
    const { code, error } = await run(line)
    expect([code, error.includes('/parent/child')], line).toEqual([2, false])
  }
})

test('create without data takes no line from a script that bash reads from a socket', async () => {
  const env = { ...process.env, TSKEEPER_SERVER: server.connectString, NODE: process.execPath, PROGRAM }
  const child = spawn('bash', { env, stdio: ['pipe', 'pipe', 'ignore'] })
  child.stdin.end('"$NODE" "$PROGRAM" create /scripted\necho second\necho third\n')
  expect((await child.stdout.toArray()).join('')).toBe('/scripted\nsecond\nthird\n')
})

test('an unknown command ends a script of tskeeper shell', async () => {
  const { code, error } = await script(
    String.raw`printf '// first save\nREM it\ncopy /parent /saved\ndeleteall /parent\n' | t shell`,
  )
  expect([code, error]).toEqual([127, expect.stringContaining('copy has failed, so no further line is run')])
  expect(await textOf('/parent/child')).toBe('kept')
})

test.each(['setAcl /parent app', 'setAcl /parent auth::cdrwa', 'setAcl /absent world:anyone:r', 'create /closed x auth::cdrwa'])(
  'the failure of %s ends a script of tskeeper shell',
  async (line) => {
    const { code, error } = await script(String.raw`printf '${line}\nset /parent/child secret\n' | t shell`)
    expect([code, error]).toEqual([1, expect.stringContaining('has failed, so no further line is run')])
    expect(await textOf('/parent/child')).toBe('kept')
  },
)

test('import refuses the output of a failed export', async () => {
  await zk.create('/partial/a', 'x', { withParents: true })
  await zk.create('/partial/z', 'x', { acl: [{ scheme: 'world', id: 'anyone', perms: 2 }] })
  for (const source of ['export /partial', 'shell export /partial', 'shell export /partial >(cat)']) {
    const { code, error } = await script(`t ${source} | t shell import - /whole`)
    expect([code, error], source).toEqual([1, expect.stringContaining('the export has failed here')])
  }
  expect(await zk.exists('/whole')).toBeNull()
})

test('get writes exactly the bytes into a pipe', async () => {
  const values = [Uint8Array.of(0xef, 0xbb, 0xbf, 0x30, 0xff, 0, 0xc3), new Uint8Array(), null]
  for (const [index, data] of values.entries()) await zk.create(`/bytes${index}`, data)
  const { out } = await script('for n in 0 1 2; do t get /bytes$n; done | od -An -tx1; t get -s /parent/child | head -1')
  expect(out.replace(/ /g, '')).toBe('efbbbf30ff00c3\nkept\n')
})

test('watch prints the state and each change at once', async () => {
  const environment = new FakeEnvironment({ TSKEEPER_SERVER: server.connectString })
  const watching = run('watch --json -n 1 /watched', environment)
  await until(() => environment.stdout !== '')
  await zk.create('/watched', 'here')
  const { code, out } = await watching
  const lines = out.trim().split('\n')
  expect([code, ...lines.map((line) => JSON.parse(line))]).toMatchObject([
    0,
    { type: 'missing' },
    { type: 'created', data: 'here' },
  ])
})

test.each([
  ['', '= /busy'],
  ['-- cat', 'x\n'],
  ["-- sh -c 'cat; exit $?'", 'x\n'],
])('watch /busy %s ends when its reader has', async (command, first) => {
  await zk.put('/busy', 'x\n')
  let isOver = false
  const watching = script(`set -o pipefail; t watch /busy ${command} | head -1`).finally(() => (isOver = true))
  await until(() => zk.set('/busy', 'x\n').then(() => isOver))
  expect(await watching).toEqual({ code: 0, out: expect.stringContaining(first), error: '' })
})

test('watch does not blame the connection for skipped values', async () => {
  await zk.create('/quick', 'start')
  const environment = new FakeEnvironment({ TSKEEPER_SERVER: server.connectString })
  const watching = run('watch -n 1 /quick', environment)
  await until(() => environment.stdout.includes('start'))
  await zk.multi(['one', 'two'].map((data) => ({ type: 'set', path: '/quick', data })))
  expect((await watching).out.replace(/^\S+ /gm, '')).toBe('= /quick "start"\n? values may have been skipped\n~ /quick "two"\n')
})

/** Starts `watch` with a script of sh as its command. */
function watchWith(options: string, line: string) {
  const env = { ...process.env, TSKEEPER_SERVER: server.connectString }
  const child = spawn(process.execPath, [PROGRAM, 'watch', ...options.split(' '), '--', 'sh', '-c', line], { env })
  onTestFinished(() => void child.kill())
  const watch = { child, out: '', ended: once(child, 'close') }
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (piece) => (watch.out += piece))
  return watch
}

test('watch runs its command one at a time, with the data as input, and always for the last state', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-watch-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  await zk.create('/run', '$(echo a)')
  const line = `echo "<$TSKEEPER_WATCH_EXISTS $(cat)"; until [ -e '${directory}/go' ]; do sleep 0.02; done; echo '>'; exit 9`
  const watch = watchWith('-missing -n 2 /run', line)
  await until(() => watch.out.includes('<'))
  for (const data of ['one', 'two', 'last']) await zk.set('/run', data)
  writeFileSync(join(directory, 'go'), '')
  await until(() => watch.out.includes('last'))
  await zk.delete('/run')
  expect(await watch.ended).toEqual([9, null])
  const runs = watch.out.replace(/Warning.*\n/g, '')
  const warnings = watch.out.match(/sh has failed with exit code 9/g)
  expect([runs, warnings?.length]).toEqual(['<true $(echo a)\n>\n<true last\n>\n<false \n>\n', 3])
})

test('watch does not run its command for a missing node', async () => {
  const watch = watchWith('-n 1 /late', 'echo "<$(cat)>"')
  for (const [index, data] of ['one', 'two'].entries()) {
    await until(() => watch.out.split('does not exist').length === index + 2)
    await zk.create('/late', data)
    await until(() => watch.out.includes(data))
    await zk.delete('/late')
  }
  expect([await watch.ended, watch.out.match(/<.*>/g)]).toEqual([
    [0, null],
    ['<one>', '<two>'],
  ])
})

test('watch ends its command before it dies of a signal', async () => {
  const watch = watchWith('/parent', 'trap "echo ended; exit" TERM; echo began; while :; do sleep 0.02; done 2>/dev/null')
  await until(() => watch.out.includes('began'))
  watch.child.kill('SIGTERM')
  expect([await watch.ended, watch.out]).toEqual([[null, 'SIGTERM'], 'began\nended\n'])
})

test('watch goes on if another pipe than its output has ended the command', async () => {
  await zk.create('/piping')
  const watch = watchWith('-n 1 /piping', 'kill -PIPE $$')
  await until(() => watch.out.includes('exit code 141'))
  await zk.set('/piping', 'x')
  expect([await watch.ended, watch.out.match(/exit code 141/g)?.length]).toEqual([[141, null], 2])
})

test.runIf(process.platform === 'linux').each(['SIGTERM', 'SIGHUP'] as const)(
  'watch passes %s to the children of its command, and waits for them',
  async (signal) => {
    const directory = mkdtempSync(join(tmpdir(), 'tskeeper-watch-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const onSignal = `sleep 0.2; mkdir ${directory}/ended; exit`
    const inner = `trap "${onSignal}" TERM HUP; echo began; while [ -e ${directory} ]; do sleep 0.02; done`
    const watch = watchWith('/parent', `(sh -c '${inner}' 2>/dev/null; true); true`)
    await until(() => watch.out.includes('began'))
    watch.child.kill(signal)
    expect([await once(watch.child, 'exit'), readdirSync(directory)]).toEqual([[null, signal], ['ended']])
  },
)

test('the command of watch gets a subtree as JSON, need not read its input, and must exist', async () => {
  await zk.create('/big', 'x'.repeat(500_000))
  const { out } = await script('t watch -R -n 0 /parent -- cat; t watch -n 0 /big -- true; echo $?')
  expect(out.split('\n').slice(1)).toEqual(['{"path":"/parent/child","data":"kept","encoding":"utf8"}', '0', ''])
  expect(await run('watch /parent -- /absent')).toMatchObject({ code: 127, error: '/absent cannot be run (ENOENT)\n' })
  expect(await run('watch -n 0 -- /parent')).toMatchObject({ code: 0, error: '' })
  for (const line of ['watch /parent true', 'watch /parent /a -- true']) expect(await run(line)).toMatchObject({ code: 2 })
})

test('the command of watch can open /dev/stdin, and does not take an unreadable tree for a missing one', async () => {
  expect(await script('t watch -n 0 /parent/child -- cat /dev/stdin')).toEqual({ code: 0, out: 'kept', error: '' })
  await zk.create('/unreadable', 'secret', { acl: [{ scheme: 'world', id: 'anyone', perms: 2 }] })
  expect(await script('t watch -R -n 0 /unreadable -- echo ran')).toMatchObject({ code: 6, out: '' })
  expect(await script('t watch -missing -R -n 0 /absent -- printenv TSKEEPER_WATCH_EXISTS')).toMatchObject({
    code: 0,
    out: 'false\n',
  })
})

test('set -b takes broken lines, and does not repeat long data that it refuses', async () => {
  const data = 'a key '.repeat(100)
  await zk.create('/key', '')
  const lines = Buffer.from(data).toString('base64').replace(/.{76}/g, '$&\r\n')
  expect([(await run(`set -b /key ${lines}\n`)).code, await textOf('/key')]).toEqual([0, data])
  expect(await run(`set -b /key ${lines}!`)).toMatchObject({ code: 2, error: expect.stringMatching(/^The data is not base64/) })
})

test('create -t takes a time with units, and names the setting that the server lacks', async () => {
  await using without = await startServer({ properties: { extendedTypesEnabled: false } })
  for (const line of ['create -t 1h30m /ttl x', 'shell create -t 500 /ttl x'])
    expect(await run(line, new FakeEnvironment({ TSKEEPER_SERVER: without.connectString }))).toMatchObject({
      code: 1,
      error: expect.stringContaining('-t needs extendedTypesEnabled=true'),
    })
})
