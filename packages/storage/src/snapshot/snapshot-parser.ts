// An incremental parser for uncompressed snapshot bytes. It passes each record to a target as soon as the record is complete, so
// it buffers only one chunk, or the largest node.
//
//   | header | sessions | ACL lists | nodes | "/" | seal |
//   | digest | seal |       optional
//   | last zxid | seal |    optional
//
// A seal is the Adler-32 checksum of all preceding bytes, followed by the string "/".
//
// Corrupt bytes reach the target before the seal reveals the corruption, and may make the target throw. So the target's error is
// deferred: a wrong seal is reported as corruption, and otherwise the error is rethrown.

import type { SnapshotDigest, SnapshotTarget } from '@tskeeper/core'
import { assert, ZXID_MAX } from '@tskeeper/protocol/basics'
import {
  type Acl,
  adler32,
  ByteReader,
  DecodeError,
  DIGEST_VERSION,
  FILE_HEADER_SIZE,
  readAcl,
  SNAPSHOT_MAGIC,
} from '@tskeeper/protocol/server'

/** The initial buffer size. The buffer grows as needed. */
const BUFFER_BYTES = 16 * 1024
const END_MARKER_SIZE = 5
/** A long checksum and the string "/". */
export const CHECKSUM_TRAILER_SIZE: number = 8 + 5
export const LAST_ZXID_SIZE = 8
const SESSION_SIZE = 12
const STAT_SIZE = 60
const SLASH = 0x2f
/** Unknown data after the last section is ignored. At most this much of it is buffered. */
const TAIL_MAX_BYTES = 64 * 1024
/** An ACL list of up to this size is accepted regardless of `lengthMax`. */
const ACL_BYTES_ALLOWED = 64 * 1024

/** The metadata of a parsed snapshot. */
export interface SnapshotSummary {
  readonly nodeCount: number
  /** Null if the file has no digest section. */
  readonly digest: SnapshotDigest | null
  /** Null if the file lacks this section, which Apache added in 3.9. */
  readonly lastProcessedZxid: number | null
}

type Phase = 'header' | 'sessions' | 'aclLists' | 'nodes' | 'tail'

export class SnapshotParser {
  /** The input buffer. New bytes go to `bytes[filled]`. */
  bytes: Uint8Array = new Uint8Array(BUFFER_BYTES)
  filled = 0
  /** The maximum size in bytes of a node's path, data or ACL. */
  lengthMax: number = Number.POSITIVE_INFINITY
  /** Called before `count` more bytes are buffered. May throw to reject them. */
  beforeBytes: ((count: number) => void) | null = null
  private readonly isStream: boolean
  private target: SnapshotTarget
  /** The first error that the target threw. The target receives nothing after it. */
  private targetFailure: { readonly error: unknown } | null = null
  private readonly reader: ByteReader
  private phase: Phase = 'header'
  /** The parse position in `bytes`, and the file offset of `bytes[0]`. */
  private at = 0
  private offset = 0
  /** Adler-32 of the file up to `bytes[summedTo]`. */
  private sum = 1
  private summedTo = 0
  /** The number of sessions or ACL lists left to read; -1 before the count is read. */
  private remaining = -1
  private nodeCount = 0

  /** Set `isStream` for a snapshot sent by a leader, which has no header and no seal. */
  constructor(target: SnapshotTarget, isStream = false) {
    this.target = target
    this.isStream = isStream
    if (isStream) this.phase = 'sessions'
    this.reader = new ByteReader(this.bytes)
  }

  /** True once the last node has been read. `rest` then returns the bytes that follow. */
  get hasAllNodes(): boolean {
    return this.phase === 'tail'
  }

  /** The bytes received after the last node. */
  rest(): Uint8Array {
    return this.bytes.subarray(this.at, this.filled)
  }

  /** Finishes the target with `zxid` at the end of a leader's stream. Rethrows any error from the target. */
  finishStream(zxid: number): void {
    if (this.targetFailure !== null) throw this.targetFailure.error
    this.target.finishRestore(zxid, null)
  }

  /** Makes space for `count` bytes at `bytes[filled]`. */
  reserve(count: number): void {
    this.beforeBytes?.(count)
    if (this.bytes.length - this.filled >= count) return
    this.sumUpTo(this.at)
    const retained = this.filled - this.at
    if (retained + count > this.bytes.length) {
      const bytes = new Uint8Array(Math.max(this.bytes.length * 2, retained + count))
      bytes.set(this.bytes.subarray(this.at, this.filled))
      this.bytes = bytes
    } else {
      this.bytes.copyWithin(0, this.at, this.filled)
    }
    this.reader.reset(this.bytes, new DataView(this.bytes.buffer), 0, retained)
    this.offset += this.at
    this.filled = retained
    this.at = 0
    this.summedTo = 0
  }

  /** Parses `count` new bytes that the caller wrote at `bytes[filled]`. Throws `DecodeError`. */
  accept(count: number): void {
    this.filled += count
    assert(this.filled <= this.bytes.length, 'the parser must not be given more bytes than were reserved')
    while (this.step()) {
      // Each step parses as much of one section as is buffered.
    }
  }

  /** Copies and parses the bytes. A shortcut for `reserve` and `accept`. */
  push(bytes: Uint8Array): void {
    this.reserve(bytes.length)
    this.bytes.set(bytes, this.filled)
    this.accept(bytes.length)
  }

  /**
   * Call this at the end of the file. Verifies the seals and finishes the target with the snapshot's zxid, which is either given
   * or computed from the summary. Rethrows any error from the target.
   */
  finish(zxid: number | ((summary: SnapshotSummary) => number)): SnapshotSummary {
    if (this.phase !== 'tail') throw this.damaged(`the snapshot ends in its ${this.phase}`)
    const summary = this.readTail()
    if (this.targetFailure !== null) throw this.targetFailure.error
    this.target.finishRestore(typeof zxid === 'number' ? zxid : zxid(summary), summary.digest)
    return summary
  }

  /** Returns true if a section was completed. */
  private step(): boolean {
    switch (this.phase) {
      case 'header':
        return this.stepHeader()
      case 'sessions':
        return this.stepSessions()
      case 'aclLists':
        return this.stepAclLists()
      case 'nodes':
        return this.stepNodes()
      case 'tail':
        if (!this.isStream) this.filled = Math.min(this.filled, this.at + TAIL_MAX_BYTES)
        return false
    }
  }

  private stepHeader(): boolean {
    if (this.left() < FILE_HEADER_SIZE) return false
    const magic = this.view().getInt32(this.at)
    if (magic !== SNAPSHOT_MAGIC) throw this.damaged('the snapshot does not begin with "ZKSN"')
    this.at += FILE_HEADER_SIZE
    this.phase = 'sessions'
    return true
  }

  private stepSessions(): boolean {
    if (!this.readCount()) return false
    while (this.remaining > 0) {
      if (this.left() < SESSION_SIZE) return false
      const reader = this.readerOver(SESSION_SIZE)
      const session = { id: reader.readLong(), timeoutMs: reader.readInt() }
      this.give(() => this.target.restoreSession(session))
      this.at += SESSION_SIZE
      this.remaining--
    }
    return this.enter('aclLists')
  }

  private stepAclLists(): boolean {
    if (!this.readCount()) return false
    while (this.remaining > 0) {
      const size = this.aclListSize()
      if (size < 0) return false
      const reader = this.readerOver(size)
      const id = reader.readNumber()
      const count = reader.readInt()
      const acl: Acl[] = []
      for (let i = 0; i < count; i++) acl.push(readAcl(reader))
      this.give(() => this.target.restoreAclList({ id, acl }))
      this.at += size
      this.remaining--
    }
    return this.enter('nodes')
  }

  private stepNodes(): boolean {
    const view = this.view()
    const reader = this.reader
    for (;;) {
      const at = this.at
      const left = this.filled - at
      if (left < END_MARKER_SIZE) return false
      const pathLength = view.getInt32(at)
      if (pathLength === 1 && view.getUint8(at + 4) === SLASH) break
      if (pathLength < 0) throw this.damaged(`a path has an invalid length of ${pathLength}`)
      this.checkLength(pathLength)
      if (left < 4 + pathLength + 4) return false
      const dataLength = view.getInt32(at + 4 + pathLength)
      this.checkLength(dataLength)
      if (dataLength < -1) throw this.damaged(`the data of a node have an invalid length of ${dataLength}`)
      const size = 4 + pathLength + 4 + Math.max(dataLength, 0) + 8 + STAT_SIZE
      if (left < size) return false
      reader.position = at
      reader.end = at + size
      reader.readSlice()
      this.giveNode(reader)
      this.at = at + size
      this.nodeCount++
    }
    this.at += END_MARKER_SIZE
    this.phase = 'tail'
    return true
  }

  private checkLength(length: number, what = 'data or path'): void {
    if (length <= this.lengthMax) return
    throw this.damaged(`a node has ${length} bytes of ${what}, and this server takes ${this.lengthMax} (jute.maxbuffer)`)
  }

  private giveNode(reader: ByteReader): void {
    try {
      this.target.restoreNode(reader)
      if (reader.position !== reader.end) throw this.damaged('a node was not read to its end')
    } catch (error) {
      this.targetFailed(error)
    }
  }

  private give(part: () => void): void {
    try {
      part()
    } catch (error) {
      this.targetFailed(error)
    }
  }

  private targetFailed(error: unknown): void {
    this.targetFailure ??= { error }
    this.target = DISCARDING_SNAPSHOT_TARGET
  }

  /**
   * Parses the optional sections. The number of bytes after the first seal shows which sections exist:
   * - fewer than 21: none
   * - 21: the last zxid only
   * - 33 or more: the digest, followed by the last zxid if 21 more bytes remain
   */
  private readTail(): SnapshotSummary {
    if (this.left() < CHECKSUM_TRAILER_SIZE) throw this.damaged('the snapshot ends before its checksum')
    this.checkSeal()
    let digest: SnapshotDigest | null = null
    if (this.left() > LAST_ZXID_SIZE + CHECKSUM_TRAILER_SIZE) {
      digest = this.readDigest()
      this.checkSeal()
    }
    let lastProcessedZxid: number | null = null
    if (this.left() >= LAST_ZXID_SIZE + CHECKSUM_TRAILER_SIZE) {
      lastProcessedZxid = this.readZxid(this.readerOver(LAST_ZXID_SIZE))
      this.at += LAST_ZXID_SIZE
      this.checkSeal()
    }
    return { nodeCount: this.nodeCount, digest, lastProcessedZxid }
  }

  private readDigest(): SnapshotDigest {
    const reader = this.readerOver(this.left())
    const zxid = this.readZxid(reader)
    const version = reader.readInt()
    // Before version 2 the digest was written as hexadecimal text.
    const digest = version < DIGEST_VERSION ? this.parseDigest(reader.readString()) : BigInt.asUintN(64, reader.readLong())
    this.at = reader.position
    return { zxid, version, digest }
  }

  private parseDigest(text: string | null): bigint {
    if (text === null || !/^[0-9a-fA-F]{1,16}$/.test(text)) throw this.damaged('the digest is not a hexadecimal number')
    return BigInt(`0x${text}`)
  }

  private readZxid(reader: ByteReader): number {
    const zxid = reader.readNumber()
    if (zxid > ZXID_MAX || zxid < -1) throw this.damaged(`the zxid ${zxid} is out of range`)
    return zxid
  }

  private checkSeal(): void {
    this.sumUpTo(this.at)
    const reader = this.readerOver(this.left())
    const sum = reader.readNumber()
    if (sum !== this.sum)
      throw this.damaged(`the seal is ${sum.toString(16)}, but the checksum of the bytes is ${this.sum.toString(16)}`)
    if (reader.readSlice() !== 1 || reader.view.getUint8(reader.sliceStart) !== SLASH)
      throw this.damaged('a seal does not end with "/"')
    this.at = reader.position
  }

  private sumUpTo(at: number): void {
    this.sum = adler32(this.bytes, this.summedTo, at, this.sum)
    this.summedTo = at
  }

  private readCount(): boolean {
    if (this.remaining >= 0) return true
    if (this.left() < 4) return false
    this.remaining = this.view().getInt32(this.at)
    if (this.remaining < 0) throw this.damaged(`the number of ${this.phase} is negative: ${this.remaining}`)
    this.at += 4
    return true
  }

  private enter(phase: Phase): true {
    this.phase = phase
    this.remaining = -1
    return true
  }

  /** The size of the ACL list at `at`, or -1 if it is not fully buffered. */
  private aclListSize(): number {
    const view = this.view()
    const end = this.filled
    if (end - this.at < 12) return -1
    const count = view.getInt32(this.at + 8)
    let position = this.at + 12
    for (let i = 0; i < count; i++) {
      position += 4
      for (let field = 0; field < 2; field++) {
        if (end - position < 4) return -1
        const length = view.getInt32(position)
        if (length < -1) throw this.damaged(`a string in an ACL list has an invalid length of ${length}`)
        position += 4 + Math.max(length, 0)
        if (position - this.at > ACL_BYTES_ALLOWED) this.checkLength(position - this.at - 12, 'ACL')
      }
    }
    return position > end ? -1 : position - this.at
  }

  private readerOver(size: number): ByteReader {
    this.reader.position = this.at
    this.reader.end = this.at + size
    return this.reader
  }

  private view(): DataView {
    return this.reader.view
  }

  private left(): number {
    return this.filled - this.at
  }

  private damaged(what: string): DecodeError {
    return new DecodeError(what, this.offset + this.at)
  }
}

/** A target that discards everything. */
export const DISCARDING_SNAPSHOT_TARGET: SnapshotTarget = {
  restoreSession() {},
  restoreAclList() {},
  restoreNode(reader) {
    reader.position = reader.end
  },
  finishRestore() {},
}
