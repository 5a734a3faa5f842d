/**
 * Node data that a reader can check completely without a copy of it. The first 16 bytes decide the rest:
 *
 *     0       4        8          12      16
 *     | key   | writer | sequence | seal  | body: bytes of a fixed random pool,     |
 *     |       |        |          |       | from an offset that the seal determines |
 *
 * The seal is a hash of the three numbers and the seed of the run. So the check finds data of another run or key, and mixtures of
 * two writes. It is one comparison with the pool and generates no bytes. That saves time, because the generator shares the
 * machine with the server that it measures.
 */

import { SeededRandom } from '@tskeeper/protocol/basics'

const HEADER_BYTES = 16
const POOL_BYTES = 65536
const POOL_SEED = 1

/** The origin of the data: the key, the writer, and the number of the writer's earlier writes. */
export interface PayloadHeader {
  key: number
  writer: number
  sequence: number
}

/** Writes and checks payloads of one size and seed. */
export class PayloadMaker {
  /** Bytes of each payload: 0, or at least 16 so that the label fits. */
  readonly sizeBytes: number
  private readonly seed: number
  private readonly pool: Buffer

  constructor(sizeBytes: number, seed: number) {
    if (sizeBytes !== 0 && sizeBytes < HEADER_BYTES) {
      throw new RangeError(`a payload of ${sizeBytes} bytes cannot be checked: use 0, or ${HEADER_BYTES} and more`)
    }
    this.sizeBytes = sizeBytes
    this.seed = seed
    // The pool has a fixed seed, because the echo server and the tests must generate the same bytes in other processes.
    this.pool = Buffer.from(new SeededRandom(POOL_SEED).bytes(POOL_BYTES + sizeBytes).buffer)
  }

  /** Writes the payload at `bytes[at]`; `view` covers the same bytes. */
  write(bytes: Buffer, view: DataView, at: number, key: number, writer: number, sequence: number): void {
    if (this.sizeBytes === 0) return
    const seal = sealOf(key, writer, sequence, this.seed)
    view.setInt32(at, key)
    view.setInt32(at + 4, writer)
    view.setInt32(at + 8, sequence)
    view.setInt32(at + 12, seal)
    const from = seal & (POOL_BYTES - 1)
    this.pool.copy(bytes, at + HEADER_BYTES, from, from + this.sizeBytes - HEADER_BYTES)
  }

  /** A new payload, for requests outside the hot path. */
  make(label: PayloadHeader): Buffer {
    const bytes = Buffer.alloc(this.sizeBytes)
    this.write(bytes, new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0, label.key, label.writer, label.sequence)
    return bytes
  }

  /**
   * Returns whether `bytes[at, at + sizeBytes)` is a complete payload of this run for this key. Writes its label into `label`; an
   * empty payload has none.
   */
  check(bytes: Buffer, view: DataView, at: number, key: number, label: PayloadHeader): boolean {
    if (this.sizeBytes === 0) return true
    label.key = view.getInt32(at)
    label.writer = view.getInt32(at + 4)
    label.sequence = view.getInt32(at + 8)
    if (label.key !== key) return false
    const seal = sealOf(label.key, label.writer, label.sequence, this.seed)
    if (view.getInt32(at + 12) !== seal) return false
    const from = seal & (POOL_BYTES - 1)
    const end = from + this.sizeBytes - HEADER_BYTES
    return this.pool.compare(bytes, at + HEADER_BYTES, at + this.sizeBytes, from, end) === 0
  }
}

/** A 32-bit hash in which every input bit affects every output bit. */
function sealOf(key: number, writer: number, sequence: number, seed: number): number {
  let hash = Math.imul(key ^ seed, 0x9e3779b1)
  hash = Math.imul((hash ^ (hash >>> 15)) + writer, 0x85ebca77)
  hash = Math.imul((hash ^ (hash >>> 13)) + sequence, 0xc2b2ae3d)
  return hash ^ (hash >>> 16)
}
