// Keeps the slowest requests until the exporter takes them. This must stay cheap on an overloaded server where every request is
// slow, so callers check `wants`, a single comparison, before they build a `SlowRequest`.

import { copyStringUnshared } from '@tskeeper/history/truncate-text'
import { hexText } from '@tskeeper/protocol/basics'
import { ErrorCode, errorName, opName, standsFor } from '@tskeeper/protocol/server'
import type { TracingSettings } from '../../config/tracing-settings.ts'
import type { Clock } from '../../runtime/runtime.ts'
import type { Trace, TraceAttributes } from './trace.ts'

/**
 * When the list is full, a request replaces the fastest one only if it took this many times as long. Otherwise a growing queue,
 * in which each request is slightly slower than the last, would cause a trace for every request.
 */
const REPLACE_FACTOR = 2
/** Paths in traces are truncated to this many characters. */
const PATH_LENGTH_MAX = 256

/** The stages of a request: see docs/operating/tracing.md. */
type StageName = 'queue' | 'earlier writes' | 'read' | 'leader' | 'log' | 'quorum' | 'apply'

/** A stage and when it ended, in monotonic milliseconds. */
export type RequestStageEnd = readonly [name: StageName, endMs: number]

/** A slow request to trace. It omits the session id, from which the session's password can be computed. */
export interface SlowRequest {
  readonly op: number
  readonly xid: number
  /** Monotonic milliseconds. */
  readonly arrivedMs: number
  readonly stages: readonly RequestStageEnd[]
  /** Null for writes that no client of this server has sent. */
  readonly client: { readonly remoteAddress: string; readonly remotePort: number } | null
  readonly path: string | null
  /** Null for reads and syncs. */
  readonly transaction: { readonly zxid: number; readonly sizeBytes: number; readonly code: number } | null
}

export class SlowRequestCollector {
  /** Set while the traces cannot be exported. */
  problem: string | null = null
  readonly clock: Clock
  /** Returns the server's current role. */
  role: () => string | null = () => null
  private readonly settings: TracingSettings
  /** Slowest first. */
  private retained: Trace[] = []
  private wantedFromMs: number

  constructor(settings: TracingSettings, clock: Clock) {
    this.settings = settings
    this.clock = clock
    this.wantedFromMs = settings.thresholdMs
  }

  wants(durationMs: number): boolean {
    return durationMs > this.wantedFromMs
  }

  /** Adds a request that `wants` has accepted. */
  add(request: SlowRequest): void {
    const { retained } = this
    const { maxPerSecond } = this.settings
    const trace = this.traceOf(request)
    retained.splice(retained.findLastIndex(({ durationMs }) => durationMs >= trace.durationMs) + 1, 0, trace)
    if (retained.length > maxPerSecond) retained.pop()
    const last = retained[maxPerSecond - 1]
    if (last !== undefined) this.wantedFromMs = last.durationMs * REPLACE_FACTOR
  }

  take(): readonly Trace[] {
    const { retained } = this
    this.retained = []
    this.wantedFromMs = this.settings.thresholdMs
    return retained
  }

  private traceOf(request: SlowRequest): Trace {
    const { op, arrivedMs } = request
    let atMs = arrivedMs
    const stages = request.stages.map(([name, endMs]) => {
      // The packets of a chunk share one clock reading, so a stage can appear to end just before it began.
      const durationMs = Math.max(0, endMs - atMs)
      atMs += durationMs
      return { name, durationMs }
    })
    const startMs = this.clock.nowMs() - (this.clock.monotonicMs() - arrivedMs)
    return {
      operation: opName(standsFor(op)),
      startMs,
      durationMs: atMs - arrivedMs,
      stages,
      attributes: this.attributesOf(request),
    }
  }

  private attributesOf({ xid, client, path, transaction }: SlowRequest): TraceAttributes {
    const { pathDepth } = this.settings
    const attributes: Record<string, string | number> = { 'tskeeper.xid': xid }
    const role = this.role()
    if (role !== null) attributes['tskeeper.role'] = role
    if (client !== null) {
      attributes['client.address'] = client.remoteAddress
      attributes['client.port'] = client.remotePort
    }
    if (path !== null && pathDepth > 0) attributes['tskeeper.path'] = beginningOf(path, pathDepth)
    if (transaction !== null) {
      attributes['tskeeper.zxid'] = hexText(transaction.zxid)
      attributes['tskeeper.transaction.size'] = transaction.sizeBytes
      if (transaction.code !== ErrorCode.OK) attributes['tskeeper.error'] = errorName(transaction.code)
    }
    return attributes
  }
}

function beginningOf(path: string, depth: number): string {
  const names = path.slice(0, PATH_LENGTH_MAX).split('/', depth + 1)
  // Truncation can split a surrogate pair, and a collector might then reject the whole batch. `copyStringUnshared` repairs such a pair.
  return copyStringUnshared(names.join('/'))
}
