import { existsSync, readFileSync, rmSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { connect } from '@tskeeper/client'
import { type Network, nodeRuntime } from '@tskeeper/server'
import { expect, test } from 'vitest'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { RawClient, RawReplyError } from '../../support/raw-client.ts'
import { fourLetterWord, freePort } from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ShellStage } from '../shell-stage.ts'

const OP_RECONFIG = 16
const RECONFIG = { reconfigEnabled: true, skipACL: 'yes' }

interface Change {
  readonly joining?: string
  readonly leaving?: string
  readonly members?: string
  readonly version?: number
}

/** The text of the configuration after the request. */
async function reconfigure(client: RawClient, change: Change): Promise<string> {
  const reply = await client.request(OP_RECONFIG, (writer) => {
    writer.writeString(change.joining ?? null)
    writer.writeString(change.leaving ?? null)
    writer.writeString(change.members ?? null)
    writer.writeNumber(change.version ?? -1)
  })
  if (reply.err !== 0) throw new RawReplyError('reconfig', reply.err, reply.zxid)
  return new TextDecoder().decode(reply.body.readBuffer() ?? new Uint8Array(0))
}

function memberIds(config: string): number[] {
  return [...config.matchAll(/^server\.(\d+)=/gm)].map(([, id]) => Number(id))
}

test('A server leaves and rejoins, and all members report the same configuration', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: RECONFIG })
  const leader = await ensemble.whenServing()
  const [one = 0, two = 0] = ensemble.ids.filter((id) => id !== leader)
  const client = await ensemble.connect(leader)
  const config = await client.getText('/zookeeper/config')
  expect(memberIds(config)).toEqual([1, 2, 3])
  expect(config).toMatch(/\nversion=100000000$/)

  const smaller = await reconfigure(client, { leaving: String(one) })
  expect(memberIds(smaller)).toEqual([two, leader].toSorted())
  await client.create('/with-two', '')
  for (const id of [two, leader]) {
    const reader = await ensemble.connect(id)
    await reader.sync('/')
    expect(await reader.getText('/zookeeper/config')).toBe(smaller)
  }

  const line = config.split('\n').find((text) => text.startsWith(`server.${one}=`)) ?? ''
  const larger = await reconfigure(client, { joining: `${line};127.0.0.1:${ensemble.clientPort(one)}` })
  expect(memberIds(larger)).toEqual([1, 2, 3])
  await client.create('/with-three', '')
  const returned = await ensemble.eventually(`server ${one} serves as a member again`, async () => {
    if ((await ensemble.mode(one)) === null) return null
    const reader = await ensemble.connect(one)
    await reader.sync('/').catch(() => undefined)
    return (await reader.getText('/zookeeper/config').catch(() => '')) === larger ? reader : null
  })
  expect(await returned.getChildren('/')).toEqual(expect.arrayContaining(['with-two', 'with-three']))
})

test('The connections of all members outlive a reconfiguration that removes the leader', async () => {
  await using ensemble = await EnsembleFixture.start(3, { observers: 1, properties: RECONFIG })
  const leader = await ensemble.whenServing()
  const others = ensemble.ids.filter((id) => id !== leader)
  const clients = await Promise.all(ensemble.ids.map((id) => ensemble.connect(id)))

  const config = await reconfigure(await ensemble.connect(leader), { leaving: String(leader) })
  expect(memberIds(config)).toEqual(others)
  await ensemble.whenServing(others)
  // A raw client never reconnects, so each answer proves that its connection has stayed.
  for (const [index, client] of clients.entries()) await client.create(`/through-${index + 1}`, '')
})

test('A server that learns of a new membership while it opens its client port starts an election only after its startup', async () => {
  const { network } = nodeRuntime()
  let heldPort = -1
  let release = () => {}
  const slowNetwork: Network = {
    connect: (...parts) => network.connect(...parts),
    listen: (options, accept, ready) =>
      network.listen(options, accept, (error, port) => {
        if (port === heldPort) release = () => ready(error, port)
        else ready(error, port)
      }),
  }
  const properties = { ...RECONFIG, ioThreads: 0 }
  await using ensemble = await EnsembleFixture.start(3, { observers: 1, properties, runtime: { network: slowNetwork } })
  const leader = await ensemble.whenServing()
  const away = leader === 1 ? 2 : 1
  await ensemble.stopServer(away)
  const changed = await reconfigure(await ensemble.connect(leader), { leaving: '4' })
  const logger = ensemble.logger(away)
  const searches = () => logger.linesWith('Looking for a leader').length
  const links = () => logger.linesWith(`Established an election connection with server ${6 - leader - away} at`).length
  const searchesBefore = searches()
  const linksBefore = links()

  heldPort = ensemble.clientPort(away)
  const starting = ensemble.startServer(away)
  // A server in the looking state sends its configuration to all members.
  await ensemble.stopServer(leader)
  await until(() => links() > linksBefore, 'a link with the server that looks')
  await ensemble.startServer(leader)
  await ensemble.whenServing([1, 2, 3].filter((id) => id !== away))
  const searchesWhileStarting = searches() - searchesBefore
  release()
  await starting

  expect(searchesWhileStarting).toBe(0)
  await ensemble.whenServing([1, 2, 3])
  expect(await (await ensemble.connect(away)).getText('/zookeeper/config')).toBe(changed)
})

test('A leader that is removed hands over, and no write before or after is lost', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: RECONFIG })
  const leader = await ensemble.whenServing()
  const others = ensemble.ids.filter((id) => id !== leader)
  const client = await ensemble.connect(others[0] ?? 0)
  await client.create('/before', '')
  await reconfigure(client, { leaving: String(leader) }).catch(() => undefined)
  const next = await ensemble.whenServing(others)
  expect(others).toContain(next)
  const writer = await ensemble.connect(next)
  await writer.create('/after', '')
  expect(memberIds(await writer.getText('/zookeeper/config'))).toEqual(others)
  const reader = await ensemble.connect(others.find((id) => id !== next) ?? 0)
  await reader.sync('/')
  expect(await reader.getChildren('/')).toEqual(expect.arrayContaining(['before', 'after']))
})

test('An invalid configuration is refused with the right error code', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: RECONFIG })
  const client = await ensemble.connect(await ensemble.whenServing())
  await expect(reconfigure(client, { leaving: '1', version: 7 })).rejects.toMatchObject({ code: -103 })
  await expect(reconfigure(client, { members: 'nonsense' })).rejects.toMatchObject({ code: -8 })
  await expect(reconfigure(client, { leaving: '1,2' })).rejects.toMatchObject({ code: -8 })
  await client.create('/still-serving', '')
})

test('The shell says which login reconfig needs, also to a script', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: { reconfigEnabled: true } })
  await using stage = await ShellStage.connect(`127.0.0.1:${ensemble.clientPort(await ensemble.whenServing())}`)
  expect((await stage.enter('reconfig -remove 3')).err).toMatch(
    /^Insufficient permission : \nreconfig needs the login of the super user .*\n$/,
  )
})

test('Without reconfigEnabled every request to reconfigure is refused', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const client = await ensemble.connect(await ensemble.whenServing())
  await expect(reconfigure(client, { leaving: '1' })).rejects.toMatchObject({ code: -123 })
})

test('A server serves clients on the new address that a reconfiguration gives it', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: RECONFIG })
  const leader = await ensemble.whenServing()
  const moved = ensemble.ids.find((id) => id !== leader) ?? 0
  const client = await ensemble.connect(leader)
  const staying = await ensemble.connect(moved)
  const line = (await client.getText('/zookeeper/config')).split('\n').find((text) => text.startsWith(`server.${moved}=`)) ?? ''
  const port = await freePort()
  await reconfigure(client, { joining: `${line};127.0.0.1:${port}` })
  const answer = await ensemble.eventually('it serves at the new port', async () => {
    const text = await fourLetterWord(port, 'srvr').catch(() => '')
    return text.includes('Mode: follower') ? text : null
  })
  expect(answer).toContain('Mode: follower')
  await expect(ensemble.connect(moved)).rejects.toThrow()
  await staying.create('/the-old-connection-stays', '')
})

test('A member whose new client port is taken is not ready until it gets a free one', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: { ...RECONFIG, ...ADMIN } })
  const leader = await ensemble.whenServing()
  const moved = ensemble.ids.find((id) => id !== leader) ?? 0
  const client = await ensemble.connect(leader)
  const line = (await client.getText('/zookeeper/config')).split('\n').find((text) => text.startsWith(`server.${moved}=`)) ?? ''
  const readiness = async (): Promise<number> => (await fetch(`${ensemble.adminUrl(moved)}/health/ready`)).status
  await reconfigure(client, { joining: `${line};127.0.0.1:${ensemble.quorumPort(leader)}` })
  await ensemble.eventually(
    'the move fails',
    async () => ensemble.logger(moved).text('error').includes('Cannot listen for clients') || null,
  )
  expect(await readiness()).toBe(503)
  const port = await freePort()
  await reconfigure(client, { joining: `${line};127.0.0.1:${port}` })
  await ensemble.eventually('it is ready', async () => (await readiness()) === 200 || null)
  expect(await fourLetterWord(port, 'srvr')).toContain('Mode: follower')
})

test('A server serves TLS clients on the port that a reconfiguration gives it, and follows a change of that port', async () => {
  const file = (name: string): string => fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url))
  const keys = { 'ssl.keyStore.location': file('server.pem'), 'ssl.trustStore.location': file('authority.pem') }
  await using ensemble = await EnsembleFixture.start(3, { properties: { ...RECONFIG, ...keys, 'client.portUnification': true } })
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(leader)
  const line = (await client.getText('/zookeeper/config')).split('\n').find((text) => text.startsWith(`server.${leader}=`)) ?? ''
  const certificate = readFileSync(file('client.pem'))
  const tls = { ca: readFileSync(file('authority.pem')), certificate, key: certificate }
  for (const port of [await freePort(), await freePort()]) {
    const clients = `127.0.0.1:${ensemble.clientPort(leader)};127.0.0.1:${port}`
    const config = await reconfigure(client, { joining: `${line.replace(/;.*/, '')};${clients}` })
    expect(config).toContain(`:participant;${clients}\n`)
    await using secure = await connect(`127.0.0.1:${port}`, { tls, deadlineMs: 20_000 })
    expect(await secure.children('/')).toEqual(['zookeeper'])
  }
})

test('A removed member restarts as a non-voter, and votes again once it is added back', async () => {
  const ours = { target: 'ours' } as const
  await using ensemble = await ProcessEnsemble.start([ours, ours, ours, ours], {
    config: { reconfigEnabled: 'true', skipACL: 'yes' },
  })
  const leader = await ensemble.whenServing()
  const removed = ensemble.ids.findLast((id) => id !== leader) ?? 0
  const client = await ensemble.connect(leader)
  const line = `server.${removed}=${ensemble.memberText(removed)}`
  await reconfigure(client, { leaving: String(removed) })
  await ensemble.stop(removed)

  // No reconfiguration has named the server again, so it has the same role as between its removal and its stop.
  await ensemble.launch(removed)
  await ensemble.whenServing()
  expect(memberIds(await client.getText('/zookeeper/config'))).not.toContain(removed)
  await ensemble.stop(removed)

  await reconfigure(client, { joining: line })
  await client.create('/while-away', '')
  await ensemble.launch(removed)
  await ensemble.whenServing()
  const returned = await ensemble.connect(removed)
  await returned.sync('/')
  expect(await returned.getChildren('/')).toContain('while-away')
  expect(memberIds(await returned.getText('/zookeeper/config'))).toEqual([1, 2, 3, 4])
})

test('A reconfiguration takes effect in an ensemble that has lost its data and kept its file of members', async () => {
  const ours = { target: 'ours' } as const
  await using ensemble = await ProcessEnsemble.start([ours, ours, ours], { config: { reconfigEnabled: 'true', skipACL: 'yes' } })
  const before = await ensemble.connect(await ensemble.whenServing())
  for (let count = 0; count < 30; count++) await before.create(`/n${count}`, '')
  await reconfigure(before, { joining: `server.1=${ensemble.memberText(1)}` })
  await ensemble.checkTrees()
  for (const id of ensemble.ids) await ensemble.kill(id)
  for (const id of ensemble.ids) rmSync(`${ensemble.serverDirectory(id)}/data/version-2`, { recursive: true })
  await Promise.all(ensemble.ids.map((id) => ensemble.launch(id)))

  const leader = await ensemble.whenServing()
  const [removed = 0, follower = 0] = ensemble.ids.filter((id) => id !== leader)
  const smaller = await reconfigure(await ensemble.connect(leader), { leaving: String(removed) })
  expect(memberIds(smaller)).not.toContain(removed)
  await ensemble.kill(follower)
  await ensemble.launch(follower)
  await ensemble.whenServing([leader, follower])
  expect(await (await ensemble.connect(follower)).getText('/zookeeper/config')).toBe(smaller)
})

test('Members that have lost their data leave the only surviving disk alone, until an operator reconfigures them', async () => {
  const ours = { target: 'ours' } as const
  await using ensemble = await ProcessEnsemble.start([ours, ours, ours], { config: { reconfigEnabled: 'true' } })
  await ensemble.kill(await ensemble.whenServing())
  await ensemble.whenServing()
  for (const id of ensemble.ids) if (!ensemble.isRunning(id)) await ensemble.launch(id)
  const change = { joining: `server.1=${ensemble.memberText(1)}` }
  await reconfigure(await ensemble.connect(await ensemble.whenServing()), change)
  await ensemble.checkTrees()
  for (const id of ensemble.ids) await ensemble.kill(id)
  for (const id of [1, 2]) rmSync(`${ensemble.serverDirectory(id)}/data/version-2`, { recursive: true })
  await Promise.all([1, 2].map((id) => ensemble.launch(id)))
  const follower = 3 - (await ensemble.whenServing())

  const stranger = await RawClient.connect('127.0.0.1', ensemble.portsOf(follower).client)
  await expect(reconfigure(stranger, change)).rejects.toThrow(RawReplyError)
  await stranger.close()
  const survivor = await ensemble.launch(3)
  await until(() => /waits for an operator|FOLLOWING in epoch/.test(survivor.log()), 'server 3 has met the others')
  expect(survivor.log()).toContain('its data belongs to another cluster than that of servers 1 and 2')
  expect(existsSync(`${ensemble.serverDirectory(3)}/data/set-aside`)).toBe(false)

  await ensemble.kill(3)
  const operator = await ensemble.connect(follower)
  await reconfigure(operator, { leaving: '3' })
  expect(memberIds(await operator.getText('/zookeeper/config'))).toEqual([1, 2])
})
