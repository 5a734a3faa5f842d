// Finds the entries of one transaction log that name a path, without reading the others: it goes from entry to entry by their lengths.
// Most have their path at a fixed place. In the others it looks for the bytes of the path, which may also stand in a node's data: so the entries
// that it finds are only candidates.
//
// A server may be writing to the file. What is not whole yet is where the search ends.

import { numberAt, ZXID_MAX } from '@tskeeper/protocol/basics'
import { DIGEST_VERSION, LOG_ENTRY_TRAILER, LOG_MAGIC, Op } from '@tskeeper/protocol/server'
import type { Disk, DiskFile } from '../runtime/disk.ts'
import { CorruptLogError } from '../storage/corrupt-log-error.ts'
import { beginsWithPath, TYPE_AT } from '../storage/transaction-fields.ts'
import { ENTRY_OVERHEAD, ENTRY_PREFIX_SIZE } from '../storage/txn-log-entry.ts'
import { LOG_HEADER_SIZE, TXN_HEADER_SIZE, ZXID_OFFSET } from '../storage/txn-log-file.ts'
import type { PathBytes, PathEnding } from './path-bytes.ts'

const CXID_OFFSET = 8
const TIME_OFFSET = 20
/** Behind the header: the time-out of a createSession. */
const TIMEOUT_OFFSET = 32
/** Int version, long digest, at the end of an entry. */
const TXN_DIGEST_SIZE = 12
const CHUNK_BYTES = 1 << 20
/** No path has it. */
const NO_ENDING: PathEnding = { at: 0, mask: 0, bits: 1 }

/** A createSession or a closeSession. */
export interface SessionEvent {
  readonly isEnd: boolean
  readonly sessionId: bigint
  readonly zxid: number
  readonly timeMs: number
  /** Of a createSession. */
  readonly timeoutMs: number
  /** Of a closeSession: the number of the client's request, 0 if the servers decided it. */
  readonly cxid: number
  /** Of a closeSession: it lists the nodes that went with the session. Releases before 3.6 leave that out. */
  readonly hasPaths: boolean
}

/** What one log file holds. */
export interface LogFileFindings {
  /** Where the candidates begin in the file, ascending. */
  readonly offsets: readonly number[]
  readonly sessionEvents: readonly SessionEvent[]
  /** -1 for a file without a whole entry. */
  readonly firstZxid: number
  readonly firstMs: number
  readonly lastZxid: number
  /** Where the last whole entry ends. */
  readonly end: number
}

/** The buffer of a search; one serves all the files of a directory. */
export class SearchBuffer {
  bytes: Buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES)
  view: DataView = viewOf(this.bytes)

  grow(capacity: number, kept: number): void {
    const bytes = Buffer.allocUnsafeSlow(capacity)
    this.bytes.copy(bytes, 0, 0, kept)
    this.bytes = bytes
    this.view = viewOf(bytes)
  }
}

/** Searches a log for a path; without one, only sessions are looked for. */
export function searchLogFile(disk: Disk, path: string, wanted: PathBytes | null, buffer: SearchBuffer): LogFileFindings {
  const file = disk.open(path, 'read')
  try {
    return new LogFileSearch(file, wanted, buffer).run()
  } finally {
    file.close()
  }
}

class LogFileSearch {
  private readonly file: DiskFile
  private readonly wanted: PathBytes | null
  private readonly buffer: SearchBuffer
  private readonly fileSize: number
  private readonly offsets: number[] = []
  private readonly sessionEvents: SessionEvent[] = []
  private firstZxid = -1
  private firstMs = 0
  /** File position of the last whole entry, -1 before the first one. */
  private lastAt = -1
  /** File position of the buffer's first byte, and how many are filled. */
  private bufferOffset = 0
  private filled = 0
  /** Where the last search for multis has found the path's bytes in the buffer. */
  private hit = -1

  constructor(file: DiskFile, wanted: PathBytes | null, buffer: SearchBuffer) {
    this.file = file
    this.wanted = wanted
    this.buffer = buffer
    this.fileSize = file.size()
  }

  run(): LogFileFindings {
    this.fill(0)
    if (this.filled >= LOG_HEADER_SIZE) {
      const { path } = this.file
      if (this.buffer.view.getInt32(0) !== LOG_MAGIC)
        throw new CorruptLogError(
          path,
          0,
          'the file does not begin with "ZKLG"',
          `Move it away, or put back a sound copy: ${path}`,
        )
      for (let at = LOG_HEADER_SIZE; ; ) {
        const next = this.searchBuffer(at)
        if (next < 0) break
        const kept = this.filled - next
        const needed = this.neededAt(next)
        if (needed > this.buffer.bytes.length) this.buffer.grow(needed, this.filled)
        this.buffer.bytes.copyWithin(0, next, this.filled)
        this.bufferOffset += next
        this.fill(kept)
        if (this.filled < needed) break
        at = 0
      }
    }
    const { offsets, sessionEvents, firstZxid, firstMs } = this
    return { offsets, sessionEvents, firstZxid, firstMs, ...this.readLast() }
  }

  private readLast(): Pick<LogFileFindings, 'lastZxid' | 'end'> {
    if (this.lastAt < 0) return { lastZxid: -1, end: LOG_HEADER_SIZE }
    const view = new DataView(new ArrayBuffer(ENTRY_PREFIX_SIZE + TXN_HEADER_SIZE))
    this.file.read(new Uint8Array(view.buffer), 0, view.byteLength, this.lastAt)
    return { lastZxid: numberAt(view, ENTRY_PREFIX_SIZE + ZXID_OFFSET), end: this.lastAt + ENTRY_OVERHEAD + view.getInt32(8) }
  }

  /** Bytes of the entry at `at`, as far as it tells them. */
  private neededAt(at: number): number {
    return this.filled - at < ENTRY_PREFIX_SIZE ? ENTRY_PREFIX_SIZE : this.buffer.view.getInt32(at + 8) + ENTRY_OVERHEAD
  }

  private fill(kept: number): void {
    const { bytes } = this.buffer
    this.filled = kept
    while (this.filled < bytes.length) {
      const position = this.bufferOffset + this.filled
      const read = this.file.read(bytes, this.filled, Math.min(bytes.length - this.filled, this.fileSize - position), position)
      if (read === 0) return
      this.filled += read
    }
  }

  /** Goes through the whole entries from `from` on. Returns where the first one begins that is not whole in the buffer, -1 at the end of the log. */
  private searchBuffer(from: number): number {
    const { view } = this.buffer
    const { filled } = this
    this.hit = -1
    const ending = this.wanted?.ending ?? NO_ENDING
    for (let at = from; ; ) {
      if (this.firstZxid >= 0) at = lastOfOthers(view, at, filled, ending.at, ending.mask, ending.bits)
      if (filled - at < ENTRY_PREFIX_SIZE) return at
      const length = view.getInt32(at + 8)
      if (length < TXN_HEADER_SIZE) return -1
      const end = at + ENTRY_OVERHEAD + length
      if (end > filled) return this.bufferOffset + end > this.fileSize ? -1 : at
      if (view.getUint8(end - 1) !== LOG_ENTRY_TRAILER) return -1
      const type = view.getInt32(at + ENTRY_PREFIX_SIZE + TYPE_AT)
      if (type === Op.createSession || type === Op.closeSession) this.addSessionEvent(at + ENTRY_PREFIX_SIZE, length, type)
      if (this.mayName(type, at + ENTRY_PREFIX_SIZE + TXN_HEADER_SIZE, end)) this.offsets.push(this.bufferOffset + at)
      this.lastAt = this.bufferOffset + at
      if (this.firstZxid < 0 && !this.beginAt(at + ENTRY_PREFIX_SIZE)) return -1
      at = end
    }
  }

  private beginAt(start: number): boolean {
    const { view } = this.buffer
    this.firstZxid = numberAt(view, start + ZXID_OFFSET)
    this.firstMs = numberAt(view, start + TIME_OFFSET)
    return this.firstZxid >= 0 && this.firstZxid <= ZXID_MAX
  }

  /** May the record in `buffer[start, end)` be about the path? */
  private mayName(type: number, start: number, end: number): boolean {
    const { wanted, buffer } = this
    if (wanted === null || type === Op.createSession || type === Op.error) return false
    if (beginsWithPath(type)) return wanted.mayBeAt(buffer.view, start, end)
    if (type !== Op.multi) return wanted.findIn(buffer, start, end) < end
    // Where there is one multi, most entries are: one search serves many of them.
    if (this.hit < start) this.hit = wanted.findIn(buffer, start, this.filled)
    return this.hit < end
  }

  private addSessionEvent(start: number, length: number, type: number): void {
    const { view } = this.buffer
    const isEnd = type === Op.closeSession
    const rest = length - TXN_HEADER_SIZE
    this.sessionEvents.push({
      isEnd,
      sessionId: view.getBigInt64(start),
      zxid: numberAt(view, start + ZXID_OFFSET),
      timeMs: numberAt(view, start + TIME_OFFSET),
      timeoutMs: isEnd ? 0 : view.getInt32(start + TIMEOUT_OFFSET),
      cxid: view.getInt32(start + CXID_OFFSET),
      // A list of two paths would be longer.
      hasPaths: rest !== 0 && (rest !== TXN_DIGEST_SIZE || view.getInt32(start + TXN_HEADER_SIZE) !== DIGEST_VERSION),
    })
  }
}

/**
 * Passes over whole entries that change one path with another ending, and returns where the last of them begins; `from` if there is none. Nearly
 * all entries end here. The function is small, so that the engine has compiled it within the first file.
 */
function lastOfOthers(view: DataView, from: number, filled: number, endingAt: number, mask: number, bits: number): number {
  let last = from
  for (let at = from; at + ENTRY_PREFIX_SIZE <= filled; ) {
    const start = at + ENTRY_PREFIX_SIZE
    const length = view.getInt32(at + 8)
    if (length < TXN_HEADER_SIZE || length > filled - at - ENTRY_OVERHEAD) break
    if (view.getUint8(start + length) !== LOG_ENTRY_TRAILER || !beginsWithPath(view.getInt32(start + TYPE_AT))) break
    const wordAt = TXN_HEADER_SIZE + endingAt
    if (wordAt + 4 <= length && (view.getInt32(start + wordAt) & mask) === bits) break
    last = at
    at += ENTRY_OVERHEAD + length
  }
  return last
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}
