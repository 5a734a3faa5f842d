// Tells the holder of an ephemeral node when its own client removes that node, or finds it missing. A watch event does not say who deleted
// a node, and a new node may have no watch yet.

import { Op } from '@tskeeper/protocol'
import type { AnyRequest } from '../connection/request.ts'
import { TransactionError, type ZooKeeperError } from '../errors.ts'
import type { DeletionListener } from '../recipe-hooks.ts'
import { writeOpsOf } from './write-tracker.ts'

export class DeletionListeners {
  /** Removal also empties the slot, because the map's old tables keep their values alive until the next full garbage collection. */
  readonly #byServerPath = new Map<string, { listener: DeletionListener | null }>()

  /** A path has one listener, because a node has one holder. Returns a function that removes it. */
  add(serverPath: string, listener: DeletionListener): () => void {
    const slot: { listener: DeletionListener | null } = { listener }
    this.#byServerPath.set(serverPath, slot)
    return () => {
      slot.listener = null
      this.#byServerPath.delete(serverPath)
    }
  }

  /** Call for each request that the session submits, before it can settle. */
  submitted(request: AnyRequest): void {
    const { op } = request.operation
    if ((op !== Op.delete && op !== Op.multi) || this.#byServerPath.size === 0) return
    const parts = writeOpsOf(op, request.serverPath, request.body)
    for (const part of parts) {
      const listener = this.#byServerPath.get(part.serverPath)?.listener
      if (!listener) continue
      const onOutcome = part.op === Op.delete ? listener.onDelete() : null
      const { onSettled } = request
      request.onSettled = (error) => {
        onSettled?.(error)
        onOutcome?.(error)
        if (error !== null && showsMissing(error, parts, part.serverPath)) listener.onMissing?.()
      }
    }
  }

  /** Call before the session begins to close. */
  closing(): void {
    for (const { listener } of this.#byServerPath.values()) listener?.onClose()
  }
}

/** Only the first part with this path counts. A later one may have missed the node because the same transaction had deleted it. */
function showsMissing(error: ZooKeeperError, parts: readonly { readonly serverPath: string }[], serverPath: string): boolean {
  const failedIndex = error instanceof TransactionError ? error.failedIndex : 0
  return error.code === 'NO_NODE' && failedIndex === parts.findIndex((part) => part.serverPath === serverPath)
}
