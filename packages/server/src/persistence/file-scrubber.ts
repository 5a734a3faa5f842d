// Monitors the files that the next start will need: the newest snapshot and the logs after it. Their presence, identity and size are
// checked on request, and their content slowly in the background.

import { messageOf } from '@tskeeper/protocol/basics'
import type { PinnedFiles } from '@tskeeper/storage/directory/pinned-files'
import { isFileCorruptionError } from '@tskeeper/storage/directory/recovery'
import { DiskError, type DiskFile } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, nullOnError, runBlocking, runNonBlocking } from '@tskeeper/storage/disk/disk-job'
import { type DiskQueue } from '@tskeeper/storage/disk/disk-queue'
import { directoryOf } from '@tskeeper/storage/disk/file-names'
import { readRange } from '@tskeeper/storage/disk/read-file'
import { ANY_ENTRY_LENGTH, LogCursor } from '@tskeeper/storage/log/log-cursor'
import { DISCARDING_SNAPSHOT_TARGET } from '@tskeeper/storage/snapshot/snapshot-parser'
import { loadSnapshotStream, UnusableSnapshotError } from '@tskeeper/storage/snapshot/snapshot-stream-loader'
import type { Runtime, TimerHandle } from '../runtime/runtime.ts'

/** A pass reads about 2.6 MB a second. */
const SLICE_BYTES = 64 * 1024
const SLICE_PAUSE_MS = 25
/** The largest read from a long log. It covers several slices, because a thread pool call costs more than checking one slice. */
const READ_BYTES_MAX = 8 * SLICE_BYTES
/** The pause between two passes is a tenth of the server's uptime, within these limits. */
const PASS_PAUSE_MS_MIN = 5000
const PASS_PAUSE_MS_MAX = 600_000

interface NeededFile {
  readonly path: string
  /** For a snapshot, the zxid in its name. Infinity for a log that may still grow. */
  lastZxid: number
  /** The largest size that was seen. */
  size: number
  writtenAtMs: number
}

export interface FileScrubberDeps {
  readonly runtime: Pick<Runtime, 'disk' | 'timers' | 'clock'>
  readonly ownFiles: PinnedFiles
  readonly queueOf: (path: string) => DiskQueue
  /** The last transaction that the logs certainly hold. */
  readonly writtenZxid: () => number
  /** Called once for each missing or corrupt file. A corrupt file stays pinned in `ownFiles`. */
  readonly onCorruption: (path: string, problem: string) => void
}

export class FileScrubber {
  snapshot: NeededFile | null = null
  private readonly deps: FileScrubberDeps
  private logs: NeededFile[] = []
  private startedMs = 0
  private isStopped = false
  private readonly pauses = new Map<TimerHandle, () => void>()

  constructor(deps: FileScrubberDeps) {
    this.deps = deps
  }

  /** Forgets all files, because they are about to be moved or truncated. */
  clear(): void {
    this.snapshot = null
    this.logs = []
    this.deps.ownFiles.forgetAll()
  }

  /** Monitors a new snapshot instead of the files that it supersedes. The newest log stays: it may be open, and startup reads it. */
  snapshotStored(path: string, zxid: number, mayBlock = true): void {
    const before = this.files
    this.logs = this.logs.filter((log) => log.lastZxid > zxid || log === this.logs.at(-1))
    for (const file of before) if (!this.logs.includes(file)) this.deps.ownFiles.forget(file.path)
    this.snapshot = this.needed(path, zxid, mayBlock)
  }

  /** Unpins `path`, so that a new snapshot that overwrites the current one is not mistaken for a foreign file. */
  expectSnapshot(path: string): void {
    this.deps.ownFiles.unpin(path)
    if (this.snapshot?.path === path) this.snapshot.size = 0
  }

  addLog(path: string, lastZxid: number, mayBlock = true): void {
    this.logs.push(this.needed(path, lastZxid, mayBlock))
  }

  /** Records the last zxid of the log that was open until now. */
  endLog(lastZxid: number): void {
    const log = this.logs.find((each) => each.lastZxid === Number.POSITIVE_INFINITY)
    if (log !== undefined) log.lastZxid = lastZxid
  }

  /** The paths of the intact logs that have transactions after `zxid`. */
  logsAfter(zxid: number): string[] {
    return this.logs.filter((log) => log.lastZxid > zxid).map(({ path }) => path)
  }

  private needed(path: string, lastZxid: number, mayBlock: boolean): NeededFile {
    const file = { path, lastZxid, size: 0, writtenAtMs: this.deps.runtime.clock.nowMs() }
    if (mayBlock) runBlocking(this.identify(file))
    // Bypasses the disk queue: a file that was replaced while this job waited would be mistaken for the server's own.
    else runNonBlocking(this.identify(file), () => {})
    return file
  }

  private *identify(file: NeededFile): DiskJob {
    yield* this.deps.ownFiles.add(file.path)
    file.size = Math.max((yield* this.sizeOf(file.path)) ?? 0, file.size)
    file.writtenAtMs = (yield* nullOnError(io(this.deps.runtime.disk, 'modifiedMs', file.path))) ?? file.writtenAtMs
  }

  private get files(): NeededFile[] {
    return this.snapshot === null ? [...this.logs] : [this.snapshot, ...this.logs]
  }

  /** -1 for a missing file; null if the size cannot be read. */
  private *sizeOf(path: string): DiskJob<number | null> {
    try {
      return yield* io(this.deps.runtime.disk, 'size', path)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      return error.code === 'ENOENT' ? -1 : null
    }
  }

  /** Whether the directory or one of its files seems changed. `checkSizes` must confirm it, since the server may be moving files. */
  *seemsChanged(directory: string): DiskJob<boolean> {
    const { ownFiles } = this.deps
    for (const file of this.files.filter(({ path }) => directoryOf(path) === directory)) {
      const known = file.size
      const size = (yield* this.sizeOf(file.path)) ?? known
      file.size = Math.max(file.size, size)
      if ((size < known || (yield* ownFiles.isReplaced(file.path))) && this.isNeeded(file)) return true
    }
    return yield* ownFiles.isReplaced(directory)
  }

  checkSizes(): void {
    for (const file of this.files) {
      const size = runBlocking(this.sizeOf(file.path)) ?? file.size
      // An operator may replace the first snapshot to preset ACLs or nodes. Before the first transaction, that loses nothing.
      if (size > 0 && file.lastZxid === 0 && this.deps.writtenZxid() === 0) {
        file.size = size
        if (!this.deps.ownFiles.has(file.path)) runBlocking(this.deps.ownFiles.add(file.path))
      } else if (size < 0) this.reportGone(file, 'has been deleted')
      else if (!this.deps.ownFiles.has(file.path)) this.reportGone(file, 'has been replaced by another file')
      else if (size < file.size) this.report(file, `${file.path} has shrunk from ${file.size} to ${size} bytes`)
      else file.size = size
    }
  }

  reportOverwritten(path: string): void {
    const log = this.logs.find((each) => each.path === path)
    if (log !== undefined) this.report(log, `${path} has been overwritten`)
  }

  private reportGone(file: NeededFile, problem: string): void {
    this.deps.ownFiles.forget(file.path)
    this.report(file, `${file.path} ${problem}`)
  }

  private report(file: NeededFile, problem: string): void {
    if (this.snapshot === file) this.snapshot = null
    this.logs = this.logs.filter((log) => log !== file)
    this.deps.onCorruption(file.path, problem)
  }

  start(): void {
    this.startedMs = this.deps.runtime.clock.monotonicMs()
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
      const uptimeMs = this.deps.runtime.clock.monotonicMs() - this.startedMs
      await this.pause(Math.min(Math.max(uptimeMs / 10, PASS_PAUSE_MS_MIN), PASS_PAUSE_MS_MAX))
      for (const file of this.files) {
        if (!this.isNeeded(file)) continue
        const problem = await (file === this.snapshot ? this.readSnapshot(file) : this.readLog(file)).catch(problemOf)
        if (problem !== null && this.isNeeded(file)) this.report(file, `${file.path} is corrupt: ${problem}`)
      }
    }
  }

  private isNeeded(file: NeededFile): boolean {
    return !this.isStopped && (file === this.snapshot || this.logs.includes(file))
  }

  private pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      if (this.isStopped) return resolve()
      const timer = this.deps.runtime.timers.after(delayMs, () => {
        this.pauses.delete(timer)
        resolve()
      })
      this.pauses.set(timer, resolve)
    })
  }

  private run<T>({ path }: NeededFile, job: DiskJob<T>): Promise<T> {
    return this.deps.queueOf(path).promise(job)
  }

  private async readSnapshot(file: NeededFile): Promise<null> {
    const opened = await this.run(file, io(this.deps.runtime.disk, 'open', file.path, 'read'))
    try {
      await loadSnapshotStream(this.slicesOf(file, opened), DISCARDING_SNAPSHOT_TARGET)
      return null
    } finally {
      await this.run(file, nullOnError(io(opened, 'close')))
    }
  }

  private async *slicesOf(file: NeededFile, opened: DiskFile): AsyncGenerator<Uint8Array> {
    const size = await this.run(file, io(opened, 'size'))
    for (let position = 0; position < size; position += SLICE_BYTES) {
      if (position > 0) await this.pause(SLICE_PAUSE_MS)
      if (!this.isNeeded(file)) return
      yield await this.run(file, readRange(opened, position, SLICE_BYTES))
    }
  }

  private async readLog(file: NeededFile): Promise<string | null> {
    const endZxid = Math.min(file.lastZxid, this.deps.writtenZxid())
    if (endZxid < 0) return null
    const cursor = await this.run(file, LogCursor.open(this.deps.runtime.disk, file.path, ANY_ENTRY_LENGTH))
    try {
      for (; cursor.zxid < endZxid && this.isNeeded(file); await this.pause(SLICE_PAUSE_MS)) {
        const from = cursor.nextOffset
        const readBytes = Math.min(SLICE_BYTES + from, READ_BYTES_MAX)
        while (cursor.zxid < endZxid && cursor.nextOffset - from < SLICE_BYTES) {
          if (!cursor.isLoaded) await this.run(file, cursor.load(readBytes))
          if (!cursor.next()) return `its entries end too early, at byte ${cursor.offset}`
        }
      }
      return null
    } finally {
      await this.run(file, nullOnError(io(cursor.file, 'close')))
    }
  }
}

/** The message of an error that shows corruption. Null for other disk errors, such as running out of file descriptors. */
function problemOf(error: unknown): string | null {
  if (isFileCorruptionError(error) || error instanceof UnusableSnapshotError) return messageOf(error)
  if (error instanceof DiskError) return null
  throw error
}
