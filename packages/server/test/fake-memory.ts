import { ManualClock } from '../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../tests/support/recording-logger.ts'
import type { MemoryMeter } from '../src/runtime/process-memory.ts'
import { PrepMetrics } from '../src/telemetry/metrics/server-metrics.ts'
import { MemoryGuard } from '../src/writes/memory-guard.ts'

export const MIB: number = 1 << 20

/** A process with a limit of 400 MiB, of which 60 are the reserve, and a heap of 30 MiB. */
export function fakeMemoryMeter(usedBytes: () => number): MemoryMeter {
  return {
    read: () => ({ usedBytes: usedBytes(), limitBytes: 400 * MIB, limitedBy: 'memoryLimit' }),
    heapLimitBytes: () => 30 * MIB,
  }
}

export function memoryGuardOf(meter: MemoryMeter | undefined): MemoryGuard {
  return new MemoryGuard({
    meter,
    memoryLimitBytes: 0,
    clock: new ManualClock(),
    logger: new RecordingLogger(),
    metrics: new PrepMetrics(),
  })
}

export function unlimitedMemory(): MemoryGuard {
  return memoryGuardOf(undefined)
}
