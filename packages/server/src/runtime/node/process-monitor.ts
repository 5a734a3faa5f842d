import { readFileSync } from 'node:fs'
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { getHeapStatistics } from 'node:v8'
import { residentSetBytes } from '../process-memory.ts'
import type { GarbageCollectionReading, ProcessReadings } from './process-readings.ts'
import { readMemoryMaxBytes } from './system-info.ts'

const MICROSECONDS = 1e6
/** The names of the kinds of garbage collection, by Node's constants. */
const COLLECTORS: ReadonlyMap<number, string> = new Map([
  [constants.NODE_PERFORMANCE_GC_MINOR, 'minor'],
  [constants.NODE_PERFORMANCE_GC_MAJOR, 'major'],
  [constants.NODE_PERFORMANCE_GC_INCREMENTAL, 'incremental'],
  [constants.NODE_PERFORMANCE_GC_WEAKCB, 'weak callbacks'],
])

/** Returns live readings of this process. Garbage collections are counted from the first call on. */
export function observeProcess(): ProcessReadings {
  observed ??= new ProcessMonitor()
  return observed
}

let observed: ProcessMonitor | null = null

class ProcessMonitor implements ProcessReadings {
  readonly startTimeSeconds: number = performance.timeOrigin / 1000
  readonly runtimeVersion: string = process.version
  readonly runtimeVendor: string = 'OpenJS Foundation'
  readonly runtimeName: string = 'Node.js'
  private readonly collections = new Map<string, { count: number; seconds: number }>()

  constructor() {
    for (const collector of COLLECTORS.values()) this.collections.set(collector, { count: 0, seconds: 0 })
    new PerformanceObserver((list) => {
      for (const entry of list.getEntries()) this.collected('detail' in entry ? entry.detail : null, entry.duration)
    }).observe({ entryTypes: ['gc'] })
  }

  private collected(detail: unknown, durationMs: number): void {
    const kind = typeof detail === 'object' && detail !== null && 'kind' in detail ? Number(detail.kind) : 0
    const sums = this.collections.get(COLLECTORS.get(kind) ?? '')
    if (sums === undefined) return
    sums.count++
    sums.seconds += durationMs / 1000
  }

  get cpuSeconds(): number {
    const { user, system } = process.cpuUsage()
    return (user + system) / MICROSECONDS
  }

  get residentBytes(): number {
    return residentSetBytes()
  }

  get memoryMaxBytes(): number {
    return readMemoryMaxBytes()
  }

  get virtualBytes(): number | null {
    try {
      const kib = /^VmSize:\s+(\d+) kB$/m.exec(readFileSync('/proc/self/status', 'latin1'))?.[1]
      return kib === undefined ? null : Number(kib) * 1024
    } catch {
      return null
    }
  }

  get heapUsedBytes(): number {
    return getHeapStatistics().used_heap_size
  }

  get heapCommittedBytes(): number {
    return getHeapStatistics().total_heap_size
  }

  get heapMaxBytes(): number {
    return getHeapStatistics().heap_size_limit
  }

  get externalBytes(): number {
    return process.memoryUsage().external
  }

  get bufferBytes(): number {
    return process.memoryUsage().arrayBuffers
  }

  *garbageCollections(): Generator<GarbageCollectionReading> {
    for (const [collector, { count, seconds }] of this.collections) yield { collector, count, seconds }
  }
}
