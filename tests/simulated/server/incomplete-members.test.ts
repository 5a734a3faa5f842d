import { ErrorCode } from '@tskeeper/protocol/server'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { expect, test } from 'vitest'
import { create, exists } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const DATA = '/data/version-2'
const IDS = [1, 2, 3]

function allServe(trio: ThreeVoterEnsemble, ids: readonly number[]): Promise<void> {
  return trio.until(() => ids.every((id) => typeof trio.node(id).server?.mode === 'string'))
}

async function answer(trio: ThreeVoterEnsemble, request: ReturnType<typeof create>): Promise<number | undefined> {
  const client = trio.connect(1, 0n, request)
  await trio.until(() => client.replies.length === 1)
  return client.replies[0]?.err
}

function filesOf(trio: ThreeVoterEnsemble, id: number): string[] {
  const names = trio.node(id).disk.disk.list(DATA)
  return names.filter((name) => /^(log|snapshot)\./.test(name)).sort()
}

/** All servers are down. `/early` is in their snapshots, and `/late` only in their newest logs. */
async function stoppedTrio(): Promise<ThreeVoterEnsemble> {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  for (const path of ['/early', '/late']) {
    await allServe(trio, IDS)
    expect(await answer(trio, create(1, path))).toBe(ErrorCode.OK)
    await trio.pass(2500)
    for (const node of trio.nodes) node.crash()
    if (path === '/early') for (const node of trio.nodes) node.start()
  }
  return trio
}

function loseNewestLog(trio: ThreeVoterEnsemble, id: number): void {
  trio.world.active = null
  const name = filesOf(trio, id).findLast((each) => each.startsWith('log.'))
  trio.node(id).disk.disk.remove(`${DATA}/${name}`)
}

function initialize(trio: ThreeVoterEnsemble, ids: readonly number[]): void {
  trio.world.active = null
  for (const id of ids) trio.node(id).putFile('/data', '/data/initialize', '')
}

test.each([
  { damaged: [1], started: [1, 2] },
  { damaged: [1, 3], started: IDS },
])('incomplete members heal from the one that has all that their records name: %j', async ({ damaged, started }) => {
  const trio = await stoppedTrio()
  for (const id of damaged) loseNewestLog(trio, id)

  for (const id of started) trio.node(id).start()

  await allServe(trio, started)
  expect(await answer(trio, exists(1, '/late'))).toBe(ErrorCode.OK)
  expect(trio.node(1).disk.disk.list('/data/set-aside')).toEqual([expect.stringMatching(/-damaged$/)])
})

test('if all are incomplete, nothing is served or moved until an operator accepts the loss, and the rest stays', async () => {
  const trio = await stoppedTrio()
  for (const id of IDS) loseNewestLog(trio, id)
  const before = IDS.map((id) => filesOf(trio, id))

  for (const node of trio.nodes) node.start()
  await trio.pass(10_000)
  expect(trio.nodes.map(({ server }) => server?.mode)).toEqual([null, null, null])
  expect(IDS.map((id) => filesOf(trio, id))).toEqual(before)
  expect(trio.warnings.at(-1)).toMatch(/incomplete, and the transactions after 0x\w+ up to 0x2\w+ are missing.*acceptLoss=/)
  initialize(trio, IDS)

  await allServe(trio, IDS)
  expect([await answer(trio, exists(1, '/early')), await answer(trio, exists(1, '/late'))]).toEqual([
    ErrorCode.OK,
    ErrorCode.NO_NODE,
  ])
})

test.each(IDS)('two new disks start no empty ensemble together with the incomplete server %i', async (survivor) => {
  const trio = await stoppedTrio()
  loseNewestLog(trio, survivor)
  for (const id of IDS) if (id !== survivor) trio.node(id).replaceDisk(new MemoryDisk())

  for (const node of trio.nodes) node.start()
  await trio.pass(10_000)
  expect(trio.nodes.map(({ server }) => server?.mode)).toEqual([null, null, null])
  initialize(trio, [survivor])

  await allServe(trio, IDS)
  expect(await answer(trio, exists(1, '/early'))).toBe(ErrorCode.OK)
})

test('a leader that has accepted a loss ends the sessions from before it', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  const { sessionId } = await trio.openSession(1, 40_000)
  for (const round of [1, 2]) {
    await allServe(trio, IDS)
    await answer(trio, create(1, `/${round}`))
    await trio.pass(2500)
    for (const node of trio.nodes) node.crash()
    if (round === 2) for (const id of IDS) loseNewestLog(trio, id)
    for (const node of trio.nodes) node.start()
  }
  await trio.pass(500)
  initialize(trio, IDS)
  await allServe(trio, IDS)
  await trio.pass(100)

  const resumed = trio.connect(1, sessionId)

  await trio.until(() => resumed.sessionId !== null)
  expect(resumed.sessionId).toBe(0n)
})

test('a member that serves removes a file initialize, which would accept a later loss', async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  initialize(trio, [1])

  await trio.pass(12_000)

  expect(trio.node(1).disk.disk.exists('/data/initialize')).toBe(false)
})

test("an incomplete member on a full disk gives up its older snapshots for its leader's", async () => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000', snapCount: '100' })
  const paths = Array.from({ length: 450 }, (_, index) => `/${String(index).padStart(1000, 'n')}`)
  const { old: client } = await trio.openSession(1, 40_000)
  for (const [index, path] of paths.entries()) {
    client.send(create(index + 1, path))
    await trio.until(() => client.replies.length > index)
  }
  await trio.pass(1000)
  // The pause may have begun a snapshot, which must not hold everything.
  client.send(create(paths.length + 1, '/last'))
  await trio.pass(2500)
  trio.node(1).crash()
  loseNewestLog(trio, 1)
  const { disk } = trio.node(1).disk
  disk.capacityBytes = disk.usedBytes() + 200_000

  trio.node(1).start()

  await allServe(trio, IDS)
  expect(trio.warnings.join()).toMatch(/Removing \S+snapshot\.\w+, to free space/)
  expect(await answer(trio, exists(1, paths.at(-1) ?? ''))).toBe(ErrorCode.OK)
})

test.each([0, 300, 3000])('an empty and an incomplete follower heal, if the second starts %i ms later', async (lateMs) => {
  const trio = await stoppedTrio()
  trio.node(1).replaceDisk(new MemoryDisk())
  loseNewestLog(trio, 2)

  for (const id of [1, 3]) trio.node(id).start()
  await trio.pass(lateMs)
  trio.node(2).start()

  await allServe(trio, IDS)
  expect(await answer(trio, exists(1, '/late'))).toBe(ErrorCode.OK)
})
