// The roles that a client process can have. Each returns the functions that the benchmark calls in that process.

import { setTimeout as sleep } from 'node:timers/promises'
import { connect, isZooKeeperError } from '@tskeeper/client'
import { type JobRecord, payloadOf } from './job-ledger.ts'
import { CONCURRENCY, openQueue, type QueueAddress } from './queue-client.ts'

/** A worker reports its progress each time it has started this many jobs. */
export const REPORTED_JOBS = 20
/** Keeps the probes from using a processor that the servers need. */
const PROBE_PAUSE_MS = 5

interface Worker {
  start(handlerMs: number): void
  /** Returns the jobs that have run since `start`. */
  stop(): Promise<JobRecord[]>
  /** How many jobs have begun since `start`. */
  jobCount(): number
  residentMb(): number
}

export async function worker(address: QueueAddress): Promise<Worker> {
  const queue = await openQueue(address)
  let stop = new AbortController()
  let jobs = [] as JobRecord[]
  let working = Promise.resolve()
  return {
    start(handlerMs) {
      stop = new AbortController()
      jobs = []
      const onJob = (job: JobRecord): void => void (jobs.push(job) % REPORTED_JOBS === 0 && process.send?.('progress'))
      working = queue.work(onJob, handlerMs, stop.signal)
    },
    async stop() {
      stop.abort()
      await working
      return jobs
    },
    jobCount: () => jobs.length,
    residentMb: () => process.memoryUsage.rss() / 1e6,
  }
}

interface Producer {
  /** Puts the jobs with the numbers from `first` on. A job's key contains its number. */
  put(first: number, count: number, hasKeys: boolean): Promise<void>
  /** The jobs of the last `put`. It is a call of its own, so that sending them is not measured. */
  jobs(): JobRecord[]
}

export async function producer(address: QueueAddress): Promise<Producer> {
  const queue = await openQueue(address)
  let jobs: JobRecord[] = []
  return {
    async put(first, count, hasKeys) {
      jobs = []
      let next = first
      const produce = async (): Promise<void> => {
        for (let number = next++; number < first + count; number = next++)
          jobs.push(await queue.put(payloadOf(number), hasKeys ? `key-${number}` : null))
      }
      await Promise.all(Array.from({ length: CONCURRENCY }, produce))
    },
    jobs: () => jobs,
  }
}

interface Probe {
  /** The longest wait for a successful reply since the last call, including a wait that has not ended. */
  takeLongestStallMs(): number
}

/** Reads or writes one node in a loop, as a client that has nothing to do with the queue. */
export async function probe(address: string, path: string, kind: 'read' | 'write'): Promise<Probe> {
  const zk = await connect(address)
  let waitingSinceMs = Number.POSITIVE_INFINITY
  let longestMs = 0
  const repeat = async (): Promise<never> => {
    for (; ; await sleep(PROBE_PAUSE_MS)) {
      waitingSinceMs = Math.min(waitingSinceMs, performance.now())
      try {
        await (kind === 'read' ? zk.get(path) : zk.set(path, 'x'))
      } catch (error) {
        if (isZooKeeperError(error, 'CONNECTION_LOSS')) continue
        throw error
      }
      longestMs = Math.max(longestMs, performance.now() - waitingSinceMs)
      waitingSinceMs = Number.POSITIVE_INFINITY
    }
  }
  void repeat()
  return {
    takeLongestStallMs() {
      const stallMs = Math.max(longestMs, performance.now() - waitingSinceMs)
      longestMs = 0
      return stallMs
    },
  }
}
