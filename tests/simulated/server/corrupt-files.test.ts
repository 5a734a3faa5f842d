// Corruption that neither the zxids nor the sizes of files show, and torn writes, which are not corruption.

import { SeededRandom } from '@tskeeper/core'
import { ErrorCode } from '@tskeeper/protocol/server'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { expect, test, vi } from 'vitest'
import { latin1Text } from '../../../packages/simulator/src/invariants/transaction.ts'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { create, exists } from '../raw-client.ts'
import { ARRIVAL_MS, ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const DATA = '/data/version-2'

function allServe(trio: ThreeVoterEnsemble, ...ids: number[]): Promise<void> {
  return trio.until(() => ids.every((id) => typeof trio.node(id).server?.mode === 'string'))
}

async function write(trio: ThreeVoterEnsemble, path: string, serverId: number): Promise<void> {
  const { old } = await trio.openSession(serverId, 40_000)
  old.send(create(1, path))
  await trio.until(() => old.replies.length === 1)
  expect(old.replies[0]?.err).toBe(ErrorCode.OK)
}

test('a leader whose cluster ID has lost a digit does not pass that id on', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  await write(trio, '/early', 3)
  await trio.pass(1500)
  const ids = (): string[] => trio.nodes.map(({ disk }) => latin1Text(disk.disk.readFile(`${DATA}/historyId`)))
  const before = ids()
  for (const node of trio.nodes) node.killProcess()
  const { disk } = trio.node(3).disk
  disk.damage(`${DATA}/historyId`, disk.readFile(`${DATA}/historyId`).slice(0, -1))

  for (const node of trio.nodes) trio.world.after(0, () => node.start())
  await allServe(trio, 1, 2, 3)

  expect(trio.leaderId).toBe(3)
  expect(ids()).toEqual(before)
})

test('a member still checks the content of its log after a truncation', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '500' })
  await write(trio, '/early', 3)
  const { old } = await trio.openSession(3)
  for (const id of [1, 2]) trio.network.cut(serverAddress(3), serverAddress(id))
  old.send(create(1, '/uncommitted'))
  await trio.pass(10)
  for (const id of [1, 2]) trio.node(id).crash()
  for (const id of [1, 2]) trio.world.after(0, () => trio.node(id).start())
  await trio.until(() => trio.leaderId !== 3)
  trio.network.mendAll()
  await trio.until(() => trio.node(3).server?.mode === 'follower')
  expect(trio.log.join('\n')).toContain('Truncated the transaction log')
  const { disk } = trio.node(3).disk
  const path = `${DATA}/log.100000001`

  disk.damage(path, disk.readFile(path).fill(0xff, 40, 44))

  await trio.until(() => trio.log.includes('The disk has all data again'))
  expect(disk.exists(path)).toBe(false)
})

test.each(['true', 'false'].flatMap((keepConnections) => [1, 499, 700].map((count) => ({ keepConnections, count }))))(
  'a leader without a quorum and its log leads again with $count uncommitted writes (keepConnections=$keepConnections)',
  async ({ keepConnections, count }) => {
    const trio = await ThreeVoterEnsemble.start({ tickTime: '500', globalOutstandingLimit: '4000', keepConnections })
    const { old } = await trio.openSession(3)
    for (const id of [1, 2]) trio.network.cut(serverAddress(3), serverAddress(id))
    old.send(...Array.from({ length: count }, (_, index) => create(index, `/${index}`)))
    await trio.pass(100)
    for (const id of [1, 2]) trio.node(id).crash()
    trio.node(3).disk.disk.damage(`${DATA}/log.100000001`, null)
    await trio.pass(5000)

    trio.network.mendAll()
    trio.world.after(0, () => trio.node(1).start())
    await allServe(trio, 1, 3)

    const reader = trio.connect(1, 0n, exists(1, `/${count - 1}`))
    await trio.until(() => reader.replies.length === 1 && trio.log.includes('The disk has all data again'))
    expect(reader.replies[0]?.err).toBe(ErrorCode.OK)
  },
)

/** Stops the member, changes its files, and waits until it serves again. */
async function restart(trio: ThreeVoterEnsemble, id: number, change: (disk: MemoryDisk) => void): Promise<void> {
  const node = trio.node(id)
  node.stop()
  await trio.until(() => !node.machine.isUp)
  change(node.disk.disk)
  trio.world.after(0, () => node.start())
  await trio.until(() => node.exitError !== null || typeof node.server?.mode === 'string')
  expect(node.exitError).toBeNull()
}

/** Both `/first` and `/second` are the last nodes of their epochs. Member 1 misses the second epoch if `isAway`. */
async function twoEpochs(isAway: boolean): Promise<ThreeVoterEnsemble> {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  await write(trio, '/first', 1)
  await trio.pass(1500)
  for (const node of trio.nodes) node.killProcess()
  const started = trio.nodes.slice(isAway ? 1 : 0)
  for (const node of started) trio.world.after(0, () => node.start())
  await trio.until(() => started.every(({ server }) => typeof server?.mode === 'string'))
  await write(trio, '/second', isAway ? 2 : 1)
  return trio
}

async function expectBothNodes(trio: ThreeVoterEnsemble): Promise<void> {
  const client = trio.connect(1, 0n, exists(1, '/first'), exists(2, '/second'))
  await trio.until(() => client.replies.length === 2)
  expect(client.replies.map(({ err }) => err)).toEqual([ErrorCode.OK, ErrorCode.OK])
}

function cutFirstLog(disk: MemoryDisk): void {
  const path = `${DATA}/log.100000001`
  const bytes = Buffer.from(disk.readFile(path))
  disk.damage(path, bytes.subarray(0, bytes.indexOf('/first')))
}

test.each([false, true])('a new record guards the ends of older epochs (an empty log between them: %s)', async (hasEmptyLog) => {
  const trio = await twoEpochs(false)
  trio.node(1).killProcess()
  await restart(trio, 1, (disk) => {
    // Apache's server keeps no record, and as a follower may enter an epoch without a snapshot.
    for (const name of disk.list(DATA)) if (/^(diskRecord|snapshot\.[1-9])/.test(name)) disk.damage(`${DATA}/${name}`, null)
    if (hasEmptyLog) disk.writeFile(`${DATA}/log.100000003`, disk.readFile(`${DATA}/log.100000001`).slice(0, 16))
  })
  await restart(trio, 1, cutFirstLog)

  expect(trio.errors.filter(isAlarm)).toEqual([expect.stringContaining('are incomplete')])
  await expectBothNodes(trio)
})

test('many elections within one log do not push the end of an older log out of the record', async () => {
  const trio = await twoEpochs(false)
  for (let count = 0; count < 60; count++) {
    const leader = serverAddress(trio.leaderId)
    for (const id of trio.followerIds) trio.network.reset(serverAddress(id), leader)
    await trio.pass(3000)
    await write(trio, `/${count}`, 1)
  }
  const dropSnapshots = (disk: MemoryDisk): void => {
    for (const name of disk.list(DATA)) if (/^snapshot\.[1-9]/.test(name)) disk.damage(`${DATA}/${name}`, null)
  }
  await restart(trio, 1, dropSnapshots)
  await restart(trio, 1, (disk) => {
    dropSnapshots(disk)
    cutFirstLog(disk)
  })

  await expectBothNodes(trio)
})

/** Member 1 misses the second epoch. The others begin a new log in it only if they restart. */
const LATER_EPOCHS = {
  'a restart': () => twoEpochs(true),
  async 'an election'() {
    const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
    await write(trio, '/first', 1)
    await trio.pass(1500)
    trio.node(1).killProcess()
    await trio.followAgain(2)
    await write(trio, '/second', 2)
    return trio
  },
}

/** Replaces the logs, snapshots and epoch files with the files of `source` that match `copied`. */
function copyFiles(disk: MemoryDisk, source: MemoryDisk, copied = /^(log|snapshot)\./): void {
  for (const name of disk.list(DATA)) if (/^(log|snapshot)\.|Epoch$/.test(name)) disk.damage(`${DATA}/${name}`, null)
  for (const name of source.list(DATA))
    if (copied.test(name)) disk.writeFile(`${DATA}/${name}`, source.readFile(`${DATA}/${name}`))
}

// A log that begins in the later epoch voids the record. Otherwise the record and the log repair the epoch files.
test.each([
  ['a restart', /^(log|snapshot)\./, []],
  ['a restart', /^(log|snapshot)\.|^currentEpoch$/, []],
  ['an election', /^(log|snapshot)\./, ['current', 'accepted']],
  ['an election', /^(log|snapshot)\.|^currentEpoch$/, ['accepted']],
] as const)("a member adopts another member's files from after %s, if it gets only %s", async (event, copied, repaired) => {
  const trio = await LATER_EPOCHS[event]()
  const source = trio.node(2).disk.disk.clone()
  await restart(trio, 1, (disk) => copyFiles(disk, source, copied))

  expect(trio.errors.filter(isAlarm)).toEqual(
    repaired.map((name) => `${DATA}/${name}Epoch was corrupt or missing, and has been written again`),
  )
  await expectBothNodes(trio)
})

test.each(Object.entries(LATER_EPOCHS))(
  'a kill at any step of the first start with files copied after %s does not prevent the next start',
  async (_, begin) => {
    const first = await begin()
    const moments: MemoryDisk[] = []
    await restart(first, 1, (disk) => {
      copyFiles(disk, first.node(2).disk.disk.clone())
      const rename = disk.rename.bind(disk)
      vi.spyOn(disk, 'rename').mockImplementation((from, to) => {
        rename(from, to)
        moments.push(disk.clone())
      })
    })

    expect(moments.length).toBeGreaterThanOrEqual(2)
    for (const moment of moments) {
      const trio = await begin()
      await restart(trio, 1, (disk) => copyFiles(disk, moment, /./))
      await expectBothNodes(trio)
    }
  },
)

/** Each makes the log of the first epoch lose `/first`. */
const LOSSES: Readonly<Record<string, (disk: MemoryDisk) => void>> = {
  cut: cutFirstLog,
  emptied: (disk) => disk.damage(`${DATA}/log.100000001`, new Uint8Array(0)),
  deleted: (disk) => disk.damage(`${DATA}/log.100000001`, null),
}

test.each([/^(log|snapshot)\./, /^log\.|^snapshot\.0/])(
  "all members start with another ensemble's later files %s",
  async (copied) => {
    const source = (await twoEpochs(false)).node(1).disk.disk.clone()
    const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
    for (const path of ['/a', '/b', '/c']) await write(trio, path, 1)
    await trio.pass(1500)
    for (const node of trio.nodes) node.killProcess()
    await trio.pass(50)
    for (const node of trio.nodes) {
      copyFiles(node.disk.disk, source, copied)
      trio.world.after(0, () => node.start())
    }
    await allServe(trio, 1, 2, 3)

    await expectBothNodes(trio)
  },
)

test.each(['log.300000001', 'snapshot.300000000'])('a copy that broke off at %s is incomplete', async (name) => {
  const trio = await twoEpochs(false)
  await trio.pass(1500)
  trio.node(1).killProcess()
  await restart(trio, 1, (disk) => {
    copyFiles(disk, trio.node(2).disk.disk.clone(), /^log\.1|^snapshot\.0/)
    disk.writeFile(`${DATA}/${name}`, new Uint8Array(0))
  })

  expect(trio.errors).toContainEqual(expect.stringContaining('are incomplete'))
  await expectBothNodes(trio)
})

test.each(Object.entries(LOSSES))('a truncation does not give up a snapshot for an older log that is %s', async (_, lose) => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  const start = (id: number) => trio.world.after(0, () => trio.node(id).start())
  await write(trio, '/first', 1)
  await trio.pass(1500)
  for (const node of trio.nodes) node.killProcess()
  for (const id of [2, 3]) start(id)
  await allServe(trio, 2, 3)
  await trio.pass(500)
  // Only its leader logs the first transaction of the second epoch.
  trio.network.cut(serverAddress(3), serverAddress(2))
  trio.connect(3, 0n)
  await trio.pass(2500)
  trio.node(3).killProcess()
  await trio.pass(3000)
  trio.network.mendAll()
  lose(trio.node(3).disk.disk)
  // Member 1 elects the next leader, but stays in the first epoch. That leader dies right after its TRUNC.
  trio.log.length = 0
  start(1)
  await trio.until(() => trio.log.some((line) => line.startsWith('Sending server 1')))
  trio.node(1).killProcess()
  start(3)
  await trio.until(() => trio.warnings.some((line) => line.includes('requested a truncation')))
  trio.node(2).killProcess()
  start(1)
  await allServe(trio, 1, 3)

  await write(trio, '/second', 1)
  await expectBothNodes(trio)
})

test("a former leader's uncommitted write does not make the copy of a later epoch look incomplete", async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  const { old } = await trio.openSession(3)
  for (const id of [1, 2]) trio.network.cut(serverAddress(3), serverAddress(id))
  old.send(create(1, '/uncommitted'))
  await trio.pass(10)
  for (const id of [1, 2]) trio.node(id).crash()
  await trio.pass(2500)
  trio.node(3).killProcess()
  trio.network.mendAll()
  for (const id of [1, 2]) trio.world.after(0, () => trio.node(id).start())
  await allServe(trio, 1, 2)
  await write(trio, '/second', 2)
  trio.node(2).killProcess()
  await restart(trio, 3, (disk) => copyFiles(disk, trio.node(1).disk.disk.clone()))

  expect(trio.errors.filter(isAlarm)).toEqual([])
})

/** Each ends all servers while they write an entry of many sectors. */
const OUTAGES: Readonly<Record<string, (trio: ThreeVoterEnsemble, send: () => void) => Promise<void>>> = {
  async 'power failure'(trio, send) {
    trio.slowDown()
    send()
    await trio.pass(ARRIVAL_MS)
    for (const node of trio.nodes) node.crash()
  },
  async 'full disks'(trio, send) {
    for (const { disk } of trio.nodes)
      disk.disk.failNext({ operation: 'write', code: 'ENOSPC', pathPart: '/log.', partialBytes: 700 })
    send()
    await trio.pass(500)
    for (const node of trio.nodes) node.killProcess()
  },
  async 'killed processes'(trio, send) {
    send()
    await trio.pass(ARRIVAL_MS)
    for (const node of trio.nodes) node.killProcess()
  },
}

test.each([1, 2, 3])('no start takes the torn write of an earlier outage for corruption (seed %i)', async (seed) => {
  const random = new SeededRandom(seed)
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  const rounds = [0, 1, 2, 3, 4]
  for (const round of rounds) {
    await write(trio, `/${round}`, random.between(1, 3))
    const { old } = await trio.openSession(random.between(1, 3), 40_000)
    await trio.pass(random.pick([0, 2500]))
    const send = (): void => old.send({ ...create(1, `/torn-${round}`), data: new Uint8Array(4000).fill(1) })
    await random.pick(Object.values(OUTAGES))(trio, send)

    for (const node of trio.nodes) {
      node.disk.disk.clearFaults()
      trio.world.after(0, () => node.start())
    }
    await trio.until(() => trio.errors.some(isAlarm) || trio.nodes.every(({ server }) => typeof server?.mode === 'string'))
    expect(trio.errors.filter(isAlarm)).toEqual([])
  }
  const client = trio.connect(1, 0n, ...rounds.map((round) => exists(round, `/${round}`)))
  await trio.until(() => client.replies.length === rounds.length)
  expect(client.replies.map(({ err }) => err)).toEqual(rounds.map(() => ErrorCode.OK))
})

test('a log that replaces one without entries is not taken for its shrunken remains', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  await write(trio, '/first', 1)
  trio.node(1).killProcess()
  await restart(trio, 1, (disk) => {
    // The crash has left the next log with only its header and more padding than a new one gets.
    const empty = new Uint8Array(1_000_000)
    empty.set(disk.readFile(`${DATA}/log.100000001`).subarray(0, 16))
    disk.writeFile(`${DATA}/log.100000003`, empty)
  })
  await write(trio, '/second', 1)
  await trio.pass(3000)

  expect(trio.errors.filter(isAlarm)).toEqual([])
  expect(trio.node(1).disk.disk.size(`${DATA}/log.100000003`)).toBeLessThan(1_000_000)
})

function isAlarm(message: string): boolean {
  return /incomplete|corrupt|damaged|is lost/.test(message)
}
