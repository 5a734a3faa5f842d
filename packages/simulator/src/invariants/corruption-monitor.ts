// Checks how servers classify their own disks. The monitor knows which bytes were corrupted, and what each server has acknowledged.

import { hexText } from '@tskeeper/protocol/basics'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import {
  isDurable,
  listLogsAndSnapshots,
  loggedZxids,
  parseLogOrSnapshotPath,
  SNAPSHOT_AND_LOG_DIRECTORIES,
} from './durable-log.ts'
import type { EpochFile } from './epoch-durability.ts'
import type { ZabHistoryMonitor } from './replicated-history.ts'
import { latin1Text } from './transaction.ts'
import { Violation } from './violation.ts'

const RECORD_BYTES = 512
/** The sizes of a snapshot's optional trailer: the last-zxid section, without and with the digest section. Older formats lack both. */
const OPTIONAL_END_BYTES = [21, 21 + 33]

interface CorruptFile {
  readonly before: Uint8Array
  /** Null for a deleted file. */
  readonly after: Uint8Array | null
}

interface StoredRecord extends Readonly<Record<EpochFile, number>> {
  readonly floor: number
  readonly isSettled: boolean
  readonly hasId: boolean
}

export class CorruptionMonitor {
  private readonly history: ZabHistoryMonitor
  private readonly diskOf: (server: string) => MemoryDisk
  /** The files that were ever corrupted on each server's present disk, by path. */
  private readonly corrupted = new Map<string, Map<string, CorruptFile>>()
  /** The last transaction that each server has synced, and so may have acknowledged. */
  private readonly held = new Map<string, number>()

  constructor(history: ZabHistoryMonitor, diskOf: (server: string) => MemoryDisk) {
    this.history = history
    this.diskOf = diskOf
  }

  /** Whether any file on the server's disk was ever corrupted. Old files stay corrupt after a repair. */
  wasCorrupted(server: string): boolean {
    return this.corrupted.has(server)
  }

  heldBy(server: string): number {
    return this.held.get(server) ?? 0
  }

  holds(server: string, zxid: number): void {
    this.held.set(server, this.history.transactionAt(zxid))
  }

  harmed(server: string, path: string, before: Uint8Array, earlier: MemoryDisk): void {
    const files = this.corrupted.get(server) ?? new Map<string, CorruptFile>()
    const original = this.corruptionOf(server, path, earlier)?.before ?? before
    this.corrupted.set(server, files.set(path, { before: original, after: contentOf(this.diskOf(server), path) }))
  }

  diskReplaced(server: string): void {
    this.corrupted.delete(server)
    this.held.delete(server)
  }

  alarmed(server: string, alarm: string): void {
    if (!this.wasCorrupted(server)) throw new Violation('no false alarm', `${server} has an undamaged disk, but ${alarm}`)
  }

  /** Checks that a running server's `diskRecord` names only durable zxids, so that a power failure cannot leave it ahead of the files. */
  checkFloor(server: string): void {
    const disk = this.diskOf(server)
    for (const { floor } of this.recordsOf(server))
      if (floor > this.heldBy(server) && !isDurable(disk, floor))
        this.alarmed(server, `its record names the unsynced ${hexText(floor)}`)
  }

  judgedIntact(server: string, lastZxid: number): void {
    const { history } = this
    let needed = this.heldBy(server)
    // Only committed transactions are required, because a leader may have truncated the others.
    while (!history.isCommitted(needed)) needed = history.transactions.get(needed)?.previous ?? 0
    if (this.wasCorrupted(server) && Math.min(lastZxid, this.reachOf(server)) < needed)
      throw new Violation('whole disks lack nothing', `${server} takes its disk for whole, but has lost ${hexText(needed)}`)
    this.holds(server, Math.max(lastZxid, 0))
  }

  /** Whether a restart would find an intact `diskRecord` and all transactions that the server has acknowledged. */
  isWhole(server: string): boolean {
    return this.recordsOf(server).length > 0 && this.reachOf(server) >= this.heldBy(server)
  }

  /** Whether `diskRecord` covers all transactions that the server has acknowledged. */
  isRecorded(server: string): boolean {
    return this.recordsOf(server).some(({ floor }) => floor >= this.heldBy(server))
  }

  /** Whether this file was corrupted, and the server has not rewritten it since. */
  isCorrupt(server: string, path: string): boolean {
    return this.corruptionOf(server, path) !== null
  }

  hasCorruptMarker(server: string): boolean {
    return ['acceptedEpoch', 'currentEpoch', 'historyId'].some((name) => this.isCorrupt(server, markerPath(name)))
  }

  /** Whether the last log is corrupted or deleted. The server may yet sync, and acknowledge, entries that it has written there. */
  hasCorruptLastLog(server: string): boolean {
    const corrupted = [...(this.corrupted.get(server)?.keys() ?? [])].flatMap((path) => parseLogOrSnapshotPath(path) ?? [])
    const logs = [...listLogsAndSnapshots(this.diskOf(server)), ...corrupted].filter(({ isLog }) => isLog)
    const lastZxid = Math.max(...logs.map(({ zxid }) => zxid))
    return logs.some(({ path, zxid }) => zxid === lastZxid && this.isCorrupt(server, path))
  }

  /** Names the documented limitation that would hide the stopped server's data loss at its next start; null if none applies. */
  limitOf(server: string): string | null {
    const held = this.heldBy(server)
    const reach = this.reachOf(server)
    const accepted = this.epochOf(server, 'acceptedEpoch')
    const current = this.epochOf(server, 'currentEpoch')
    if (reach >= held && !this.hasCorruptMarker(server)) return null
    const records = this.recordsOf(server)
    const highest = (field: 'floor' | EpochFile): number => Math.max(...records.map((record) => record[field]))
    if (records.length === 0) return 'the record was lost together with other data'
    if (highest('acceptedEpoch') < accepted.written) return 'the record had missed the last promise'
    if (accepted.found > accepted.written) return 'a changed digit looks like a later promise'
    if (this.isCorrupt(server, markerPath('historyId')) && records.some(({ hasId }) => !hasId))
      return 'the record had missed the id'
    if (current.found !== current.written) {
      if (highest('currentEpoch') < current.written) return 'the record had missed the last adoption'
      if (current.found > current.written && current.found <= accepted.written) return 'a changed digit looks like an adoption'
    }
    const floor = highest('floor')
    const isUnnoticed = reach >= floor || records.some(({ isSettled }) => isSettled)
    return reach < held && floor < held && isUnnoticed ? 'the damage is above the floor' : null
  }

  private corruptionOf(server: string, path: string, disk: MemoryDisk = this.diskOf(server)): CorruptFile | null {
    const file = this.corrupted.get(server)?.get(path)
    if (file === undefined) return null
    const content = contentOf(disk, path)
    const isSame = content === null || file.after === null ? content === file.after : Buffer.compare(content, file.after) === 0
    return isSame ? file : null
  }

  /** The epoch that the server last wrote to this file, and the one that it would read back after any corruption. */
  private epochOf(server: string, name: EpochFile): { readonly written: number; readonly found: number } {
    const content = contentOf(this.diskOf(server), markerPath(name))
    const found = Number(latin1Text(content))
    const corruption = this.corruptionOf(server, markerPath(name))
    if (corruption === null) return { written: found, found }
    return { written: Number(latin1Text(corruption.before)), found: /^\d+$/.test(latin1Text(content)) ? found : Number.NaN }
  }

  private recordsOf(server: string): StoredRecord[] {
    return SNAPSHOT_AND_LOG_DIRECTORIES.flatMap((directory) => {
      const path = `${directory}/diskRecord`
      const bytes = contentOf(this.diskOf(server), path)
      if (bytes?.length !== RECORD_BYTES || bytes.every((byte) => byte === 0) || this.isCorrupt(server, path)) return []
      const view = new DataView(bytes.buffer, bytes.byteOffset)
      const at = (offset: number): number => Number(view.getBigInt64(offset))
      return {
        isSettled: (view.getInt32(8) & 1) === 1,
        floor: at(12),
        acceptedEpoch: at(28),
        currentEpoch: at(36),
        hasId: at(44) !== 0,
      }
    })
  }

  private isIntactSnapshot(server: string, path: string): boolean {
    const corruption = this.corruptionOf(server, path)
    if (corruption === null) return true
    const { before, after } = corruption
    if (after === null || !latin1Text(after).endsWith('/')) return false
    return OPTIONAL_END_BYTES.some((count) => Buffer.compare(after, before.subarray(0, -count)) === 0)
  }

  /** The last zxid that can be recovered from an intact snapshot and the logs without a gap; -1 if no snapshot is intact. */
  private reachOf(server: string): number {
    const { history } = this
    const disk = this.diskOf(server).clone()
    const snapshots = listLogsAndSnapshots(disk).filter(({ path, isLog }) => !isLog && this.isIntactSnapshot(server, path))
    const logged = loggedZxids(disk)
    const follow = (at: number, zxid: number): number => (history.transactions.get(zxid)?.previous === at ? zxid : at)
    return Math.max(-1, ...snapshots.map(({ zxid }) => logged.reduce(follow, history.transactionAt(zxid))))
  }
}

function markerPath(name: string): string {
  return `${SNAPSHOT_AND_LOG_DIRECTORIES[0]}/${name}`
}

function contentOf(disk: MemoryDisk, path: string): Uint8Array | null {
  return disk.exists(path) ? disk.readFile(path) : null
}
