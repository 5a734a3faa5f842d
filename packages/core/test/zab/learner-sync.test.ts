// The choice between DIFF, TRUNC and SNAP for each state of a learner.

import { expect, test } from 'vitest'
import { CommittedWindow } from '../../src/zab/committed-window.ts'
import { LearnerSync, type LearnerSyncOptions } from '../../src/zab/learner-sync.ts'
import { SyncRecorder } from './recording-effects.ts'
import { zxidOf } from './transactions.ts'

const BYTES = new Uint8Array(4)

/** A window with the given counters of epochs 1 and 2. Its last `proposed` entries are uncommitted. */
function windowOf(first: readonly number[], second: readonly number[] = [], proposed = 0): CommittedWindow {
  const window = new CommittedWindow()
  const zxids = [...first.map((counter) => zxidOf(1, counter)), ...second.map((counter) => zxidOf(2, counter))]
  for (const zxid of zxids) window.append(zxid, BYTES, 0, 4)
  window.commit(zxids[zxids.length - 1 - proposed] ?? 0)
  return window
}

interface Case extends Partial<LearnerSyncOptions> {
  readonly window: CommittedWindow
  readonly learnerZxid: number
  readonly isObserver?: boolean
  /** The log on disk, as counters of epoch 1; null for one that cannot be read. */
  readonly log?: readonly number[] | null
}

/** Adds a line for NEWLEADER if packets follow it. */
function handOver(sync: LearnerSync, sink: SyncRecorder, isObserver = false): void {
  for (let counter = 1; sync.isBehindWindow; counter++) expect(sync.offerFollowing(zxidOf(1, counter), BYTES, 0, 4)).toBe(true)
  sync.sendRemaining()
  const before = sink.lines.length
  if (!isObserver) sync.forwardProposed()
  if (sink.lines.length > before) sink.lines.splice(before, 0, 'newLeader')
}

/** The packets of a whole synchronisation. */
function packetsOf(given: Case): string[] {
  const sink = new SyncRecorder()
  const lastProcessed = given.lastProcessed ?? given.window.maxCommitted ?? 0
  const sync = new LearnerSync(given.window, given.learnerZxid, sink)
  const options = {
    lastProcessed,
    isSnapshotForced: given.isSnapshotForced ?? false,
    isLogAllowed: given.isLogAllowed ?? true,
    hasClients: given.hasClients ?? false,
  }
  if (sync.start(options) === 'log') {
    sink.lines.push('log')
    for (const counter of given.log ?? []) if (!sync.offerLogEntry(zxidOf(1, counter), 4)) break
    sync.endOfLog(given.log !== null, lastProcessed)
  }
  handOver(sync, sink, given.isObserver)
  return sink.lines
}

test('a forced snapshot is sent whatever the state of the learner', () => {
  expect(packetsOf({ window: windowOf([3, 4, 5]), learnerZxid: zxidOf(1, 5), isSnapshotForced: true })).toEqual(['snap 1.5'])
})

test('an up-to-date learner gets an empty DIFF', () => {
  expect(packetsOf({ window: windowOf([3, 4, 5]), learnerZxid: zxidOf(1, 5) })).toEqual(['diff 1.5'])
})

test('a learner at the first zxid of this epoch is also up to date', () => {
  const window = windowOf([3, 4, 5])

  expect(packetsOf({ window, learnerZxid: zxidOf(2, 0), lastProcessed: zxidOf(2, 0) })).toEqual(['diff 2.0'])
})

test('a learner that is ahead is truncated to our last transaction', () => {
  expect(packetsOf({ window: windowOf([3, 4, 5]), learnerZxid: zxidOf(1, 7) })).toEqual(['trunc 1.5'])
})

test('a truncated learner gets uncommitted proposals again', () => {
  const window = windowOf([3, 4, 5, 6, 7], [], 2)

  expect(packetsOf({ window, learnerZxid: zxidOf(1, 7) })).toEqual(['trunc 1.5', 'newLeader', 'proposed 1.6', 'proposed 1.7'])
})

test.each([
  ['a restored backup that the other members did not adopt', zxidOf(1, 0xffffffff), windowOf([3, 4, 5]), ['snap 1.5']],
  ['a restored backup, while the others have newer writes,', zxidOf(1, 0xffffffff), windowOf([3, 4, 5], [1, 2]), ['snap 2.2']],
  ['the data from before a restored backup', zxidOf(1, 5), windowOf([], [1, 2]), ['snap 2.2']],
])('a learner with %s gets a snapshot', (_, learnerZxid, window, packets) => {
  expect(packetsOf({ window, learnerZxid })).toEqual(packets)
})

test('a learner that has the backup which this server restored is up to date', () => {
  const zxid = zxidOf(1, 0xffffffff)
  expect(packetsOf({ window: windowOf([]), learnerZxid: zxid, lastProcessed: zxid })).toEqual([
    expect.stringMatching(/^diff 1\./),
  ])
})

test('a learner within the window gets the missing transactions, across epochs', () => {
  expect(packetsOf({ window: windowOf([3, 4, 5], [1, 2]), learnerZxid: zxidOf(1, 4) })).toEqual([
    'diff 2.2',
    'committed 1.5',
    'committed 2.1',
    'committed 2.2',
  ])
})

test('a learner with uncommitted transactions of an earlier epoch gets a snapshot', () => {
  expect(packetsOf({ window: windowOf([3, 4, 5], [1, 2]), learnerZxid: zxidOf(1, 9) })).toEqual(['snap 2.2'])
})

test('a learner at the start of an epoch within the window gets all later transactions', () => {
  expect(packetsOf({ window: windowOf([4, 5], [1]), learnerZxid: zxidOf(2, 0) })).toEqual(['diff 2.1', 'committed 2.1'])
})

test('a learner behind the window gets transactions from the log, and then from the window', () => {
  expect(packetsOf({ window: windowOf([5, 6]), learnerZxid: zxidOf(1, 2), log: [1, 2, 3, 4, 5, 6] })).toEqual([
    'log',
    'diff 1.6',
    'committed 1.3',
    'committed 1.4',
    'committed 1.5',
    'committed 1.6',
  ])
})

test.each([
  ['begins after its last transaction', [3, 4, 5, 6]],
  ['has a gap', [1, 2, 4, 5]],
  ['ends before the window begins', [1, 2, 3]],
  ['is empty', []],
  ['cannot be read', null],
])('a learner gets a snapshot when the log %s', (_, log) => {
  expect(packetsOf({ window: windowOf([5, 6]), learnerZxid: zxidOf(1, 2), log })).toEqual(['snap 1.6'])
})

test('a learner behind the window gets a snapshot if the log may not be used', () => {
  expect(packetsOf({ window: windowOf([5, 6]), learnerZxid: zxidOf(1, 2), isLogAllowed: false })).toEqual(['snap 1.6'])
})

test('a learner at the start of a later epoch than ours gets a snapshot', () => {
  expect(packetsOf({ window: windowOf([5, 6]), learnerZxid: zxidOf(3, 0) })).toEqual(['snap 1.6'])
})

test('a follower gets committed and proposed transactions, and an observer only committed ones', () => {
  const window = windowOf([3, 4, 5, 6], [], 1)

  expect(packetsOf({ window, learnerZxid: zxidOf(1, 4) })).toEqual(['diff 1.5', 'committed 1.5', 'newLeader', 'proposed 1.6'])
  expect(packetsOf({ window, learnerZxid: zxidOf(1, 4), isObserver: true })).toEqual(['diff 1.5', 'committed 1.5'])
})

test('a snapshot is followed by the transactions that it lacks', () => {
  const window = windowOf([3, 4, 5, 6], [], 1)

  expect(packetsOf({ window, learnerZxid: 0, lastProcessed: zxidOf(1, 4), isSnapshotForced: true })).toEqual([
    'snap 1.4',
    'committed 1.5',
    'newLeader',
    'proposed 1.6',
  ])
})

test('transactions committed while the log is read are sent when forwarding starts', () => {
  const window = windowOf([5, 6, 7, 8], [], 2)
  const sink = new SyncRecorder()
  const sync = new LearnerSync(window, zxidOf(1, 3), sink)
  expect(sync.start({ lastProcessed: zxidOf(1, 6), isSnapshotForced: false, isLogAllowed: true })).toBe('log')
  sync.offerLogEntry(zxidOf(1, 3), 4)
  sync.offerLogEntry(zxidOf(1, 4), 4)

  window.commit(zxidOf(1, 7))
  sync.offerLogEntry(zxidOf(1, 5), 4)
  sync.endOfLog(true, zxidOf(1, 7))
  handOver(sync, sink)

  expect(sink.lines).toEqual([
    'diff 1.6',
    'committed 1.4',
    'committed 1.5',
    'committed 1.6',
    'committed 1.7',
    'newLeader',
    'proposed 1.8',
  ])
})

test('transactions evicted from the window while the log is read come from the log', () => {
  const window = new CommittedWindow(2)
  for (let counter = 3; counter <= 8; counter++) window.append(zxidOf(1, counter), BYTES, 0, 4)
  window.commit(zxidOf(1, 4))
  const sink = new SyncRecorder()
  const sync = new LearnerSync(window, zxidOf(1, 1), sink)
  expect(sync.start({ lastProcessed: zxidOf(1, 4), isSnapshotForced: false, isLogAllowed: true })).toBe('log')
  sync.offerLogEntry(zxidOf(1, 1), 4)

  window.commit(zxidOf(1, 8))
  for (let counter = 2; counter <= 7; counter++) expect(sync.offerLogEntry(zxidOf(1, counter), 4)).toBe(true)
  sync.endOfLog(true, zxidOf(1, 8))
  handOver(sync, sink)

  expect(sink.lines.slice(1)).toEqual([2, 3, 4, 5, 6, 7, 8].map((counter) => `committed 1.${counter}`))
})

test('a learner with clients and an uncommitted proposal is truncated to the last common transaction, and gets the rest', () => {
  const given = { window: windowOf([3, 4, 5], [1]), learnerZxid: zxidOf(1, 7) }

  expect(packetsOf({ ...given, hasClients: true })).toEqual([
    'trunc 1.5',
    ...packetsOf({ ...given, learnerZxid: zxidOf(1, 5) }).slice(1),
  ])
  expect(packetsOf(given)).toEqual(['snap 2.1'])
})

test('only a learner with clients is served from the extended part of the window', () => {
  const window = new CommittedWindow(2)
  window.isExtended = true
  for (const counter of [3, 4, 5, 6]) window.append(zxidOf(1, counter), BYTES, 0, 4)
  window.commit(zxidOf(1, 6))
  const given = { window, learnerZxid: zxidOf(1, 3), isLogAllowed: false }

  expect(packetsOf({ ...given, hasClients: true })).toEqual(packetsOf({ ...given, window: windowOf([3, 4, 5, 6]) }))
  expect(packetsOf(given)).toEqual(['snap 1.6'])
})

test('a long difference is sent in pieces, and none of it while it is planned', () => {
  const window = new CommittedWindow(100, 100)
  for (let counter = 1; counter <= 7; counter++) window.append(zxidOf(1, counter), BYTES, 0, 4)
  window.commit(zxidOf(1, 7))
  const sink = new SyncRecorder()
  const sync = new LearnerSync(window, zxidOf(1, 1), sink)
  sync.start({ lastProcessed: zxidOf(1, 7), isSnapshotForced: false, isLogAllowed: true })
  const chunks = [sink.lines.splice(0)]
  while (!sync.isCaughtUp) {
    sync.sendChunk()
    chunks.push(sink.lines.splice(0))
  }
  sync.sendRemaining()

  expect(chunks).toEqual([['diff 1.7'], ['committed 1.2', 'committed 1.3'], ['committed 1.4', 'committed 1.5']])
  expect(sink.lines).toEqual(['committed 1.6', 'committed 1.7'])
})

test('a synchronisation fails if the end of an epoch is purged after the plan', () => {
  const sync = new LearnerSync(windowOf([], [2]), zxidOf(1, 1), new SyncRecorder())
  sync.start({ lastProcessed: zxidOf(2, 2), isSnapshotForced: false, isLogAllowed: true })
  for (const zxid of [zxidOf(1, 1), zxidOf(1, 2), zxidOf(2, 1), zxidOf(2, 2)]) sync.offerLogEntry(zxid, 4)
  sync.endOfLog(true, zxidOf(2, 2))

  expect(sync.kind).toBe('diff')
  expect(sync.offerFollowing(zxidOf(2, 1), BYTES, 0, 4)).toBe(false)
})

test('a synchronisation fails if the log lacks the planned transactions, and goes on with an epoch that began after the plan', () => {
  // This server got them with a leader's snapshot, so they are in its window and were never logged.
  const sync = new LearnerSync(windowOf([3, 4, 5]), zxidOf(1, 3), new SyncRecorder())
  sync.start({ lastProcessed: zxidOf(1, 5), isSnapshotForced: false, isLogAllowed: true })

  expect(sync.kind).toBe('diff')
  expect(sync.offerFollowing(zxidOf(2, 1), BYTES, 0, 4)).toBe(false)
  for (const zxid of [zxidOf(1, 4), zxidOf(1, 5), zxidOf(2, 1)]) expect(sync.offerFollowing(zxid, BYTES, 0, 4)).toBe(true)
})

test.each([
  ['is handed over although the leader commits as fast as the stream sends', 100, [20, 40]],
  ['is not handed over while its link needs more than a period for the rest', 10, [80, 100]],
])('a learner %s', (_, periodChunks, zxids) => {
  const window = new CommittedWindow()
  const entry = new Uint8Array(300_000)
  let lastZxid = 0
  const commit = (): void => {
    window.append(++lastZxid, entry, 0, entry.length)
    window.commit(lastZxid)
  }
  while (lastZxid < 21) commit()
  const ignore = (): void => {}
  const sync = new LearnerSync(window, 1, {
    begin: ignore,
    planned: ignore,
    committed: ignore,
    proposed: ignore,
    discard: ignore,
  })
  sync.start({ lastProcessed: lastZxid, isSnapshotForced: false, isLogAllowed: false })

  while (!sync.isCaughtUp && lastZxid < 100) {
    sync.sendChunk()
    commit()
    if (lastZxid % periodChunks === 0) sync.beginPeriod()
  }

  expect([sync.lastQueued, lastZxid]).toEqual(zxids)
})
