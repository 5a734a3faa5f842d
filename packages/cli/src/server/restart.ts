import { isPidAlive } from '@tskeeper/storage/disk/lock-holder'
import type { Environment } from '../command/environment.ts'
import type { LaunchSettings } from '../command/launch-settings.ts'
import { locatePidFile, readRunningServerPid } from './pid-file.ts'
import { start } from './start.ts'
import { stop } from './stop.ts'

const PAUSE_MS = 3000
/** The longest wait for the old process, which holds its port until it has synced its files and exited. */
const EXIT_TIMEOUT_MS = 30_000
const STEP_MS = 100

/** Stops the server, waits, and starts it. */
export async function restart(settings: LaunchSettings, environment: Environment): Promise<number> {
  const pidFile = locatePidFile(settings, environment)
  const pid = pidFile === null ? null : readRunningServerPid(pidFile, settings, environment)
  await stop(settings, environment)
  await environment.sleep(PAUSE_MS)
  for (let waitedMs = PAUSE_MS; pid !== null && isPidAlive(pid) && waitedMs < EXIT_TIMEOUT_MS; waitedMs += STEP_MS)
    await environment.sleep(STEP_MS)
  return start(settings, environment)
}
