import { execFile } from 'node:child_process'
import { machineCpuSeconds } from './process-sampler.ts'
import { sleep } from './server-probes.ts'

/** The machine counts as idle while it uses fewer cores than this. */
const RESTING_CORES_MAX = 0.1
const INTERVAL_MS = 500
/** After this long the measurement starts even if the machine is busy. The column `foreign cores` then shows the disturbance. */
const TIMEOUT_MS = 15_000

/**
 * Waits until the machine is idle. A server stays busy for seconds after a load, for example because Java compiles. That must not
 * disturb the measurement of the other server.
 */
export async function untilMachineIdle(timeoutMs: number = TIMEOUT_MS): Promise<void> {
  for (let waitedMs = 0; waitedMs < timeoutMs; waitedMs += INTERVAL_MS) {
    const before = machineCpuSeconds()
    await sleep(INTERVAL_MS)
    if ((machineCpuSeconds() - before) * 1000 < RESTING_CORES_MAX * INTERVAL_MS) return
  }
}

/**
 * Flushes the data that a server wrote without a sync. Otherwise the system would write them half a minute later, while the other
 * server is measured.
 */
export function flushPageCache(): Promise<void> {
  return new Promise((resolve) => execFile('sync', () => resolve()))
}
