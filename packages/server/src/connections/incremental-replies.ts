// Replies that take too long for one turn of the event loop. Each reserves a slot in its connection's output, and is built in
// slices. Other clients are served meanwhile, and this client's later requests wait.

import { type Steps, YIELD_TO_EVENT_LOOP } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import { type ByteWriter, ErrorCode } from '@tskeeper/protocol/server'
import { type Scheduler, TaskPriority } from '../runtime/scheduler.ts'
import type { ClientConnection } from './listener/client-connection.ts'
import type { OutputSlot } from './listener/client-output.ts'
import { REPLY_HEADER_SIZE } from './listener/reply-frame.ts'

/** A part of a reply that is built in slices. */
export interface IncrementalReplyPart {
  /** The part's bytes; final once it `isComplete`. */
  readonly chunks: readonly Uint8Array[]
  /** The length so far. */
  readonly byteCount: number
  readonly isComplete: boolean
  /** The memory guard has refused memory for this part, so the part will never be completed. */
  readonly isOutOfMemory?: boolean
  /** Builds the next slice. */
  step(): void
  /** Reference counting: a reply calls `use` when it starts to wait for the part, and `leave` when it stops. */
  use(): void
  leave(): void
}

export interface DeferredReplyPart {
  readonly list: IncrementalReplyPart
  /** Called just before the reply that contains this part is sent. */
  readonly onComplete: (() => void) | null
}

/** A part, and the position in the connection's buffer at which it must be inserted. */
interface Gap extends DeferredReplyPart {
  readonly at: number
}

/** The largest value of a frame's length field. */
const FRAME_BYTES_MAX = 0x7fffffff
/** The header of a reply without the frame's length field. */
const HEADER_BYTES = REPLY_HEADER_SIZE - 4

export class IncrementalReplies {
  /** The current reply has gaps or remaining work, so the caller must call `finishLater`. */
  isDue = false
  /** Limits the current reply. Receives the size of its body so far, and returns OK or the error that replaces the reply. */
  checkSize: (bodyBytes: number) => number = checkFrameSize
  /** Called whenever the current reply gets a turn to build a slice. */
  onTurn: (() => void) | null = null
  private readonly scheduler: Scheduler
  private readonly logger: Logger
  private readonly gaps: Gap[] = []
  private work: (() => boolean) | null = null

  constructor(scheduler: Scheduler, logger: Logger) {
    this.scheduler = scheduler
    this.logger = logger
  }

  /** Inserts the list into the current reply, at the current end of `out`. */
  leaveGap(out: ByteWriter, list: IncrementalReplyPart, onComplete: (() => void) | null = null): void {
    list.use()
    this.gaps.push({ at: out.position, list, onComplete })
    this.isDue = true
  }

  /** Delays the current reply until `work`, which may send events, returns true. No later request may be in progress. */
  leaveWork(work: () => boolean): void {
    this.work = work
    this.isDue = true
  }

  /** Moves the reply at `start` out of the connection's buffer, and sends it when it is complete. `onSent` receives its size. */
  finishLater(connection: ClientConnection, out: ByteWriter, start: number, onSent: (size: number) => void): void {
    const { work, checkSize, onTurn, logger } = this
    const gaps = this.gaps.splice(0).map((gap) => ({ ...gap, at: gap.at - start }))
    this.work = null
    this.isDue = false
    this.checkSize = checkFrameSize
    this.onTurn = null
    const frame = out.bytes.slice(start, out.position)
    out.position = start
    const slot = connection.reserveSlot()
    const parts = [{ byteCount: frame.length }, ...gaps.map(({ list }) => list)]
    // Account only for the frame's memory now, and for the lists once their first slice is built. If the memory guard refuses memory during
    // a slice, only this reply fails, whereas a refusal here would close the connection.
    slot.parts = parts.slice(0, 1)
    const sizeError = (): number => checkSize(sizeOf(frame, gaps) - HEADER_BYTES)
    const step = work ?? ((): boolean => sizeError() !== ErrorCode.OK || stepLists(gaps))
    function* complete(): Steps {
      slot.parts = parts
      let isRefused = false
      for (;;) {
        if (connection.isOpen) onTurn?.()
        const isDone = !connection.isOpen || step()
        isRefused = (!connection.account() && work === null) || gaps.some(({ list }) => list.isOutOfMemory)
        if (isDone || isRefused) break
        yield YIELD_TO_EVENT_LOOP
      }
      for (const { list } of gaps) list.leave()
      if (!connection.isOpen) return
      if (isRefused) {
        connection.memory.refused(`a reply of ${sizeOf(frame, gaps)} bytes or more to ${connection.name}`)
        fillWithError(frame, ErrorCode.SYSTEM_ERROR, slot)
      } else if (work !== null) connection.replies().writeBytes(frame)
      else if (sizeError() !== ErrorCode.OK) {
        // Log the cause, because the client sees only "marshalling error", which does not mention the size.
        if (sizeError() === ErrorCode.MARSHALLING_ERROR)
          logger.warn(`A read of ${connection.name} fails because its reply is too long. Read fewer nodes with each request`)
        fillWithError(frame, sizeError(), slot)
      } else fillGaps(frame, gaps, slot.chunks)
      onSent(new DataView(frame.buffer).getInt32(0))
      slot.close()
    }
    this.scheduler.run(complete(), TaskPriority.NORMAL)
  }
}

function checkFrameSize(bodyBytes: number): number {
  return HEADER_BYTES + bodyBytes > FRAME_BYTES_MAX ? ErrorCode.MARSHALLING_ERROR : ErrorCode.OK
}

/** The size of the reply so far. */
function sizeOf(frame: Uint8Array, gaps: readonly Gap[]): number {
  return gaps.reduce((sum, { list }) => sum + list.byteCount, frame.length - 4)
}

/** Builds one slice of the first incomplete list. Returns true if all lists were complete. */
function stepLists(gaps: readonly Gap[]): boolean {
  const open = gaps.find(({ list }) => !list.isComplete)
  open?.list.step()
  return open === undefined
}

function fillWithError(frame: Uint8Array, code: number, slot: OutputSlot): void {
  const header = new DataView(frame.buffer)
  header.setInt32(0, HEADER_BYTES)
  header.setInt32(REPLY_HEADER_SIZE - 4, code)
  slot.chunks.push(frame.slice(0, REPLY_HEADER_SIZE))
  slot.parts = []
}

/** Appends the chunks of the whole reply. */
function fillGaps(frame: Uint8Array, gaps: readonly Gap[], chunks: Uint8Array[]): void {
  new DataView(frame.buffer).setInt32(0, sizeOf(frame, gaps))
  let from = 0
  for (const { at, list, onComplete } of gaps) {
    chunks.push(frame.subarray(from, at), ...list.chunks)
    from = at
    onComplete?.()
  }
  if (from < frame.length) chunks.push(frame.subarray(from))
}
