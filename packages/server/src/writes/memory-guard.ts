// Keeps the process within its memory limit. A server that accepts too much data crashes, and crashes again at each start when it
// replays its log, so the data cannot even be deleted. The guard therefore keeps a reserve free for reads, deletes and restarts.
// Requests may use about half of that reserve; data may use only a small allowance. What a queue needs to drain, and a node's first
// change of ACL, are admitted while half of the reserve is free.
//
// The guard measures the process instead of adding up allocations. Callers announce their allocations, and the guard measures
// again every few megabytes.

import { assert, type MemoryHeadroom } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import type { ServerConfig } from '../config/server-config.ts'
import type { MemoryHolder, MemoryMeter, MemoryReading, RequestMemory } from '../runtime/process-memory.ts'
import type { Clock } from '../runtime/runtime.ts'
import type { PrepMetrics } from '../telemetry/metrics/server-metrics.ts'

const MIB = 1 << 20
/** The reserve as a fraction of the limit, and its bounds in bytes. */
const RESERVE_SHARE = 0.15
const RESERVE_MIN = 48 * MIB
const RESERVE_MAX = 1024 * MIB
/** With a very low limit, the reserve is at most this fraction. */
const RESERVE_SHARE_MAX = 0.25
/** The most bytes that may be allocated between two measurements. */
const CREDIT_MAX = 4 * MIB
/** The bytes still allowed for empty ephemeral nodes and containers when memory is full. Reusing freed nodes does not count. */
const ALLOWANCE_BYTES = MIB / 4
/** The interval between measurements while new data is being refused. */
const POLL_INTERVAL_MS = 100
/** The time until the memory of a closed connection is free, including its memory in an I/O thread. */
const FREED_AFTER_MS = 250
/** Requests may always use this many bytes, so that even a full server can read and delete nodes, and restore a small backup. */
const REQUEST_BYTES_MIN = 8 * MIB
/** A safety margin for the allocations that can happen before the next measurement. */
const MARGIN_BYTES = 4 * CREDIT_MAX
/**
 * A connection is never closed for its watches if they take fewer bytes than this. The guard also rechecks watches each time they
 * grow by this amount.
 */
const WATCH_BYTES_MIN = MIB
/** The fraction of the JavaScript heap that ACLs and quotas may use. */
const ACL_HEAP_SHARE_MAX = 1 / 3
/** The budget of the queues' indexes, as a fraction of the JavaScript heap's limit. Most of their memory lies outside the heap. */
const INDEX_HEAP_SHARE_MAX = 1 / 4
/** The maximum and minimum fractions of the memory limit for caching recent transactions. The minimum applies even if memory is full. */
const WINDOW_SHARE_MAX = 0.1
const WINDOW_SHARE_MIN = 0.01
/** The fraction of free memory for caching recent transactions. Synchronising a learner needs as much again; the rest is for data. */
const WINDOW_FREE_SHARE = 1 / 3
/** The number of copies of a write in flight: for resending, in its batch, in the transaction window and in link buffers. */
const WRITE_COPIES = 4

export interface MemoryGuardDeps extends Pick<ServerConfig, 'memoryLimitBytes'> {
  /** Without a meter, nothing is refused. */
  readonly meter: MemoryMeter | undefined
  readonly clock: Clock
  readonly logger: Logger
  readonly metrics: PrepMetrics
}

interface Level extends MemoryReading {
  readonly reserveBytes: number
  /** The bytes still available for data. Negative once the reserve is in use. */
  readonly freeBytes: number
}

export class MemoryGuard implements MemoryHeadroom, RequestMemory {
  shortage = ''
  private readonly deps: MemoryGuardDeps
  /** For each kind of use, the bytes that may be allocated before the next measurement. */
  private dataCredit: number
  private jobEndCredit: number
  private spareCredit: number
  private bufferCredit: number
  private watchCredit: number
  private indexCredit: number
  private allowance = ALLOWANCE_BYTES
  private isFull = false
  /** Null until it is first needed. */
  private heapBytes: number | null = null
  private isAclHeapFull = false
  private checkedMs = 0
  /** The monotonic time at which a connection was last closed to free memory. */
  private closedMs = Number.NEGATIVE_INFINITY
  /**
   * The bytes allocated for requests since the last garbage collection. Much of this may be garbage, which measurements count as
   * used.
   */
  private garbageBytes = 0
  /** The connections that hold buffers or watches, oldest first. */
  private readonly holders = new Set<MemoryHolder>()

  constructor(deps: MemoryGuardDeps) {
    this.deps = deps
    const credit = deps.meter === undefined || deps.memoryLimitBytes < 0 ? Number.POSITIVE_INFINITY : 0
    this.dataCredit = credit
    this.jobEndCredit = credit
    this.spareCredit = credit
    this.bufferCredit = credit
    this.watchCredit = credit
    this.indexCredit = credit
  }

  // --- data ------------------------------------------------------------------------------------

  take(bytes: number): boolean {
    this.dataCredit -= bytes
    return this.dataCredit >= 0 || this.checkDataCapacity()
  }

  takeAllowance(bytes: number): boolean {
    if (bytes > this.allowance) return false
    this.allowance -= bytes
    return true
  }

  takeForJobEnd(bytes: number): boolean {
    this.jobEndCredit -= bytes
    if (this.jobEndCredit >= 0) return true
    const available = this.measure(({ freeBytes, reserveBytes }) => freeBytes + reserveBytes / 2, bytes)
    this.jobEndCredit = Math.min(CREDIT_MAX, available.bytes - bytes)
    return this.jobEndCredit >= 0
  }

  /** The sizes of ACLs are summed instead of measured, because a heap measurement would include garbage. */
  takeAcl(bytes: number, heldBytes: number): boolean {
    const { memoryLimitBytes, logger, metrics } = this.deps
    if (memoryLimitBytes < 0) return true
    // Preparing and applying an ACL leaves garbage copies of it.
    this.dropped(bytes)
    const aclBytesMax = ACL_HEAP_SHARE_MAX * this.heapLimitBytes
    if (heldBytes < aclBytesMax / 2) this.isAclHeapFull = false
    if (heldBytes + bytes <= aclBytesMax) return this.take(bytes)
    metrics.outOfMemory++
    if (!this.isAclHeapFull)
      logger.error(
        `The server refuses new ACLs, since ACLs have reached their limit of ${Math.round(aclBytesMax / MIB)} MiB of its JavaScript heap. Quotas share this limit, and are refused too. Delete quotas or znodes with ACLs of their own, or raise ZK_SERVER_HEAP`,
      )
    this.isAclHeapFull = true
    return false
  }

  /** Like `takeAcl`, for the index of a queue. */
  takeIndex(bytes: number, heldBytes: number): boolean {
    if (heldBytes + bytes > INDEX_HEAP_SHARE_MAX * this.heapLimitBytes) return false
    this.dataCredit -= bytes
    this.indexCredit -= bytes
    if (this.indexCredit >= 0 && !this.isFull) return true
    if (!this.fitsIndexes(heldBytes + bytes)) return false
    this.indexCredit = CREDIT_MAX
    return true
  }

  /**
   * Whether all indexes together may take this many bytes. Clients can do without one, and no quota counts it, so indexes leave as much
   * free as they take.
   */
  fitsIndexes(bytes: number): boolean {
    if (this.isFull || bytes > INDEX_HEAP_SHARE_MAX * this.heapLimitBytes) return false
    if (this.deps.meter === undefined || this.deps.memoryLimitBytes < 0) return true
    return this.measure(({ freeBytes }) => freeBytes - bytes, MARGIN_BYTES).bytes >= MARGIN_BYTES
  }

  private get heapLimitBytes(): number {
    return (this.heapBytes ??= this.deps.meter?.heapLimitBytes?.() ?? Number.POSITIVE_INFINITY)
  }

  private checkDataCapacity(): boolean {
    const nowMs = this.deps.clock.monotonicMs()
    if (!this.isFull || nowMs - this.checkedMs >= POLL_INTERVAL_MS) {
      this.checkedMs = nowMs
      const available = this.measure(({ freeBytes }) => freeBytes, 1)
      this.dataCredit = Math.min(CREDIT_MAX, available.bytes)
      this.become(available.bytes <= 0, available.level)
    }
    if (this.isFull) this.deps.metrics.outOfMemory++
    return !this.isFull
  }

  private become(isFull: boolean, level: Level): void {
    if (isFull === this.isFull) return
    this.isFull = isFull
    this.allowance = ALLOWANCE_BYTES
    const { logger } = this.deps
    if (isFull)
      logger.error(
        `The server refuses new data, since its memory is nearly used up: ${useOf(level)}. Delete znodes, or give it more memory`,
      )
    else logger.info(`The server takes new data again: ${useOf(level)}`)
  }

  /** The byte limit for the window of recent transactions, given its current size `heldBytes`. */
  windowCapacity(heldBytes: number): number {
    if (this.deps.meter === undefined || this.deps.memoryLimitBytes < 0) return Number.POSITIVE_INFINITY
    const { level } = this.measure(({ freeBytes }) => freeBytes, MARGIN_BYTES)
    const bytes = (level.freeBytes - (level.mappedBytes ?? 0) + heldBytes) * WINDOW_FREE_SHARE
    return Math.max(level.limitBytes * WINDOW_SHARE_MIN, Math.min(level.limitBytes * WINDOW_SHARE_MAX, bytes))
  }

  /** The bytes of writes that this server may have in flight. */
  writeCapacity(): number {
    return this.windowCapacity(0) / WRITE_COPIES
  }

  // --- requests --------------------------------------------------------------------------------

  takeSpare(bytes: number, totalBytes: number = Number.POSITIVE_INFINITY): boolean {
    this.garbageBytes += bytes
    this.spareCredit -= bytes
    if (this.spareCredit >= 0 || totalBytes <= REQUEST_BYTES_MIN) return true
    const heapFree = (): number => this.deps.meter?.heapRoomBytes?.() ?? Number.POSITIVE_INFINITY
    const available = this.measure((level) => Math.min(spareOf(level), heapFree()), bytes)
    this.spareCredit = Math.min(CREDIT_MAX, available.bytes - bytes)
    if (this.spareCredit >= 0) return true
    this.shortage =
      spareOf(available.level) < bytes ? useOf(available.level) : 'its JavaScript heap is nearly full (ZK_SERVER_HEAP)'
    return false
  }

  refused(what: string): void {
    this.deps.logger.warn(`The server has no memory for ${what}: ${this.shortage}`)
  }

  dropped(bytes: number): void {
    this.garbageBytes += bytes
  }

  holdBuffers(holder: MemoryHolder, addedBytes: number): boolean {
    this.holders.add(holder)
    this.garbageBytes += addedBytes
    this.bufferCredit -= addedBytes
    return this.bufferCredit >= 0 || this.freeMemoryForBuffers(holder)
  }

  /**
   * Frees buffer memory for `requester` by closing other connections first. Otherwise clients that never read their replies could
   * lock out newer clients.
   */
  private freeMemoryForBuffers(requester: MemoryHolder): boolean {
    const counted = new Set<object>()
    const ownBytes = requester.bufferBytes(counted)
    const others = [...this.holders]
      .filter((holder) => holder !== requester)
      .map((holder) => ({ holder, bytes: holder.bufferBytes(counted) }))
    let heldBytes = others.reduce((sum, { bytes }) => sum + bytes, ownBytes)
    const available = this.measure(bufferCapacityOf, heldBytes)
    this.shortage = useOf(available.level)
    // Refuse while the memory of the last closed connection is not yet free. Otherwise a burst of new connections would allocate
    // memory faster than closing old ones frees it.
    if (spareOf(available.level) < 0 && this.deps.clock.monotonicMs() - this.closedMs < FREED_AFTER_MS) return false
    this.bufferCredit = CREDIT_MAX
    if (heldBytes <= available.bytes) return true
    // Refuse `requester` if its buffers would not fit even after closing all other connections.
    if (ownBytes > bufferCapacityOf({ ...available.level, freeBytes: available.level.freeBytes + heldBytes - ownBytes })) {
      this.dropped(ownBytes)
      return false
    }
    for (const { holder, bytes } of others.sort((left, right) => right.bytes - left.bytes)) {
      if (heldBytes <= available.bytes || bytes === 0) break
      heldBytes -= bytes
      this.close(holder, bytes, 'unread replies and unfinished requests')
    }
    return true
  }

  holdWatches(holder: MemoryHolder, addedBytes: number): void {
    this.holders.add(holder)
    this.watchCredit -= addedBytes
    if (this.watchCredit >= 0) return
    this.watchCredit = WATCH_BYTES_MIN
    let largest = holder
    let heldBytes = 0
    for (const each of this.holders) {
      heldBytes += each.watchBytes
      if (each.watchBytes > largest.watchBytes) largest = each
    }
    if (largest.watchBytes < WATCH_BYTES_MIN) return
    const available = this.measure((level) => watchCapacityOf(level, heldBytes), 0)
    if (available.bytes >= 0) return
    this.shortage = useOf(available.level)
    this.close(largest, largest.watchBytes, 'watches')
  }

  release(holder: MemoryHolder): void {
    this.holders.delete(holder)
  }

  private close(holder: MemoryHolder, bytes: number, what: string): void {
    this.closedMs = this.deps.clock.monotonicMs()
    this.release(holder)
    this.dropped(bytes)
    holder.refuse(`its ${what} take ${Math.ceil(bytes / 1024)} KiB, and the server is short of memory: ${this.shortage}`)
  }

  // --- measuring -------------------------------------------------------------------------------

  /**
   * Measures the memory and computes the available bytes with `capacityOf`. Runs a garbage collection first if memory is short and enough
   * garbage has probably accumulated.
   */
  private measure(capacityOf: (level: Level) => number, neededBytes: number): { readonly bytes: number; readonly level: Level } {
    let level = this.read()
    const isShort = capacityOf(level) < neededBytes || spareOf(level) < 0
    if (isShort && this.garbageBytes >= level.reserveBytes / 4) {
      this.garbageBytes = 0
      this.deps.meter?.collect?.()
      level = this.read()
    }
    return { bytes: capacityOf(level), level }
  }

  private read(): Level {
    const { memoryLimitBytes, meter } = this.deps
    assert(meter !== undefined, 'measuring the memory requires a meter')
    const reading = meter.read(memoryLimitBytes === 0 ? null : memoryLimitBytes)
    const reserveBytes = memoryReserveOf(reading.limitBytes)
    return { ...reading, reserveBytes, freeBytes: reading.limitBytes - reserveBytes - reading.usedBytes }
  }
}

/** Returns the size of the reserve for a memory limit. */
export function memoryReserveOf(limitBytes: number): number {
  return Math.min(RESERVE_MAX, limitBytes * RESERVE_SHARE_MAX, Math.max(RESERVE_MIN, limitBytes * RESERVE_SHARE))
}

/**
 * The bytes available to requests: the free memory plus half of the reserve. Requests get less of the reserve if the program's
 * memory-mapped code would otherwise be paged out.
 */
function spareOf({ freeBytes, reserveBytes, mappedBytes = 0 }: Level): number {
  return freeBytes + Math.min(reserveBytes / 2, reserveBytes - mappedBytes - MARGIN_BYTES)
}

/**
 * The total bytes that connection buffers may hold. The limit is about the size of the remaining free memory, which leaves memory for
 * writes. If no memory is free, the limit is half of the reserve.
 */
function bufferCapacityOf({ freeBytes, reserveBytes, mappedBytes = 0 }: Level): number {
  return Math.max(REQUEST_BYTES_MIN, Math.min(Math.max(freeBytes - mappedBytes, 0) + reserveBytes / 2, freeBytes + reserveBytes))
}

/**
 * The bytes still available for watches. Any client can set watches, so they must not crowd out writes. If watches hold more than
 * half of the data budget, they must leave a quarter of that budget free.
 */
function watchCapacityOf(level: Level, heldBytes: number): number {
  const dataBytesMax = level.limitBytes - level.reserveBytes
  return heldBytes > dataBytesMax / 2 ? level.freeBytes - dataBytesMax / 4 : level.freeBytes + level.reserveBytes / 2
}

function useOf({ usedBytes, limitBytes, limitedBy }: MemoryReading): string {
  return `it uses ${Math.round(usedBytes / MIB)} of ${Math.round(limitBytes / MIB)} MiB (${limitedBy})`
}
