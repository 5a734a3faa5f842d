// Checks that each job ran exactly once, with its own payload. Workers only note what they get, and the check runs between measurements.

const PAYLOAD_BYTES = 100
const MIXED_PAYLOAD_BYTES = [100, 20, 300, 100, 1_000, 50, 100, 300, 100, 4_000]

/** When a handler ran, on a clock that all processes share. */
export interface RunTime {
  readonly beganMs: number
  endedMs: number
}

/** The id that a library gave a job, and the job's payload. Only workers that are asked for it note the time. */
export type JobRecord = readonly [id: string, payload: string, time?: RunTime]

/** Names the group of the job with this payload. */
export type Grouping = (payload: string) => string

/** A payload that no other number has. */
export function payloadOf(number: number): string {
  return String(number).padEnd(PAYLOAD_BYTES, 'x')
}

/** Like `payloadOf`, with sizes from 20 to 4,000 bytes. */
export function mixedPayloadOf(number: number): string {
  return String(number).padEnd(MIXED_PAYLOAD_BYTES[number % MIXED_PAYLOAD_BYTES.length] ?? PAYLOAD_BYTES, 'x')
}

export function numberOf(payload: string): number {
  return Number.parseInt(payload, 10)
}

/** Checks that the jobs of each group ran in the order of their puts, and one at a time. */
class GroupLedger {
  private readonly groupOf: Grouping
  /** For each group, how many jobs were put, how many have run, and when the last of these ended. */
  private readonly groups = new Map<string, { putCount: number; runCount: number; endedMs: number }>()
  /** Each waiting job's position in its group. */
  private readonly positions = new Map<string, number>()

  constructor(groupOf: Grouping) {
    this.groupOf = groupOf
  }

  recordPuts(jobs: readonly JobRecord[]): void {
    for (const [id, payload] of jobs) {
      const name = this.groupOf(payload)
      const group = this.groups.get(name) ?? { putCount: 0, runCount: 0, endedMs: Number.NEGATIVE_INFINITY }
      this.groups.set(name, group)
      this.positions.set(id, group.putCount)
      group.putCount += 1
    }
  }

  recordRuns(jobs: readonly JobRecord[]): void {
    const runs = jobs.map(([id, payload, time]) => {
      if (time === undefined) throw new Error(`the run of the job ${id} has no time`)
      return { id, name: this.groupOf(payload), ...time }
    })
    for (const { id, name, beganMs, endedMs } of runs.sort((left, right) => left.beganMs - right.beganMs)) {
      const group = this.groups.get(name)
      if (group === undefined || this.positions.get(id) !== group.runCount)
        throw new Error(`the job ${id} ran before an earlier job of the group ${name}`)
      if (beganMs < group.endedMs) throw new Error(`the job ${id} began while another job of the group ${name} was running`)
      this.positions.delete(id)
      group.runCount += 1
      group.endedMs = endedMs
    }
  }
}

export class JobLedger {
  /** The payload of each job that has not run yet. */
  private readonly waiting = new Map<string, string>()
  private readonly groups: GroupLedger | null

  constructor(groupOf?: Grouping) {
    this.groups = groupOf === undefined ? null : new GroupLedger(groupOf)
  }

  get waitingCount(): number {
    return this.waiting.size
  }

  recordPuts(jobs: readonly JobRecord[]): void {
    for (const [id, payload] of jobs) {
      if (this.waiting.has(id)) throw new Error(`two jobs have the id ${id}`)
      this.waiting.set(id, payload)
    }
    this.groups?.recordPuts(jobs)
  }

  /** With groups, `jobs` must have the runs of all workers since the last call. */
  recordRuns(jobs: readonly JobRecord[]): void {
    for (const [id, payload] of jobs) {
      const expected = this.waiting.get(id)
      if (expected === undefined) throw new Error(`the job ${id} ran twice, or no put has added it`)
      if (payload !== expected) throw new Error(`the job ${id} ran with the payload ${payload} instead of ${expected}`)
      this.waiting.delete(id)
    }
    this.groups?.recordRuns(jobs)
  }

  /** Throws unless all jobs have run, except for `restCount` that still wait or were deleted on purpose. */
  checkComplete(restCount = 0): void {
    if (this.waitingCount !== restCount)
      throw new Error(`the number of jobs that never ran is ${this.waitingCount} instead of ${restCount}`)
  }
}
