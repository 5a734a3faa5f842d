import { ByteWriter } from '@tskeeper/protocol'

/** The initial capacity. It is small because most clients may be idle, and doubles on demand. */
const CAPACITY = 512
/** A buffer that grew beyond this is not kept for the next requests. */
const RETAINED_CAPACITY_MAX = 1024 * 1024

/** Short copies share a slab, because an array of its own costs more than the rest of a request. */
const SLAB_BYTES = 8 * 1024
const SHORT_BYTES_MAX = 256
let slab = new Uint8Array(0)
let slabUsed = 0

/** Where an output buffer's bytes go. */
export interface OutputSink {
  /** See `TransportConnection.write`. */
  write(bytes: Uint8Array, length: number): boolean
}

/**
 * Collects the frames of one event loop turn and writes them together. While the sink holds one array, new frames go to a second
 * one.
 */
export class OutputBuffer {
  /** Frames are appended here; a reference to it is stale after `flush`. */
  writer: ByteWriter = new ByteWriter(CAPACITY)
  #spare: ByteWriter | null = null
  /** Whether the sink holds the bytes of the last write. */
  #isSinkBusy = false

  /** Writes the collected frames. Returns false if there are none, or if the sink is busy until `drained` is called. */
  flush(sink: OutputSink): boolean {
    const { writer } = this
    if (this.#isSinkBusy || writer.position === 0) return false
    const isDone = sink.write(writer.bytes, writer.position)
    if (isDone) {
      this.writer = recycled(writer)
      return true
    }
    this.#isSinkBusy = true
    this.writer = this.#spare ?? new ByteWriter(CAPACITY)
    this.#spare = writer
    return true
  }

  /** A copy of the bytes from `start` to the end of the last frame, which outlasts `flush`. */
  copyFrom(start: number): Uint8Array {
    const { bytes, position } = this.writer
    const length = position - start
    if (length > SHORT_BYTES_MAX) return bytes.slice(start, position)
    if (slabUsed + length > slab.length) [slab, slabUsed] = [new Uint8Array(SLAB_BYTES), 0]
    const copy = slab.subarray(slabUsed, (slabUsed += length))
    for (let index = 0; index < length; index++) copy[index] = bytes[start + index] as number
    return copy
  }

  /** Called when the sink has released the array of the last write. */
  drained(): void {
    this.#isSinkBusy = false
    if (this.#spare !== null) this.#spare = recycled(this.#spare)
  }
}

function recycled(writer: ByteWriter): ByteWriter {
  if (writer.bytes.length > RETAINED_CAPACITY_MAX) return new ByteWriter(CAPACITY)
  writer.reset()
  return writer
}
