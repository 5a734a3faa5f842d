// Keeps a watch event from overtaking a reply that arrived just before it.
//
// An event reaches its callback in one microtask, but a result takes one for each async function between the request and the
// caller. A program that caches the result and drops it on the event would otherwise keep the old value. So such an event waits
// for some microtasks, and all later frames wait behind it. A turn of the event loop for each event would slow down a pipeline.
// An event that no callback of the program gets does not wait: each free lock causes one.

import { Ring } from '@tskeeper/protocol/basics'
import { runInMicrotask } from '../runtime/microtask.ts'

/** How many microtasks an event waits behind a reply. The client needs about 10; the rest covers the application's awaits. */
const WAIT_MICROTASKS = 32

const STORE_BYTES = 4 * 1024

type Receive = (bytes: Uint8Array, view: DataView, start: number, end: number) => void
type ReachesProgram = (bytes: Uint8Array, view: DataView, start: number, end: number) => boolean

interface HeldFrame {
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly start: number
  readonly end: number
  readonly isEvent: boolean
}

export class ReplyEventSequencer {
  readonly #receive: Receive
  readonly #reachesProgram: ReachesProgram
  /** The delayed watch event and the frames behind it, or null if no event is delayed. */
  #held: Ring<HeldFrame> | null = null
  /** Whether a reply was just handled, so that its result may not have reached the awaiting caller yet. */
  #hasReplied = false
  /** Held frames share this buffer, because an allocation for each costs more than handling the frame. */
  #store = new Uint8Array(0)
  #storeView = new DataView(this.#store.buffer)
  #storeEnd = 0

  /** `receive` gets the held frames in their order. `reachesProgram` judges an event when all frames before it have been received. */
  constructor(receive: Receive, reachesProgram: ReachesProgram) {
    this.#reachesProgram = reachesProgram
    this.#receive = receive
  }

  /** Called before each chunk of input. The microtasks of earlier chunks have run. */
  beginChunk(): void {
    this.#hasReplied = false
  }

  /** Returns whether the frame may be handled now. Otherwise it keeps a copy. */
  admit(bytes: Uint8Array, view: DataView, start: number, end: number, isEvent: boolean): boolean {
    if (this.#held === null) {
      if (this.#passes(bytes, view, start, end, isEvent)) return true
      this.#held = new Ring()
      this.#wait(WAIT_MICROTASKS)
    }
    this.#held.push(this.#copy(bytes.subarray(start, end), isEvent))
    return false
  }

  /** Passes on all held frames now, because the connection ends. */
  flush(): void {
    for (let frame = this.#held?.shift(); frame; frame = this.#held?.shift())
      this.#receive(frame.bytes, frame.view, frame.start, frame.end)
  }

  #copy(frame: Uint8Array, isEvent: boolean): HeldFrame {
    if (frame.length > STORE_BYTES) {
      const bytes = new Uint8Array(frame)
      return { bytes, view: new DataView(bytes.buffer), start: 0, end: bytes.length, isEvent }
    }
    if (this.#storeEnd + frame.length > this.#store.length) {
      this.#store = new Uint8Array(STORE_BYTES)
      this.#storeView = new DataView(this.#store.buffer)
      this.#storeEnd = 0
    }
    const start = this.#storeEnd
    this.#store.set(frame, start)
    this.#storeEnd += frame.length
    return { bytes: this.#store, view: this.#storeView, start, end: this.#storeEnd, isEvent }
  }

  #passes(bytes: Uint8Array, view: DataView, start: number, end: number, isEvent: boolean): boolean {
    if (isEvent) return !this.#hasReplied || !this.#reachesProgram(bytes, view, start, end)
    this.#hasReplied = true
    return true
  }

  #wait(count: number): void {
    let left = count
    const step = (): void => (--left > 0 ? runInMicrotask(step) : this.#release())
    runInMicrotask(step)
  }

  #release(): void {
    this.#hasReplied = false
    for (let frame = this.#held?.peek(); frame; frame = this.#held?.peek()) {
      if (!this.#passes(frame.bytes, frame.view, frame.start, frame.end, frame.isEvent)) return this.#wait(WAIT_MICROTASKS)
      this.#held?.shift()
      this.#receive(frame.bytes, frame.view, frame.start, frame.end)
    }
    this.#held = null
  }
}
