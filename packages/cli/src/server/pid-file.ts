import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, readlinkSync, realpathSync } from 'node:fs'
import { resolve } from 'node:path'
import { directoryNames } from '@tskeeper/server/internal/config/index'
import { LOCK_NAME } from '@tskeeper/storage/directory/directory-lock'
import { isPidAlive, runningHolder } from '@tskeeper/storage/disk/lock-holder'
import { CommandError } from '../command/command-error.ts'
import { configuredValue, readPropertiesFile } from '../command/config-values.ts'
import type { Environment } from '../command/environment.ts'
import { type LaunchSettings, nonEmptyOrNull } from '../command/launch-settings.ts'

/** Returns the path of the PID file. Null if the configuration has no data directory. */
export function locatePidFile(settings: LaunchSettings, environment: Environment): string | null {
  return nonEmptyOrNull(environment.variables['ZOOPIDFILE']) ?? usualPidFile(settings, environment)
}

/**
 * The default path of the PID file. If `dataDir` has several possible spellings (see `directoryNames`), prefers the one that
 * holds a running server's PID file. Apache's script may have used a different spelling than the server.
 */
function usualPidFile(settings: LaunchSettings, environment: Environment): string | null {
  const dataDir = configuredValue(settings, 'dataDir')
  if (dataDir === null) return null
  const [usual = null, ...others] = directoryNames(dataDir, existsSync).map((name) => `${name}/zookeeper_server.pid`)
  return others.find((path) => readRunningServerPid(path, settings, environment) !== null) ?? usual
}

/** Returns null if the file does not exist. Throws a `CommandError` if it does not contain a process id. */
export function readPid(path: string): number | null {
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return null
    throw error
  }
  // Accept only positive ids, because signalling 0 or a negative number would reach a whole process group.
  if (/^[1-9]\d*\s*$/.test(text)) return Number(text)
  throw new CommandError(`${path} does not hold a process id: remove it when no server runs`)
}

/**
 * Returns the process id in the file if that process is a server with this configuration, and otherwise null. After a reboot or
 * in a new container, the id may belong to another program or another server.
 */
export function readRunningServerPid(path: string, settings: LaunchSettings, environment: Environment): number | null {
  const pid = readPid(path)
  if (pid === null || !isPidAlive(pid)) return null
  // `readPropertiesFile` tolerates a broken configuration, so that a server with ZOOPIDFILE can still be stopped.
  const dataDir = readPropertiesFile(settings.configPath)?.get('dataDir')
  const names = dataDir === undefined ? [] : directoryNames(dataDir, existsSync)
  if (names.some((name) => runningHolder(resolve(environment.workingDirectory, name, 'version-2', LOCK_NAME)) === pid)) return pid
  // Fall back to the command line: the server may not hold the lock yet, and Apache's server takes none.
  const commandLine = commandLineOf(pid)
  if (commandLine === null) return pid
  const config = realPath(resolve(environment.workingDirectory, settings.configPath))
  return commandLine.some((word) => realPath(resolve(workingDirectoryOf(pid), word)) === config) ? pid : null
}

/** The command line of a process; null if the system does not provide it. */
function commandLineOf(pid: number): readonly string[] | null {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')
  } catch {
    const { status, stdout } = spawnSync('ps', ['-ww', '-o', 'args=', '-p', String(pid)], { encoding: 'utf8' })
    return status === 0 ? stdout.trim().split(' ') : null
  }
}

function workingDirectoryOf(pid: number): string {
  try {
    return readlinkSync(`/proc/${pid}/cwd`)
  } catch {
    return process.cwd()
  }
}

function realPath(path: string): string {
  try {
    return realpathSync(path)
  } catch {
    return path
  }
}
