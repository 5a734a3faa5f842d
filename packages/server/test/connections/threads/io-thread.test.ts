// The order in which a client receives the replies of its I/O thread and the output of the main thread.

import { NodeField } from '@tskeeper/core'
import { ByteWriter, Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { PreparerFixture } from '../../../../core/test/txn/preparer-fixture.ts'
import { IoThread } from '../../../src/connections/threads/io-thread.ts'
import { RecordBatchWriter, readRecordBatch } from '../../../src/connections/threads/record-batches.ts'
import {
  type FromIoThreadMessage,
  type ToIoThreadMessage,
  ToMainRecordKind,
  ToThreadRecordKind,
} from '../../../src/connections/threads/thread-messages.ts'
import { newTreeSeqlockMemory, TreeSeqlock } from '../../../src/connections/threads/tree-seqlock.ts'
import { type ConnectionHandler, type NetworkConnection, noopConnectionHandler } from '../../../src/runtime/network.ts'
import { Scheduler } from '../../../src/runtime/scheduler.ts'

const SEED = 7
const LEASE_MS = 500
const NO_BYTES = new Uint8Array(0)
const EVENT = frameOf(-1)

function frameOf(xid: number, op = 0, path: string | null = null): Uint8Array {
  const out = new ByteWriter(64)
  out.writeInt(0)
  out.writeInt(xid)
  out.writeInt(op)
  if (path !== null) {
    out.writeString(path)
    out.writeBoolean(false)
  }
  out.view.setInt32(0, out.position - 4)
  return out.toBytes()
}

function xidsOf(bytes: Uint8Array, length: number): number[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset)
  const xids: number[] = []
  for (let at = 0; at < length; at += 4 + view.getInt32(at)) xids.push(view.getInt32(at + 4))
  return xids
}

/** A client's socket in a thread. */
class ClientSocket implements NetworkConnection {
  readonly remoteAddress = '127.0.0.1'
  readonly remotePort = 1
  handler: ConnectionHandler = noopConnectionHandler
  /** The xids that the client has received. */
  readonly received: number[] = []
  /** Whether the socket accepts writes at once. */
  isReading = true
  isPaused = false

  write(bytes: Uint8Array, length: number): boolean {
    this.received.push(...xidsOf(bytes, length))
    return this.isReading
  }

  pause(): void {
    this.isPaused = true
  }

  resume(): void {
    this.isPaused = false
  }

  end(): void {}

  destroy(): void {}

  ask(...frames: readonly Uint8Array[]): void {
    const bytes = Buffer.concat(frames)
    this.handler.onData(bytes, new DataView(bytes.buffer, bytes.byteOffset, bytes.length), bytes.length)
  }
}

/** A fake main thread whose tree has the node /a, and an I/O thread with one client. */
class Stage {
  readonly bench = new PreparerFixture({ isShared: true, hashSeed: SEED })
  readonly client = new ClientSocket()
  /** The requests that were forwarded to the main thread. */
  readonly forwarded: Buffer[] = []
  readonly version: TreeSeqlock
  /** The kinds of all records for the main thread. */
  readonly kinds: number[] = []
  /** Just before 32 bits overflow. */
  nowMs = 2 ** 31 - 100
  msPerClockRead = 0
  collectionCount = 0
  private readonly front: IoThread
  /** Messages of the main thread that the I/O thread has not processed yet. */
  readonly messages: ToIoThreadMessage[] = []
  private readonly later: (() => void)[] = []

  constructor(juteMaxBuffer = 2 ** 31 - 1) {
    const memory = newTreeSeqlockMemory()
    this.version = new TreeSeqlock(memory)
    const engine = { nowMs: () => (this.nowMs += this.msPerClockRead), collectSoon: () => void this.collectionCount++ }
    const timers = { soon: (action: () => void) => void this.later.push(action), after: () => ({ cancel: () => {} }) }
    this.front = new IoThread({
      engine,
      network: {
        listen: (_options, accept, ready) => {
          ready(null, 1)
          accept(this.client)
          return { port: 1, close: () => {} }
        },
        connect: () => ({ cancel: () => {} }),
      },
      timers,
      scheduler: Scheduler.of({ clock: { nowMs: engine.nowMs, monotonicMs: engine.nowMs }, timers }),
      version: memory,
      juteMaxBuffer,
      hasKeeperExtensions: true,
      maxGetChildrenResponseCacheSize: 400,
      reportIntervalMs: 100,
      toMain: { post: (message) => this.note(message) },
      nextMessage: () => this.messages.shift() ?? null,
    })
    this.front.receive({ kind: 'tree', seed: SEED })
    this.bench.database.tree.share((change) => this.messages.push({ kind: 'batch', structure: [change], records: NO_BYTES }))
    this.bench.run(this.bench.create('/a', 'one'))
    this.version.end(1)
    this.front.receive({
      kind: 'listen',
      order: { listener: 1, host: '', port: 1, backlog: -1, keepAlive: false, encryption: 'never' },
    })
    this.lease(this.nowMs + LEASE_MS)
    this.tell(ToThreadRecordKind.SERVE_READS)
    this.turn()
  }

  lease(endMs: number): void {
    const bytes = new Uint8Array(8)
    new DataView(bytes.buffer).setFloat64(0, endMs)
    this.tell(ToThreadRecordKind.LEASE, bytes)
  }

  get forwardedXids(): number[] {
    return this.forwarded.flatMap((frames) => xidsOf(frames, frames.length))
  }

  private note(message: FromIoThreadMessage): void {
    if (message.kind !== 'batch') return
    const { records } = message
    readRecordBatch(records, (_id, kind, start, end) => {
      this.kinds.push(kind)
      if (kind === ToMainRecordKind.INPUT) this.forwarded.push(Buffer.from(records.slice(start, end)))
    })
  }

  tell(kind: number, ...frames: readonly Uint8Array[]): void {
    const records = new RecordBatchWriter()
    records.add(1, kind, Buffer.concat(frames))
    this.messages.push({ kind: 'batch', structure: [], records: records.take() })
  }

  /** Runs one turn of the I/O thread's event loop. */
  turn(): void {
    for (let message = this.messages.shift(); message !== undefined; message = this.messages.shift()) this.front.receive(message)
    for (const action of this.later.splice(0)) action()
  }
}

const get = (xid: number): Uint8Array => frameOf(xid, Op.getData, '/a')
const set = (xid: number): Uint8Array => frameOf(xid, Op.setData, '/a')

test('the client receives the event for a change before it can read the changed data', () => {
  const stage = new Stage()
  const { client } = stage
  stage.version.begin()
  stage.bench.run(stage.bench.setData('/a', 'two'))
  stage.tell(ToThreadRecordKind.OUTPUT, EVENT)
  stage.version.end(2)
  client.ask(get(5))
  expect(client.received).toEqual([-1, 5])
})

test('an event that arrives while a request is parsed reaches the client, even if that request is forwarded', () => {
  const stage = new Stage()
  const { client } = stage
  stage.version.begin()
  stage.tell(ToThreadRecordKind.OUTPUT, EVENT)
  stage.version.end(2)
  client.ask(frameOf(5, Op.getData, '/zookeeper/config'))
  stage.turn()
  expect(client.received).toEqual([-1])
  expect(stage.forwardedXids).toEqual([5])
})

test('after a forwarded request, later ones are forwarded too, until the main thread has answered all of them', () => {
  const stage = new Stage()
  const { client } = stage
  client.ask(get(1), set(2), get(3))
  stage.turn()
  expect(client.received).toEqual([1])
  expect(stage.forwardedXids).toEqual([2, 3])
  stage.tell(ToThreadRecordKind.OUTPUT, frameOf(2))
  stage.turn()
  client.ask(get(4))
  stage.turn()
  expect(stage.forwardedXids).toEqual([2, 3, 4])
  stage.tell(ToThreadRecordKind.OUTPUT, frameOf(3), EVENT, frameOf(4))
  stage.turn()
  client.ask(get(5))
  expect(client.received).toEqual([1, 2, 3, -1, 4, 5])
})

test('while the tree is being changed the main thread answers', () => {
  const stage = new Stage()
  const { client } = stage
  stage.version.begin()
  client.ask(get(1))
  stage.turn()
  expect(stage.forwardedXids).toEqual([1])
})

test('a client that does not read its replies is paused, and later continues where it stopped', () => {
  // The thread reads one largest request ahead.
  const stage = new Stage(1024)
  const { client } = stage
  client.isReading = false
  client.ask(...Array.from({ length: 20_000 }, (_, index) => get(index + 1)))
  const { length } = client.received
  expect(length).toBeGreaterThan(0)
  expect(length).toBeLessThan(10_000)
  expect(client.isPaused).toBe(true)
  client.isReading = true
  client.handler.onDrain()
  expect(client.received).toEqual(Array.from({ length: 20_000 }, (_, index) => index + 1))
  expect(client.isPaused).toBe(false)
})

test('a connection that has used its time budget continues in a later turn, and its half-close is reported after its last request', () => {
  const stage = new Stage()
  const { client } = stage
  const xids = Array.from({ length: 100 }, (_, index) => index + 1)
  stage.msPerClockRead = 3
  client.ask(...xids.map(get), set(101))
  client.handler.onEnd()
  expect([client.received, client.isPaused]).toEqual([xids.slice(0, 64), true])
  for (let turn = 0; turn < 2; turn++) stage.turn()
  expect([client.received, client.isPaused, stage.forwardedXids]).toEqual([xids, false, [101]])
  expect(stage.kinds.slice(-2)).toEqual([ToMainRecordKind.INPUT, ToMainRecordKind.ENDED])
})

test('input that is not a frame is forwarded unchanged', () => {
  const stage = new Stage()
  const { client } = stage
  client.ask(Buffer.from('ruok'))
  stage.turn()
  expect(String(stage.forwarded)).toBe('ruok')
})

test.each(['HOLD_READS', 'END', 'DESTROY'] as const)(
  'after %s, which stops events, the thread does not answer with changed data',
  (kind) => {
    const stage = new Stage()
    stage.version.begin()
    stage.tell(ToThreadRecordKind[kind])
    stage.version.end(2)
    stage.client.ask(get(1))
    expect(stage.client.received).toEqual([])
  },
)

test('the thread does not answer pings after the lease of their session has ended', () => {
  const stage = new Stage()
  stage.client.ask(frameOf(-2, Op.ping))
  stage.nowMs += LEASE_MS
  stage.client.ask(frameOf(-2, Op.ping))
  stage.turn()
  expect(stage.client.received).toEqual([-2])
  expect(stage.forwardedXids).toEqual([-2])
})

test('after a client uses the xid reserved for events, its replies stay in order and its socket is still read', () => {
  const stage = new Stage()
  stage.client.ask(set(-1), get(1), frameOf(2, Op.setData, 'x'.repeat(2_000_000)))
  expect(stage.client.isPaused).toBe(true)
  stage.tell(ToThreadRecordKind.INPUT_READ)
  stage.tell(ToThreadRecordKind.INPUT_READ)
  stage.tell(ToThreadRecordKind.OUTPUT, frameOf(-1), frameOf(1), frameOf(2))
  stage.turn()
  expect(stage.client.received).toEqual([-1, 1, 2])
  expect(stage.client.isPaused).toBe(false)
})

test('the end of the input is reported after the waiting requests and the answered reads', () => {
  const stage = new Stage()
  const { client } = stage
  client.isReading = false
  client.ask(get(1))
  client.ask(set(2))
  client.handler.onEnd()
  client.handler.onDrain()
  stage.turn()
  expect(stage.kinds).toEqual([ToMainRecordKind.OPENED, ToMainRecordKind.READS, ToMainRecordKind.INPUT, ToMainRecordKind.ENDED])
})

test('the thread requests a garbage collection when large nodes have left much unused shared memory', () => {
  const stage = new Stage()
  for (let count = 0; count < 9; count++) stage.bench.run(stage.bench.setData('/a', 'x'.repeat(4_500_000 + count)))
  stage.turn()
  expect(stage.collectionCount).toBe(1)
})

test('a reply of the thread is never inserted between the chunks of a reply from the main thread', () => {
  const stage = new Stage()
  stage.client.ask(set(1))
  stage.tell(ToThreadRecordKind.OUTPUT, frameOf(1, 0, 'a long reply').subarray(0, 20))
  stage.turn()
  stage.client.ask(get(2))
  stage.turn()
  expect(stage.forwardedXids).toEqual([1, 2])
})

test('a thread answers for a node with an ACL once that ACL is granted', () => {
  const stage = new Stage()
  const { tree, acls } = stage.bench.database
  const aclId = acls.idFor([{ perms: 1, scheme: 'ip', id: '127.0.0.1' }])
  tree.nodes.setInt(tree.root, NodeField.ACL_ID, aclId)
  stage.client.ask(frameOf(1, Op.getData, '/'))
  stage.turn()
  expect(stage.kinds).toEqual([ToMainRecordKind.OPENED, ToMainRecordKind.REQUEST_GRANT, ToMainRecordKind.INPUT])
  stage.tell(ToThreadRecordKind.GRANT, Uint8Array.of(0, 0, 0, aclId))
  stage.tell(ToThreadRecordKind.OUTPUT, frameOf(1))
  stage.turn()
  stage.client.ask(frameOf(2, Op.getData, '/'))
  expect(stage.client.received).toEqual([1, 2])
})

test.each([
  ['a multiRead above jute.maxbuffer', 1000, Op.multiRead, 'SERVE_READS'],
  ['another request above jute.maxbuffer', 1000, Op.getData, 'SERVE_READS'],
  ['a frame that is too long for a server without a role', 3_000_000, Op.getData, 'HOLD_READS'],
] as const)('the main thread can refuse %s by its header, and otherwise gets each byte once', (_, lengthMax, op, permit) => {
  const stage = new Stage(lengthMax)
  const frame = frameOf(1, op, '/'.repeat(70_000))
  const forwardedAfter = (chunk: Uint8Array): Buffer => {
    stage.turn()
    stage.client.ask(chunk)
    stage.turn()
    return Buffer.concat(stage.forwarded)
  }
  stage.tell(ToThreadRecordKind[permit])
  expect(forwardedAfter(frame.subarray(0, 4))).toHaveLength(4)
  expect(forwardedAfter(frame.subarray(4, 12))).toHaveLength(12)
  stage.tell(ToThreadRecordKind.SERVE_READS)
  forwardedAfter(frame.subarray(12, 100))
  expect(forwardedAfter(Buffer.concat([frame.subarray(100), get(2)])).equals(Buffer.concat([frame, get(2)]))).toBe(true)
  expect(stage.client.received).toEqual([])
})

test('in a full turn requests wait, a client that keeps sending is paused, and its end follows its requests', () => {
  const stage = new Stage()
  const { client } = stage
  let xid = 0
  for (; client.received.length === xid && xid < 100; stage.nowMs++) client.ask(get(++xid))
  expect([client.received.length, client.isPaused]).toEqual([xid - 1, false])
  client.ask(set(xid + 1))
  expect(client.isPaused).toBe(true)
  client.handler.onEnd()
  stage.turn()
  stage.turn()
  expect([client.received.length, stage.forwardedXids, client.isPaused]).toEqual([xid, [xid + 1], false])
  expect(stage.kinds.slice(-2)).toEqual([ToMainRecordKind.INPUT, ToMainRecordKind.ENDED])
})

test('a report for the expiry of sessions includes the requests that are queued', () => {
  const stage = new Stage()
  const { client } = stage
  stage.version.begin()
  stage.messages.push({ kind: 'report' })
  stage.version.end(2)
  let xid = 0
  for (; client.received.length === xid && xid < 100; stage.nowMs++) client.ask(get(++xid))
  client.ask(set(xid + 1))
  stage.turn()
  stage.turn()
  stage.turn()
  expect(stage.kinds.slice(-3)).toEqual([ToMainRecordKind.INPUT, ToMainRecordKind.TOTALS, ToMainRecordKind.REPORTED])
})

test.each([
  ['answers', () => {}, ToMainRecordKind.READS],
  ['forwards', (stage: Stage) => stage.lease(0), ToMainRecordKind.INPUT],
  ['buffers behind unread output', (stage: Stage) => stage.tell(ToThreadRecordKind.OUTPUT, EVENT), ToMainRecordKind.READS],
])('a report waits for the next poll, and includes a ping that the thread then %s', (_, prepare, kind) => {
  const stage = new Stage()
  stage.client.isReading = false
  prepare(stage)
  stage.messages.push({ kind: 'report' })
  stage.turn()
  stage.client.ask(frameOf(-2, Op.ping))
  stage.turn()
  stage.turn()
  expect(stage.kinds.slice(-3)).toEqual([kind, ToMainRecordKind.TOTALS, ToMainRecordKind.REPORTED])
})

test('a slow reader is still read, up to 64 KiB, while the memory guard has not approved its output', () => {
  const stage = new Stage()
  const reply = Buffer.alloc(17 * 1024 * 1024)
  reply.writeInt32BE(reply.length - 4)
  stage.client.isReading = false
  stage.tell(ToThreadRecordKind.OUTPUT, reply)
  stage.turn()
  expect([stage.kinds.at(-1), stage.client.isPaused]).toEqual([ToMainRecordKind.HOLDS, false])
  stage.client.ask(frameOf(1, Op.getData, '/'.padEnd(64 * 1024, 'x')))
  expect(stage.client.isPaused).toBe(true)
})
