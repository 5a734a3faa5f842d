// Makes reads linearizable. A fence is a request that the server answers only after a quorum has confirmed that its state is current.
// Servers answer the requests of a connection in order, so a read behind the fence sees every write that was acknowledged before the fence
// was sent.
//
// The fence is a `sync` if the server confirms syncs with a quorum, and otherwise a write without effect. The first linearizable read of a
// connection waits until the server has said which of the two it needs.

import type { Connection } from '../connection/connection.ts'
import { type AnyRequest, internalRequest, RequestStatus } from '../connection/request.ts'
import { ZooKeeperError } from '../errors.ts'
import type { Operation } from '../operations/operation.ts'
import { noOpWriteOperation, syncFenceOperation } from '../operations/session-operations.ts'

/** Sends a fence request before the linearizable reads of one connection. */
export class ReadFence {
  readonly #connection: Connection
  readonly #onProbed: () => void
  /** The fence that this server needs: a sync or a no-op write. Null until the server has answered the probe. */
  #operation: Operation<undefined, unknown> | null = null
  #isProbing = false
  /** The reads that depend on the last fence. */
  #reads: AnyRequest[] = []
  /**
   * The connection's `sentCount` when the last fence was written. As long as `sentCount` still has this value, that fence has not
   * left the output buffer.
   */
  #sentCount = -1

  /** `onProbed` is called when the requests that `admit` has held back can be sent. */
  constructor(connection: Connection, onProbed: () => void) {
    this.#connection = connection
    this.#onProbed = onProbed
  }

  get isProbing(): boolean {
    return this.#isProbing
  }

  /**
   * Returns whether the request may be sent now, and first writes a fence if it needs one. While a read waits for the probe, all
   * later requests wait, too, to preserve the order of calls.
   */
  admit(request: AnyRequest): boolean {
    if (this.#isProbing) return false
    if (!request.isLinearizable) return true
    if (this.#operation === null) {
      this.#probe()
      return false
    }
    // A fence sent before this call began may miss newer writes. Only a fence that is still in the output buffer can be shared.
    if (this.#sentCount !== this.#connection.sentCount) this.#writeFence(this.#operation)
    this.#reads.push(request)
    return true
  }

  #probe(): void {
    this.#isProbing = true
    const onReply = (isConfirmed: boolean): void => {
      this.#isProbing = false
      this.#operation = isConfirmed ? syncFenceOperation : noOpWriteOperation
      this.#onProbed()
    }
    // If the probe fails, fall back to the no-op write, which works as a fence on every server.
    this.#connection.send(internalRequest(syncFenceOperation, undefined, onReply, () => onReply(false)))
  }

  #writeFence(operation: Operation<undefined, unknown>): void {
    const reads: AnyRequest[] = []
    this.#reads = reads
    this.#sentCount = this.#connection.sentCount
    const passed = (): void => {
      reads.length = 0
    }
    // If the fence fails, so do its reads. The connection then ignores their replies and does not register their watches.
    const failed = (error: ZooKeeperError): void => {
      for (const read of reads.splice(0)) if (read.status === RequestStatus.written) read.fail(unconfirmed(read, error))
    }
    this.#connection.send(internalRequest(operation, undefined, passed, failed))
  }
}

function unconfirmed(read: AnyRequest, cause: ZooKeeperError): ZooKeeperError {
  const message = `${read.subject}: no quorum has confirmed the linearizable read: ${cause.message}`
  return new ZooKeeperError(cause.code, message, { path: read.path, wireCode: cause.wireCode, cause })
}
