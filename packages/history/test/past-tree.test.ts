// Choosing the snapshot for a past tree. tests/integration/protocol/past-tree.test.ts checks the resulting trees against their digests.

import { beginSnapshot, Database } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/protocol/basics'
import { ByteWriter, DIGEST_VERSION, Op, type Transaction, writeTransaction } from '@tskeeper/protocol/server'
import type { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../tests/support/manual-runtime.ts'
import { readChangePage } from '../src/change-page.ts'
import { storyPieces } from '../src/explanation-text.ts'
import type { HistorySource } from '../src/history-source.ts'
import { explainNode } from '../src/node-explanation.ts'
import { findNodeVersion } from '../src/node-version.ts'
import { PastTree } from '../src/past-tree.ts'
import { findOrigin } from '../src/snapshot-node-lookup.ts'
import { directoryWith, logBytes, putLog, timeOf, transaction } from './sample-directory.ts'

const OPEN = [{ perms: 31, scheme: 'world', id: 'anyone' }]
const DIRECTORY = '/data/version-2'
/** Transaction N creates `/nN`, for N from 1 to 10. */
const LOG: readonly Transaction[] = Array.from({ length: 10 }, (_, index) =>
  transaction(index + 1, 1n, {
    type: Op.create,
    txn: { path: `/n${index + 1}`, data: null, acl: OPEN, ephemeral: false, parentCVersion: index + 1 },
  }),
)

/** Writes a snapshot that began after the transaction `begun` and ended after `finished`. */
function putSnapshot(disk: MemoryDisk, begun: number, finished: number, tellsEnd: boolean, log = LOG): void {
  const options = { hashSeed: 0, isDigestEnabled: true, areExtendedTypesEnabled: true, hasOldTtlNodes: false }
  const database = new Database(options)
  database.createReservedNodes()
  const apply = (transactions: readonly Transaction[]): void => {
    for (const each of transactions) {
      const out = new ByteWriter()
      writeTransaction(out, each)
      database.apply(out.bytes, out.view, 0, out.position)
    }
  }
  apply(log.slice(0, begun))
  const source = beginSnapshot(database)
  apply(log.slice(begun, finished))
  const clock = new ManualClock()
  const sections = { isDigestWritten: tellsEnd, isLastZxidWritten: tellsEnd }
  writeSnapshotNow({ disk, directory: DIRECTORY, source, format: 'plain', clock, logger: silentLogger, ...sections })
}

async function lookAt(source: HistorySource, zxid: number | null): Promise<string> {
  const tree = await PastTree.open(source, zxid === null ? null : { zxid })
  const nodes = (tree.node('/')?.children ?? []).filter((name) => name.startsWith('n')).length
  return `${nodes} nodes from ${tree.zxid - tree.replayedCount}${tree.isExact ? '' : ', perhaps'}`
}

test('a snapshot that ended after the requested moment is not used', async () => {
  const { disk, source } = directoryWith(LOG)
  putSnapshot(disk, 0, 0, true)
  putSnapshot(disk, 4, 7, true)
  expect(await lookAt(source, 6)).toBe('6 nodes from 0')
  expect(await lookAt(source, 7)).toBe('7 nodes from 4')
  expect(await lookAt(source, 3)).toBe('3 nodes from 0')
  expect(await lookAt(source, null)).toBe('10 nodes from 4')
})

test('a snapshot with an unknown end is used only if a newer one follows it or there is no other', async () => {
  const { disk, source } = directoryWith(LOG)
  putSnapshot(disk, 0, 0, false)
  putSnapshot(disk, 4, 7, false)
  expect(await lookAt(source, 8)).toBe('8 nodes from 0')
  expect(await lookAt(source, null)).toBe('10 nodes from 4')
  disk.remove(`${DIRECTORY}/snapshot.0`)
  expect(await lookAt(source, 8)).toBe('8 nodes from 4, perhaps')
  putSnapshot(disk, 8, 8, false)
  expect(await lookAt(source, 9)).toBe('9 nodes from 4')
  await expect(lookAt(source, 3)).rejects.toThrow('no snapshot from before it is left')
  await expect(lookAt(source, 11)).rejects.toThrow('There is no transaction 0xb yet: the last one is 0xa')
})

test('a tree does not advance to a transaction that the logs do not reach', async () => {
  const { disk, source } = directoryWith(LOG)
  putSnapshot(disk, 0, 0, true)
  const tree = await PastTree.open(source, { zxid: 3 })
  expect(() => tree.advance({ zxid: 11 })).toThrow('There is no transaction 0xb yet')
})

test('a corrupt snapshot is skipped', async () => {
  const { disk, source } = directoryWith(LOG)
  putSnapshot(disk, 0, 0, true)
  putSnapshot(disk, 4, 4, true)
  const path = `${DIRECTORY}/snapshot.4`
  const bytes = new Uint8Array(disk.readFile(path))
  bytes[40] = (bytes[40] ?? 0) ^ 1
  disk.writeFile(path, bytes)
  expect(await lookAt(source, 8)).toBe('8 nodes from 0')
})

test('after a purge, when the logs begin before the oldest snapshot, readers still see the changes of older nodes', async () => {
  const set = transaction(11, 1n, { type: Op.setData, txn: { path: '/n1', data: null, version: 1 } })
  const { disk, source } = directoryWith([...LOG.slice(2), set])
  putSnapshot(disk, 4, 7, true)
  const present = async () => ({ isVisible: true, isParentVisible: true, firstList: null })
  const seenBy = async (mayRead: boolean): Promise<number[]> => {
    const request = { path: '/n1', isRecursive: false, start: { zxid: 11 }, countMax: 9, dataBytesMax: 9 }
    const { changes } = await readChangePage(source, request, {
      mayRead: async () => mayRead,
      present,
      journal: 'changes',
      readsAll: false,
      mayAdminister: async () => false,
    })
    return changes.map(({ zxid }) => zxid)
  }
  expect(await seenBy(true)).toEqual([11, 1])
  expect(await seenBy(false)).toEqual([])
  expect(await findNodeVersion(source, { path: '/n1', zxid: 1, part: 0, needsShape: true }, null)).toEqual({
    data: null,
    shape: { kind: 'persistent', acl: OPEN },
  })
})

const CLOSED = [{ perms: 31, scheme: 'sasl', id: 'app' }]
const setAcl = (zxid: number, acl: typeof OPEN, version = 1): Transaction =>
  transaction(zxid, 1n, { type: Op.setACL, txn: { path: '/n1', acl, version } })
const setData = (zxid: number): Transaction =>
  transaction(zxid, 1n, { type: Op.setData, txn: { path: '/n1', data: Buffer.from('secret'), version: 1 } })
const shapeAt = async (source: HistorySource, zxid: number): Promise<unknown> =>
  (await findNodeVersion(source, { path: '/n1', zxid, part: 0, needsShape: true }, null))?.shape

test('a version does not get the ACL or the kind from before a gap', async () => {
  const txn = { path: '/n1', data: null, acl: OPEN, ephemeral: true, parentCVersion: 3 }
  const deleted = transaction(3, 1n, { type: Op.delete, txn: { path: '/n1' } })
  const cases = [
    [[setAcl(3, CLOSED), ...LOG.slice(3, 4)], { kind: 'persistent', acl: CLOSED }],
    [[deleted, transaction(4, 1n, { type: Op.create, txn })], { kind: 'ephemeral', acl: OPEN }],
  ] as const
  for (const [missed, shape] of cases) {
    const { disk, source } = directoryWith(LOG.slice(0, 2))
    putSnapshot(disk, 0, 0, true)
    putSnapshot(disk, 4, 4, true, [...LOG.slice(0, 2), ...missed])
    putLog(disk, 5, logBytes([setData(5)]))
    expect(await shapeAt(source, 5)).toEqual(shape)
    expect(await shapeAt(source, 1)).toEqual({ kind: 'persistent', acl: OPEN, lastAcl: null })
  }
})

test('a version from before the oldest snapshot does not get an ACL that was set later', async () => {
  const log = [...LOG.slice(0, 1), setAcl(2, CLOSED), setData(3), setData(4), setAcl(5, OPEN, 2), setData(6)]
  const { disk, source } = directoryWith(log.slice(2))
  putSnapshot(disk, 5, 5, true, log)
  expect(await shapeAt(source, 3)).toBeNull()
  expect(await shapeAt(source, 6)).toEqual({ kind: 'persistent', acl: OPEN })
})

test('a node is unreadable if the oldest snapshot lacks its ACL', async () => {
  const { disk, source } = directoryWith(LOG.slice(9))
  const acl = [{ perms: 31, scheme: 'digest', id: 'app:hash' }]
  const log = [...LOG.slice(0, 4), transaction(5, 1n, { type: Op.setACL, txn: { path: '/n1', acl, version: 1 } })]
  putSnapshot(disk, 4, 5, true, log)
  expect((await findOrigin(source, '/n1', 10))?.acl).toEqual([{ perms: 0, scheme: 'world', id: 'anyone' }])
  expect((await findOrigin(source, '/n2', 10))?.acl).toEqual(OPEN)
})

test('the explanation of the root does not date it to 1970', async () => {
  const { disk, source } = directoryWith(LOG)
  putSnapshot(disk, 0, 0, true)
  expect(storyPieces(await explainNode(source, '/', null))[0]).toContain('/ exists: it is a built-in node.')
})

test('the digests of the next epoch reveal that the last log of an epoch is truncated', async () => {
  const first = 2 ** 32 + 1
  const { disk, source } = directoryWith(LOG)
  putSnapshot(disk, 0, 0, true)
  const treeDigest = (await PastTree.open(source, null, { hasDigest: true })).database.tree.digest.toBigInt()
  const failed = transaction(first, 1n, { type: Op.error, txn: { err: -101 } })
  const session = transaction(first + 1, 2n, { type: Op.createSession, txn: { timeoutMs: 1000 } })
  putLog(disk, first, logBytes([failed, { ...session, digest: { version: DIGEST_VERSION, treeDigest } }]))
  const between = { timeMs: timeOf(20) }
  expect((await PastTree.at(source, between)).tree.zxid).toBe(10)
  expect(await lookAt(source, null)).toMatch(/^10 nodes from \d+$/)

  putLog(disk, 1, logBytes(LOG.slice(0, 8)))
  await expect(PastTree.at(source, between)).rejects.toThrow('lack the transactions after 0x8')
  expect(await lookAt(source, null)).toMatch(/^8 nodes .*perhaps$/)
  const { tree } = await PastTree.at(source, { timeMs: timeOf(7) })
  expect(() => tree.advance({ zxid: 9 })).toThrow('lack the transactions after 0x8')
  expect(tree.isExact).toBe(true)
  tree.advance(null)
  expect(tree.isExact).toBe(false)
})

test('an ephemeral node of server 255 is no persistent node, although its owner looks like an extended type', async () => {
  const session = BigInt.asIntN(64, 0xff00a4f7b1c00000n)
  const txn = { path: '/lock', data: null, acl: OPEN, ephemeral: true, parentCVersion: 1 }
  const log = [
    transaction(1, session, { type: Op.create, txn }),
    transaction(2, session, { type: Op.closeSession, txn: { paths: ['/lock'] } }),
  ]
  const { disk, source } = directoryWith(log)
  putSnapshot(disk, 1, 1, true, log)
  const tree = await PastTree.open(source, { zxid: 1 })
  expect(tree.node('/lock')).toMatchObject({ kind: 'ephemeral', stat: { ephemeralOwner: session } })
  tree.advance({ zxid: 2 })
  expect(tree.node('/lock')).toBeNull()
})

test('a log that was empty during one replay is read once the server has written to it', async () => {
  const { disk, source } = directoryWith(LOG.slice(0, 5))
  putSnapshot(disk, 0, 0, true)
  putLog(disk, 6, new Uint8Array(0))
  const tree = await PastTree.open(source, null)
  expect([tree.zxid, disk.exists(`${DIRECTORY}/log.6`)]).toEqual([5, true])
  putLog(disk, 6, logBytes(LOG.slice(5)))
  tree.advance(null)
  expect(tree.zxid).toBe(10)
})
