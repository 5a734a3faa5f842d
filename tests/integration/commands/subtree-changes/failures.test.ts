// Failures that the random scenarios do not reach: signals to a real process, nodes that vanish, and limits.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { connect } from '@tskeeper/client'
import { Op, PIN_NAME } from '@tskeeper/protocol'
import { generateDigest } from '@tskeeper/server/internal/tools'
import { expect, test, vi } from 'vitest'
import { runCommand } from '../../../../packages/cli/src/run-command.ts'
import { applyPlan } from '../../../../packages/cli/src/subtree/apply-plan.ts'
import { FailingEnvironment, FakeEnvironment } from '../../../support/fake-environment.ts'
import { isPosix } from '../../../support/system.ts'
import { ServerFixture } from '../../server-fixture.ts'
import { ShellStage } from '../../shell-stage.ts'
import { RequestGate } from './request-gate.ts'

const PROGRAM = join(import.meta.dirname, '../../../../dist/bundle/main.js')
const CLOSED = [{ scheme: 'world', id: 'anyone', perms: 15 }]

async function start() {
  const server = await ServerFixture.start({ enforceQuota: true, forceSync: 'no' })
  const address = `127.0.0.1:${server.port}`
  const client = await connect(address)
  const gate = await new RequestGate(server.port).listen()
  const shell = await ShellStage.connect(gate.address)
  const revert = async (zxid: bigint) => {
    const environment = new FakeEnvironment()
    const place = ['--server', address, '--data', join(server.directory, 'data')]
    return [
      await runCommand(['revert', '/app', '--to', `0x${zxid.toString(16)}`, '--yes', ...place], environment),
      environment.stderr,
    ]
  }
  const close = async () => {
    for (const each of [shell, client, gate, server]) await each[Symbol.asyncDispose]()
  }
  return { client, gate, shell, revert, [Symbol.asyncDispose]: close }
}

test.runIf(isPosix).each(['SIGINT', 'SIGTERM', 'SIGHUP'] as const)(
  '%s ends a script only after its command has cleaned up, and only Ctrl-C may not be repeated',
  async (signal) => {
    await using stage = await start()
    const { client, gate } = stage
    await client.create('/from', '', { acl: CLOSED })
    for (let index = 0; index < 12; index++) await client.create(`/from/n${index}`, new Uint8Array(210_000))
    const child = spawn(process.execPath, [PROGRAM, 'shell', '-server', gate.address])
    let err = ''
    child.stderr.on('data', (chunk) => (err += chunk))
    child.stdin.end('cp -r -a /from /to\ncreate /next\n')
    let isSent = false
    gate.afterWrite = async () => {
      if (isSent ? signal !== 'SIGINT' : (await client.exists('/to')) !== null) isSent = child.kill(signal)
    }
    expect(await once(child, 'close')).toEqual([null, signal])
    const count = (await client.children('/to')).length + 1
    expect(err).toMatch(new RegExp(`^Interrupted\nWritten before that: ${count} of 13 nodes.*\nTo finish, run it again with -f`))
    expect([(await client.getAcl('/to')).acl, await client.exists('/next')]).toEqual([CLOSED, null])
  },
)

test('after any failure, a node with the new data does not get its former ACL back', async () => {
  await using stage = await start()
  const { client } = stage
  const paths = ['/a', '/b']
  for (const path of paths) await client.create(path, 'open')
  const multi = client.multi.bind(client)
  vi.spyOn(client, 'multi').mockImplementation(async (...call) => {
    await multi(...call)
    throw new TypeError('a bug')
  })
  const acl = [{ scheme: 'digest', id: generateDigest('ops:pw', 'SHA1'), perms: 31 }]
  const steps = paths.map((path) => ({ type: 'set', path, data: Buffer.from('secret'), acl, oldLength: 4 }) as const)
  const context = { operation: {}, environment: {}, warn: () => undefined }
  await expect(applyPlan(client, { steps, report: () => [] }, context)).rejects.toThrow('a bug')
  for (const path of paths) await expect(client.get(path)).rejects.toMatchObject({ code: 'NO_AUTH' })
})

test.each([
  ['EPIPE', 0],
  ['ENOSPC', 1],
])('after %s on stdout, commands that only print stop, with the exit code %i', async (code, exitCode) => {
  await using stage = await start()
  const { client, gate } = stage
  await client.create('/app/a/b/c/d/e/f/g/h/i/j', '', { withParents: true })
  let count = 0
  gate.before = async () => void count++
  for (const line of ['watch /app', 'shell watch /app', 'shell export /app', 'shell ls -R /app']) {
    const environment = Object.assign(new FailingEnvironment({ TSKEEPER_SERVER: gate.address }), { code, goodCount: 0 })
    count = 0
    expect([line, await runCommand(line.split(' '), environment), count < 10]).toEqual([line, exitCode, true])
  }
})

test('cp -f pins a container only if its value changes', async () => {
  await using stage = await start()
  const { client, shell } = stage
  await client.create('/from', 'one')
  await client.create('/to', 'one', { mode: 'container' })
  await shell.ask('cp -f /from /to')
  expect(await client.children('/to', { withPin: true })).toEqual([])
  await client.set('/from', 'two')
  await shell.ask('cp -f /from /to')
  expect(await client.children('/to', { withPin: true })).toEqual([PIN_NAME])
})

test.each(['deleteall /app', 'deleteall /app -b 1'])('%s succeeds although nodes vanish meanwhile', async (line) => {
  await using stage = await start()
  const { client, gate, shell } = stage
  for (const name of ['a/x', 'a/y', 'b']) await client.create(`/app/${name}`, '', { withParents: true })
  gate.before = async (op) => {
    if (op === Op.multi && (await client.exists('/app/a')) !== null) await client.delete('/app/a', { recursive: true })
  }
  expect(await shell.ask(`${line} --json`)).toBe('{"path":"/app","deleted":2}\n')
  expect(await client.exists('/app')).toBeNull()
})

test('mv does not call a copy complete if the source has issued a sequence number meanwhile', async () => {
  await using stage = await start()
  const { client, gate, shell } = stage
  await client.create('/app/job', '', { withParents: true })
  gate.before = async (op) => {
    if (op === Op.multi && (await client.exists('/moved')) !== null)
      await client.delete(await client.create('/app/n-', '', { mode: 'persistent-sequential' }))
  }
  expect(await shell.enter('mv /app /moved')).toMatchObject({ exitCode: 1, err: expect.stringContaining('The copy is outdated') })
  expect(await client.children('/app')).toEqual(['job'])
})

test('revert restores a value that leaves no room for a check in its request', async () => {
  await using stage = await start()
  const { mzxid } = await stage.client.put('/app', 'first').then(() => stage.client.set('/app', new Uint8Array(1_048_540)))
  await stage.client.set('/app', 'short')
  expect(await stage.revert(mzxid)).toEqual([0, ''])
  expect((await stage.client.exists('/app'))?.dataLength).toBe(1_048_540)
})

test('a revert or a copy that does not fit into its quota changes nothing', async () => {
  await using stage = await start()
  const { client, shell } = stage
  await client.create('/app/large', 'x'.repeat(100), { withParents: true })
  const then = client.lastZxid
  await client.delete('/app/large')
  await client.create('/app/live', 'a live value')
  await shell.ask('setquota -B 99 /app')
  expect(await stage.revert(then)).toEqual([1, expect.stringContaining('No node was reverted')])
  await client.create('/from/live', 'x', { withParents: true })
  await client.create('/from/more', 'x'.repeat(99))
  expect(await shell.enter('cp -r -f /from /app')).toMatchObject({ exitCode: 1, err: 'Quota has exceeded : /app/more\n' })
  expect((await client.get('/app/live')).text()).toBe('a live value')
  await client.set('/from/more', 'x'.repeat(98))
  expect((await shell.enter('cp -r -f /from /app')).exitCode).toBe(0)
})

test('a copy that hands nodes to another user does not send its transaction once for each', async () => {
  await using stage = await start()
  const { client, gate, shell } = stage
  const entry = (name: string, perms = 31) => ({ scheme: 'digest', id: generateDigest(`${name}:pw`, 'SHA1'), perms })
  await client.create('/from')
  await client.create('/to')
  for (let index = 0; index < 20; index++) {
    await client.create(`/from/n${index}`, 'new', { acl: [entry('bob'), entry('ann', 17)] })
    await client.create(`/to/n${index}`, 'old', { acl: [entry('ops')] })
  }
  for (const name of ['ann', 'ops']) await shell.ask(`addauth digest ${name}:pw`)
  let count = 0
  gate.before = async (op) => {
    if (op === Op.multi) count++
  }
  expect(await shell.ask('cp -r -f -a -c /from /to')).toBe('Copied 21 nodes; source and target are equal\n')
  expect(count).toBeLessThan(6)
})

test('mv says that its next step keeps a node that a client has deleted, and repeats -counters', async () => {
  await using stage = await start()
  const { client, gate, shell } = stage
  await client.create('/app/job', '', { withParents: true })
  gate.before = async (op) => {
    if (op === Op.multi && (await client.exists('/moved')) && (await client.exists('/app/job'))) await client.delete('/app/job')
  }
  const { err } = await shell.enter('mv -counters none /app /moved')
  expect(err).toMatch(/stay in the copy: delete them there, too\nTo finish, .* cp -r -f -c -counters none \/app \/moved,/)
})

test.each(['', '-counters none '])('mv %sdoes not bring back a node that a client deletes during the copy', async (option) => {
  await using stage = await start()
  const { client, gate, shell } = stage
  for (const name of ['done', 'waiting']) await client.create(`/app/${name}`, '', { withParents: true })
  gate.afterWrite = async () => {
    if ((await client.exists('/moved')) && (await client.exists('/app/done'))) await client.delete('/app/done')
  }
  const { exitCode, err } = await shell.enter(`mv ${option}/app /moved`)
  expect([exitCode, err]).toEqual([
    1,
    expect.stringMatching(/^\/app is in use: the children of \/app changed.*stay in the copy/s),
  ])
  expect(await client.children('/app')).toEqual(['waiting'])
})

test('setAcl -R changes the nodes after one that it may not change', async () => {
  await using stage = await start()
  const { client, shell } = stage
  // More nodes than there are requests in flight sort after the read-only /zookeeper/config.
  const paths = ['/zz', ...Array.from({ length: 100 }, (_, index) => `/zz/n${index}`)]
  await client.multi(paths.map((path) => ({ type: 'create', path })))
  const { exitCode, err } = await shell.enter('setAcl -R / world:anyone:cdrw')
  expect([exitCode, err]).toEqual([
    1,
    expect.stringMatching(/^Insufficient permission : \/zookeeper\/config\n.* 104 of 105 nodes/),
  ])
  for (const path of paths) expect((await client.getAcl(path)).acl).toEqual(CLOSED)
})

test('revert raises a counter at a full quota', async () => {
  await using stage = await start()
  const { client, shell } = stage
  await client.create('/app')
  for (let count = 0; count < 9; count++)
    await client.delete(await client.create('/app/n-', '', { mode: 'persistent-sequential' }))
  const then = client.lastZxid
  await client.delete('/app')
  await client.create('/app/junk', '', { withParents: true })
  await shell.ask('setquota -N 2 /app')
  expect(await stage.revert(then)).toEqual([0, ''])
  expect(await client.create('/app/n-', '', { mode: 'persistent-sequential' })).toBe('/app/n-0000000009')
})
