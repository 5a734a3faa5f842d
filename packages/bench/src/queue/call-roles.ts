// The roles of client processes for calls: jobs whose producer waits for their result.

import { EventEmitter } from 'node:events'
import { connect } from '@tskeeper/client'
import { FifoQueue, textCodec } from '@tskeeper/recipes'
import { payloadOf } from './job-ledger.ts'
import { loadBullmq, type QueueAddress, redisConnectionOf } from './queue-client.ts'

/** The worker has a slot for each of the most calls that are made at once. */
export const CALLS_MAX = 64
/** BullMQ's caller fails if its job is removed before it has begun to wait. */
const BULLMQ_KEPT_JOBS = 1_000

type Call = (payload: string) => Promise<string>

interface Caller {
  /** Keeps `count` calls outstanding for `durationMs`, and checks each result. Returns their latencies in milliseconds. */
  repeat(count: number, durationMs: number): Promise<number[]>
}

export async function caller(queue: QueueAddress): Promise<Caller> {
  const call = await (queue.bullmq === null ? ourCall(queue) : bullmqCall(queue, queue.bullmq))
  let nextNumber = 0
  return {
    async repeat(count, durationMs) {
      const latenciesMs: number[] = []
      const endMs = performance.now() + durationMs
      const loop = async (): Promise<void> => {
        while (performance.now() < endMs) {
          const payload = payloadOf(nextNumber++)
          const beganMs = performance.now()
          const result = await call(payload)
          latenciesMs.push(performance.now() - beganMs)
          if (result !== resultOf(payload)) throw new Error(`the call with ${payload} has returned ${result}`)
        }
      }
      await Promise.all(Array.from({ length: count }, loop))
      return latenciesMs
    },
  }
}

/** Answers calls until its process ends. */
export async function answerer(queue: QueueAddress): Promise<object> {
  if (queue.bullmq === null) {
    void (await ourQueue(queue)).process(async (payload) => resultOf(payload), { concurrency: CALLS_MAX })
  } else {
    const { Worker } = loadBullmq(queue.bullmq)
    const connection = redisConnectionOf(queue.address)
    const options = { connection, concurrency: CALLS_MAX, removeOnComplete: { count: BULLMQ_KEPT_JOBS } }
    void new Worker(queue.name, async (job) => resultOf(job.data), options)
  }
  return {}
}

function resultOf(payload: string): string {
  return payload.toUpperCase()
}

async function ourQueue({ address, name }: QueueAddress): Promise<FifoQueue<string, string>> {
  return new FifoQueue(await connect(address), `/${name}`, { codec: textCodec, resultCodec: textCodec })
}

async function ourCall(address: QueueAddress): Promise<Call> {
  const queue = await ourQueue(address)
  return (payload) => queue.call(payload)
}

async function bullmqCall({ address, name }: QueueAddress, folder: string): Promise<Call> {
  // Each waiting call adds a listener to the queue.
  EventEmitter.defaultMaxListeners = 2 * CALLS_MAX
  const { Queue, QueueEvents } = loadBullmq(folder)
  const connection = redisConnectionOf(address)
  const queue = new Queue(name, { connection })
  const events = new QueueEvents(name, { connection })
  await Promise.all([queue.waitUntilReady(), events.waitUntilReady()])
  return async (payload) => (await queue.add('job', payload, {})).waitUntilFinished(events)
}
