import { rmSync } from 'node:fs'
import { isPidAlive } from '@tskeeper/storage/disk/lock-holder'
import type { Environment } from '../command/environment.ts'
import type { LaunchSettings } from '../command/launch-settings.ts'
import { locatePidFile, readPid, readRunningServerPid } from './pid-file.ts'

/** The shortest delay between sending SIGTERM and printing STOPPED. */
const PAUSE_MS = 1000
/** The longest wait for the exit. A leader transfer may take over 2 s, and a following `start` needs the ports and files. */
const EXIT_TIMEOUT_MS = 3000
const STEP_MS = 100

/** Sends SIGTERM to the server, and waits a short time for it to exit. */
export async function stop(settings: LaunchSettings, environment: Environment): Promise<number> {
  environment.out('Stopping zookeeper ... ')
  const pidFile = locatePidFile(settings, environment)
  const writtenPid = pidFile === null ? null : readPid(pidFile)
  if (pidFile === null || writtenPid === null) {
    environment.out(`no zookeeper to stop (could not find file ${pidFile ?? 'zookeeper_server.pid'})\n`)
    return 0
  }
  const pid = readRunningServerPid(pidFile, settings, environment)
  if (pid === null) {
    const what = isPidAlive(writtenPid) ? 'is another program now' : 'has ended'
    environment.out(`no zookeeper to stop (process ${writtenPid} in ${pidFile} ${what})\n`)
    rmSync(pidFile, { force: true })
    return 0
  }
  try {
    process.kill(pid, 'SIGTERM')
  } catch (error) {
    const isGone = error instanceof Error && 'code' in error && error.code === 'ESRCH'
    if (!isGone) throw error
    environment.error(`There is no process ${pid}.\n`)
  }
  rmSync(pidFile, { force: true })
  await environment.sleep(PAUSE_MS)
  for (let waitedMs = PAUSE_MS; isPidAlive(pid) && waitedMs < EXIT_TIMEOUT_MS; waitedMs += STEP_MS)
    await environment.sleep(STEP_MS)
  environment.out('STOPPED\n')
  return 0
}
