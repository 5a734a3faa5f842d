// Samples the paths of requests for `top`. The first 256 requests are all taken, and later ones with growing gaps, so a
// million requests give about 2,400 samples. The gaps are random, because clients repeat their requests in cycles.

import { OP_INFO } from '@tskeeper/protocol/opcode-table'
import { type ByteReader, isWriteOp, Op, standsFor } from '@tskeeper/protocol/server'

/** Longer paths are truncated to their deepest ancestor that fits. This bounds a report's size, and the cost of its access checks. */
export const SAMPLED_PATH_BYTES_MAX = 512
/** The average number of requests between two samples grows by one each time this many requests have arrived. */
const REQUESTS_PER_GAP = 256
/** An op of a multi begins with int type, boolean done and int error. */
const OP_HEADER_BYTES = 9
/** The most leading `check` ops to skip when looking for a multi's path. They are only its preconditions. */
const CHECKS_MAX = 16

/** Used instead of `utf8Read`, whose concatenated strings are several times slower as map keys. */
const decoder = new TextDecoder()

/** A request whose frame begins at `frameStart` and ends with `record`. It may be malformed. */
interface SampledRequest {
  readonly op: number
  readonly frameStart: number
  readonly record: ByteReader
}

/** Receives a sample and the numbers of requests that it stands for. The path is not validated. */
export type PathSampleSink = (path: string, reads: number, writes: number) => void

export class PathSampler {
  private readonly sink: PathSampleSink
  private seenCount = 0
  private gap = 1
  private untilSample = 1
  private random = 1

  constructor(sink: PathSampleSink) {
    this.sink = sink
  }

  count(request: SampledRequest): void {
    if (--this.untilSample === 0) this.sample(request)
  }

  private sample(request: SampledRequest): void {
    const { gap } = this
    this.seenCount += gap
    this.random = (Math.imul(this.random, 1_664_525) + 1_013_904_223) | 0
    this.gap = 1 + ((this.random >>> 8) % (1 + 2 * Math.floor(this.seenCount / REQUESTS_PER_GAP)))
    this.untilSample = this.gap
    const path = pathOf(request)
    if (path === null) return
    if (isWriteOp(standsFor(request.op))) this.sink(path, 0, gap)
    else this.sink(path, gap, 0)
  }
}

/** A multi counts for the path of its first operation. Returns null for a request without a path. */
function pathOf({ op, frameStart, record: { bytes, view, end } }: SampledRequest): string | null {
  const intAt = (at: number): number => (at + 4 <= end ? view.getInt32(at) : -1)
  let at = frameStart + 8
  if (op === Op.multi || op === Op.multiRead) {
    for (let left = CHECKS_MAX; left > 0 && intAt(at) === Op.check; left--) {
      const next = at + OP_HEADER_BYTES + 4 + Math.max(intAt(at + OP_HEADER_BYTES), 0) + 4
      if (intAt(next) < 0) break
      at = next
    }
    at += OP_HEADER_BYTES
  } else if (OP_INFO.get(op)?.request !== 'path' && standsFor(op) === op) return null
  const length = intAt(at)
  if (length < 0 || at + 4 + length > end) return null
  const path = decoder.decode(bytes.subarray(at + 4, at + 4 + Math.min(length, SAMPLED_PATH_BYTES_MAX)))
  return length > SAMPLED_PATH_BYTES_MAX ? path.slice(0, Math.max(path.lastIndexOf('/'), 1)) : path
}
