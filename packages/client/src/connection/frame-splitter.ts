import { FRAME_HEADER_SIZE } from '@tskeeper/protocol'

/** Receives a frame's payload in `bytes[start, end)`, which is valid only during the call. Returns false to stop splitting. */
export type FrameCallback = (bytes: Uint8Array, view: DataView, start: number, end: number) => boolean

/** A frame that may be valid, but exceeds the limit. */
export class FrameTooLongError extends RangeError {
  readonly length: number
  /** The frame's first int, which in a reply is the xid. Null if it has not arrived together with the length. */
  readonly xid: number | null

  constructor(message: string, length: number, xid: number | null) {
    super(message)
    this.length = length
    this.xid = xid
  }
}

const CARRY_SIZE_MIN = 4 * 1024

/**
 * Splits a byte stream into frames. Complete frames are passed on without copying. Only a partial frame at the end of a chunk is
 * buffered.
 */
export class FrameSplitter {
  readonly #lengthMax: number
  readonly #receive: FrameCallback
  #carry: Uint8Array = EMPTY
  #carryView: DataView = EMPTY_VIEW
  #carryLength = 0

  constructor(lengthMax: number, receive: FrameCallback) {
    this.#lengthMax = lengthMax
    this.#receive = receive
  }

  /** Processes a chunk. Throws a `RangeError` if a frame's length is invalid. */
  push(bytes: Uint8Array, view: DataView, length: number): void {
    let at = this.#carryLength === 0 ? 0 : this.#complete(bytes, length)
    if (at < 0) return
    while (length - at >= FRAME_HEADER_SIZE) {
      const start = at + FRAME_HEADER_SIZE
      const end = start + this.#checkedLength(view, at, length)
      if (end > length) break
      if (!this.#receive(bytes, view, start, end)) return
      at = end
    }
    if (at < length) this.#append(bytes, at, length)
  }

  /** Completes the buffered partial frame. Returns the offset of the next frame, or -1 if there is nothing more to do. */
  #complete(bytes: Uint8Array, length: number): number {
    let at = 0
    if (this.#carryLength < FRAME_HEADER_SIZE) {
      at = Math.min(FRAME_HEADER_SIZE - this.#carryLength, length)
      this.#append(bytes, 0, at)
      if (this.#carryLength < FRAME_HEADER_SIZE) return -1
    }
    const end = FRAME_HEADER_SIZE + this.#checkedLength(this.#carryView, 0, this.#carryLength)
    const taken = Math.min(end - this.#carryLength, length - at)
    this.#append(bytes, at, at + taken)
    if (this.#carryLength < end) return -1
    this.#carryLength = 0
    const goesOn = this.#receive(this.#carry, this.#carryView, FRAME_HEADER_SIZE, end)
    if (this.#carry.length > CARRY_SIZE_MIN) this.#release()
    return goesOn ? at + taken : -1
  }

  #append(bytes: Uint8Array, from: number, to: number): void {
    const length = this.#carryLength + (to - from)
    if (length > this.#carry.length) this.#grow(length)
    this.#carry.set(bytes.subarray(from, to), this.#carryLength)
    this.#carryLength = length
  }

  /** Grows by doubling, and not to the announced frame length, which may be bogus. */
  #grow(length: number): void {
    const carry = new Uint8Array(Math.max(length, this.#carry.length * 2, CARRY_SIZE_MIN))
    carry.set(this.#carry.subarray(0, this.#carryLength))
    this.#carry = carry
    this.#carryView = new DataView(carry.buffer)
  }

  /** Frees the buffer, so that one large frame does not hold memory for the life of the connection. */
  #release(): void {
    this.#carry = EMPTY
    this.#carryView = EMPTY_VIEW
  }

  #checkedLength(view: DataView, at: number, end: number): number {
    const length = view.getInt32(at)
    if (length >= 0 && length <= this.#lengthMax) return length
    const message = `the server sent a frame of ${length} bytes; 0 to ${this.#lengthMax} are accepted`
    if (length < 0) throw new RangeError(message)
    const start = at + FRAME_HEADER_SIZE
    throw new FrameTooLongError(message, length, start + 4 <= end ? view.getInt32(start) : null)
  }
}

const EMPTY = new Uint8Array(0)
const EMPTY_VIEW = new DataView(EMPTY.buffer)
