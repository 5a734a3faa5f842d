// The transaction log on disks whose calls take time: the order of its calls, and the bound on what waits for them.

import { Leader } from '@tskeeper/core'
import { ErrorCode } from '@tskeeper/protocol/server'
import { ActiveLogFile, LeaderDiskCheck, LogSyncScheduler, MemoryGuard, TxnLog } from '@tskeeper/server/internals'
import { expect, onTestFinished, test } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { type ServerNode, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { create, exists, type RawClient } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const DEFAULT_TIMES = { tickTime: '2000', initLimit: '10', syncLimit: '5' }
const SESSION_MS = 40_000
const BACKLOG_BYTES = 20_000
const WRITE_BYTES = 1000

function slowDown({ disk }: ServerNode, callMaxMs: number, syncMs = callMaxMs): void {
  Object.assign(disk.pace, { callMaxMs, syncMinMs: syncMs, syncMaxMs: syncMs })
}

function plant(...what: Parameters<typeof patchMethod>): void {
  onTestFinished(patchMethod(...what))
}

class Writer {
  private sentCount = 0
  private readonly trio: ThreeVoterEnsemble
  private readonly client: RawClient

  private constructor(trio: ThreeVoterEnsemble, client: RawClient) {
    this.trio = trio
    this.client = client
  }

  static async at(trio: ThreeVoterEnsemble, id: number): Promise<Writer> {
    return new Writer(trio, (await trio.openSession(id, SESSION_MS)).old)
  }

  get acknowledged(): string[] {
    return this.client.replies.flatMap(({ path }) => path ?? [])
  }

  /** Sends a write in each interval, unless `pendingMax` have no reply. Returns the number of new replies. */
  async write(count: number, intervalMs: number, pendingMax = 8): Promise<number> {
    const { client } = this
    const before = client.replies.length
    for (let i = 0; i < count; i++) {
      if (this.sentCount - client.replies.length < pendingMax) {
        const xid = ++this.sentCount
        client.send({ ...create(xid, `/${client.sessionId}-${xid}`), data: new Uint8Array(WRITE_BYTES).fill(1) })
      }
      await this.trio.pass(intervalMs)
    }
    return client.replies.length - before
  }
}

const endedRoles = ({ warnings }: ThreeVoterEnsemble): string[] => warnings.filter((line) => line.includes('ING is over'))

// --- orderings -----------------------------------------------------------------------------------

/** Ends all members at once, again and again, while one of them lags. Throws if a write or a file suffers. */
async function loseAll(forceSync: string): Promise<void> {
  const trio = await ThreeVoterEnsemble.start({ ...DEFAULT_TIMES, forceSync, preAllocSize: '8', txnLogSizeLimitInKb: '50' })
  for (let round = 0; round < 6; round++) {
    const writer = await Writer.at(trio, trio.leaderId)
    for (const node of trio.nodes) slowDown(node, node.id === 1 + (round % 3) ? 30 : 6, 1)
    await writer.write(40 + 7 * round, 5, round < 2 ? 1 : 8)
    const { length } = writer.acknowledged
    // An early ACK then surely overtakes all three writes.
    if (round % 2 === 1) for (const node of trio.nodes) slowDown(node, 100, 1)
    await writer.write(1, 0, 9)
    await trio.until(() => writer.acknowledged.length > length)
    for (const node of trio.nodes) {
      if (forceSync === 'yes') node.crash()
      else node.killProcess()
      slowDown(node, 0.1)
      trio.world.after(10, () => node.start())
    }
    await trio.pass(100)
    await trio.until(() => trio.nodes.every(({ server }) => server?.mode != null))
    const paths = writer.acknowledged
    for (const { id } of trio.nodes) {
      const { replies } = trio.connect(id, 0n, ...paths.map((path, index) => exists(index + 1, path)))
      await trio.until(() => replies.length === paths.length)
      expect(
        replies.filter(({ err }) => err !== ErrorCode.OK),
        'lost writes',
      ).toEqual([])
    }
    expect(trio.errors, 'damaged files').toEqual([])
  }
}

test('power failures lose no acknowledged write', () => loseAll('yes'))

test('with forceSync=no, killed processes lose no acknowledged write', () => loseAll('no'))

/** The log goes on without waiting for these writes. */
function forgetWrites(kind: 'entries' | 'zeros'): void {
  plant(
    ActiveLogFile,
    'write',
    (original) =>
      function (this: ActiveLogFile, bytes: Uint8Array, length: number, position: number, done: (error: null) => void) {
        const copy = bytes.slice(0, length)
        if (!this.isNamed || copy.some(Boolean) !== (kind === 'entries'))
          return void original.call(this, bytes, length, position, done)
        original.call(this, copy, length, position, () => {})
        done(null)
      },
  )
}

test.each([
  ['a sync does not wait for its write', 'yes', () => forgetWrites('entries')],
  ['with forceSync=no, an ACK does not wait for the write', 'no', () => forgetWrites('entries')],
  ['entries do not wait for the zeros before them', 'yes', () => forgetWrites('zeros')],
  ['a batch is reused before it is written', 'yes', () => plant(TxnLog, 'borrows', () => () => false)],
])('planted bug: %s', async (_bug, forceSync, plantBug) => {
  plantBug()
  await expect(loseAll(forceSync)).rejects.toThrow(/lost writes|damaged files/)
})

/** Whether a follower whose link breaks joins again while its log still lacks entries. */
async function joinsUnwritten(): Promise<boolean> {
  const trio = await ThreeVoterEnsemble.start(DEFAULT_TIMES)
  const [id] = trio.followerIds
  const writer = await Writer.at(trio, trio.leaderId)
  await writer.write(5, 10)
  slowDown(trio.node(id), 0.1, 3000)
  await writer.write(20, 10)
  trio.log.length = 0
  trio.network.reset(serverAddress(id), serverAddress(trio.leaderId))
  await trio.pass(2000)
  expect(endedRoles(trio)).toHaveLength(1)
  return trio.log.some((line) => line.startsWith('FOLLOWING: connecting'))
}

test('a member takes a new role only when its log is synced', async () => {
  expect(await joinsUnwritten()).toBe(false)
})

test('planted bug: a role ends before its log is synced', async () => {
  plant(LogSyncScheduler, 'isBusy', () => () => false)
  plant(TxnLog, 'isSyncing', () => () => false)
  expect(await joinsUnwritten()).toBe(true)
})

/** What an observer gets that has missed more than the window usually keeps, all of which the leader has yet to write. */
async function catchUpFromUnwritten(): Promise<string | undefined> {
  const trio = await ThreeVoterEnsemble.start({ ...DEFAULT_TIMES, keepConnections: 'false', snapshotSizeFactor: '0' }, 1)
  await trio.until(() => trio.node(4).server?.mode === 'observer')
  const writer = await Writer.at(trio, trio.leaderId)
  await writer.write(5, 10)
  trio.node(4).killProcess()
  slowDown(trio.node(trio.leaderId), 0.1, 4000)
  await writer.write(600, 1)
  trio.world.after(0, () => trio.node(4).start())
  await trio.pass(2000)
  expect(trio.node(4).server?.mode).toBe('observer')
  return trio.log.findLast((line) => line.startsWith('Sending server 4'))
}

test("a learner catches up from memory while the leader's log lags", async () => {
  expect(await catchUpFromUnwritten()).toContain('the missing transactions')
})

test('planted bug: the window drops unwritten entries', async () => {
  plant(TxnLog, 'readableZxid', () => () => Number.POSITIVE_INFINITY)
  expect(await catchUpFromUnwritten()).toContain('a snapshot')
})

// --- the backlog ---------------------------------------------------------------------------------

/** A client writes at a healthy member, while another one's disk cannot keep up. */
async function overload(role: string, syncMs: number) {
  let backlogBytes = 0
  plant(MemoryGuard, 'windowCapacity', () => () => BACKLOG_BYTES)
  plant(
    TxnLog,
    'append',
    (original) =>
      function (this: { appendedBytes: number; syncedBytes: number }, ...args: unknown[]) {
        backlogBytes = Math.max(backlogBytes, this.appendedBytes - this.syncedBytes)
        original.apply(this, args)
      },
  )
  const trio = await ThreeVoterEnsemble.start(DEFAULT_TIMES, 1)
  await trio.until(() => trio.node(4).server?.mode === 'observer')
  const [healthy, follower] = trio.followerIds
  const writer = await Writer.at(trio, healthy)
  slowDown(trio.node({ leader: trio.leaderId, follower }[role] ?? 4), 0.1, syncMs)
  await writer.write(200, 20)
  const laterCount = await writer.write(200, 20)
  return { backlogBytes, laterCount, failovers: endedRoles(trio).filter((line) => line.startsWith('LEADING')).length }
}

test.each(['leader', 'follower', 'observer'].flatMap((role) => [[role, 2000] as const, [role, 60_000] as const]))(
  "the others' clients do not wait for the %s whose syncs take %i ms, and its backlog is bounded",
  async (role, syncMs) => {
    const { backlogBytes, ...rest } = await overload(role, syncMs)
    expect(rest).toEqual({ laterCount: 200, failovers: role === 'leader' ? 1 : 0 })
    expect(backlogBytes).toBeLessThan(2 * BACKLOG_BYTES)
  },
)

test.each(['leader', 'follower'])('planted bug: the backlog of a %s has no bound', async (role) => {
  plant(TxnLog, 'isBacklogged', () => () => false)
  expect((await overload(role, 60_000)).backlogBytes).toBeGreaterThan(5 * BACKLOG_BYTES)
})

test('planted bug: a leader stays although its backlog holds up the writes', async () => {
  plant(LeaderDiskCheck, 'checkBacklog', () => () => {})
  expect((await overload('leader', 2000)).laterCount).toBeLessThan(150)
})

/** All disks are slow, backlogs fill, and new logs begin. */
async function leadersLostToSlowDisks(callMaxMs: number): Promise<string[]> {
  plant(MemoryGuard, 'windowCapacity', () => () => BACKLOG_BYTES)
  const trio = await ThreeVoterEnsemble.start({ ...DEFAULT_TIMES, txnLogSizeLimitInKb: '30' })
  const writer = await Writer.at(trio, trio.leaderId)
  for (const node of trio.nodes) slowDown(node, callMaxMs)
  expect(await writer.write(1000, callMaxMs / 10, 50)).toBeGreaterThan(0)
  expect(trio.log.filter((line) => line.startsWith('Began the transaction log')).length).toBeGreaterThan(3)
  return endedRoles(trio).filter((line) => line.startsWith('LEADING'))
}

test.each([100, 600, 1800, 1900, 2000])('the leader stays while all calls take up to %i ms on all disks', async (callMaxMs) => {
  expect(await leadersLostToSlowDisks(callMaxMs)).toEqual([])
})

test('planted bug: a leader drops followers that are no slower than itself', async () => {
  plant(Leader, 'diskResponded', () => () => {})
  expect(await leadersLostToSlowDisks(2000)).not.toEqual([])
})

test('with forceSync=no, a member that is killed before its first log has a name is not incomplete', async () => {
  const trio = await ThreeVoterEnsemble.start({ ...DEFAULT_TIMES, forceSync: 'no' })
  await trio.pass(3000)
  const follower = trio.node(trio.followerIds[0])
  const { disk } = follower.disk
  const later = disk.later.bind(disk)
  disk.later = (method, args, done) => {
    if (!String(args[0]).includes('log.')) later(method, args, done)
  }
  await trio.openSession(trio.leaderId, SESSION_MS)
  await trio.pass(3000)
  follower.killProcess()
  disk.later = later
  follower.start()
  await trio.pass(3000)
  expect(trio.errors).toEqual([])
})
