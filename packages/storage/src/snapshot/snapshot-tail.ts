// Reads the digest section at the end of a snapshot. It has the zxid of the last transaction that was applied when the last node
// was written. The snapshot is fuzzy: it may or may not contain the transactions between the zxid in its name and this one.

import { numberAt } from '@tskeeper/protocol/basics'
import { DIGEST_VERSION } from '@tskeeper/protocol/server'
import type { Disk } from '../disk/disk.ts'
import { type DiskJob, io, runBlocking } from '../disk/disk-job.ts'
import type { StoredFile } from '../disk/file-names.ts'
import { readRange, withFile } from '../disk/read-file.ts'
import { snapshotFormatOfFileName } from './snapshot-format.ts'
import { CHECKSUM_TRAILER_SIZE, LAST_ZXID_SIZE } from './snapshot-parser.ts'

/** The digest section without its seal: long zxid, int version, long digest. */
const DIGEST_SIZE = 20
const TAIL_SIZE = 3 * CHECKSUM_TRAILER_SIZE + DIGEST_SIZE + LAST_ZXID_SIZE

/** The zxid in the digest section. Null if there is no such section, its zxid is 0, or the file is compressed. */
export function snapshotDigestZxidOf(disk: Disk, file: StoredFile): number | null {
  return runBlocking(snapshotDigestZxidJob(disk, file))
}

export function* snapshotDigestZxidJob(disk: Disk, file: StoredFile): DiskJob<number | null> {
  const tail = yield* readTail(disk, file)
  const zxid = tail === null ? null : digestZxidIn(tail)
  return zxid !== null && zxid > 0 ? zxid : null
}

/**
 * The last zxid whose change the snapshot may contain. Null if the file is compressed, or has neither a digest nor a last-zxid section. 0
 * means that the server had applied nothing since it loaded its tree, so the zxid in the file name is the last one.
 */
export function* snapshotEndZxidOf(disk: Disk, file: StoredFile): DiskJob<number | null> {
  const tail = yield* readTail(disk, file)
  return tail === null ? null : (digestZxidIn(tail) ?? lastZxidIn(tail))
}

function* readTail(disk: Disk, { name, path }: StoredFile): DiskJob<DataView | null> {
  if (snapshotFormatOfFileName(name) !== 'plain') return null
  return yield* withFile(disk, path, function* (file) {
    const position = (yield* io(file, 'size')) - TAIL_SIZE
    if (position < 0) return null
    const bytes = yield* readRange(file, position, TAIL_SIZE)
    return bytes.length < TAIL_SIZE ? null : new DataView(bytes.buffer)
  })
}

/** Tries the layout with the last-zxid section (Apache's 3.9 and later), then the layout without it. */
function digestZxidIn(tail: DataView): number | null {
  return (
    digestZxidAt(tail, CHECKSUM_TRAILER_SIZE) ??
    digestZxidAt(tail, CHECKSUM_TRAILER_SIZE + CHECKSUM_TRAILER_SIZE + LAST_ZXID_SIZE)
  )
}

/** Reads the zxid of a digest section at `at`, if seals precede and follow it. */
function digestZxidAt(tail: DataView, at: number): number | null {
  const end = at + DIGEST_SIZE + CHECKSUM_TRAILER_SIZE
  return endsSeal(tail, at) && endsSeal(tail, end) && tail.getInt32(at + 8) === DIGEST_VERSION ? numberAt(tail, at) : null
}

/** Reads the last-zxid section, if seals precede and follow it. */
function lastZxidIn(tail: DataView): number | null {
  const at = TAIL_SIZE - CHECKSUM_TRAILER_SIZE - LAST_ZXID_SIZE
  // The path "/" that follows the last node looks like the end of a seal. If it precedes the last seal, the file has no sections.
  if (endsSeal(tail, TAIL_SIZE - CHECKSUM_TRAILER_SIZE)) return null
  return endsSeal(tail, at) && endsSeal(tail, TAIL_SIZE) ? numberAt(tail, at) : null
}

function endsSeal(view: DataView, end: number): boolean {
  return view.getInt32(end - 5) === 1 && view.getUint8(end - 1) === 0x2f
}
