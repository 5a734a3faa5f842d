// Keeps a read that a retry policy repeats ahead of the session's later writes, which it must never see.
//
// If the read pauses between two attempts when such a write is submitted, its next attempt goes first. If that attempt fails, too, the read
// may only be repeated once the write has failed without effect, as one does that was never sent.

import type { ZooKeeperError } from '../errors.ts'
import type { DeferredCalls } from './deferred-calls.ts'
import { dependenciesOf, effectsOf, type RequestTarget } from './read-dependencies.ts'
import type { AnyRequest } from './request.ts'

export interface RetriedRead {
  /** The later writes that could change the result, and that are pending or may have been applied. */
  laterWriteCount: number
  /** Set during a pause. Ends it, and submits the next attempt before it returns. */
  endPause: (() => void) | null
  /** The calls that precede the session's next request. Their writes must be submitted before the count decides on an attempt. */
  readonly deferred: DeferredCalls
  /** Call when the read has settled. */
  stop(): void
}

export class RetriedReads {
  readonly #byKey = new Map<string, Set<RetriedRead>>()
  readonly #deferred: DeferredCalls

  constructor(deferred: DeferredCalls) {
    this.#deferred = deferred
  }

  add(target: RequestTarget): RetriedRead {
    // Deferred calls come before this read, so their writes must not count.
    this.#deferred.drain()
    const keys = dependenciesOf(target)
    const read: RetriedRead = {
      laterWriteCount: 0,
      endPause: null,
      deferred: this.#deferred,
      stop: () => this.#remove(read, keys),
    }
    for (const key of keys) this.#byKey.set(key, (this.#byKey.get(key) ?? new Set<RetriedRead>()).add(read))
    return read
  }

  /** Call for each write that the session submits, before it is sent, queued or settled. */
  submitted(write: AnyRequest): void {
    if (this.#byKey.size === 0) return
    const reads = new Set(effectsOf(write).flatMap((key) => [...(this.#byKey.get(key) ?? [])]))
    if (reads.size === 0) return
    for (const read of reads) {
      if (read.laterWriteCount === 0) read.endPause?.()
      read.laterWriteCount++
    }
    const { onSettled } = write
    write.onSettled = (error) => {
      onSettled?.(error)
      if (error !== null && hadNoEffect(error)) for (const read of reads) read.laterWriteCount--
    }
  }

  #remove(read: RetriedRead, keys: readonly string[]): void {
    for (const key of keys) {
      const reads = this.#byKey.get(key)
      if (reads?.delete(read) === true && reads.size === 0) this.#byKey.delete(key)
    }
  }
}

function hadNoEffect({ code, isRetryable, mayHaveBeenApplied }: ZooKeeperError): boolean {
  return (isRetryable || code === 'ABORTED') && !mayHaveBeenApplied
}
