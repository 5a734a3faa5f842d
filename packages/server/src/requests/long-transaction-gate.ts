// Isolates a long transaction while it is applied in steps. Only pings and plain reads of nodes that it does not touch are
// answered meanwhile. Writes are accepted and queued. Any other request blocks its connection until the transaction is complete.

import { type ByteArea, type Database, type LongTransaction, Ring, type Steps } from '@tskeeper/core'
import { isWriteOp, Op } from '@tskeeper/protocol/server'
import { type ClientConnection, ConnectionState } from '../connections/listener/client-connection.ts'
import type { OutputSlot } from '../connections/listener/client-output.ts'
import { HEADER_BYTES } from '../connections/listener/request-cursor.ts'
import { type Scheduler, type Task, TaskPriority } from '../runtime/scheduler.ts'

const RELEASED_PER_STEP = 64

export class LongTransactionGate {
  private readonly database: Database
  private readonly scheduler: Scheduler
  private readonly waiting = new Ring<OutputSlot>()
  private task: Task | null = null

  constructor(database: Database, scheduler: Scheduler) {
    this.database = database
    this.scheduler = scheduler
  }

  get isClosed(): boolean {
    return this.database.unfinished !== null
  }

  /** Returns true if the request in the frame at `start` must wait. The connection is then blocked until the gate opens. */
  blockIfConflicting(connection: ClientConnection, frames: ByteArea, start: number, length: number): boolean {
    const { unfinished } = this.database
    if (unfinished === null || this.mayPass(unfinished, connection, frames, start, length)) return false
    return this.holdsAll(connection)
  }

  /** Like `blockIfConflicting`, but blocks the connection whatever its next request is. */
  holdsAll(connection: ClientConnection): boolean {
    if (this.isClosed) this.waiting.push(connection.reserveSlot())
    return this.isClosed
  }

  private mayPass(
    transaction: LongTransaction,
    connection: ClientConnection,
    frames: ByteArea,
    start: number,
    length: number,
  ): boolean {
    if (connection.state === ConnectionState.FRESH || length < HEADER_BYTES || transaction.hasNotified(connection)) return false
    const op = frames.view.getInt32(start + 4)
    if (op === Op.ping || isWriteOp(op)) return true
    if (!isPlainRead(op) || length < HEADER_BYTES + 4) return false
    const pathLength = frames.view.getInt32(start + HEADER_BYTES)
    const pathStart = start + HEADER_BYTES + 4
    const restLength = start + length - pathStart - pathLength
    // More than a watch flag after the path makes an `exists` the read of a whole queue.
    if (op === Op.exists && restLength > 1) return false
    return pathLength >= 0 && restLength >= 0 && !transaction.touches(frames, pathStart, pathLength)
  }

  /**
   * Resumes the waiting connections if the transaction has ended. The first ones resume now, before another transaction can close the gate.
   */
  open(): void {
    if (this.waiting.size === 0 || this.isClosed || this.task?.isActive) return
    this.task = this.scheduler.run(this.releaseRest(), TaskPriority.HIGH)
    this.releaseSome()
  }

  private *releaseRest(): Steps {
    while (this.waiting.size > 0 && !this.isClosed) {
      this.releaseSome()
      yield
    }
  }

  private releaseSome(): void {
    for (let left = RELEASED_PER_STEP; left > 0; left--) this.waiting.shift()?.close()
  }
}

/** Whether the operation reads a single node, whose path begins its record. */
function isPlainRead(op: number): boolean {
  return op === Op.getData || op === Op.exists || op === Op.getChildren || op === Op.getChildren2 || op === Op.getACL
}
