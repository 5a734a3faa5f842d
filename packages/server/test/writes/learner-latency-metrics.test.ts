import { ByteWriter, Op, txnTimeMs } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../tests/support/manual-runtime.ts'
import { ServerMetrics } from '../../src/telemetry/metrics/server-metrics.ts'
import type { Summary } from '../../src/telemetry/metrics/summary.ts'
import { LearnerLatencyMetrics } from '../../src/writes/learner-latency-metrics.ts'
import { ReceivedBatch } from '../../src/writes/received-batch.ts'

interface Bench {
  readonly clock: ManualClock
  readonly metrics: ServerMetrics
  readonly times: LearnerLatencyMetrics
  /** A batch of transactions with these ages. */
  batch(...agesMs: readonly number[]): ReceivedBatch
  /** Commits the whole batch. The first transactions answer local clients, whose requests arrived at these times. */
  apply(batch: ReceivedBatch, ...arrivedMs: readonly number[]): void
}

function bench(isLive = true): Bench {
  const clock = new ManualClock()
  const metrics = new ServerMetrics()
  const times = new LearnerLatencyMetrics(metrics, clock)
  if (isLive) times.begin()
  return {
    clock,
    metrics,
    times,
    batch(...agesMs) {
      const batch = new ReceivedBatch()
      for (const [index, ageMs] of agesMs.entries()) batch.add(index + 1, header(index + 1, clock.wallMs - ageMs), 0, HEADER_SIZE)
      return batch
    },
    apply(batch, ...arrivedMs) {
      times.commitMs()
      for (const [index, start] of batch.starts.entries()) times.applied(batch.entries.view, start, arrivedMs[index] ?? null)
    },
  }
}

const HEADER_SIZE = 32

function header(zxid: number, createdMs: number): Uint8Array {
  const out = new ByteWriter(HEADER_SIZE)
  out.writeLong(7n)
  out.writeInt(1)
  out.writeNumber(zxid)
  out.writeNumber(createdMs)
  out.writeInt(Op.setData)
  return out.toBytes()
}

function shown({ count, sum, minimum, max }: Summary): { count: number; sum: number; min: number; max: number } {
  return { count, sum, min: minimum, max }
}

test('the ages at proposal, acknowledgement and commit are computed from the timestamp of the leader', () => {
  const { clock, metrics, times, ...scene } = bench()
  const { proposalLatencyMs, proposalAckCreationLatencyMs, commitPropagationLatencyMs } = metrics.quorum
  const batch = scene.batch(4, 4, 1)
  times.proposed(batch)
  clock.advance(10)
  const createdMs = batch.starts.map((start) => txnTimeMs(batch.entries.view, start))
  times.acknowledged(createdMs, 1, 3)
  clock.advance(5)
  scene.apply(batch)
  times.chunkDone()
  expect(shown(proposalLatencyMs)).toEqual({ count: 3, sum: 9, min: 1, max: 4 })
  expect(shown(proposalAckCreationLatencyMs)).toEqual({ count: 2, sum: 25, min: 11, max: 14 })
  expect(shown(commitPropagationLatencyMs)).toEqual({ count: 3, sum: 54, min: 16, max: 19 })
})

test('a transaction with a timestamp in the future has no age', () => {
  const { metrics, times, ...scene } = bench()
  times.proposed(scene.batch(-3, 2))
  expect(shown(metrics.quorum.proposalLatencyMs)).toEqual({ count: 1, sum: 2, min: 2, max: 2 })
})

test('transactions from the synchronisation are not measured', () => {
  const { metrics, times, ...scene } = bench(false)
  const batch = scene.batch(86_400_000)
  times.proposed(batch)
  scene.apply(batch)
  times.chunkDone()
  const { proposalLatencyMs, commitPropagationLatencyMs, commitProcessTimeMs } = metrics.quorum
  expect([proposalLatencyMs.count, commitPropagationLatencyMs.count, commitProcessTimeMs.count]).toEqual([0, 0, 0])
})

test('commits of one chunk share their duration, and those of local clients are recorded separately', () => {
  const { clock, metrics, times, ...scene } = bench()
  clock.advance(100)
  scene.apply(scene.batch(0, 0, 0), 93, 93)
  clock.advance(2)
  times.informed()
  clock.advance(1)
  times.informed()
  times.chunkDone()
  times.chunkDone()
  const { quorum } = metrics
  expect(shown(quorum.commitProcessTimeMs)).toEqual({ count: 1, sum: 3, min: 3, max: 3 })
  expect(shown(quorum.localWriteCommittedTimeMs)).toEqual({ count: 2, sum: 6, min: 3, max: 3 })
  expect(shown(quorum.serverWriteCommittedTimeMs)).toEqual({ count: 1, sum: 3, min: 3, max: 3 })
  expect(shown(quorum.writeCommitStageTimeMs)).toEqual({ count: 2, sum: 14, min: 7, max: 7 })
  expect(shown(quorum.observerMasterCommitTimeMs)).toEqual({ count: 1, sum: 2, min: 2, max: 2 })
})
