// Tests well-known facts about ensembles: the information that members show, the kinds of installations, and the number of
// members that can fail.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { makeQuorumVerifier, parseMembership } from '@tskeeper/core'
import { configFromProperties, nodeRuntime, silentLogger } from '@tskeeper/server'
import { startEnsemble } from '@tskeeper/testing'
import { expect, test } from 'vitest'
import { RawClient } from '../../support/raw-client.ts'
import { fourLetterWord, freePort } from '../../support/server-process.ts'
import { hasManyLoopbackAddresses } from '../../support/system.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

test('the leader counts followers and observers as its learners', async () => {
  await using ensemble = await EnsembleFixture.start(3, { observers: 2 })
  const leader = await ensemble.whenServing()
  expect(await ensemble.metric(leader, 'learners')).toBe(4)
  expect(await ensemble.metric(leader, 'synced_followers')).toBe(2)
  expect(await ensemble.metric(leader, 'synced_observers')).toBe(2)
})

test('each member reports looking, then recovery, then its role', async () => {
  await using ensemble = await EnsembleFixture.start(3, { observers: 1 })
  const leader = await ensemble.whenServing()
  for (const id of ensemble.ids) {
    const role = id === leader ? 'LEADING' : id === 4 ? 'OBSERVING' : 'FOLLOWING'
    const lines = ensemble.logger(id).lines
    const looking = lines.findIndex((line) => line === 'info LOOKING')
    const inRole = lines.findLastIndex((line) => line.startsWith(`info ${role}`))
    expect(looking, `server ${id} looks`).toBeGreaterThanOrEqual(0)
    expect(inRole, `server ${id} says ${role} after LOOKING`).toBeGreaterThan(looking)
  }
})

test('members return to recovery when the leader fails, and then serve again', async () => {
  await using ensemble = await startEnsemble(3)
  const leader = await ensemble.whenReady()
  const others = ensemble.followers()
  const lookings = (): Promise<number[]> =>
    Promise.all(others.map(async ({ port }) => Number(/zk_looking_count\s+(\d+)/.exec(await fourLetterWord(port, 'mntr'))?.[1])))
  const before = await lookings()
  leader.kill()
  expect(others).toContain(await ensemble.whenReady(others))
  for (const [index, count] of (await lookings()).entries()) expect(count).toBeGreaterThan(before[index] as number)
})

/** For each size of an ensemble, the number of members that may fail, and their percentage. */
test.for([
  [1, 0, 0],
  [2, 0, 0],
  [3, 1, 33],
  [4, 1, 25],
  [5, 2, 40],
  [6, 2, 33],
  [7, 3, 43],
])('an ensemble of %i keeps serving without %i members', ([size = 0, losses = 0, percent = 0]) => {
  const lines = Array.from({ length: size }, (_, i) => [`server.${i + 1}`, `127.0.0.1:${3000 + i}:${4000 + i}`] as const)
  const verifier = makeQuorumVerifier(parseMembership(new Map(lines), 0, false))
  const ids = lines.map((_, i) => i + 1)
  expect(verifier.containsQuorum(new Set(ids.slice(losses)))).toBe(true)
  expect(verifier.containsQuorum(new Set(ids.slice(losses + 1)))).toBe(false)
  expect(Math.round((losses / size) * 100)).toBe(percent)
})

test('an ensemble of four tolerates one failure, but not two', async () => {
  await using ensemble = await EnsembleFixture.start(4)
  const first = await ensemble.whenServing()
  const others = ensemble.ids.filter((id) => id !== first)
  await ensemble.stopServer(others[0] ?? 0)
  const client = await ensemble.connect(await ensemble.whenServing())
  await client.create('/three', 'are enough')
  await ensemble.stopServer(others[1] ?? 0)
  await ensemble.eventually('the other two stop serving', async () => {
    const modes = await Promise.all(ensemble.runningIds.map((id) => ensemble.mode(id)))
    return modes.every((mode) => mode === null) ? true : null
  })
})

test('a single server runs in standalone mode', async () => {
  await using server = await ServerFixture.start()
  expect(await fourLetterWord(server.port, 'srvr')).toMatch(/^Mode: standalone$/m)
})

test('three servers on one host with different ports form an ensemble', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const clients = await Promise.all(ensemble.ids.map((id) => ensemble.connect(id)))
  await clients[0]?.create('/pseudo', 'x')
  for (const client of clients) {
    await client.sync('/')
    expect(await client.getText('/pseudo')).toBe('x')
  }
})

test.runIf(hasManyLoopbackAddresses)('three servers on different addresses with the same ports form an ensemble', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-cluster-'))
  const clientPort = await freePort()
  const quorumPort = await freePort()
  const electionPort = await freePort()
  const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3']
  const members = hosts.map((host, index) => [`server.${index + 1}`, `${host}:${quorumPort}:${electionPort}`] as const)
  const properties = { tickTime: 500, initLimit: 20, syncLimit: 10 }
  const servers = hosts.map((clientPortAddress, index) => {
    const id = index + 1
    const dataDir = join(directory, `data-${index}`)
    mkdirSync(dataDir)
    writeFileSync(join(dataDir, 'myid'), `${id}\n`)
    const ownProperties = { dataDir, clientPort, clientPortAddress, ...Object.fromEntries(members) }
    return ServerFixture.member(properties, { id, port: clientPort, directory, ownProperties })
  })
  try {
    for (const server of servers) await server.start()
    const seen = await Promise.all(hosts.map((host, index) => writeAndRead(host, clientPort, `/from-${index}`)))
    expect(seen).toEqual(['/from-0', '/from-1', '/from-2'])
  } finally {
    await Promise.all(servers.map((server) => server.close()))
    rmSync(directory, { recursive: true, force: true })
  }
})

/** A server without a leader closes the connection, so the client tries again. */
async function writeAndRead(host: string, port: number, path: string): Promise<string> {
  for (;;) {
    const client = await RawClient.connect(host, port).catch(() => null)
    if (client === null) {
      await new Promise((resolve) => setTimeout(resolve, 20))
      continue
    }
    await client.create(path, path)
    const text = await client.getText(path)
    await client.close()
    return text
  }
}

test('electionAlg=3 is accepted, and no other', () => {
  const { disk } = nodeRuntime()
  const configure = (algorithm: string): unknown => {
    const file = new Map([
      ['dataDir', '/nowhere'],
      ['clientPort', '2181'],
      ['electionAlg', algorithm],
    ])
    return configFromProperties(file, { disk, logger: silentLogger, workingDirectory: '/', properties: new Map() })
  }
  expect(() => configure('3')).not.toThrow()
  for (const algorithm of ['0', '1', '2', '4']) {
    const failure = failureOf(() => configure(algorithm))
    expect(failure).toMatch(/electionAlg/)
  }
})

/** The messages of an error and all its causes. */
function failureOf(run: () => unknown): string {
  try {
    run()
  } catch (error) {
    const texts: string[] = []
    for (let each: unknown = error; each instanceof Error; each = each.cause) texts.push(each.message)
    return texts.join(': ')
  }
  return 'nothing was thrown'
}

test('every member listens for votes and clients, and only the current leader listens for learners', async () => {
  await using ensemble = await EnsembleFixture.start(3, { observers: 1 })
  const listening = async (port: (id: number) => number): Promise<number[]> => {
    const answers = await Promise.all(ensemble.runningIds.map(async (id) => ((await isListening(port(id))) ? [id] : [])))
    return answers.flat()
  }
  const check = async (): Promise<number> => {
    const leader = await ensemble.whenServing()
    expect(await listening((id) => ensemble.clientPort(id))).toEqual(ensemble.runningIds)
    expect(await listening((id) => ensemble.electionPort(id))).toEqual(ensemble.runningIds)
    expect(await listening((id) => ensemble.quorumPort(id))).toEqual([leader])
    return leader
  }
  const first = await check()
  await ensemble.stopServer(first)
  await ensemble.whenServing()
  expect(await check()).not.toBe(first)
})

test('the page on ensembles says what each port is for', () => {
  const page = readFileSync(new URL('../../../docs/operating/ensemble.md', import.meta.url), 'utf8')
  const ports = [...page.matchAll(/^\| (\d+)(?: \(`clientPort`\))? \| (.+?) \| /gm)].map(([, port, who]) => `${port}: ${who}`)
  const described = ['2888: the leader only', '3888: every voter and observer', '2181: every server that serves']
  expect(ports.filter((line) => /^\d{4}:/.test(line))).toEqual(described)
})

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createConnection({ port, host: '127.0.0.1' }, () => resolve(true))
    socket.once('connect', () => socket.destroy())
    socket.once('error', () => resolve(false))
  })
}
