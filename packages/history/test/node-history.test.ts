import { SeededRandom } from '@tskeeper/core'
import { Op, RESUMPTION_CXID, type Transaction, type TxnBody, utf8Bytes } from '@tskeeper/protocol/server'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { expect, test } from 'vitest'
import { EncodedPathMatcher } from '../src/encoded-path-matcher.ts'
import { openHistory } from '../src/history-source.ts'
import { type Change, nodeChangesOfTransaction } from '../src/node-change.ts'
import { NodeHistory, type NodeHistoryOptions } from '../src/node-history.ts'
import { directoryWith, logBytes, putLog, timeOf, transaction } from './sample-directory.ts'

const GOLDEN = `${import.meta.dirname}/../../storage/test/golden`
const OPEN = [{ perms: 31, scheme: 'world', id: 'anyone' }]

function historyOf(options: Pick<NodeHistoryOptions, 'source' | 'path'> & Partial<NodeHistoryOptions>): NodeHistory {
  return new NodeHistory({ isRecursive: false, since: null, until: null, countMax: Number.POSITIVE_INFINITY, ...options })
}

/** Describes a change, as in `0x1000003 set`. A deletion includes its cause. */
function words({ zxid, deed }: Change): string {
  return `0x${zxid.toString(16)} ${deed.type}${deed.type === 'deleted' ? ` by ${deed.by}` : ''}`
}

function create(path: string, data = '', ephemeral = false): TxnBody {
  return { type: Op.create, txn: { path, data: utf8Bytes(data), acl: OPEN, ephemeral, parentCVersion: 1 } }
}

function set(path: string, version: number, data = ''): TxnBody {
  return { type: Op.setData, txn: { path, data: utf8Bytes(data), version } }
}

const begin: TxnBody = { type: Op.createSession, txn: { timeoutMs: 30_000 } }

function end(paths: readonly string[] | null): TxnBody {
  return { type: Op.closeSession, txn: paths === null ? null : { paths } }
}

test("the changes and sessions of a node are read from a data directory of Apache's server", () => {
  const source = openHistory(new NodeDisk(), `${GOLDEN}/s1`, null)
  const history = historyOf({ source, path: '/a/e' })
  expect([...history.changes()].map(words)).toEqual(['0x10000000f deleted by session', '0x100000004 created'])
  const session = [...history.sessions.values()]
  expect(session).toHaveLength(1)
  expect(session[0]).toMatchObject({ id: 0x100000b40f40000n, timeoutMs: 20_000, endedZxid: 0x10000000f, ending: 'closed' })
  expect(history.reach?.zxid).toBe(0x100000001)
})

test('a session that the servers ended is expired, and an open session has no end', () => {
  const { source } = directoryWith([
    transaction(1, 7n, begin),
    transaction(2, 8n, begin),
    transaction(3, 7n, create('/a')),
    transaction(4, 8n, set('/a', 1)),
    transaction(5, 7n, end([]), 0),
  ])
  const history = historyOf({ source, path: '/a' })
  expect([...history.changes()].map(words)).toEqual(['0x4 set', '0x3 created'])
  expect(history.sessions.get(7n)).toMatchObject({ beganMs: timeOf(1), endedMs: timeOf(5), ending: 'expired' })
  expect(history.sessions.get(8n)).toMatchObject({ beganMs: timeOf(2), endedMs: null, ending: null })
})

test('the record of a resumption is not the beginning of a session', () => {
  const resumed = (zxid: number, sessionId: bigint) => transaction(zxid, sessionId, begin, RESUMPTION_CXID)
  const { source } = directoryWith(
    [transaction(1, 7n, begin)],
    [resumed(2, 7n), resumed(3, 8n), transaction(4, 7n, create('/a')), transaction(5, 8n, set('/a', 1))],
  )
  const history = historyOf({ source, path: '/a' })
  expect([...history.changes()].map(words)).toEqual(['0x5 set', '0x4 created'])
  expect([7n, 8n].map((id) => history.sessions.get(id)?.beganMs)).toEqual([timeOf(1), null])
})

test('if closeSession lists no paths, deletions are inferred from the creations of ephemeral nodes', () => {
  const { source } = directoryWith(
    [transaction(1, 7n, begin), transaction(2, 7n, create('/lock', 'a', true)), transaction(3, 7n, set('/lock', 1))],
    [transaction(4, 7n, end(null), 0), transaction(5, 8n, begin), transaction(6, 8n, create('/lock', 'b', true))],
    [
      transaction(7, 8n, { type: Op.delete, txn: { path: '/lock' } }),
      transaction(8, 8n, end(null)),
      transaction(9, 9n, create('/lock')),
    ],
  )
  expect([...historyOf({ source, path: '/lock' }).changes()].map(words)).toEqual([
    ...['0x9 created', '0x7 deleted by request', '0x6 created', '0x4 deleted by session', '0x3 set', '0x2 created'],
  ])
})

test('a transaction that merely contains the bytes of the path is not a change of the node', () => {
  const { source } = directoryWith([
    transaction(1, 1n, create('/a')),
    transaction(2, 1n, create('/a/b', 'of /a')),
    transaction(3, 1n, create('/ab')),
    transaction(4, 1n, create('/c', '/a')),
    transaction(5, 1n, create('/c/a')),
    transaction(6, 1n, { type: Op.error, txn: { err: -101 } }),
  ])
  expect([...historyOf({ source, path: '/a' }).changes()].map(words)).toEqual(['0x1 created'])
  const below = [...historyOf({ source, path: '/a', isRecursive: true }).changes()]
  expect(below.map(({ path }) => path)).toEqual(['/a/b', '/a'])
})

test('a multi yields the changes of its operations, or none if one of them failed', () => {
  const parts = [create('/m'), set('/m', 1), set('/other', 1)]
  const { source } = directoryWith([
    transaction(1, 1n, { type: Op.multi, parts }),
    transaction(2, 1n, { type: Op.multi, parts: [set('/m', 2), { type: Op.error, txn: { err: -110 } }] }),
  ])
  expect([...historyOf({ source, path: '/m' }).changes()].map(words)).toEqual(['0x1 set', '0x1 created'])
})

test('a path with a character outside the BMP is found in both encodings', () => {
  const path = '/a/\u{1f600}'
  const { disk, source } = directoryWith([transaction(1, 1n, create(path))])
  const utf8 = logBytes([transaction(2, 1n, set(path, 1))])
  const at = Buffer.from(utf8).indexOf(utf8Bytes('\u{1f600}'))
  expect(at).toBeGreaterThan(0)
  // Java encodes each surrogate separately, so the entry and the path's length grow by two bytes.
  const java = new Uint8Array([...utf8.subarray(0, at), 0xed, 0xa0, 0xbd, 0xed, 0xb8, 0x80, ...utf8.subarray(at + 4)])
  const view = new DataView(java.buffer)
  view.setInt32(16 + 8, view.getInt32(16 + 8) + 2)
  view.setInt32(at - 3 - 4, view.getInt32(at - 3 - 4) + 2)
  putLog(disk, 2, withChecksum(java))
  expect([...historyOf({ source, path }).changes()].map(words)).toEqual(['0x2 set', '0x1 created'])
})

/** Recomputes the checksum of a log's only entry. */
function withChecksum(log: Uint8Array): Uint8Array {
  let low = 1
  let high = 0
  for (const byte of log.subarray(16 + 12, -1)) {
    low = (low + byte) % 65521
    high = (high + low) % 65521
  }
  new DataView(log.buffer).setUint32(16 + 4, high * 65536 + low)
  return log
}

test('limits on time, zxid or count drop changes but keep the details of their sessions', () => {
  const log = [1, 2, 3, 4, 5, 6].map((zxid) => transaction(zxid, 7n, zxid === 2 ? create('/a') : set('/a', zxid)))
  const { source } = directoryWith([transaction(0, 7n, begin)], log, [transaction(7, 7n, end([]))])
  const zxids = (options: Partial<NodeHistoryOptions>): number[] => {
    const history = historyOf({ source, path: '/a', ...options })
    const found = [...history.changes()].map(({ zxid }) => zxid)
    expect(history.sessions.get(7n)).toMatchObject({ beganMs: timeOf(0), endedMs: timeOf(7) })
    return found
  }
  expect(zxids({ since: { zxid: 3 }, until: { zxid: 5 } })).toEqual([5, 4, 3])
  expect(zxids({ since: { timeMs: timeOf(5) } })).toEqual([6, 5])
  expect(zxids({ until: { timeMs: timeOf(2) } })).toEqual([2, 1])
  expect(zxids({ countMax: 2 })).toEqual([6, 5])
})

test('a log that is being written is read up to its last complete entry', () => {
  const first = transaction(1, 1n, create('/a'))
  const intact = logBytes([first, transaction(2, 1n, set('/a', 1))])
  const { disk, source } = directoryWith([first])
  const lengthOfFirst = logBytes([first]).length
  for (const length of [lengthOfFirst, lengthOfFirst + 5, lengthOfFirst + 30, intact.length - 1]) {
    for (const zeros of [0, 600]) {
      const file = new Uint8Array(length + zeros)
      file.set(intact.subarray(0, length))
      putLog(disk, 1, file)
      expect([...historyOf({ source, path: '/a' }).changes()].map(words)).toEqual(['0x1 created'])
    }
  }
})

/** Describes a change with the length of its data instead of the data, which may be long. */
function factsOf(change: Change): string {
  const length = 'data' in change.deed ? change.deed.data?.length : undefined
  return `${words(change)} ${change.path} ${length}`
}

test('gaps in the logs are reported', () => {
  const logs = [1, 3, 0x100000001].map((zxid) => [
    transaction(zxid, 1n, set('/a', zxid)),
    transaction(zxid + 1, 1n, set('/a', zxid)),
  ])
  const { disk, source } = directoryWith(...logs)
  const gaps = (): string[] => {
    const history = historyOf({ source, path: '/a' })
    expect([...history.changes()].length).toBeGreaterThan(2)
    return history.gaps.map(({ afterZxid, beforeZxid }) => `${afterZxid} ${beforeZxid}`)
  }
  expect(gaps()).toEqual([])
  putLog(disk, 1, logBytes((logs[0] ?? []).slice(0, 1)))
  expect(gaps()).toEqual(['1 3'])
  disk.remove('/data/version-2/log.3')
  expect(gaps()).toEqual([])
  // Apache's server keeps appending to the same file after a leader's snapshot.
  putLog(disk, 1, logBytes([1, 2, 7].map((zxid) => transaction(zxid, 1n, set('/a', zxid)))))
  expect(gaps()).toEqual(['2 7'])
})

test('random logs give the same changes as reading every transaction', () => {
  const random = new SeededRandom(5)
  const paths = ['/a', '/a/b', '/a/b/c', '/ab', '/b/a', '/']
  const bodyOf = (zxid: number): TxnBody => {
    const path = paths[random.below(paths.length)] ?? '/'
    const kind = random.below(5)
    // Some entries are longer than the read buffer.
    const data = '/a'.repeat(random.below(150) === 0 ? random.below(400_000) : random.below(40))
    if (kind === 0) return create(path, data)
    if (kind === 1) return { type: Op.delete, txn: { path } }
    if (kind === 2) return end([path, '/x'])
    if (kind === 3) return { type: Op.multi, parts: [set('/x', 1, path), set(path, zxid, data)] }
    return set(path, zxid, data)
  }
  const all: Transaction[] = Array.from({ length: 400 }, (_, index) => transaction(index + 1, 3n, bodyOf(index + 1)))
  const { source } = directoryWith(all.slice(0, 150), all.slice(150, 151), all.slice(151))
  for (const path of paths) {
    for (const isRecursive of [false, true]) {
      const wanted = new EncodedPathMatcher(path, isRecursive)
      const expected = all
        .flatMap((each) => nodeChangesOfTransaction(each, wanted))
        .reverse()
        .map(factsOf)
      expect(expected.length).toBeGreaterThan(30)
      expect([...historyOf({ source, path, isRecursive }).changes()].map(factsOf)).toEqual(expected)
    }
  }
})
