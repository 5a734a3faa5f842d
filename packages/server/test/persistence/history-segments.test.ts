// The history that a member keeps when a snapshot replaces its tree, and how queries handle the resulting gap.

import type { Reader } from '@tskeeper/history/change-access-filter'
import { storyPieces } from '@tskeeper/history/explanation-text'
import { historySegments } from '@tskeeper/history/history-segments'
import { openHistory } from '@tskeeper/history/history-source'
import { explainNode, isIncomplete } from '@tskeeper/history/node-explanation'
import { type PastNode, PastTree } from '@tskeeper/history/past-tree'
import type { AnswerItem } from '@tskeeper/history/query'
import { RestorableRangeSearch } from '@tskeeper/history/restorable-range'
import { historySegmentRetentionHours } from '@tskeeper/history/retention'
import { answer } from '@tskeeper/history/run-query'
import { compareMoments } from '@tskeeper/history/tree-difference'
import { ByteWriter, Op, type Transaction, type TxnBody, writeTransaction } from '@tskeeper/protocol/server'
import { locateDirectories } from '@tskeeper/storage/directory/data-directories'
import { encodeHeartbeatFile, HEARTBEAT_FILE_NAME } from '@tskeeper/storage/directory/heartbeat-file'
import { removeExpiredHistory } from '@tskeeper/storage/directory/quarantine/quarantine-removal'
import { runBlocking } from '@tskeeper/storage/disk/disk-job'
import type { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
import { expect, test } from 'vitest'
import { ManualClock, ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { logBytes, putLog, timeOf, transaction } from '../../../history/test/sample-directory.ts'
import { DIRECTORY, emptyDisk } from '../../../storage/test/log/sample-log.ts'
import { emptyTree, ListSource, writerOptions } from '../../../storage/test/snapshot/sample-snapshot.ts'
import { ServerMetrics } from '../../src/telemetry/metrics/server-metrics.ts'
import { EPOCH, openReplica } from '../replica-fixtures.ts'

const OPEN = [{ perms: 31, scheme: 'world', id: 'anyone' }]
const LOCKED = [{ perms: 31, scheme: 'digest', id: 'ops:HASH' }]

const at = (zxid: number, body: TxnBody): Transaction => transaction(zxid, 1n, body)
const create = (zxid: number, path: string, acl = OPEN): Transaction =>
  at(zxid, { type: Op.create, txn: { path, data: Buffer.from('first'), acl, ephemeral: false, parentCVersion: zxid % EPOCH } })
const set = (zxid: number, path: string, text = 'later'): Transaction =>
  at(zxid, { type: Op.setData, txn: { path, data: Buffer.from(text), version: 1 } })
const remove = (zxid: number, path: string): Transaction => at(zxid, { type: Op.delete, txn: { path } })

const OWN = [create(EPOCH + 1, '/a'), create(EPOCH + 2, '/b'), set(EPOCH + 3, '/a')]

function memberWith(log: readonly Transaction[]): MemoryDisk {
  const disk = emptyDisk()
  writeSnapshotNow(writerOptions(disk, new ListSource([...emptyTree], 0)))
  putLog(disk, log[0]?.header.zxid ?? 0, logBytes(log))
  return disk
}

/** Lets the member load a leader's snapshot of these transactions. */
async function catchUp(
  disk: MemoryDisk,
  history: readonly Transaction[],
  restoredAt = 0,
  archiveAt?: number,
): Promise<MemoryDisk> {
  const settings = archiveAt === undefined ? {} : { archive: 'true', 'history.retain': '7d', 'autopurge.purgeInterval': '1' }
  const timers = new ManualTimers()
  const { replica } = await openReplica(disk, true, settings, {
    logger: new RecordingLogger(),
    metrics: new ServerMetrics(),
    timers,
  })
  const { database } = replica.newDatabaseToRestore()
  database.createReservedNodes()
  for (const each of history) {
    const out = new ByteWriter()
    writeTransaction(out, each)
    const bytes = out.toBytes()
    database.apply(bytes, new DataView(bytes.buffer, bytes.byteOffset), 0, bytes.length)
  }
  if (restoredAt > 0) {
    database.markRestored(restoredAt)
    database.lastZxid = restoredAt
  }
  if (archiveAt !== undefined) database.lastZxid = database.lastTransactionZxid = archiveAt
  replica.replaceDatabase(database)
  await new Promise<void>((resolve) => {
    replica.snapshots.writeNow(resolve)
    timers.run()
    disk.completeSyncs()
  })
  replica.close()
  return disk
}

const sourceOf = (disk: MemoryDisk) => openHistory(disk, '/data', null)
const endsOf = (disk: MemoryDisk): number[] =>
  historySegments(sourceOf(disk))
    .slice(0, -1)
    .map(({ lastZxid }) => lastZxid)

async function why(disk: MemoryDisk, path: string, reader: Reader | null = null): Promise<[isIncomplete: boolean, text: string]> {
  const story = await explainNode(sourceOf(disk), path, null, reader)
  return [
    isIncomplete(story),
    storyPieces(story)
      .map((chunk) => (typeof chunk === 'string' ? chunk : 'T'))
      .join(''),
  ]
}

const stranger: Reader = {
  mayRead: async (acl) => acl.some(({ scheme }) => scheme === 'world'),
  present: async () => ({ isVisible: true, isParentVisible: true, firstList: null }),
  readsAll: false,
  mayAdminister: async () => false,
  journal: 'changes',
}

async function changesOf(disk: MemoryDisk, path: string): Promise<AnswerItem[]> {
  const items: AnswerItem[] = []
  const question = { ask: 'changes', path, isRecursive: false, since: null, until: null, countMax: null } as const
  for await (const item of answer(sourceOf(disk), question, stranger)) items.push(item)
  return items
}

const otherTime = ({ header, ...rest }: Transaction): Transaction => ({ ...rest, header: { ...header, time: header.time + 1 } })

test.each([
  ['of the same epoch keeps all', [...OWN, set(EPOCH + 4, '/a')], [EPOCH + 3]],
  ['of a later epoch keeps all if a Stat shows the last transaction', [...OWN, set(2 * EPOCH + 1, '/b')], [EPOCH + 3]],
  ['without the last proposal keeps what came before it', [...OWN.slice(0, 2), create(2 * EPOCH + 1, '/c')], [EPOCH + 2]],
  ['of another ensemble keeps nothing', [...OWN, set(EPOCH + 4, '/a')].map(otherTime), []],
  ['without anything to compare keeps nothing', [create(2 * EPOCH + 1, '/c')], []],
])('a snapshot %s', async (_name, history, ends) => {
  expect(endsOf(await catchUp(memberWith(OWN), history))).toEqual(ends)
})

test('changes that the member saw committed stay in its history, even if later changes have overwritten their Stat fields', async () => {
  const disk = memberWith([...OWN, set(EPOCH + 4, '/a', 'proposed')])
  disk.writeFile(
    `${DIRECTORY}/${HEARTBEAT_FILE_NAME}`,
    encodeHeartbeatFile({ zxid: EPOCH + 4, timeMs: 0, committedZxid: EPOCH + 3 }),
  )
  expect(endsOf(await catchUp(disk, [...OWN, set(2 * EPOCH + 1, '/a')]))).toEqual([EPOCH + 3])
})

test('the tree before a gap in the history can be compared with the tree after it', async () => {
  const missed = [set(EPOCH + 4, '/a', 'missed'), remove(EPOCH + 5, '/b'), create(EPOCH + 6, '/c')]
  const { nodes } = await compareMoments(
    sourceOf(await catchUp(memberWith(OWN), [...OWN, ...missed])),
    '/',
    { zxid: EPOCH + 2 },
    null,
  )
  const textOf = (node: PastNode | null): string | null => (node?.data ? Buffer.from(node.data).toString() : null)
  expect(
    nodes
      .filter(({ path }) => !path.startsWith('/zookeeper'))
      .map(({ path, before, after }) => [path, textOf(before), textOf(after)]),
  ).toEqual([
    ['/a', 'first', 'missed'],
    ['/b', 'first', null],
    ['/c', null, 'first'],
  ])
})

test('each snapshot from the leader keeps the history before it queryable, and a restore discards all of that history', async () => {
  const history = [...OWN, set(EPOCH + 4, '/a'), set(EPOCH + 5, '/b')]
  const disk = await catchUp(memberWith(OWN), history.slice(0, 4))
  putLog(disk, EPOCH + 5, logBytes(history.slice(4)))
  await catchUp(disk, [...history, set(EPOCH + 6, '/a')])
  expect(endsOf(disk)).toEqual([EPOCH + 3, EPOCH + 5])
  await catchUp(disk, OWN.slice(0, 1), 2 * EPOCH - 1)
  expect(endsOf(disk)).toEqual([])
  expect((await why(disk, '/b'))[1]).toContain("It existed in this server's last tree before a restored backup")
})

test('the history before a gap is purged only after history.retain has passed', async () => {
  const disk = await catchUp(memberWith(OWN), [...OWN, set(EPOCH + 4, '/a')])
  const clock = new ManualClock()
  const store = { disk, directories: locateDirectories('/data', '/data'), clock, logger: new RecordingLogger() }
  for (const ends of [[EPOCH + 3], []]) {
    clock.advance(47 * 3_600_000)
    removeExpiredHistory({ ...store, retainDays: 1, historyRetainHours: 48 })
    expect(endsOf(disk)).toEqual(ends)
  }
})

test('the history of a node before a gap is used only if it matches the node after the gap', async () => {
  const missed = [set(EPOCH + 4, '/a', 'missed'), create(EPOCH + 5, '/c')]
  const disk = await catchUp(memberWith(OWN), [...OWN, ...missed])
  expect(await why(disk, '/a')).toEqual([true, expect.stringMatching(/^\/a exists: .*"missed"\.\nThese logs cannot tell why/)])
  expect(await why(disk, '/b')).toEqual([false, expect.stringMatching(/^\/b exists: it was created with the data "first"/)])
  expect(await why(disk, '/c')).toEqual([true, expect.stringMatching(/^\/c exists: .*\nThese logs cannot tell why/)])
  expect(await why(disk, '/d')).toEqual([true, expect.stringContaining('between 0x100000003 and 0x100000006 are missing here')])
})

test('if a snapshot contradicts complete logs, as after a restore by the first release, the snapshot is used', async () => {
  const disk = memberWith([...OWN, remove(EPOCH + 4, '/b')])
  writeSnapshotNow(writerOptions(disk, new ListSource([...emptyTree], EPOCH + 5)))
  expect(await why(disk, '/a')).toEqual([true, expect.stringMatching(/^There is no \/a\.\n.* a backup was restored/)])
})

test('for changes after a gap, the ACL in the snapshot decides what a restricted reader sees', async () => {
  const disk = await catchUp(memberWith(OWN), [...OWN, set(EPOCH + 4, '/a')])
  putLog(disk, EPOCH + 5, logBytes([remove(EPOCH + 5, '/a')]))
  const items = await changesOf(disk, '/a')
  expect(items.filter(({ item }) => item === 'change')).toMatchObject([{ change: { zxid: EPOCH + 5 } }])
  expect(items).toContainEqual({ item: 'unknown-acls', zxid: EPOCH + 4 })
  expect((await why(disk, '/b', stranger))[1]).toMatch(/^\/b exists/)
})

test('the notice about unknown ACLs does not reveal whether an unreadable node existed', async () => {
  const answers = []
  for (const path of ['/secret', '/other']) {
    const disk = memberWith([set(EPOCH + 2, path), remove(EPOCH + 3, path), create(EPOCH + 4, '/later', LOCKED)])
    disk.remove(`${DIRECTORY}/snapshot.0`)
    const source = new ListSource([...emptyTree], EPOCH + 3)
    source.digest = { zxid: EPOCH + 3, version: 2, digest: 0n }
    writeSnapshotNow(writerOptions(disk, source))
    answers.push(await changesOf(disk, '/secret'))
  }
  expect(answers[0]).toContainEqual({ item: 'unknown-acls', zxid: EPOCH + 3 })
  expect(answers[0]).toEqual(answers[1])
})

test('a node is not reported as never having existed when the log with its creation is gone', async () => {
  const disk = memberWith([set(EPOCH + 5, '/a')])
  const gaps = async () => (await explainNode(sourceOf(disk), '/b', null)).gaps
  expect(await gaps()).toEqual([{ afterZxid: 0, beforeZxid: EPOCH + 5 }])
  disk.remove(`${DIRECTORY}/snapshot.0`)
  expect(await gaps()).toEqual([{ afterZxid: 0, beforeZxid: EPOCH + 5 }])
})

function restorableOf(disk: MemoryDisk) {
  return runBlocking(new RestorableRangeSearch(sourceOf(disk)).run(true))
}

const EMPTIED = [create(EPOCH + 1, '/a'), set(EPOCH + 2, '/a'), remove(EPOCH + 3, '/a')]
const RECONNECTS = [
  [1, 1, 1],
  [1, 2, 2],
  [2, 2, 3],
  [2, 3, 4],
]

test.each(RECONNECTS.flatMap((epochs) => [OWN, EMPTIED].map((own) => ({ epochs, own }))))(
  "an archive keeps every moment when it takes snapshots from Apache's leaders of the epochs $epochs, with no write in between",
  async ({ epochs, own }) => {
    const disk = memberWith(own)
    const zxids = epochs.map((epoch) => Math.max(epoch * EPOCH, EPOCH + 3))
    for (const zxid of zxids) await catchUp(disk, own, 0, zxid)
    const whole = { oldestMs: timeOf(EPOCH + 1), gaps: [] }
    expect(restorableOf(disk)).toEqual(whole)
    const next = Math.max(...zxids) + 1
    putLog(disk, next, logBytes([create(next, '/c')]))
    expect(restorableOf(disk)).toEqual(whole)
    for (const zxid of [EPOCH + 1, EPOCH + 3, next])
      expect((await PastTree.at(sourceOf(disk), { timeMs: timeOf(zxid) + 500 })).tree.zxid).toBe(zxid)
  },
)

test('an archive has a gap if the snapshot of a new epoch holds a write that it has missed', async () => {
  const disk = await catchUp(memberWith(OWN), [...OWN, set(EPOCH + 4, '/b')], 0, 2 * EPOCH)
  expect(restorableOf(disk)?.gaps).toEqual([
    { afterZxid: EPOCH + 3, lastZxid: 2 * EPOCH, fromMs: timeOf(EPOCH + 3), untilMs: null },
  ])
})

test('an earlier part outlasts the retention while it has the last write before that period', async () => {
  const disk = await catchUp(memberWith(OWN), OWN)
  const store = { disk, directories: locateDirectories('/data', '/data'), clock: { nowMs: () => timeOf(EPOCH) + 5 * 3_600_000 } }
  expect(historySegmentRetentionHours(store, 1)).toBe(5)
  putLog(disk, EPOCH + 4, logBytes([set(EPOCH + 4, '/a')]))
  expect(historySegmentRetentionHours(store, 1)).toBe(1)
})

test('a Snappy snapshot that ends inside a block does not count as restorable, because it cannot be loaded', async () => {
  const disk = emptyDisk()
  const path = writeSnapshotNow({ ...writerOptions(disk, new ListSource([...emptyTree], 0)), format: 'snappy' })
  putLog(disk, EPOCH + 1, logBytes(OWN))
  expect(restorableOf(disk)?.oldestMs).toBe(timeOf(EPOCH + 1))
  disk.writeFile(path, Buffer.concat([disk.readFile(path), Buffer.alloc(2)]))
  await expect(PastTree.open(sourceOf(disk), null)).rejects.toThrow('the file ends inside a block at byte')
  expect(restorableOf(disk)?.oldestMs).toBeNull()
})
