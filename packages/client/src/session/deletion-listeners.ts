// Tells the holder of an ephemeral node when its own client removes that node. A watch event does not say who deleted a node.

import { Op } from '@tskeeper/protocol'
import type { AnyRequest } from '../connection/request.ts'
import type { DeletionListener } from '../recipe-hooks.ts'
import { writeOpsOf } from './write-tracker.ts'

export class DeletionListeners {
  readonly #byServerPath = new Map<string, DeletionListener>()

  /** A path has one listener, because a node has one holder. Returns a function that removes it. */
  add(serverPath: string, listener: DeletionListener): () => void {
    this.#byServerPath.set(serverPath, listener)
    return () => void this.#byServerPath.delete(serverPath)
  }

  /** Call for each write that the session submits, before it can settle. */
  submitted(request: AnyRequest): void {
    const { op } = request.operation
    if (this.#byServerPath.size === 0 || (op !== Op.delete && op !== Op.multi)) return
    for (const writeOp of writeOpsOf(op, request.serverPath, request.body)) {
      const onOutcome = writeOp.op === Op.delete ? this.#byServerPath.get(writeOp.serverPath)?.onDelete() : undefined
      if (onOutcome === undefined) continue
      const { onSettled } = request
      request.onSettled = (error) => {
        onSettled?.(error)
        onOutcome(error)
      }
    }
  }

  /** Call before the session begins to close. */
  closing(): void {
    for (const listener of this.#byServerPath.values()) listener.onClose()
  }
}
