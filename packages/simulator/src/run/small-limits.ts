// Makes the small trees of a run count as large ones, so that faults also meet what servers do at size.

import { DataTree } from '@tskeeper/core'
import type { Timers } from '@tskeeper/server'
import { FairShare, Replica, Slices, WriteLine } from '@tskeeper/server/internals'
import { insteadOf } from '../probe/instead-of.ts'

/**
 * From now on sessions end, and multis and lists are made, in slices of one node. A connection gives way after each request, three writes
 * are in process at a time, and no server has room for two trees. Returns a function that ends this.
 */
export function shrinkLimits(): () => void {
  const undos = [
    insteadOf(DataTree, 'sliceNodes', () => () => 1),
    insteadOf(FairShare, 'isUsedUp', () => hasWorked),
    insteadOf(Slices, 'isUsedUp', () => () => true),
    insteadOf(Slices, 'schedule', () => scheduleLater),
    insteadOf(WriteLine, 'loadMax', () => () => 3),
    insteadOf(Replica, 'hasRoomForTwo', () => () => false),
  ]
  return () => {
    for (const undo of undos) undo()
  }
}

/** Long enough for requests, packets and faults to fall between two slices. */
const SLICE_INTERVAL_MS = 10

function scheduleLater(this: { readonly timers: Timers; readonly run: () => void }): void {
  this.timers.after(SLICE_INTERVAL_MS, this.run)
}

function hasWorked(this: { readonly work: number }): boolean {
  return this.work > 0
}
