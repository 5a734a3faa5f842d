// Makes the small trees of a run count as large ones, so that faults also meet what servers do at size.

import { DataTree } from '@tskeeper/core'
import { FairShare, Replica } from '@tskeeper/server/internals'
import { insteadOf } from '../probe/instead-of.ts'

/**
 * From now on sessions end and lists are made in slices of one node, a connection gives way after each request, and no server has room for
 * two trees. Returns a function that ends this.
 */
export function shrinkLimits(): () => void {
  const undos = [
    insteadOf(DataTree, 'sliceNodes', () => () => 1),
    insteadOf(FairShare, 'isUsedUp', () => hasWorked),
    insteadOf(Replica, 'hasRoomForTwo', () => () => false),
  ]
  return () => {
    for (const undo of undos) undo()
  }
}

function hasWorked(this: { readonly work: number }): boolean {
  return this.work > 0
}
