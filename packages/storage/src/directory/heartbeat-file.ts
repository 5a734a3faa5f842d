// The heartbeat file. From the logs alone, a reader cannot tell an idle ensemble from a server that is down or partitioned. So a
// serving server records once a second the time at which it was last known to be up to date. The file is never synced, because an
// outdated heartbeat is still true.

import { type Disk, DiskError } from '../disk/disk.ts'

export const HEARTBEAT_INTERVAL_MS = 1000
export const HEARTBEAT_FILE_NAME = 'tskeeper.alive'

export interface Heartbeat {
  readonly zxid: number
  readonly timeMs: number
  /** The last transaction that the server knew to be committed. `zxid` can be a proposal. */
  readonly committedZxid?: number
}

/** Encodes a heartbeat with a fixed length, so that the file can be overwritten in place. */
export function encodeHeartbeatFile({ zxid, timeMs, committedZxid }: Heartbeat): Uint8Array {
  return Buffer.from(`${JSON.stringify({ zxid, timeMs, committedZxid }).padEnd(95)}\n`)
}

/** Reads the heartbeat: at `timeMs` the ensemble had committed nothing after `zxid`. Null if the file is missing or invalid. */
export function readHeartbeat({ disk, logDirectory }: { readonly disk: Disk; readonly logDirectory: string }): Heartbeat | null {
  try {
    const heartbeat = JSON.parse(
      Buffer.from(disk.readFile(`${logDirectory}/${HEARTBEAT_FILE_NAME}`)).toString(),
    ) as Heartbeat | null
    return Number.isFinite(heartbeat?.zxid) && Number.isFinite(heartbeat?.timeMs) ? heartbeat : null
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof DiskError) return null
    throw error
  }
}
