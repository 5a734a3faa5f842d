// Answers the rest of a multiRead that is too long for one turn of the event loop. The reply shows the tree as it was when the request
// arrived: if a node is about to change, the ops that read it are answered early.

import { type DataTree, type LongRead, NodeField } from '@tskeeper/core'
import { ByteReader, ByteWriter } from '@tskeeper/protocol/server'
import { REPLY_CHUNK_BYTES } from '../connections/incremental-node-list.ts'
import type { DeferredReplyPart, IncrementalReplyPart } from '../connections/incremental-replies.ts'
import { type RequestMemory, TRACKED_BUFFER_BYTES_MIN } from '../runtime/process-memory.ts'
import { MultiReadOpCursor, multiReadOpsPerSlice, STAT_BYTES } from './multi-read-format.ts'

/** Appends the answer to one op. If the answer ends with a long list, that list is returned instead of appended. */
export type MultiReadOpHandler = (part: MultiReadOpCursor, out: ByteWriter, isEarly: boolean) => DeferredReplyPart | null

export interface MultiReadBounds {
  /** Reading stops once the answers exceed this. */
  readonly replyBytesMax: number
  /** Whether the request has failed for a reason that only the caller tracks, so that an error will replace the reply. */
  readonly hasFailed: () => boolean
}

/**
 * An early answer of at least this size is sent without copying. A copy would use twice the memory that the guard has granted.
 */
const COPIED_BYTES_MAX = 4096

interface EarlyResult {
  readonly bytes: Uint8Array
  readonly late: DeferredReplyPart | null
}

export class IncrementalMultiRead implements IncrementalReplyPart, LongRead {
  readonly chunks: Uint8Array[] = []
  isComplete = false
  isOutOfMemory = false
  readsChildren = false
  private readonly tree: DataTree
  private readonly handleOp: MultiReadOpHandler
  private readonly bounds: MultiReadBounds
  private readonly memory: RequestMemory
  /** A copy of the request, positioned at the next op. */
  private readonly input: ByteReader
  private readonly part = new MultiReadOpCursor()
  private out = new ByteWriter()
  private chunksBytes = 0
  /** The latest op's child list while it is being built incrementally; otherwise null. */
  private late: DeferredReplyPart | null = null
  /** Finds the remaining ops by path. Built when the tree first changes. */
  private index: OpIndex | null = null
  /** The early answers, by the position of their op in the request. */
  private readonly early: Map<number, EarlyResult> = new Map()
  private earlyBytes = 0

  /** `input` is positioned at an op of a valid request. */
  constructor(tree: DataTree, input: ByteReader, handleOp: MultiReadOpHandler, bounds: MultiReadBounds, memory: RequestMemory) {
    this.tree = tree
    this.input = new ByteReader(new Uint8Array(input.bytes.subarray(input.position, input.end)))
    this.handleOp = handleOp
    this.bounds = bounds
    this.memory = memory
  }

  get byteCount(): number {
    return this.chunksBytes + this.out.position + this.earlyBytes + (this.late?.list.byteCount ?? 0)
  }

  use(): void {
    this.tree.readers.add(this)
  }

  leave(): void {
    this.tree.readers.delete(this)
    this.late?.list.leave()
    for (const { late } of this.early.values()) late?.list.leave()
  }

  step(): void {
    if (this.isOutOfMemory) return
    if (this.late !== null && !this.continueList(this.late)) return
    const { input, part, out } = this
    for (let left = multiReadOpsPerSlice(this.tree); left > 0 && this.late === null && out.position < REPLY_CHUNK_BYTES; left--) {
      const at = input.position
      this.isComplete = !part.read(input)
      if (this.isComplete) break
      this.late = this.early.has(at) ? this.takeEarly(at) : this.answer(part, out, false)
    }
    if (this.isComplete) this.tree.readers.delete(this)
    if (this.isComplete || this.late !== null || out.position >= REPLY_CHUNK_BYTES) this.endChunk()
  }

  private answer(part: MultiReadOpCursor, out: ByteWriter, isEarly: boolean): DeferredReplyPart | null {
    const late = this.handleOp(part, out, isEarly)
    late?.list.use()
    return late
  }

  /** Builds more of the list. Returns true once it is complete and has been added to `chunks`. */
  private continueList({ list, onComplete }: DeferredReplyPart): boolean {
    if (!list.isComplete) {
      list.step()
      return false
    }
    this.chunks.push(...list.chunks)
    this.chunksBytes += list.byteCount
    this.late = null
    list.leave()
    onComplete?.()
    return true
  }

  private endChunk(): void {
    const { out } = this
    this.chunksBytes += out.position
    if (out.position >= REPLY_CHUNK_BYTES) {
      // Use a large buffer as the chunk without copying it, because the memory guard would not account for the copy.
      this.chunks.push(out.written())
      this.out = new ByteWriter()
      return
    }
    if (out.position > 0) this.chunks.push(out.toBytes())
    out.reset()
  }

  // --- early answers ---------------------------------------------------------------------------

  beforeChange(hash: number): void {
    this.index ??= new OpIndex(this.tree, this.input)
    for (let at = this.index.take(hash); at >= 0 && !this.hasFailed; at = this.index.take(hash)) this.answerEarly(at)
  }

  beforeAnyChange(): void {
    this.index ??= new OpIndex(this.tree, this.input)
    for (let bucket = 0; bucket < this.index.bucketCount; bucket++) this.beforeChange(bucket)
    this.tree.readers.delete(this)
  }

  private get hasFailed(): boolean {
    return this.isOutOfMemory || this.byteCount > this.bounds.replyBytesMax || this.bounds.hasFailed()
  }

  private answerEarly(at: number): void {
    const { input, part, out } = this
    const next = input.position
    if (at < next) return
    input.position = at
    part.read(input)
    input.position = next
    this.isOutOfMemory = !this.hasCapacityEarly(part)
    if (this.isOutOfMemory) return
    const begin = out.position
    const late = this.answer(part, out, true)
    const bytes = out.bytes.slice(begin, out.position)
    out.position = begin
    this.early.set(at, { bytes, late })
    this.earlyBytes += bytes.length
  }

  /**
   * Asks the memory guard first: one change can trigger early answers on many connections before any of them reports its memory.
   */
  private hasCapacityEarly({ view, pathStart, pathLength }: MultiReadOpCursor): boolean {
    const node = this.tree.find(view, pathStart, pathLength)
    const dataBytes = node === 0 ? 0 : Math.max(this.tree.nodes.getInt(node, NodeField.DATA_LENGTH), 0)
    // The data counts twice: it is written to `out`, and then copied.
    return this.earlyBytes + dataBytes < TRACKED_BUFFER_BYTES_MIN || this.memory.takeSpare(2 * (dataBytes + STAT_BYTES))
  }

  private takeEarly(at: number): DeferredReplyPart | null {
    const { bytes, late } = this.early.get(at) as EarlyResult
    this.early.delete(at)
    this.earlyBytes -= bytes.length
    if (bytes.length < COPIED_BYTES_MAX) this.out.writeBytes(bytes)
    else {
      this.endChunk()
      this.chunks.push(bytes)
      this.chunksBytes += bytes.length
    }
    return late
  }
}

/** A hash table from path to the positions of the ops. Ops that merely share a bucket are answered early together. */
class OpIndex {
  /** Linked lists: the first link of each bucket, and for each link the next one and its op's position. Link 0 ends a list. */
  private readonly firstLinks: Int32Array
  private readonly nextLinks: Int32Array
  private readonly positions: Int32Array

  /** Indexes the ops from the current position on, and then restores that position. */
  constructor({ readers }: DataTree, input: ByteReader) {
    const begin = input.position
    const countMax = Math.ceil(input.remaining() / MultiReadOpCursor.BYTES_MIN)
    this.firstLinks = new Int32Array(2 ** Math.ceil(Math.log2(countMax)))
    this.nextLinks = new Int32Array(countMax + 1)
    this.positions = new Int32Array(countMax + 1)
    const part = new MultiReadOpCursor()
    for (let link = 1, at = begin; part.read(input); link++, at = input.position) {
      const bucket = readers.hashOf(part.view, part.pathStart, part.pathLength) & (this.bucketCount - 1)
      this.positions[link] = at
      this.nextLinks[link] = this.firstLinks[bucket] as number
      this.firstLinks[bucket] = link
    }
    input.position = begin
  }

  get bucketCount(): number {
    return this.firstLinks.length
  }

  /** Removes an op from the bucket of this hash, and returns its position; -1 if the bucket is empty. */
  take(hash: number): number {
    const bucket = hash & (this.bucketCount - 1)
    const link = this.firstLinks[bucket] as number
    if (link === 0) return -1
    this.firstLinks[bucket] = this.nextLinks[link] as number
    return this.positions[link] as number
  }
}
