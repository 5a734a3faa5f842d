// The columns of the table.

import { ErrorCode } from '@tskeeper/protocol/server'
import { medianAndRangeOf } from '../../../packages/bench/src/compare/statistics.ts'
import { RawClient, RawReplyError } from '../../support/raw-client.ts'
import { delay } from '../suite.ts'
import { type LockHolder, SESSION_TIMEOUT_MS } from './lock-holder.ts'

interface LoadContext {
  readonly port: number
  /** One round trip and one sync. */
  readonly stepMs: number
  /** Sessions that the load opens. They are closed after the measurement. */
  readonly opened: RawClient[]
}

export interface Load {
  readonly name: string
  readonly clientCount: number
  /** Runs the part of one client, and returns its time in milliseconds. */
  run(holder: LockHolder, context: LoadContext): Promise<number>
}

const MEDIUM = new Uint8Array(10_000)
const LARGE = new Uint8Array(100_000)
const STEADY_INTERVAL_MS = 25

export const ONE_WRITE: Load = { name: 'one write', clientCount: 1, run: (holder) => holder.write() }
const GET_AND_SET: Load = {
  name: 'get and set',
  clientCount: 1,
  run: (holder) => burst(2000, (i) => (i % 2 === 0 ? holder.read() : holder.write())),
}
const NEW_SESSIONS: Load = {
  name: 'new sessions',
  clientCount: 1,
  run: async (_, context) => median(await atOnce(200, () => openSession(context))),
}

/** These loads have many requests and few bytes, so they show a server little about its bandwidth. */
export const WARMING_LOADS: readonly Load[] = [GET_AND_SET, NEW_SESSIONS]

export const LOADS: readonly Load[] = [
  ONE_WRITE,
  { name: 'steady', clientCount: 1, run: writeSteadily },
  { name: 'refused', clientCount: 1, run: (holder) => burst(500, () => holder.time(createExisting)) },
  GET_AND_SET,
  { name: 'burst', clientCount: 1, run: (holder) => burst(200, () => holder.write(MEDIUM)) },
  NEW_SESSIONS,
  { name: 'large writers', clientCount: 32, run: (holder) => holder.write(LARGE) },
]

export function atOnce<T>(count: number, start: (index: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, index) => start(index)))
}

export function median(values: readonly number[]): number {
  return medianAndRangeOf(values)?.median ?? Number.NaN
}

export async function durationMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await work()
  return performance.now() - startMs
}

/** The time until the last reply; Infinity if one is missing. */
async function burst(count: number, request: (index: number) => Promise<number>): Promise<number> {
  const startMs = performance.now()
  return (await atOnce(count, request)).every(Number.isFinite) ? performance.now() - startMs : Number.POSITIVE_INFINITY
}

/** Writes 400 KB a second without waiting for replies, long enough for a backlog to show in the median latency. */
async function writeSteadily(holder: LockHolder, { stepMs }: LoadContext): Promise<number> {
  const count = Math.max(1000, 16 * stepMs) / STEADY_INTERVAL_MS
  return median(await atOnce(count, (index) => delay(index * STEADY_INTERVAL_MS).then(() => holder.write(MEDIUM))))
}

async function createExisting(client: RawClient): Promise<void> {
  const outcome = await client.create('/zookeeper', MEDIUM).catch((error: unknown) => error)
  if (!(outcome instanceof RawReplyError) || outcome.code !== ErrorCode.NODE_EXISTS)
    throw outcome instanceof Error ? outcome : new Error('the server created a node that exists')
}

function openSession({ port, opened }: LoadContext): Promise<number> {
  const options = { timeoutMs: SESSION_TIMEOUT_MS, connectTimeoutMs: SESSION_TIMEOUT_MS }
  return durationMs(async () => opened.push(await RawClient.connect('127.0.0.1', port, options))).catch(
    () => Number.POSITIVE_INFINITY,
  )
}
