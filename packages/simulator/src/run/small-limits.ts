// Shrinks the servers' limits, so that the small trees of a run exercise the code for large ones.

import { CommittedWindow, CrossThreadTreeReader, PageRing } from '@tskeeper/core'
import { DEFAULT_SCHEDULER_LIMITS, Replica, WriteBudget } from '@tskeeper/server/internals'
import { patchMethod } from '../probe/patch-method.ts'
import type { World } from '../world/world.ts'

/** A snapshot slice size that fits only a few nodes. */
const SNAPSHOT_SLICE_BYTES = 300
/** The size of a page in the buffer of recent changes. */
export const RECENT_CHANGES_PAGE_KIB = 128
/** A page size that fits only a few records. */
const SMALL_PAGE_BYTES = 300

/**
 * Makes servers process multis, session ends, events, lists and snapshots in tiny slices, with time between them for requests,
 * packets and faults. Also, a connection yields after each request, only three writes are in progress at a time, each record for
 * an I/O thread is a separate message, and no server has memory for two trees. Returns a function that undoes this.
 */
export function shrinkSchedulerLimits(world: World, sliceIntervalMs = 10, replyIntervalMs: number = sliceIntervalMs): () => void {
  world.limits = {
    ...DEFAULT_SCHEDULER_LIMITS,
    turnMs: 0,
    sliceDelaysMs: [sliceIntervalMs, replyIntervalMs, sliceIntervalMs, 1],
    requestsPerClockRead: 1,
    sliceNodes: 1,
    snapshotPauseMs: 0,
    snapshotSliceBytes: SNAPSHOT_SLICE_BYTES,
    loadMax: 3,
    auditedLoadMax: 3,
    threadBatchBytes: 0,
  }
  return patchMethod(Replica, 'hasMemoryForTwoTrees', () => () => false)
}

/**
 * Lifts the limit of three writes in progress that `shrinkSchedulerLimits` sets. Under that limit, a leader whose commits stay slow cannot
 * keep up with the clients, and each new session expires before its first write.
 */
export function restoreInFlightWriteLimit(world: World): void {
  const { loadMax, auditedLoadMax } = DEFAULT_SCHEDULER_LIMITS
  world.limits = { ...world.limits, loadMax, auditedLoadMax }
}

/** Whether the race with this seed uses `shrinkSlabChunks`. */
export function seedUsesSmallSlabChunks(seed: number): boolean {
  return seed % 3 === 1
}

/** Makes one freed large value trigger a compaction that moves all pages and blocks. Returns a function that undoes this. */
export function shrinkSlabChunks(): () => void {
  const slabStore = new CrossThreadTreeReader(0).nodes.slabs.constructor
  const undos = [
    patchMethod(slabStore, 'chunkBytes', () => () => 1 << 21),
    patchMethod(slabStore, 'sparseBytes', () => () => 200_000),
  ]
  return () => {
    for (const undo of undos) undo()
  }
}

/** Makes a page of recent changes or write outcomes count as full after a few records. Returns a function that undoes this. */
export function shrinkRecentChangesPages(): () => void {
  return patchMethod(
    PageRing,
    'pageWithSpace',
    (original) =>
      function (this: PageRing, size: number): unknown {
        const isFull = (this.pages.at(-1)?.records.position ?? 0) > SMALL_PAGE_BYTES
        return original.call(this, isFull ? RECENT_CHANGES_PAGE_KIB * 1024 : size)
      },
  )
}

/** Makes members keep only `length` committed transactions in memory. Returns a function that undoes this. */
export function shrinkCommittedWindow(length: number): () => void {
  return patchMethod(
    CommittedWindow,
    'isOverfull',
    (original) =>
      function (this: CommittedWindow): unknown {
        return original.call(this) || this.committedCount > length
      },
  )
}

/** Makes each write take `cost` from its server's budget, so that a few small ones use it up. Returns a function that undoes this. */
export function inflateWriteBudgetCost(cost: number): () => void {
  return patchMethod(WriteBudget, 'costOf', () => () => cost)
}

/** Makes a snapshot take seconds, so that it lasts across elections. */
export function slowDownSnapshots(world: World, snapshotPauseMs: number, keepsSlices: boolean): void {
  world.limits = { ...world.limits, snapshotPauseMs, ...(!keepsSlices && { snapshotSliceBytes: 1 }) }
}

/** Ends each epoch before the counter reaches `counterMax`, instead of after four billion transactions. */
export function shortenEpochs(world: World, counterMax: number): void {
  world.limits = { ...world.limits, epochLength: counterMax - 1 }
}
