import type { NetworkConnection } from './network.ts'

/**
 * Sends the same few bytes to many connections at once: an event that thousands of clients wait for. Who has a better way than one write after
 * the other has one of these.
 */
export interface FanOut {
  /** From so many connections on it is worth its while. */
  readonly audienceMin: number
  /** How many it takes in one turn of the event loop. */
  readonly countMax: number
  /** More bytes than these are not for it. */
  readonly lengthMax: number
  /**
   * Offers `bytes[0, length)` to connections that have taken everything before, and returns how many bytes each has taken, in their order:
   * all, some, or none. What is missing is for the caller to write. The array is valid until the next call.
   */
  offer(connections: readonly NetworkConnection[], bytes: Uint8Array, length: number): Int32Array
}
