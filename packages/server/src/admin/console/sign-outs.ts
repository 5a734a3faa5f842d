// The record of ended sign-ins. A signed cookie outlives its session and the server's process, so a sign-out is kept in a file
// until the cookie has expired. The id of a session that a new sign-in has replaced is kept in the same way.

import { writeFileAtomicallyJob } from '@tskeeper/storage/disk/atomic-file'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io } from '@tskeeper/storage/disk/disk-job'
import { DiskQueue, uninterruptible } from '@tskeeper/storage/disk/disk-queue'
import type { Clock } from '../../runtime/runtime.ts'
import { CONSOLE_SESSION_IDLE_MS_MAX } from './console-sessions.ts'

export const SIGN_OUTS_FILE = 'console-sign-outs.json'
const ENTRIES_MAX = 1000
/** Longer than a cookie is valid, because the members' clocks may differ. */
const KEPT_MS = 2 * CONSOLE_SESSION_IDLE_MS_MAX

interface SignOutRecord {
  /** Earlier sign-outs may be missing, so tokens written up to this wall-clock time count as ended. */
  readonly completeSinceMs: number
  /** The oldest first. */
  readonly entries: readonly { readonly signInId: string; readonly timeMs: number }[]
}

export class SignOuts {
  private readonly disk: Disk
  private readonly clock: Clock
  private readonly path: string
  private readonly queue = new DiskQueue()
  private record: Promise<SignOutRecord> | null = null

  constructor(dataDir: string, { disk, clock }: { readonly disk: Disk; readonly clock: Clock }) {
    this.disk = disk
    this.clock = clock
    this.path = `${dataDir}/${SIGN_OUTS_FILE}`
  }

  /** Whether a sign-out has revoked a token that was written at `writtenMs`. */
  async has(signInId: string, writtenMs: number): Promise<boolean> {
    const { completeSinceMs, entries } = await this.current()
    return writtenMs <= completeSinceMs || entries.some((entry) => entry.signInId === signInId)
  }

  /** Takes effect at once. Rejects if the file cannot be written. */
  async add(signInId: string): Promise<void> {
    this.record = this.current().then((before) => withEntry(before, signInId, this.clock.nowMs()))
    const bytes = Buffer.from(JSON.stringify(await this.record))
    await this.queue.promise(uninterruptible(writeFileAtomicallyJob(this.disk, this.path, bytes)))
  }

  private current(): Promise<SignOutRecord> {
    this.record ??= this.queue.promise(this.read()).catch(() => ({ completeSinceMs: this.clock.nowMs() - 1, entries: [] }))
    return this.record
  }

  private *read(): DiskJob<SignOutRecord> {
    if (!(yield* io(this.disk, 'exists', this.path))) return { completeSinceMs: 0, entries: [] }
    const text = Buffer.from(yield* io(this.disk, 'readFile', this.path)).toString()
    const { completeSinceMs, entries } = JSON.parse(text) as SignOutRecord
    if (!Number.isFinite(completeSinceMs) || !entries.every(({ timeMs }) => Number.isFinite(timeMs)))
      throw new Error(`${this.path} is corrupt`)
    return { completeSinceMs, entries }
  }
}

function withEntry({ completeSinceMs, entries }: SignOutRecord, signInId: string, nowMs: number): SignOutRecord {
  const kept = entries.filter((entry) => entry.signInId !== signInId && nowMs - entry.timeMs < KEPT_MS)
  const dropped = kept.length < ENTRIES_MAX ? undefined : kept.shift()
  return { completeSinceMs: Math.max(completeSinceMs, dropped?.timeMs ?? 0), entries: [...kept, { signInId, timeMs: nowMs }] }
}
