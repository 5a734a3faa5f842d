// Opens one log, reads it and closes it. Corruption is returned as a value, because it means something else to each caller.

import type { Disk } from '../disk/disk.ts'
import { type DiskJob, io, performDiskCall, runBlocking } from '../disk/disk-job.ts'
import { uninterruptible } from '../disk/disk-queue.ts'
import { CorruptLogError } from './corrupt-log-error.ts'
import { ANY_ENTRY_LENGTH, type LogBuffer, LogCursor } from './log-cursor.ts'

interface LogSource {
  readonly disk: Disk
  readonly path: string
  readonly entryLengthMax?: number
  readonly buffer?: LogBuffer
}

/**
 * Gives the result of `read`, or the corruption that stopped it. A file without a header is corrupt, even an empty one. `read` must
 * `load` the cursor before each `next`, which would block otherwise. It all counts as one call, so a cancelled job leaves no file open.
 */
export function readLog<T>(source: LogSource, read: (cursor: LogCursor) => DiskJob<T>): DiskJob<T | CorruptLogError> {
  const { disk, path, entryLengthMax = ANY_ENTRY_LENGTH, buffer } = source
  function* job(): DiskJob<T | CorruptLogError> {
    let cursor: LogCursor | null = null
    try {
      cursor = yield* LogCursor.open(disk, path, entryLengthMax, buffer)
      return yield* read(cursor)
    } catch (error) {
      if (error instanceof CorruptLogError) return error
      throw error
    } finally {
      if (cursor !== null) yield* io(cursor.file, 'close')
    }
  }
  return uninterruptible(job())
}

/** `readLog` for callers that may block. */
export function readLogBlocking<T>(source: LogSource, read: (cursor: LogCursor) => T): T | CorruptLogError {
  return runBlocking(
    readLog(source, (cursor) => performDiskCall<T>({ now: () => read(cursor), later: (done) => done(null, read(cursor)) })),
  )
}

/** Reads the zxid and time of the log's first entry. Null if the log has no complete entry. */
export function readFirstLogEntry(
  source: LogSource,
): DiskJob<{ readonly zxid: number; readonly timeMs: number } | null | CorruptLogError> {
  return readLog(source, function* (cursor) {
    yield* cursor.load(0)
    return cursor.next() ? { zxid: cursor.zxid, timeMs: cursor.timeMs } : null
  })
}

/** Throws `result` if it is a `CorruptLogError`, for callers that cannot continue with a corrupt log. */
export function throwIfCorruptLog<T>(result: T | CorruptLogError): T {
  if (result instanceof CorruptLogError) throw result
  return result
}
