// How commands find the members and their admin ports from one address, and `tskeeper status`.

import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect as connectSocket, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { connect } from '@tskeeper/client'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { createServerDirectory, freePort, removeServerDirectory } from '../../support/server-process.ts'
import { standIn } from '../../support/stand-in.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

async function run(port: number | string | null, ...words: string[]): Promise<{ code: number; out: string; error: string }> {
  const directory = createServerDirectory('one-address')
  onTestFinished(() => removeServerDirectory(directory))
  const environment = new FakeEnvironment(
    { ZOOCFGDIR: directory, ...(port !== null && { TSKEEPER_SERVER: `127.0.0.1:${port}` }) },
    directory,
  )
  const code = await runCommand(words, environment)
  return { code, out: environment.stdout, error: environment.stderr }
}

const status = async (port: number, ...more: string[]) => {
  const { code, out } = await run(port, 'status', '--json', ...more)
  return { code, ...JSON.parse(out) }
}

test('status shows every member, and exits with 0 only while a quorum serves', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN, tellsClientPorts: true, observers: 1 })
  const leader = await ensemble.whenServing()
  const [one = 0, two = 0] = [1, 2, 3].filter((id) => id !== leader)
  await (await ensemble.connect(one)).create('/written')
  const all = await status(ensemble.clientPort(4), '--wait')
  expect(all).toMatchObject({ code: 0, hasQuorum: true, leaderId: leader, voters: { count: 3, upCount: 3, spareCount: 1 } })
  expect(all.members).toMatchObject(
    [1, 2, 3, 4].map((id) => ({ id, isUp: true, lag: 0, role: id === 4 ? 'observer' : id === leader ? 'leader' : 'follower' })),
  )
  expect(all.members[one - 1].connections).toBeGreaterThanOrEqual(1)

  await ensemble.stopServer(two)
  const fragile = await run(null, 'status', `127.0.0.1:${ensemble.clientPort(one)}`)
  expect(fragile.code).toBe(0)
  expect(fragile.out).toMatch(/^ID +ADDRESS +ROLE +RELEASE +LAG +CONNECTIONS +LATENCY AVG\/MAX\n/)
  expect(fragile.out).toMatch(new RegExp(`^${two} +127.0.0.1:\\d+ +unreachable +- +- +- +-$`, 'm'))
  expect(fragile.out).toContain(
    `Server ${two}: Its client port does not answer: connection refused.\nA quorum serves: 2 of 3 voters are up. No further voter may fail.\n`,
  )
  expect(await run(ensemble.clientPort(one), 'status', '--wait', '--timeout', '0')).toMatchObject({
    code: 1,
    error: `Not in sync after 0 s: still waiting for server ${two}.\n`,
  })

  await ensemble.stopServer(leader)
  expect(await status(ensemble.clientPort(one))).toMatchObject({ code: 1, hasQuorum: false, leaderId: null })
})

test('status finds the members without admin ports, as with Apache, and counts a leader that serves no clients', async () => {
  await using closed = await EnsembleFixture.start(3, { tellsClientPorts: true })
  const leaderId = await closed.whenServing()
  const { code, out } = await run(null, 'status', '--json', '--server', `localhost:${closed.clientPort(2)}`)
  expect({ code, ...JSON.parse(out) }).toMatchObject({ code: 0, leaderId, members: [1, 2, 3].map((id) => ({ id, isUp: true })) })

  await using quiet = await EnsembleFixture.prepare(3, { properties: { ...ADMIN, leaderServes: 'no' }, tellsClientPorts: true })
  await Promise.all(quiet.ids.map((id) => quiet.startServer(id)))
  expect(await status(quiet.clientPort(1), '--wait')).toMatchObject({ code: 0, voters: { upCount: 3 } })
})

test('an address that leads to another member each time, and one that is no member, disturb nothing', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN, tellsClientPorts: true })
  const leaderId = await ensemble.whenServing()
  let count = 0
  const balancer = createServer((socket) => {
    const member = connectSocket(ensemble.clientPort(1 + (count++ % 3)), '127.0.0.1')
    pipeline(socket, member, socket, () => undefined)
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void balancer.close())
  await once(balancer, 'listening')
  const port = `${(balancer.address() as AddressInfo).port},127.0.0.1:${await freePort()}`
  for (let round = 0; round < 3; round++) {
    const { code, out } = await run(port, 'status', '--wait', '--json')
    const { members, ...rest } = JSON.parse(out)
    expect({ code, ...rest }).toMatchObject({ code: 0, leaderId })
    expect(members).toMatchObject([
      { id: null, problem: expect.stringContaining('take it out of TSKEEPER_SERVER') },
      ...[1, 2, 3].map((id) => ({ id, address: `127.0.0.1:${ensemble.clientPort(id)}`, isUp: true })),
    ])
    count++
  }
  expect(await run(port, 'backup', 'file')).toMatchObject({ code: 0, error: '' })
})

test('members whose client ports are not in the membership count as unknown, not as down', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN })
  expect(await status(ensemble.clientPort(1))).toMatchObject({ code: 0, voters: { upCount: 1, unknownCount: 2 } })
  expect(await run(ensemble.clientPort(1), 'status', '--wait')).toMatchObject({
    code: 1,
    error: 'Cannot wait for members that are unknown.\n',
  })
  expect(JSON.parse((await run(ensemble.clientPort(1), 'doctor', '--json')).out).passed).toContain('quorum')
})

test('get, why, history, diff and revert need only the client address, and respect its chroot', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using client = await connect(`127.0.0.1:${server.port}`)
  await client.create('/app/db', 'old', { withParents: true })
  const before = `0x${(await client.exists('/app/db'))?.mzxid.toString(16)}`
  await client.set('/app/db', 'new')
  const port = `${server.port}/app`
  expect(await run(port, 'get', '/db')).toEqual({ code: 0, out: 'new\n', error: '' })
  expect(await run(port, 'get', '/db', '--at', before)).toMatchObject({ code: 0, out: 'old\n' })
  expect(await run(null, 'ls', '/app', '-server', `127.0.0.1:${server.port}`)).toMatchObject({ code: 0, out: '[db]\n' })
  expect(JSON.parse((await run(port, 'why', '/db', '--json')).out)).toMatchObject({
    path: '/app/db',
    change: { type: 'set', data: 'new' },
  })
  expect((await run(port, 'history', '/db')).out).toMatch(/new[^]*old/)
  expect((await run(port, 'diff', '/', '--from', before)).out).toMatch(/^~ \/app\/db /)
  const reverted = await run(port, 'revert', '/db', '--to', before, '--yes', '--json')
  expect(JSON.parse(reverted.out)).toEqual({
    path: '/app/db',
    zxid: before,
    steps: [{ type: 'set', path: '/app/db' }],
    doneCount: 1,
    skipped: [],
    leftOut: [],
  })
  expect((await run(port, 'get', '/db')).out).toBe('old\n')
})

test.each(['absent', 'conf'])('without --at, get asks the server of the local zoo.cfg, whose dataDir is %s', async (dataDir) => {
  await using server = await ServerFixture.start()
  await (await server.connect()).create('/db', 'live')
  const directory = createServerDirectory('one-address')
  onTestFinished(() => removeServerDirectory(directory))
  mkdirSync(join(directory, 'conf'))
  writeFileSync(
    join(directory, 'conf/zoo.cfg'),
    `dataDir=${directory}/${dataDir}\nclientPortAddress=127.0.0.1\nclientPort=${server.port}\n`.replaceAll('\\', '/'),
  )
  const environment = new FakeEnvironment({ ZOOCFGDIR: join(directory, 'conf') }, directory)
  expect([await runCommand(['get', '/db'], environment), environment.stdout]).toEqual([0, 'live\n'])
})

test('no command sends a login or a change to an admin port that belongs to another server', async () => {
  // Behind forwarded ports, the server's own admin port can lead to any other server with the same port numbers.
  await using other = await standIn((port) => ({ instance: 'other', client_port: port }))
  for (const words of [['move-leader'], ['restore', 'backup', '--yes'], ['backup', 'backup'], ['why', '/']]) {
    const { code, error } = await run(other.clientPort, ...words)
    expect([code, error]).toEqual([1, expect.stringContaining(`127.0.0.1:${other.adminPort} belongs to another server`)])
  }
  expect(new Set(other.requests)).toEqual(new Set(['GET /commands/diagnosis ip']))
})

test.each([
  [['status']],
  [['move-leader']],
  [['restore', 'backup']],
  [['backup', 'backup']],
  [['why', '/']],
  [['get', '/']],
  [['get', '/', '--at', '0x1']],
])('%j names an unreachable server', async (words) => {
  const port = await freePort()
  const { code, out, error } = await run(port, ...words)
  expect([code, out + error]).toEqual([
    1,
    expect.stringMatching(new RegExp(`The server at 127.0.0.1:${port}.*connection refused`)),
  ])
})

test.each([
  [['status', '--timeout', '5'], '--timeout limits --wait, so it needs that option'],
  [['status', '--wait', '--timeout', '5x'], '--timeout must be a time such as 60 (seconds) or 1h30m, not 5x'],
  [['status'], 'TSKEEPER_SERVER must be a host and its client port, as in zk1.example.org:2181, not 127.0.0.1:port'],
  [['why', '/', '--server', 'zk1', '--data', '.'], 'Name one source: --server, --admin, or a directory with --data'],
])('%j is refused', async (words, message) => {
  expect(await run('port', ...words)).toEqual({ code: 1, out: '', error: `${message}\n` })
})
