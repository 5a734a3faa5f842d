// The periods of `tskeeper lock --once-per`, and the record of the last run.
//
// The record has the format of a `ScheduledJob`'s. It holds the time of the run and the end of its period, so machines that
// disagree on where periods begin can share it.

import { type Acl, isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { childPath } from '@tskeeper/protocol'
import { shownText } from '@tskeeper/protocol/basics'
import { parseScheduleRecord, SCHEDULE_RECORD_NODE, scheduleRecordText } from '@tskeeper/protocol/layouts'
import type { Lease } from '@tskeeper/recipes'
import { CommandError } from '../command/command-error.ts'
import { ignoreErrorCodes } from '../subtree/tree-walk.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

export interface Period {
  readonly startMs: number
  /** The start of the next period. */
  readonly endMs: number
}

/**
 * Periods of whole days, and those that divide a day, follow the local clock, as cron does through daylight saving. Periods up to
 * an hour do not, because cron also runs their jobs in the hour that the clock repeats.
 */
export function periodAt(timeMs: number, lengthMs: number): Period {
  const isLocal = lengthMs % DAY_MS === 0 || (lengthMs > HOUR_MS && DAY_MS % lengthMs === 0)
  const startOf = (index: number): number =>
    isLocal ? new Date(1970, 0, 1, 0, 0, 0, index * lengthMs).getTime() : index * lengthMs
  let index = Math.floor(timeMs / lengthMs)
  while (startOf(index) > timeMs) index--
  while (startOf(index + 1) <= timeMs) index++
  return { startMs: startOf(index), endMs: startOf(index + 1) }
}

export interface Run {
  readonly timeMs: number
  /** The earliest time of the next run. */
  readonly nextMs: number
}

/**
 * The next run waits for the end of the last run's period by both clocks, ours and the recording machine's. Otherwise machines in two
 * time zones would each run once a day. The recorded time counts for at most one of our periods, so that a shortened period takes effect.
 */
export function nextRunMs(last: Run, lengthMs: number): number {
  return Math.max(periodAt(last.timeMs, lengthMs).endMs, Math.min(last.nextMs, last.timeMs + lengthMs))
}

/** One call's use of `<path>/record`. */
export class RunRecord {
  private readonly client: ZooKeeper
  private readonly path: string
  /** Set once a write may have been applied. `previous` is null if there was no record. */
  private written: { readonly text: string; readonly previous: string | null } | null = null

  constructor(client: ZooKeeper, lockPath: string) {
    this.client = client
    this.path = childPath(lockPath, SCHEDULE_RECORD_NODE)
  }

  /** Records a run at `nowMs` and returns null, unless it is too early. Then it returns the last run. */
  async claim(
    nowMs: number,
    lengthMs: number,
    { lease, signal, ...access }: { readonly lease: Lease; readonly signal: AbortSignal; readonly acl?: readonly Acl[] },
  ): Promise<Run | null> {
    const { client, path } = this
    const text = scheduleRecordText({ timeMs: nowMs, nextMs: periodAt(nowMs, lengthMs).endMs })
    for (;;) {
      try {
        const node = await client.get(path, { linearizable: true, signal }).catch(ignoreErrorCodes('NO_NODE'))
        const previous = node?.text() ?? null
        if (previous === this.written?.text) return null
        if (previous !== null) {
          const last = this.parse(previous)
          const nextMs = nextRunMs(last, lengthMs)
          if (nowMs < nextMs) return { timeMs: last.timeMs, nextMs }
        }
        this.written = { text, previous }
        const fenced = client.transaction().check(lease.path, -1)
        await (node === undefined ? fenced.create(path, text, access) : fenced.set(path, text)).commit({ signal })
        return null
      } catch (error) {
        // After a lost reply, the next read shows whether the write was applied.
        if (!isZooKeeperError(error, 'CONNECTION_LOSS')) throw error
      }
    }
  }

  /** Undoes `claim` for a command that never started. It needs no lock, because it leaves any other call's record alone. */
  async giveBack(signal: AbortSignal): Promise<void> {
    const { client, path, written } = this
    while (written !== null) {
      try {
        const node = await client.get(path, { linearizable: true, signal }).catch(ignoreErrorCodes('NO_NODE'))
        if (node?.text() !== written.text) return
        const options = { version: node.stat.version, signal }
        await (written.previous === null ? client.delete(path, options) : client.set(path, written.previous, options))
        return
      } catch (error) {
        if (!isZooKeeperError(error, 'CONNECTION_LOSS')) throw error
      }
    }
  }

  private parse(text: string): Run {
    const record = parseScheduleRecord(text)
    if (record !== null) return { timeMs: record.timeMs, nextMs: record.nextMs ?? record.timeMs }
    throw new CommandError(`${shownText(this.path)} is not the record of a scheduled job: delete it, or use another path`)
  }
}
