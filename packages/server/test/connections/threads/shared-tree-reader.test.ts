// An I/O thread reads while the main thread changes the tree, at any point of the read. The reply must match the state of the
// tree at some moment between request and reply.

import { type MemoryLayoutChange, SeededRandom } from '@tskeeper/core'
import { ByteWriter, Op } from '@tskeeper/protocol/server'
import { expect, test, vi } from 'vitest'
import { PreparerFixture } from '../../../../core/test/txn/preparer-fixture.ts'
import { RequestCursor } from '../../../src/connections/listener/request-cursor.ts'
import { IoThreadReadPermit } from '../../../src/connections/threads/read-permit.ts'
import { SharedTreeReader } from '../../../src/connections/threads/shared-tree-reader.ts'
import { newTreeSeqlockMemory, TreeSeqlock, TreeSeqlockReader } from '../../../src/connections/threads/tree-seqlock.ts'

const SEED = 7
const PERMIT = Object.assign(new IoThreadReadPermit(), { isGiven: true })
const PATHS = ['/a', '/b', '/a/1', '/a/2', '/a/3', '/b/1', '/b/2', '/c', '/c/1']
const OPS = [Op.getData, Op.exists, Op.getChildren, Op.getChildren2]

/** The main thread and a reading thread. `interrupt` is called in the middle of a read. */
class Stage {
  readonly random: SeededRandom
  readonly bench = new PreparerFixture({ isShared: true, hashSeed: SEED })
  readonly reads: SharedTreeReader
  /** For each request, the correct replies at all moments since its read began. */
  private readonly moments: Set<string>[] = []
  private readonly version: TreeSeqlock
  private readonly sent: MemoryLayoutChange[] = []
  private readonly taken: Map<SharedTreeReader, number> = new Map()
  private isInterrupting = false
  /** Computes the correct replies, and is never interrupted. */
  private readonly probe: SharedTreeReader
  /** The request that is being answered. */
  private request: RequestCursor | null = null

  constructor(seed: number, reader: (memory: SharedArrayBuffer) => TreeSeqlockReader) {
    this.random = new SeededRandom(seed)
    const memory = newTreeSeqlockMemory()
    this.version = new TreeSeqlock(memory)
    const { tree } = this.bench.database
    tree.share((change) => this.sent.push(structuredClone(change)))
    this.reads = new SharedTreeReader(reader(memory), () => this.catchUp(this.reads), 400)
    this.probe = new SharedTreeReader(new TreeSeqlockReader(memory), () => {}, 0)
    for (const each of [this.reads, this.probe]) each.replaceTree(SEED)
    this.version.end(1)
    // Enough changes that most of the paths have a node.
    for (let count = 0; count < 50; count++) this.change()
    this.interruptReads()
  }

  private catchUp(reads: SharedTreeReader): void {
    const from = this.taken.get(reads) ?? 0
    for (const change of this.sent.slice(from)) reads.reader.adopt(change)
    this.taken.set(reads, this.sent.length)
  }

  /** Injects changes at each access of the reader to a node. */
  private interruptReads(): void {
    const { nodes } = this.reads.reader
    for (const name of ['hasPath', 'getInt', 'writeData', 'writeStat', 'writeName'] as const) {
      const original = nodes[name] as (...words: unknown[]) => unknown
      Object.assign(nodes, {
        [name]: (...words: unknown[]): unknown => {
          if (this.random.next() < 0.1) this.change()
          return original.apply(nodes, words)
        },
      })
    }
  }

  change(): void {
    if (this.isInterrupting) return
    this.isInterrupting = true
    const { bench, random } = this
    this.version.begin()
    for (let count = 1 + random.below(4); count > 0; count--) {
      const path = PATHS[random.below(PATHS.length)] ?? ''
      const data = String.fromCharCode(97 + random.below(26)).repeat(random.below(random.next() < 0.1 ? 700 : 60))
      const kind = random.below(7)
      if (kind < 4) bench.run(bench.create(path, data))
      else if (kind < 6) bench.run(bench.setData(path, data))
      else bench.run(bench.delete(path))
    }
    this.version.end(bench.database.lastZxid)
    this.isInterrupting = false
    this.note()
  }

  /** Adds the reply that the request would get now to the correct ones. */
  private note(): void {
    if (this.request === null) return
    this.catchUp(this.probe)
    const out = new ByteWriter(64)
    const cursor = copyOf(this.request)
    expect(this.probe.answer(cursor, out, PERMIT)).toBe(true)
    this.moments.at(-1)?.add(hex(out))
  }

  /** Returns true if the thread answered. Throws if the reply was not correct at any moment. */
  read(): boolean {
    const request = requestOf(OPS[this.random.below(OPS.length)] ?? 0, PATHS[this.random.below(PATHS.length)] ?? '')
    this.request = request
    this.moments.push(new Set())
    this.note()
    const out = new ByteWriter(64)
    const isAnswered = this.reads.answer(request, out, PERMIT)
    this.request = null
    const moments = this.moments.pop() as Set<string>
    if (isAnswered && !moments.has(hex(out))) throw new Error(`no moment has the answer ${hex(out)}`)
    if (!isAnswered) expect(out.position).toBe(0)
    return isAnswered
  }
}

function hex(out: ByteWriter): string {
  return Buffer.from(out.toBytes()).toString('hex')
}

function requestOf(op: number, path: string): RequestCursor {
  const out = new ByteWriter(64)
  out.writeInt(5)
  out.writeInt(op)
  out.writeString(path)
  out.writeBoolean(false)
  return cursorOf(out.toBytes())
}

function copyOf(request: RequestCursor): RequestCursor {
  return cursorOf(request.record.bytes)
}

function cursorOf(bytes: Uint8Array): RequestCursor {
  const cursor = new RequestCursor()
  cursor.moveTo(bytes, new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0, bytes.length)
  cursor.readHeader()
  return cursor
}

test('a reply matches the tree at one moment, whatever changes during the read', () => {
  let answered = 0
  for (let seed = 1; seed <= 20; seed++) {
    const stage = new Stage(seed, (memory) => new TreeSeqlockReader(memory))
    for (let count = 0; count < 300; count++) {
      if (stage.random.next() < 0.3) stage.change()
      if (stage.read()) answered++
    }
  }
  expect(answered).toBeGreaterThan(3000)
})

test('the test detects a reader that skips the version check', () => {
  class Careless extends TreeSeqlockReader {
    override isUnchangedSince(): boolean {
      return true
    }
  }
  expect(() => {
    const stage = new Stage(1, (memory) => new Careless(memory))
    for (let count = 0; count < 2000; count++) stage.read()
  }).toThrow('no moment has the answer')
})

/** A tree that changes only when the test says so. */
function quietStage(): {
  readonly bench: PreparerFixture
  readonly reads: SharedTreeReader
  readonly change: (action: () => void) => void
} {
  const bench = new PreparerFixture({ isShared: true, hashSeed: SEED })
  const memory = newTreeSeqlockMemory()
  const version = new TreeSeqlock(memory)
  const reads = new SharedTreeReader(new TreeSeqlockReader(memory), () => {}, 400)
  reads.replaceTree(SEED)
  bench.database.tree.share((change) => reads.reader.adopt(change))
  version.end(1)
  const change = (action: () => void): void => {
    version.begin()
    action()
    version.end(bench.database.lastZxid)
  }
  return { bench, reads, change }
}

test('earlier replies stay intact if the record of a child is reused for a shorter path during a read', () => {
  const { bench, reads, change } = quietStage()
  const parent = '/parent'.padEnd(150, '-')
  const data = 'x'.repeat(1000)
  change(() => {
    for (const path of [parent, `${parent}/child`]) bench.run(bench.create(path, data))
  })
  const { nodes } = reads.reader
  const writeName = nodes.writeName.bind(nodes)
  vi.spyOn(nodes, 'writeName').mockImplementationOnce((...words) => {
    change(() => {
      bench.run(bench.delete(`${parent}/child`))
      bench.run(bench.create('/s', data))
    })
    writeName(...words)
  })
  const out = new ByteWriter()
  reads.answer(requestOf(Op.getData, parent), out, PERMIT)
  const before = hex(out)
  expect(reads.answer(requestOf(Op.getChildren2, parent), out, PERMIT)).toBe(true)
  expect(hex(out).slice(0, before.length)).toBe(before)
})

test('a long list of children is walked again only when it has changed', () => {
  const { bench, reads, change } = quietStage()
  const create = (path: string): void => change(() => bench.run(bench.create(path, '')))
  const count = (): number => {
    const out = new ByteWriter()
    reads.answer(requestOf(Op.getChildren, '/a'), out, PERMIT)
    return out.view.getInt32(20)
  }
  create('/a')
  for (let index = 0; index < 20; index++) create(`/a/${index}`)
  const walks = vi.spyOn(reads.reader, 'writeChildNames')
  expect([count(), count()]).toEqual([20, 20])
  create('/a/more')
  expect([count(), count()]).toEqual([21, 21])
  expect(walks).toHaveBeenCalledTimes(2)
})

test('an exception counts as a bug unless the tree has changed', () => {
  const { reads, change } = quietStage()
  const answer = (): boolean => reads.answer(requestOf(Op.exists, '/'), new ByteWriter(), PERMIT)
  const find = vi.spyOn(reads.reader, 'find').mockImplementationOnce(() => {
    change(() => {})
    throw new RangeError('misled')
  })
  expect(answer()).toBe(true)
  find.mockImplementationOnce(() => {
    throw new RangeError('a bug')
  })
  expect(answer).toThrow('a bug')
})

test('a request that is truncated at any position is left to the main thread', () => {
  const { reads } = quietStage()
  const { bytes } = requestOf(Op.getData, '/abc').record
  for (let end = 8; end < bytes.length; end++)
    expect(reads.answer(cursorOf(bytes.slice(0, end)), new ByteWriter(), PERMIT)).toBe(false)
})
