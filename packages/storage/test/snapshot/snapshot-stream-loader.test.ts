import { gzipSync } from 'node:zlib'
import { ByteWriter } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import type { SnapshotSummary } from '../../src/snapshot/snapshot-parser.ts'
import { loadSnapshotStream, UnusableSnapshotError } from '../../src/snapshot/snapshot-stream-loader.ts'
import { writeSnapshotNow } from '../../src/snapshot/snapshot-writer.ts'
import { emptyDisk } from '../log/sample-log.ts'
import { CollectingTarget, encodeNodes, ListSource, sampleTree, writerOptions } from './sample-snapshot.ts'

const NODES = sampleTree(5, 20)
const ZXID = 0x500000007

function snapshot(format: 'plain' | 'snappy' = 'plain', isLastZxidWritten = true): Uint8Array {
  const disk = emptyDisk()
  return disk.readFile(writeSnapshotNow({ ...writerOptions(disk, new ListSource(NODES, ZXID)), format, isLastZxidWritten }))
}

async function take(bytes: Uint8Array, chunkSize: number): Promise<{ target: CollectingTarget; summary: SnapshotSummary }> {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += chunkSize) yield bytes.subarray(at, at + chunkSize)
  }
  const target = new CollectingTarget()
  return { target, summary: await loadSnapshotStream(chunks(), target) }
}

test.each([
  ['plain', snapshot()],
  ['gzip', gzipSync(snapshot())],
  ['snappy', snapshot('snappy')],
])('a %s snapshot is recognized with its zxid, in chunks of any size', async (_form, bytes) => {
  for (const chunkSize of [1, 3, 100, bytes.length]) {
    const { target, summary } = await take(bytes, chunkSize)
    expect(encodeNodes(target.nodes)).toEqual(encodeNodes(NODES))
    expect([target.finished?.zxid, summary.lastProcessedZxid]).toEqual([ZXID, ZXID])
  }
})

test('a truncated snapshot is refused, unless the rest is a complete snapshot in an older format', async () => {
  const bytes = snapshot()
  const lastSection = 8 + 13
  const digestSection = 8 + 4 + 8 + 13
  const wholeLengths = [bytes.length - lastSection, bytes.length - lastSection - digestSection]
  for (let length = 0; length < bytes.length; length++) {
    if (wholeLengths.includes(length)) expect((await take(bytes.subarray(0, length), 64)).summary.lastProcessedZxid).toBeNull()
    else await expect(take(bytes.subarray(0, length), 64), `${length} bytes`).rejects.toThrow(UnusableSnapshotError)
  }
})

test('a snapshot with any byte changed is refused', async () => {
  const bytes = snapshot()
  for (let at = 0; at < bytes.length; at += 7) {
    const changed = bytes.slice()
    changed[at] = (changed[at] ?? 0) ^ 0x10
    await expect(take(changed, 64), `byte ${at}`).rejects.toThrow(UnusableSnapshotError)
  }
})

test('a snapshot without a zxid section takes the newest zxid of its nodes', async () => {
  const { target } = await take(snapshot('plain', false), 64)
  expect(target.finished?.zxid).toBe(Math.max(...NODES.map(({ stat }) => Math.max(stat.mzxid, stat.pzxid))))
})

test('an oversized node is refused before its data arrive', async () => {
  async function* endless(): AsyncGenerator<Uint8Array> {
    yield snapshot().subarray(0, 200)
    throw new Error('the loader must not read any further')
  }
  await expect(loadSnapshotStream(endless(), new CollectingTarget(), 19)).rejects.toThrow(
    /a node has 20 bytes.*takes 19 \(jute.maxbuffer/,
  )
})

test('corrupt compression is refused like a corrupt snapshot', async () => {
  const packed = gzipSync(snapshot())
  packed[packed.length >> 1] = (packed[packed.length >> 1] ?? 0) ^ 1
  await expect(take(packed, 64)).rejects.toThrow(UnusableSnapshotError)
  await expect(take(packed.subarray(0, 30), 64)).rejects.toThrow(UnusableSnapshotError)
})

test('a transport error is not reported as a corrupt snapshot', async () => {
  async function* broken(): AsyncGenerator<Uint8Array> {
    yield snapshot().subarray(0, 50)
    throw new Error('the client is gone')
  }
  await expect(loadSnapshotStream(broken(), new CollectingTarget())).rejects.toThrow('the client is gone')
})

test('an ACL or snappy block with a huge length is refused before its data arrive', async () => {
  const beginning = (bytes: Uint8Array, ...integers: number[]): AsyncIterable<Uint8Array> => {
    const out = new ByteWriter()
    out.writeBytes(bytes.subarray(0, 16))
    for (const integer of integers) out.writeInt(integer)
    return (async function* () {
      yield out.toBytes()
      throw new Error('the loader must not read any further')
    })()
  }
  // No sessions, one list with the id 1, one entry, its permissions, and the length of its scheme.
  const acl = beginning(snapshot(), 0, 1, 0, 1, 1, 31, 1 << 30)
  await expect(loadSnapshotStream(acl, new CollectingTarget(), 1 << 20)).rejects.toThrow(/bytes of ACL.*jute.maxbuffer/)
  await expect(loadSnapshotStream(beginning(snapshot('snappy'), 5 << 20), new CollectingTarget())).rejects.toThrow(
    'a block states',
  )
})
