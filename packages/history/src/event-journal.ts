// Writes a server's journal: one JSON line per event, in files named `journal.<time>` in the log directory. Apache's server
// ignores these files.
//
// The journal must never harm the server. No request waits for it and it is never synced, so a power failure may lose the last
// lines. Its size is limited, and it turns itself off after a disk error. Each session adds a few lines; node changes add none.

import { asError, type Clock, type Logger, shownText, type TimerHandle, type Timers } from '@tskeeper/protocol/basics'
import { encodeHeartbeatFile, HEARTBEAT_FILE_NAME, type Heartbeat } from '@tskeeper/storage/directory/heartbeat-file'
import { type Disk, DiskError, type DiskFile } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, nullOnError, runBlocking } from '@tskeeper/storage/disk/disk-job'
import { DiskQueue } from '@tskeeper/storage/disk/disk-queue'
import { LOG_PREFIX, listFilesWithPrefix, listRegularFilesJob } from '@tskeeper/storage/disk/file-names'
import type { JournalEntry, JournalEvent } from './journal-event.ts'
import { truncateMiddle } from './truncate-text.ts'

const JOURNAL_PREFIX = 'journal.'
const FILE_BYTES = 4 << 20
const FILES_MAX = 16
/** The maximum number of characters in a path or a reason. */
const TEXT_LENGTH_MAX = 1024
/** The limit for lines that are waiting to be written. Further events are dropped. */
const WAITING_BYTES_MAX = 1 << 20
/**
 * After this many writes in one second, lines are batched for `BATCH_DELAY_MS`. One write per line would cost a sixth of a short
 * session's time. At lower rates lines are written at once, in case the server is killed.
 */
const PROMPT_WRITES_MAX = 50
const BATCH_DELAY_MS = 20
/** The shortest timer delay that is recorded as a pause. Shorter delays are normal scheduling noise. */
const PAUSE_MIN_MS = 1000
/** At most one quota event is recorded per interval. */
const QUOTA_INTERVAL_MS = 60_000

export interface EventJournalDeps {
  readonly disk: Disk
  /** The log directory. */
  readonly directory: string
  /** The server id; 0 for a standalone server. */
  readonly server: number
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  /** The size at which a new file begins. The default is 4 MiB. */
  readonly fileBytes?: number
}

export class EventJournal {
  /** Why the journal is off, or null. */
  problem: string | null = null
  private readonly deps: EventJournalDeps
  private readonly queue = new DiskQueue()
  private lines: string[] = []
  private waitingBytes = 0
  private file: DiskFile | null = null
  private readonly fileBytesMax: number
  private fileBytes = 0
  private state: 'waiting' | 'open' | 'over' = 'waiting'
  /** The state of the background write. The file must stay open while a write is under way. */
  private writing: 'no' | 'soon' | 'under way' = 'no'
  /** The batching timer, set while the next write is being delayed. */
  private batchTimer: TimerHandle | null = null
  /** The current second on the monotonic clock, and the number of writes in it. */
  private second = 0
  private writeCount = 0
  private heartbeatFile: DiskFile | null = null
  private isWritingHeartbeat = false
  private lastQuotaMs = Number.NEGATIVE_INFINITY

  constructor(deps: EventJournalDeps) {
    this.deps = deps
    this.fileBytesMax = deps.fileBytes ?? FILE_BYTES
  }

  /** Starts writing. Call it once the directory exists; earlier events are buffered. */
  open(): void {
    if (this.state !== 'waiting') return
    this.state = 'open'
    this.writeNow()
  }

  record(event: JournalEvent): void {
    if (this.state === 'over' || this.waitingBytes > WAITING_BYTES_MAX) return
    const entry: JournalEntry = { ms: this.deps.clock.nowMs(), ...event }
    const line = `${shownText(JSON.stringify(entry, boundTexts))}\n`
    this.lines.push(line)
    this.waitingBytes += Buffer.byteLength(line)
    this.writeSoon()
  }

  /**
   * Records a server start or stop with the first zxid of the newest log. If that zxid changes after a stop, another server has used the
   * directory.
   */
  recordRun(event: Extract<JournalEvent, { event: 'start' | 'stop' }>): void {
    try {
      this.record({ ...event, log: newestLogStartZxid(this.deps.disk, this.deps.directory) })
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.record(event)
    }
  }

  /** Records a pause if a timer fired at least `PAUSE_MIN_MS` late. */
  recordDelay(delayMs: number): void {
    if (delayMs >= PAUSE_MIN_MS) this.record({ event: 'paused', durationMs: Math.round(delayMs) })
  }

  recordQuota(path: string): void {
    const nowMs = this.deps.clock.monotonicMs()
    if (nowMs - this.lastQuotaMs < QUOTA_INTERVAL_MS) return
    this.lastQuotaMs = nowMs
    this.record({ event: 'over-quota', path })
  }

  /** Updates the heartbeat file: at `timeMs` the ensemble had committed nothing after `zxid`. */
  recordCurrent(heartbeat: Heartbeat): void {
    if (this.state !== 'open' || this.isWritingHeartbeat) return
    this.isWritingHeartbeat = true
    // Ignore write errors, because the heartbeat that is already in the file remains valid.
    this.queue.run(this.writeHeartbeat(encodeHeartbeatFile(heartbeat)), () => {
      this.isWritingHeartbeat = false
      if (this.state === 'over') this.release(this.heartbeatFile)
    })
  }

  private *writeHeartbeat(bytes: Uint8Array): DiskJob {
    this.heartbeatFile ??= yield* io(this.deps.disk, 'open', `${this.deps.directory}/${HEARTBEAT_FILE_NAME}`, 'create')
    yield* io(this.heartbeatFile, 'write', bytes, 0, bytes.length, 0)
  }

  /** Writes the buffered lines and closes the journal. */
  close(): void {
    if (this.state !== 'open') return
    this.writeNow()
    this.end()
  }

  private writeNow(): void {
    try {
      runBlocking(this.write())
    } catch (error) {
      // No journal error may interrupt a start or a shutdown.
      this.fail(asError(error))
    }
  }

  private writeSoon(): void {
    if (this.state !== 'open' || this.writing !== 'no' || this.batchTimer !== null || this.lines.length === 0) return
    this.writing = 'soon'
    this.deps.timers.soon(() => {
      this.writing = 'under way'
      this.queue.run(this.write(), (error) => this.written(error))
    })
  }

  private *write(): DiskJob {
    if (this.lines.length === 0) return
    const file = this.file ?? (yield* this.openFile())
    const bytes = this.takeLines()
    this.fileBytes += bytes.length
    yield* io(file, 'write', bytes, 0, bytes.length, this.fileBytes - bytes.length)
  }

  private written(error: Error | null): void {
    this.writing = 'no'
    if (error !== null) this.fail(error)
    if (this.state === 'over' || this.fileBytes > this.fileBytesMax) this.closeFile()
    if (this.state === 'open' && this.countWrite() > PROMPT_WRITES_MAX) this.delayNextWrite()
    else this.writeSoon()
  }

  private countWrite(): number {
    const second = Math.floor(this.deps.clock.monotonicMs() / 1000)
    if (second !== this.second) this.writeCount = 0
    this.second = second
    return ++this.writeCount
  }

  private delayNextWrite(): void {
    this.batchTimer = this.deps.timers.after(BATCH_DELAY_MS, () => {
      this.batchTimer = null
      this.writeSoon()
    })
  }

  private takeLines(): Uint8Array {
    const bytes = Buffer.from(this.lines.join(''))
    this.lines = []
    this.waitingBytes = 0
    return bytes
  }

  /** Appends to the newest file if it has space, and otherwise creates a new one. */
  private *openFile(): DiskJob<DiskFile> {
    const { disk, directory, clock, server } = this.deps
    const paths = yield* journalPaths(disk, directory)
    const newest = paths.at(-1)
    const size = newest === undefined ? 0 : yield* io(disk, 'size', newest)
    const hasCapacity = newest !== undefined && size < this.fileBytesMax
    if (!hasCapacity) yield* this.removeOldest(paths)
    // Stop if `close` ran meanwhile, because it has already written the buffered lines.
    if (this.state === 'over') throw new Error('the journal is closed')
    const head: JournalEntry = { ms: clock.nowMs(), event: 'server', server }
    const file = yield* io(
      disk,
      'open',
      hasCapacity ? newest : `${directory}/${JOURNAL_PREFIX}${head.ms}`,
      hasCapacity ? 'update' : 'create',
    )
    this.closeFile()
    this.file = file
    this.fileBytes = hasCapacity ? size : 0
    // Start a new line, in case a crash left the last one incomplete.
    if (this.state === 'open') this.lines.unshift(this.fileBytes > 0 ? '\n' : `${JSON.stringify(head)}\n`)
    return file
  }

  /**
   * Makes space for a new file. The total size is checked as well as the count, because each file ends slightly above
   * `fileBytesMax`.
   */
  private *removeOldest(paths: readonly string[]): DiskJob {
    const { disk } = this.deps
    let freeBytes = FILES_MAX * FILE_BYTES - this.fileBytesMax - 2 * WAITING_BYTES_MAX
    for (const [index, path] of paths.toReversed().entries()) {
      freeBytes -= yield* io(disk, 'size', path)
      if (freeBytes < 0 || index >= FILES_MAX - 1) yield* io(disk, 'remove', path)
    }
  }

  private closeFile(): void {
    this.release(this.file)
    this.file = null
  }

  private release(file: DiskFile | null): void {
    if (file === null) return
    if (this.state === 'over') runBlocking(nullOnError(io(file, 'close')))
    else this.queue.run(io(file, 'close'))
  }

  private fail(error: Error): void {
    if (this.state === 'over') return
    this.problem = `The session journal is off until the next start: ${error.message}`
    this.deps.logger.warn(this.problem)
    this.end()
  }

  private end(): void {
    if (this.state === 'over') return
    this.state = 'over'
    if (!this.isWritingHeartbeat) this.release(this.heartbeatFile)
    this.lines = []
    this.batchTimer?.cancel()
    if (this.writing !== 'under way') this.closeFile()
  }
}

function boundTexts(_key: string, value: unknown): unknown {
  return typeof value === 'string' && value.length > TEXT_LENGTH_MAX ? truncateMiddle(value, TEXT_LENGTH_MAX) : value
}

/** The first zxid of the newest log; 0 if there is none. Every server, Apache's too, begins a new log after its start. */
export function newestLogStartZxid(disk: Disk, directory: string): number {
  return listFilesWithPrefix(disk, directory, LOG_PREFIX).reduce((newest, { zxid }) => Math.max(newest, zxid), 0)
}

/** The paths of the journal files in a directory, oldest first. */
export function listJournalFiles(disk: Disk, directory: string): string[] {
  return runBlocking(journalPaths(disk, directory))
}

function* journalPaths(disk: Disk, directory: string): DiskJob<string[]> {
  const begun = (name: string): number => Number(name.slice(JOURNAL_PREFIX.length))
  return (yield* listRegularFilesJob(disk, directory))
    .filter((name) => name.startsWith(JOURNAL_PREFIX) && /^\d{1,15}$/.test(name.slice(JOURNAL_PREFIX.length)))
    .sort((left, right) => begun(left) - begun(right))
    .map((name) => `${directory}/${name}`)
}
