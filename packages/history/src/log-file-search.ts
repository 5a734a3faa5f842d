// Finds the entries of one log file that may concern a path, without decoding them. Most entries have their path at a fixed
// offset. The others are searched for the path's bytes, which can also occur in node data, so the results are only candidates.

import { isSinglePathTxnType } from '@tskeeper/protocol/opcode-table'
import { DIGEST_VERSION, Op, RESUMPTION_CXID, TXN_HEADER_SIZE, txnCxid, txnSessionId } from '@tskeeper/protocol/server'
import type { Disk } from '@tskeeper/storage/disk/disk'
import type { CorruptLogError } from '@tskeeper/storage/log/corrupt-log-error'
import { LOG_HEADER_SIZE, type LogBuffer, type LogCursor, type PathEnding } from '@tskeeper/storage/log/log-cursor'
import { readLogBlocking } from '@tskeeper/storage/log/read-log'
import type { EncodedPathMatcher } from './encoded-path-matcher.ts'

/** The digest at the end of an entry: an int version and a long value. */
const TXN_DIGEST_SIZE = 12
/** A filter that matches no path. */
const NO_PATH_SUFFIX: PathEnding = { at: 0, mask: 0, bits: -1, isRecursive: false }

/** The beginning or the end of a session. */
export interface LoggedSessionEvent {
  readonly isEnd: boolean
  readonly sessionId: bigint
  readonly zxid: number
  readonly timeMs: number
  /** The session timeout; 0 for a closeSession. */
  readonly timeoutMs: number
  /** For a closeSession: the xid of the client's request, or 0 if the servers expired the session. */
  readonly cxid: number
  /** For a closeSession: whether it lists the deleted ephemeral nodes. Apache's releases before 3.6 do not. */
  readonly hasPaths: boolean
}

interface Findings {
  /** The file offsets of the candidates, ascending. */
  readonly offsets: number[]
  readonly sessionEvents: LoggedSessionEvent[]
  /** Each place where zxids are not consecutive: the zxid before, the zxid after, and the offset of the later entry. */
  readonly jumps: (readonly [number, number, number])[]
  /** -1 if the file has no complete entry. */
  firstZxid: number
  firstMs: number
  lastZxid: number
  /** The offset after the last complete entry. */
  end: number
}

/** The result of searching one log file. */
export interface LogFileSearchResult extends Readonly<Findings> {
  /** The error that stopped the search; null if the file is intact. */
  readonly corruption: CorruptLogError | null
}

/**
 * Searches a log for session events, and for the path `wanted` unless it is null. `nextZxid` is the first zxid of the next log.
 * Entries after `zxidMax` are ignored.
 */
export function searchLogFile(
  disk: Disk,
  path: string,
  wanted: EncodedPathMatcher | null,
  buffer: LogBuffer,
  nextZxid = -1,
  zxidMax: number = Number.POSITIVE_INFINITY,
): LogFileSearchResult {
  const found: Findings = {
    offsets: [],
    sessionEvents: [],
    jumps: [],
    firstZxid: -1,
    firstMs: 0,
    lastZxid: -1,
    end: LOG_HEADER_SIZE,
  }
  // A crash can leave an empty file.
  if (disk.size(path) === 0) return { ...found, corruption: null }
  // Skip non-matching entries only if the whole file ends by `zxidMax`, so that the cursor cannot run past that zxid.
  const maySkip = !Number.isFinite(zxidMax) || (nextZxid >= 0 && nextZxid <= zxidMax)
  const ending = maySkip ? (wanted?.ending ?? NO_PATH_SUFFIX) : null
  const corruption = readLogBlocking({ disk, path, buffer }, (cursor) => {
    if (cursor.next() && cursor.zxid <= zxidMax) {
      Object.assign(found, { firstZxid: cursor.zxid, firstMs: cursor.timeMs, lastZxid: cursor.zxid - 1 })
      collect(cursor, wanted, ending, zxidMax, found)
    }
    if (found.lastZxid + 1 !== nextZxid) cursor.judge()
    return null
  })
  return { ...found, corruption }
}

/** Adds the current entry and all later ones to `found`. */
function collect(
  cursor: LogCursor,
  wanted: EncodedPathMatcher | null,
  ending: PathEnding | null,
  zxidMax: number,
  found: Findings,
): void {
  do {
    const { zxid, type, offset } = cursor
    if (offset === found.end && zxid !== found.lastZxid + 1) found.jumps.push([found.lastZxid, zxid, offset])
    if (type === Op.closeSession || (type === Op.createSession && !isResumption(cursor)))
      found.sessionEvents.push(sessionEventAt(cursor))
    if (wanted !== null && mayName(cursor, wanted)) found.offsets.push(offset)
    found.lastZxid = zxid
    found.end = cursor.nextOffset
    if (ending !== null) cursor.skipOthers(ending)
  } while (cursor.next() && cursor.zxid <= zxidMax)
}

/** Whether the current entry may concern the path. */
function mayName({ type, buffer: { view }, start, end }: LogCursor, wanted: EncodedPathMatcher): boolean {
  const record = start + TXN_HEADER_SIZE
  if (type === Op.createSession || type === Op.error) return false
  return isSinglePathTxnType(type) ? wanted.mayBeAt(view, record, end) : wanted.mayBeIn(view, record, end)
}

function isResumption({ buffer: { view }, start }: LogCursor): boolean {
  return txnCxid(view, start) === RESUMPTION_CXID
}

function sessionEventAt({ type, zxid, timeMs, buffer: { view }, start, end }: LogCursor): LoggedSessionEvent {
  const isEnd = type === Op.closeSession
  const record = start + TXN_HEADER_SIZE
  return {
    isEnd,
    sessionId: txnSessionId(view, start),
    zxid,
    timeMs,
    timeoutMs: isEnd ? 0 : view.getInt32(record),
    cxid: txnCxid(view, start),
    // Without a path list, the record is empty or holds only a digest. A path count of 2 looks like the digest version, but a list of two
    // paths is longer than a digest.
    hasPaths: end !== record && (end - record !== TXN_DIGEST_SIZE || view.getInt32(record) !== DIGEST_VERSION),
  }
}
