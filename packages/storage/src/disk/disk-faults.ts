// Fault injection for `MemoryDisk`.

import { DiskError } from './disk.ts'

/** A scheduled fault: after `after` matching operations (default 0), the next one fails with `code`. */
export interface Fault {
  readonly operation: 'write' | 'sync' | 'open' | 'rename' | 'remove' | 'read' | 'list'
  readonly code: string
  readonly after?: number
  /** Matches only paths that contain this text. */
  readonly pathPart?: string
  /** For writes: how many bytes get through before the failure. */
  readonly partialBytes?: number
}

export class DiskFaults {
  private due: { readonly fault: Fault; remaining: number }[] = []

  add(fault: Fault): void {
    this.due.push({ fault, remaining: fault.after ?? 0 })
  }

  clear(): void {
    this.due = []
  }

  /** Removes and returns the fault that is due for this operation, or returns null. */
  take(operation: Fault['operation'], path: string): Fault | null {
    for (const [i, entry] of this.due.entries()) {
      const { fault } = entry
      if (fault.operation !== operation || (fault.pathPart !== undefined && !path.includes(fault.pathPart))) continue
      if (entry.remaining-- > 0) continue
      this.due.splice(i, 1)
      return fault
    }
    return null
  }

  /** Throws if a fault is due for this operation. */
  check(operation: Fault['operation'], path: string): void {
    const fault = this.take(operation, path)
    if (fault !== null) throw simulatedDiskError(operation, path, fault.code)
  }
}

/** Creates the error that a real disk would throw. */
export function simulatedDiskError(operation: string, path: string, code: string): DiskError {
  return new DiskError(operation, path, Object.assign(new Error(`${code} (simulated)`), { code }))
}
