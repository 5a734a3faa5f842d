// Watches the files that the next start will need: the newest snapshot and the logs after it. Their presence, identity and size are
// checked on request, and their content slowly in the background.

import { messageOf } from '@tskeeper/protocol/basics'
import type { OwnFiles } from '@tskeeper/storage/directory/own-files'
import { isDamage } from '@tskeeper/storage/directory/recovery'
import { DiskError, type DiskFile } from '@tskeeper/storage/disk/disk'
import { ANY_ENTRY_LENGTH, LogCursor } from '@tskeeper/storage/log/log-cursor'
import { loadSnapshotStream, UnusableSnapshotError } from '@tskeeper/storage/snapshot/snapshot-intake'
import { IGNORING_TARGET } from '@tskeeper/storage/snapshot/snapshot-parser'
import type { Runtime, TimerHandle } from '../runtime/runtime.ts'

/** A pass reads about 2.6 MB a second. */
const SLICE_BYTES = 64 * 1024
const SLICE_PAUSE_MS = 25
/** A `LogCursor` reads up to 1 MiB ahead. */
const PREFETCHED_BYTES = 2 * 1024 * 1024
/** The pause between two passes is a tenth of the server's uptime, within these limits. */
const PASS_PAUSE_MS_MIN = 5000
const PASS_PAUSE_MS_MAX = 600_000

interface NeededFile {
  readonly path: string
  /** For a snapshot, the zxid in its name. Infinity for a log that may still grow. */
  lastZxid: number
  /** The largest size that was seen. */
  size: number
}

export interface FileCheckParts {
  readonly runtime: Pick<Runtime, 'disk' | 'timers' | 'clock'>
  readonly ownFiles: OwnFiles
  /** The last transaction that the logs certainly hold. */
  readonly writtenZxid: () => number
  /** Called once for each lost file. A damaged one stays in `ownFiles`. */
  readonly onDamage: (path: string, problem: string) => void
}

export class FileCheck {
  private readonly parts: FileCheckParts
  private snapshot: NeededFile | null = null
  private logs: NeededFile[] = []
  private startedMs = 0
  private isStopped = false
  private readonly pauses = new Map<TimerHandle, () => void>()

  constructor(parts: FileCheckParts) {
    this.parts = parts
  }

  /** Forgets all files, because they are about to be moved or cut. */
  clear(): void {
    this.snapshot = null
    this.logs = []
    this.parts.ownFiles.forgetAll()
  }

  /** The newest log stays needed, because it may be open, and a start reads it. */
  snapshotStored(path: string, zxid: number): void {
    const before = this.files
    this.logs = this.logs.filter((log) => log.lastZxid > zxid || log === this.logs.at(-1))
    for (const file of before) if (!this.logs.includes(file)) this.parts.ownFiles.forget(file.path)
    this.snapshot = this.needed(path, zxid)
  }

  addLog(path: string, lastZxid: number): void {
    this.logs.push(this.needed(path, lastZxid))
  }

  /** The log that was still growing ends with this zxid. */
  endLog(lastZxid: number): void {
    const log = this.logs.find((each) => each.lastZxid === Number.POSITIVE_INFINITY)
    if (log !== undefined) log.lastZxid = lastZxid
  }

  /** The intact logs that have transactions after this one. */
  logsAfter(zxid: number): string[] {
    return this.logs.filter((log) => log.lastZxid > zxid).map(({ path }) => path)
  }

  private needed(path: string, lastZxid: number): NeededFile {
    this.parts.ownFiles.add(path)
    return { path, lastZxid, size: Math.max(this.sizeOf(path) ?? 0, 0) }
  }

  private get files(): NeededFile[] {
    return this.snapshot === null ? [...this.logs] : [this.snapshot, ...this.logs]
  }

  /** -1 for a missing file; null if the disk does not tell. */
  private sizeOf(path: string): number | null {
    try {
      return this.parts.runtime.disk.size(path)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      return error.code === 'ENOENT' ? -1 : null
    }
  }

  checkSizes(): void {
    for (const file of this.files) {
      const size = this.sizeOf(file.path) ?? file.size
      // Before the first transaction there is nothing to lose, and an operator's first snapshot may have ACLs or nodes.
      if (size > 0 && file.lastZxid === 0 && this.parts.writtenZxid() === 0) {
        file.size = size
        if (!this.parts.ownFiles.has(file.path)) this.parts.ownFiles.add(file.path)
      } else if (size < 0) this.reportGone(file, 'has been deleted')
      else if (!this.parts.ownFiles.has(file.path)) this.reportGone(file, 'has been replaced by another file')
      else if (size < file.size) this.report(file, `${file.path} has shrunk from ${file.size} to ${size} bytes`)
      else file.size = size
    }
  }

  reportOverwritten(path: string): void {
    const log = this.logs.find((each) => each.path === path)
    if (log !== undefined) this.report(log, `${path} has been overwritten`)
  }

  private reportGone(file: NeededFile, problem: string): void {
    this.parts.ownFiles.forget(file.path)
    this.report(file, `${file.path} ${problem}`)
  }

  private report(file: NeededFile, problem: string): void {
    if (this.snapshot === file) this.snapshot = null
    this.logs = this.logs.filter((log) => log !== file)
    this.parts.onDamage(file.path, problem)
  }

  start(): void {
    this.startedMs = this.parts.runtime.clock.monotonicMs()
    void this.checkContents()
  }

  stop(): void {
    this.isStopped = true
    for (const [timer, wake] of this.pauses) {
      timer.cancel()
      wake()
    }
  }

  private async checkContents(): Promise<void> {
    while (!this.isStopped) {
      const uptimeMs = this.parts.runtime.clock.monotonicMs() - this.startedMs
      await this.pause(Math.min(Math.max(uptimeMs / 10, PASS_PAUSE_MS_MIN), PASS_PAUSE_MS_MAX))
      for (const file of this.files) {
        if (!this.isNeeded(file)) continue
        const problem = await (file === this.snapshot ? this.readSnapshot(file) : this.readLog(file)).catch(problemOf)
        if (problem !== null && this.isNeeded(file)) this.report(file, `${file.path} is damaged: ${problem}`)
      }
    }
  }

  private isNeeded(file: NeededFile): boolean {
    return !this.isStopped && (file === this.snapshot || this.logs.includes(file))
  }

  private pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      if (this.isStopped) return resolve()
      const timer = this.parts.runtime.timers.after(delayMs, () => {
        this.pauses.delete(timer)
        resolve()
      })
      this.pauses.set(timer, resolve)
    })
  }

  private async readSnapshot(file: NeededFile): Promise<null> {
    const opened = this.parts.runtime.disk.open(file.path, 'read')
    try {
      await loadSnapshotStream(this.slicesOf(file, opened), IGNORING_TARGET)
      return null
    } finally {
      opened.close()
    }
  }

  private async *slicesOf(file: NeededFile, opened: DiskFile): AsyncGenerator<Uint8Array> {
    for (let position = 0; position < file.size; position += SLICE_BYTES) {
      if (position > 0) await this.pause(SLICE_PAUSE_MS)
      await prefetch(opened, position, position + SLICE_BYTES)
      if (!this.isNeeded(file)) return
      const bytes = new Uint8Array(SLICE_BYTES)
      yield bytes.subarray(0, opened.read(bytes, 0, SLICE_BYTES, position))
    }
  }

  private async readLog(file: NeededFile): Promise<string | null> {
    const { disk } = this.parts.runtime
    const endZxid = Math.min(file.lastZxid, this.parts.writtenZxid())
    const opened = disk.open(file.path, 'read')
    let cursor: LogCursor | null = null
    try {
      for (let fetchedTo = 0; (cursor?.zxid ?? -1) < endZxid; await this.pause(SLICE_PAUSE_MS)) {
        const from: number = cursor?.nextOffset ?? 0
        await prefetch(opened, fetchedTo, from + PREFETCHED_BYTES)
        fetchedTo = from + PREFETCHED_BYTES
        if (!this.isNeeded(file)) break
        cursor ??= new LogCursor(disk, file.path, ANY_ENTRY_LENGTH)
        while (cursor.zxid < endZxid && cursor.nextOffset - from < SLICE_BYTES) {
          if (!cursor.next()) return `its entries end too early, at byte ${cursor.offset}`
        }
      }
      return null
    } finally {
      cursor?.close()
      opened.close()
    }
  }
}

function prefetch(file: DiskFile, from: number, to: number): Promise<void> {
  return new Promise((resolve) => (file.prefetch === undefined ? resolve() : file.prefetch(from, to - from, resolve)))
}

/** Other disk errors, such as a lack of descriptors, say nothing about the file. */
function problemOf(error: unknown): string | null {
  if (isDamage(error) || error instanceof UnusableSnapshotError) return messageOf(error)
  if (error instanceof DiskError) return null
  throw error
}
