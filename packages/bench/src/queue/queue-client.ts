// One interface for tskeeper's queue and BullMQ's, so that the same code measures both.

import { once } from 'node:events'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@tskeeper/client'
import { FifoQueue, jobIdOf, type PutOptions, textCodec } from '@tskeeper/recipes'
import { monotonicMs } from '../load/generator-usage.ts'
import type { Grouping, JobRecord } from './job-ledger.ts'

/** The jobs that one worker runs at once, and the puts that one producer has outstanding. */
export const CONCURRENCY = 32

/** The servers of a client process, and the libraries that it loads. */
export interface ClientSetup {
  /** `host:port` of each server, separated by commas. */
  readonly address: string
  /** The directory of another built checkout. By default, the process loads the libraries of this one. */
  readonly checkout?: string | undefined
}

export interface QueueAddress extends ClientSetup {
  readonly name: string
  /** The folder of BullMQ, or null for tskeeper. */
  readonly bullmq: string | null
  /** The jobs that one worker runs at once. `CONCURRENCY` by default. */
  readonly concurrency?: number
  /** Gives each job of `fill` a group. Only for tskeeper, and not passed on to client processes. */
  readonly groupOf?: Grouping
  /** Whether tskeeper's workers note when each job ran, which the check of groups needs. */
  readonly notesTimes?: boolean
}

export interface QueueClient extends AsyncDisposable {
  put(payload: string, key: string | null): Promise<JobRecord>
  /** Adds jobs in the library's fastest way. */
  fill(payloads: readonly string[]): Promise<JobRecord[]>
  /** Runs jobs until `stop` is aborted. With a `handlerMs` above 0, each job reads its signal and lasts that long. */
  work(onJob: (job: JobRecord) => void, handlerMs: number, stop: AbortSignal): Promise<void>
  /** The number of unfinished jobs. */
  size(): Promise<number>
}

interface BullmqJob {
  readonly id: string
  readonly data: string
  waitUntilFinished(events: object): Promise<string>
}

type BullmqHandler = (job: BullmqJob, token: string, signal: AbortSignal) => Promise<unknown>

export interface Bullmq {
  Queue: new (
    name: string,
    options: object,
  ) => {
    add(name: string, data: string, options: object): Promise<BullmqJob>
    addBulk(jobs: object[]): Promise<BullmqJob[]>
    getJobCountByTypes(...states: string[]): Promise<number>
    waitUntilReady(): Promise<unknown>
    close(): Promise<void>
  }
  Worker: new (name: string, handler: BullmqHandler, options: object) => { close(): Promise<void> }
  QueueEvents: new (name: string, options: object) => { waitUntilReady(): Promise<unknown> }
}

export function loadBullmq(folder: string): Bullmq {
  return createRequire(join(resolve(folder), 'index.js'))('bullmq')
}

export function redisConnectionOf(address: string): object {
  const [host, port] = address.split(':')
  return { host, port: Number(port) }
}

export function openQueue(queue: QueueAddress): Promise<QueueClient> {
  return queue.bullmq === null ? openOurs(queue) : openBullmq(queue, queue.bullmq)
}

async function openOurs({ address, name, concurrency = CONCURRENCY, groupOf, notesTimes }: QueueAddress): Promise<QueueClient> {
  const zk = await connect(address)
  const queue = new FifoQueue(zk, `/${name}`, { codec: textCodec })
  const put = async (payload: string, options: PutOptions): Promise<JobRecord> => {
    const path = await queue.put(payload, options)
    if (path === null) throw new Error('a put has lost its reply')
    return [jobIdOf(path), payload]
  }
  return {
    put: (payload, key) => put(payload, key === null ? {} : { deduplicationKey: key }),
    fill: (payloads) =>
      Promise.all(payloads.map((payload) => put(payload, groupOf === undefined ? {} : { group: groupOf(payload) }))),
    work: (onJob, handlerMs, stop) =>
      queue.process(
        async (payload, job) => {
          const time = notesTimes ? { beganMs: monotonicMs(), endedMs: 0 } : null
          onJob(time === null ? [job.id, payload] : [job.id, payload, time])
          if (handlerMs > 0) await sleep(handlerMs, null, { signal: job.signal })
          if (time !== null) time.endedMs = monotonicMs()
        },
        { concurrency, signal: stop },
      ),
    size: () => queue.size(),
    [Symbol.asyncDispose]: () => zk.close(),
  }
}

async function openBullmq({ address, name, concurrency = CONCURRENCY }: QueueAddress, folder: string): Promise<QueueClient> {
  const { Queue, Worker } = loadBullmq(folder)
  const connection = redisConnectionOf(address)
  const queue = new Queue(name, { connection })
  await queue.waitUntilReady()
  return {
    put: async (payload, key) => [
      (await queue.add('job', payload, key === null ? {} : { deduplication: { id: key } })).id,
      payload,
    ],
    fill: async (payloads) =>
      (await queue.addBulk(payloads.map((data) => ({ name: 'job', data })))).map(({ id, data }) => [id, data]),
    async work(onJob, handlerMs, stop) {
      // BullMQ creates a signal only for a handler that declares three parameters.
      const empty: BullmqHandler = async (job) => onJob([job.id, job.data])
      const timed: BullmqHandler = async (job, _token, signal) => {
        onJob([job.id, job.data])
        await sleep(handlerMs, null, { signal })
      }
      const options = { connection, concurrency, removeOnComplete: { count: 0 } }
      const worker = new Worker(name, handlerMs > 0 ? timed : empty, options)
      await once(stop, 'abort')
      await worker.close()
    },
    size: () => queue.getJobCountByTypes('waiting', 'active', 'delayed'),
    [Symbol.asyncDispose]: () => queue.close(),
  }
}
