// A queue with its worker processes. Every job that is added or run goes through the ledger.

import { setTimeout as sleep } from 'node:timers/promises'
import { type ClientProcess, startClients } from './client-process.ts'
import { REPORTED_JOBS } from './client-roles.ts'
import { JobLedger, type JobRecord, payloadOf } from './job-ledger.ts'
import { openQueue, type QueueAddress, type QueueClient } from './queue-client.ts'

const FILL_BATCH_JOBS = 5_000
const POLL_INTERVAL_MS = 100
/** Ends a run whose workers have stopped without an error. */
export const TIMEOUT_MS = 600_000

export class CheckedQueue {
  readonly ledger: JobLedger
  readonly workers: readonly ClientProcess<'worker'>[]
  private readonly client: QueueClient
  private nextNumber = 0

  private constructor(client: QueueClient, workers: readonly ClientProcess<'worker'>[], ledger: JobLedger) {
    this.ledger = ledger
    this.client = client
    this.workers = workers
  }

  /** The client and the workers end with `stack`. */
  static async open(stack: AsyncDisposableStack, address: QueueAddress, workerCount: number): Promise<CheckedQueue> {
    const client = stack.use(await openQueue(address))
    const workers = await startClients(stack, workerCount, 'worker', address)
    return new CheckedQueue(client, workers, new JobLedger(address.groupOf))
  }

  /** Reserves `count` consecutive job numbers, and returns the first. */
  takeNumbers(count: number): number {
    this.nextNumber += count
    return this.nextNumber - count
  }

  /** Adds jobs until `count` are waiting. Returns the last one that it added. */
  async fillTo(count: number, payloadFor: (number: number) => string = payloadOf): Promise<JobRecord | undefined> {
    let jobs: JobRecord[] = []
    while (this.ledger.waitingCount < count) {
      const length = Math.min(FILL_BATCH_JOBS, count - this.ledger.waitingCount)
      jobs = await this.client.fill(Array.from({ length }, () => payloadFor(this.takeNumbers(1))))
      this.ledger.recordPuts(jobs)
    }
    return jobs.at(-1)
  }

  async startWorkers(handlerMs: number): Promise<void> {
    await Promise.all(this.workers.map((worker) => worker.call('start', handlerMs)))
  }

  async stopWorkers(): Promise<void> {
    const jobsOfWorkers = await Promise.all(this.workers.map((worker) => worker.call('stop')))
    this.ledger.recordRuns(jobsOfWorkers.flat())
  }

  /** Calls `isDone` at each report of progress, with the jobs that each worker has reported since this call. */
  async untilProgress(isDone: (jobCounts: readonly number[]) => boolean): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const jobCounts = this.workers.map(() => 0)
    for (const [index, worker] of this.workers.entries()) {
      worker.onProgress = () => {
        jobCounts[index] = (jobCounts[index] ?? 0) + REPORTED_JOBS
        if (isDone(jobCounts)) resolve()
      }
    }
    using _timer = setTimeout(
      () => reject(new Error(`the workers ran only ${jobCounts.join(' + ')} jobs in ${TIMEOUT_MS} ms`)),
      TIMEOUT_MS,
    )
    try {
      await Promise.race([promise, ...this.workers.map(({ failure }) => failure)])
    } finally {
      for (const worker of this.workers) worker.onProgress = () => {}
    }
  }

  /** Checks that the queue has as many jobs as have not run. It replaces `drain` where that would take longer than the measurement. */
  async countRest(): Promise<void> {
    this.ledger.checkComplete(await this.client.size())
  }

  /** Runs the remaining jobs, because only an empty queue shows that none was lost. */
  async drain(): Promise<void> {
    await this.startWorkers(0)
    await until('the queue is empty', async () => (await this.client.size()) === 0)
    await this.stopWorkers()
    this.ledger.checkComplete()
  }
}

export async function until(condition: string, isTrue: () => Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + TIMEOUT_MS
  while (!(await isTrue())) {
    if (performance.now() > deadlineMs) throw new Error(`waited ${TIMEOUT_MS} ms in vain until ${condition}`)
    await sleep(POLL_INTERVAL_MS)
  }
}
