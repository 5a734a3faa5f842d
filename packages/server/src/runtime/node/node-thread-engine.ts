import type { ThreadEngine } from '../threads.ts'

/** V8 starts a full collection when external memory has grown by 64 MB. */
const PRESSURE_BYTES = 65 * 1024 * 1024

const { hrtime } = process

export const nodeThreadEngine: ThreadEngine = {
  nowMs(): number {
    const time = hrtime()
    return time[0] * 1000 + time[1] / 1e6
  },

  // Allocates a large buffer, which makes V8 start an incremental collection. The buffer is never touched, so it takes no
  // physical memory. `gc()` would block the thread instead.
  collectSoon(): void {
    try {
      // A bundler would remove a `new` expression whose result is unused.
      Reflect.construct(ArrayBuffer, [PRESSURE_BYTES])
    } catch (error) {
      // The allocation may fail. V8 runs a full collection before it gives up, so the garbage is collected either way.
      if (!(error instanceof RangeError)) throw error
    }
  },
}

/**
 * A `NativeCopy` for threads that use shared memory. `TypedArray.set` copies such memory byte by byte unless both ranges have
 * the same alignment, which takes six times as long for 1 KiB.
 */
export function copyWithBuffer(source: Uint8Array, from: number, target: Uint8Array, to: number, length: number): void {
  // `Buffer.copy` would silently truncate the range.
  if (to + length > target.length) throw new RangeError(`${length} bytes at offset ${to} do not fit into ${target.length} bytes`)
  Buffer.prototype.copy.call(source, target, to, from, from + length)
}
