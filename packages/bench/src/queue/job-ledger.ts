// Checks that each job ran exactly once, with its own payload. Workers only note what they get, and the check runs between measurements.

const PAYLOAD_BYTES = 100
const MIXED_PAYLOAD_BYTES = [100, 20, 300, 100, 1_000, 50, 100, 300, 100, 4_000]

/** The id that a library gave a job, and the job's payload. */
export type JobRecord = readonly [id: string, payload: string]

/** A payload that no other number has. */
export function payloadOf(number: number): string {
  return String(number).padEnd(PAYLOAD_BYTES, 'x')
}

/** Like `payloadOf`, with sizes from 20 to 4,000 bytes. */
export function mixedPayloadOf(number: number): string {
  return String(number).padEnd(MIXED_PAYLOAD_BYTES[number % MIXED_PAYLOAD_BYTES.length] ?? PAYLOAD_BYTES, 'x')
}

export class JobLedger {
  /** The payload of each job that has not run yet. */
  private readonly waiting = new Map<string, string>()

  get waitingCount(): number {
    return this.waiting.size
  }

  recordPuts(jobs: readonly JobRecord[]): void {
    for (const [id, payload] of jobs) {
      if (this.waiting.has(id)) throw new Error(`two jobs have the id ${id}`)
      this.waiting.set(id, payload)
    }
  }

  recordRuns(jobs: readonly JobRecord[]): void {
    for (const [id, payload] of jobs) {
      const expected = this.waiting.get(id)
      if (expected === undefined) throw new Error(`the job ${id} ran twice, or no put has added it`)
      if (payload !== expected) throw new Error(`the job ${id} ran with the payload ${payload} instead of ${expected}`)
      this.waiting.delete(id)
    }
  }

  /** Throws unless all jobs have run, except for those that were deleted on purpose. */
  checkComplete(deletedCount = 0): void {
    if (this.waitingCount !== deletedCount)
      throw new Error(`the number of jobs that never ran is ${this.waitingCount} instead of ${deletedCount}`)
  }
}
