import type { NetworkConnection } from '../../runtime/network.ts'
import type { InputBuffer } from './input-buffer.ts'

/** The reasons for which a connection's socket is paused. docs/internals/connections.md lists the code that sets and clears each. */
export const PauseReason = {
  /** The session is still being opened, and further requests have already arrived. */
  CONNECTING: 1,
  /** The output waits for the client: the socket still holds the previous buffer. */
  REPLIES_UNREAD: 2,
  /**
   * The next request is a write, and it waits because many earlier reads or multi operations of the connection are unanswered.
   */
  WRITE_WAITS: 4,
  /** The server handles no requests at all, because `requestThrottleLimit` is reached. */
  REQUEST_LIMIT: 8,
  /** The connection has requests in progress, and `globalOutstandingLimit` is exceeded. */
  OUTSTANDING_LIMIT: 16,
  /** Output is blocked by an `OutputSlot` reserved for a reply that is not ready. All earlier output has been sent. */
  SLOT_OPEN: 32,
  /** The next request is a write, and it waits for its turn because the server's `WriteBudget` is used up. */
  WRITE_BUDGET: 64,
  /** The connection waits in the queue of `RequestTimeBudget`, and further input has arrived. */
  TURN_FULL: 128,

  // An I/O thread uses `REPLIES_UNREAD`, `TURN_FULL` and the following reasons.

  /** The connection has used up its time slice, and waits for the scheduler to resume it. */
  SHARE_USED: 256,
  /** The main thread has paused the connection. */
  PAUSED_BY_MAIN: 512,
  /** Too much forwarded input is still waiting for the main thread. */
  INPUT_UNREAD: 1024,
  /** The I/O thread's memory use is high, and the memory guard has not yet allowed this connection's buffers to grow. */
  MEMORY_UNAPPROVED: 2048,
} as const
export type PauseReason = (typeof PauseReason)[keyof typeof PauseReason]
export type OutputPauseReason = typeof PauseReason.REPLIES_UNREAD | typeof PauseReason.SLOT_OPEN

/** A connection that cannot get replies is still read until at least this much is buffered, because its pings keep its session alive. */
export const READ_AHEAD_BYTES: number = 64 * 1024
/**
 * From this many buffered requests on, a slow reader gets only `READ_AHEAD_BYTES`. A fleet that pipelines small reads would otherwise
 * take megabytes for each client, and the memory guard would close connections that only need to be slowed down.
 */
export const READ_AHEAD_FRAMES: number = 1000

export type UnhandledInput = Pick<InputBuffer, 'size' | 'countFrames'>

/** While one of these reasons applies, no replies can be sent. */
const BLOCKS_OUTPUT = PauseReason.REPLIES_UNREAD | PauseReason.SLOT_OPEN
/**
 * The pause reasons during which buffered requests accumulate wait time, and may be rejected for waiting too long. `WRITE_BUDGET` is
 * excluded, because that backpressure must not cause errors.
 */
const HOLDS_REQUESTS = BLOCKS_OUTPUT | PauseReason.WRITE_WAITS | PauseReason.REQUEST_LIMIT

/**
 * The current reasons to pause a connection. They may change many times while requests are handled, so `apply` pauses or resumes
 * the socket once at the end.
 */
export class SocketPauseState {
  isPaused = false
  /** The connection waits in the queue of `RequestTimeBudget`. That alone does not pause its socket. */
  isQueued = false
  private reasons = 0

  has(reason: PauseReason): boolean {
    return (this.reasons & reason) !== 0
  }

  get blocksOutput(): boolean {
    return (this.reasons & BLOCKS_OUTPUT) !== 0
  }

  /** The server reads nothing, not even pings, for a reason other than blocked output. */
  get blocksInput(): boolean {
    return (this.reasons & ~BLOCKS_OUTPUT) !== 0
  }

  get holdsRequests(): boolean {
    return (this.reasons & HOLDS_REQUESTS) !== 0
  }

  add(reason: PauseReason): void {
    this.reasons |= reason
  }

  /** Clears a pause reason. Passing 0 does nothing. */
  remove(reason: PauseReason | 0): void {
    this.reasons &= ~reason
  }

  set(reason: PauseReason, isGiven: boolean): void {
    if (isGiven) this.add(reason)
    else this.remove(reason)
  }

  /** Replaces the reason for which the output is blocked. 0 means that it is no longer blocked. */
  setOutputReason(reason: OutputPauseReason | 0): void {
    this.reasons = (this.reasons & ~BLOCKS_OUTPUT) | reason
  }

  /** Pauses or resumes the socket. */
  apply(socket: NetworkConnection, input: UnhandledInput, frameLengthMax: number): void {
    const isPaused = this.blocksInput || (this.blocksOutput && !this.mayReadAhead(input, frameLengthMax))
    if (isPaused === this.isPaused) return
    this.isPaused = isPaused
    if (isPaused) socket.pause()
    else socket.resume()
  }

  private mayReadAhead(input: UnhandledInput, frameLengthMax: number): boolean {
    if (input.size < READ_AHEAD_BYTES) return true
    // Only pings keep a slow reader's session alive, and they may follow a large write. A wait for the server counts as activity anyway.
    if (!this.has(PauseReason.REPLIES_UNREAD)) return false
    return input.size < READ_AHEAD_BYTES + frameLengthMax && input.countFrames() < READ_AHEAD_FRAMES
  }

  /** Resumes the socket despite all pause reasons, so that a closing connection can read the end of its input. */
  release(socket: NetworkConnection): void {
    if (!this.isPaused) return
    this.isPaused = false
    socket.resume()
  }
}
