// The metrics of the reads that an I/O thread has answered since its last report.

import { ByteReader, ByteWriter, Op } from '@tskeeper/protocol/server'
import { NamespaceTraffic } from '../../telemetry/metrics/namespace-traffic.ts'
import type { ServerMetrics } from '../../telemetry/metrics/server-metrics.ts'
import { SizeRange } from '../../telemetry/metrics/summary.ts'

/** The size of a length field. Those do not count as read traffic. */
const LENGTH_BYTES = 4
const OPS = [Op.ping, Op.getData, Op.exists, Op.getChildren, Op.getChildren2]

export class ThreadReadMetrics {
  private readonly counts = new Map<number, number>(OPS.map((op) => [op, 0]))
  private readonly sizes = new SizeRange()
  private sentBytes = 0
  private traffic = new NamespaceTraffic()

  /** Counts a reply of `size` bytes to a request of type `op`. */
  add(op: number, size: number): void {
    this.counts.set(op, (this.counts.get(op) ?? 0) + 1)
    this.sentBytes += size
    this.sizes.record(size)
  }

  /** Counts the traffic of a successful read. Its path is in `view`, and its reply body starts at `bodyStart` in `out`. */
  addTraffic(op: number, view: DataView, pathStart: number, pathLength: number, out: ByteWriter, bodyStart: number): void {
    const bodyBytes = out.position - bodyStart
    const lengths = op === Op.exists ? 0 : op === Op.getData ? LENGTH_BYTES : LENGTH_BYTES * (1 + out.view.getInt32(bodyStart))
    this.traffic.record(view, pathStart, pathLength, pathLength + bodyBytes - lengths)
  }

  /** Encodes the report and resets the counts. */
  take(): Uint8Array {
    const out = new ByteWriter(256)
    for (const op of OPS) out.writeInt(this.counts.get(op) ?? 0)
    for (const op of OPS) this.counts.set(op, 0)
    out.writeNumber(this.sentBytes)
    out.writeInt(this.sizes.lastBytes)
    out.writeInt(this.sizes.minBytes)
    out.writeInt(this.sizes.maxBytes)
    this.sentBytes = 0
    this.sizes.reset()
    const namespaces = [...this.traffic.summaries.entries()].filter(([, summary]) => summary.count > 0)
    out.writeInt(namespaces.length)
    for (const [name, summary] of namespaces) {
      out.writeString(name)
      out.writeInt(summary.count)
      for (const bytes of [summary.sum, summary.min, summary.max]) out.writeNumber(bytes)
      summary.reset()
    }
    return out.toBytes()
  }
}

/** Adds a report to the metrics. */
export function addThreadReadMetrics(
  records: Uint8Array,
  start: number,
  { connections, requests, throttle }: ServerMetrics,
): void {
  const input = new ByteReader(records)
  input.position = start
  let total = 0
  for (const op of OPS) {
    const count = input.readInt()
    requests.operations.countMany(op, count)
    total += count
  }
  // An empty report has no sizes or latencies, and must not change the minimums.
  if (total === 0) return
  connections.packetsSent += total
  requests.latency.recordMany(0, total)
  requests.readLatencyMs.recordMany(0, total)
  throttle.queueTimeMs.recordMany(0, total)
  requests.responseBytes += input.readNumber()
  const last = input.readInt()
  for (const size of [input.readInt(), input.readInt(), last]) requests.responseSizes.record(size)
  for (let count = input.readInt(); count > 0; count--) {
    const summary = requests.readTraffic.summaries.get(input.readString() ?? '')
    const times = input.readInt()
    const sum = input.readNumber()
    const min = input.readNumber()
    const max = input.readNumber()
    // The values between the minimum and the maximum are recorded as their average. This affects only the percentiles.
    summary.record(min)
    if (times > 1) summary.record(max)
    if (times > 2) summary.recordMany((sum - min - max) / (times - 2), times - 2)
  }
}
