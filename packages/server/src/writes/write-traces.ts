// Describes slow writes and syncs, mostly from the times that the pipelines take for their metrics. The stages of a write:
//
//   standalone   queue | log          | apply
//   leader       queue | log | quorum | apply     without `log` if a quorum was quicker than the leader's own disk
//   learner      queue | leader | quorum | apply

import { txnErrorCodeOf, txnPathOf } from '@tskeeper/storage/log/transaction-fields'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestStageEnd, SlowRequest, SlowRequestCollector } from '../telemetry/tracing/slow-requests.ts'
import type { ReceivedBatch } from './received-batch.ts'
import type { WriteBatch } from './write-batch.ts'
import type { ReplyContext } from './write-replies.ts'

/** A request that a learner has sent to its leader. */
export interface RequestSentToLeader extends ReplyContext {
  readonly connection: ClientConnection
  /** The monotonic time at which the request was forwarded; 0 unless requests are traced. */
  readonly sentMs: number
}

/** Sets `syncedMs` in the batches up to `zxid`, which the leader's own log has synced. */
export function recordSyncTime(proposed: readonly WriteBatch[], zxid: number, nowMs: number): void {
  // Iterates backwards, because synced batches pile up at the front while the followers are slow.
  for (let i = proposed.length - 1; i >= 0; i--) {
    const batch = proposed[i] as WriteBatch
    if (batch.syncedMs >= 0) return
    if (batch.lastZxid <= zxid) batch.syncedMs = nowMs
  }
}

/** Traces the slow writes of an applied batch. `awaited` names the stage in which the batch waited for its commit. */
export function traceBatch(
  slow: SlowRequestCollector,
  batch: WriteBatch,
  awaited: 'log' | 'quorum',
  committedMs: number,
  doneMs: number,
): void {
  for (let i = 0; i < batch.count; i++) {
    if (!slow.wants(doneMs - (batch.arrivedMs[i] as number))) continue
    const stages: RequestStageEnd[] = [['queue', batch.startedMs]]
    if (batch.syncedMs >= 0) stages.push(['log', batch.syncedMs])
    stages.push([awaited, committedMs], ['apply', doneMs])
    const client = batch.connections[i]?.socket ?? null
    const request = { op: batch.ops[i] as number, xid: batch.xids[i] as number, arrivedMs: batch.arrivedMs[i] as number }
    slow.add({ ...request, stages, client, ...infoOf(batch, i, batch.firstZxid + i) })
  }
}

/** Traces a forwarded write if it was slow. Its transaction is at `index` in the batch. */
export function traceForwardedWrite(
  slow: SlowRequestCollector,
  request: RequestSentToLeader,
  batch: ReceivedBatch,
  index: number,
  committedMs: number,
): void {
  const { op, xid, arrivedMs, sentMs, connection } = request
  const doneMs = slow.clock.monotonicMs()
  if (!slow.wants(doneMs - arrivedMs)) return
  const stages: RequestStageEnd[] = [
    ['queue', sentMs],
    ['leader', batch.receivedMs],
    ['quorum', committedMs],
    ['apply', doneMs],
  ]
  slow.add({ op, xid, arrivedMs, stages, client: connection.socket, ...infoOf(batch, index, batch.zxids[index] as number) })
}

/** Traces a forwarded sync if it was slow. */
export function traceSync(
  slow: SlowRequestCollector,
  { op, xid, arrivedMs, sentMs, connection }: RequestSentToLeader,
  nowMs: number,
): void {
  if (!slow.wants(nowMs - arrivedMs)) return
  const stages: RequestStageEnd[] = [
    ['queue', sentMs],
    ['leader', nowMs],
  ]
  slow.add({ op, xid, arrivedMs, stages, client: connection.socket, path: null, transaction: null })
}

function infoOf(batch: WriteBatch | ReceivedBatch, index: number, zxid: number): Pick<SlowRequest, 'path' | 'transaction'> {
  const start = batch.starts[index] as number
  const sizeBytes = (batch.ends[index] as number) - start
  return { path: txnPathOf(batch.entries, start), transaction: { zxid, sizeBytes, code: txnErrorCodeOf(batch.entries, start) } }
}
