import { type ChildProcess, spawn } from 'node:child_process'
import { chmodSync, closeSync, existsSync, openSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { asError, messageOf } from '@tskeeper/protocol/basics'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { createFile } from '@tskeeper/storage/disk/node-file-access'
import { configuredValue, readPropertiesFile, strayDirectoryRefusal } from '../command/config-values.ts'
import type { Environment } from '../command/environment.ts'
import { type LaunchSettings, serverCommandLine, serverOutputPath } from '../command/launch-settings.ts'
import { programDirectory } from '../command/program-paths.ts'
import { locatePidFile, readRunningServerPid } from './pid-file.ts'
import { serverEnvironment } from './server-environment.ts'

/** A server that is still running after this time counts as started. */
const GRACE_MS = 1000

/** At startup, an output file larger than this is renamed to `.old`, replacing the previous one. */
const LOG_LENGTH_MAX = 64 * 1024 * 1024

const OWNER_ONLY = 0o600

/** Starts a detached server. Its output is appended to the existing output file, which may explain why the previous run ended. */
export async function start(settings: LaunchSettings, environment: Environment): Promise<number> {
  environment.out('Starting zookeeper ... ')
  const pidFile = locatePidFile(settings, environment)
  if (pidFile === null) return fail('FAILED TO START', whyNoDataDir(settings), environment)
  const runningPid = readRunningServerPid(pidFile, settings, environment)
  if (runningPid !== null) {
    environment.out(`already running as process ${runningPid}.\n`)
    return 1
  }
  const refusal = strayDirectoryRefusal(settings)
  if (refusal !== null) return fail('FAILED TO START', refusal, environment)
  new NodeDisk().makeDirectory(dirname(pidFile))
  const logFile = serverOutputPath(settings, environment)
  const child = launch(settings, logFile, environment)
  if (child instanceof Error) return fail('SERVER DID NOT START', child.message, environment)
  try {
    writeFileSync(pidFile, String(child.pid))
  } catch (error) {
    // Stop the new server, because `stop` could not find it without a PID file.
    child.kill('SIGTERM')
    return fail('FAILED TO WRITE PID', messageOf(error), environment)
  }
  const hasEnded = await Promise.race([ended(child), environment.sleep(GRACE_MS).then(() => false)])
  if (hasEnded) return fail('FAILED TO START', `The reason is in ${logFile}.`, environment)
  environment.out('STARTED\n')
  return 0
}

function launch(settings: LaunchSettings, logFile: string, environment: Environment): ChildProcess | Error {
  const [program, ...args] = serverCommandLine(settings, environment)
  let descriptor: number | null = null
  try {
    new NodeDisk().makeDirectory(settings.logDirectory)
    descriptor = openLog(logFile, logsToken(settings))
    const child = spawn(program, args, {
      cwd: environment.workingDirectory,
      // The variable tells the server that `stop` can find it, so that its advice may name that command.
      env: { ...serverEnvironment(environment.variables), TSKEEPER_DAEMON: 'true' },
      detached: true,
      stdio: ['ignore', descriptor, descriptor],
    })
    child.unref()
    return child.pid === undefined ? new Error(`${program} cannot be run`) : child
  } catch (error) {
    return asError(error)
  } finally {
    if (descriptor !== null) closeSync(descriptor)
  }
}

/** Opens the file for appending, which keeps working after logrotate truncates it with copytruncate. */
function openLog(path: string, isSecret: boolean): number {
  const before = statSync(path, { throwIfNoEntry: false })
  const isFull = before !== undefined && before.size > LOG_LENGTH_MAX
  if (isFull) {
    renameSync(path, `${path}.old`)
    closeSync(createFile(path, { like: `${path}.old`, isSecret }))
  } else if (isSecret && before?.isFile() === true && before.uid === process.getuid?.()) {
    chmodSync(path, before.mode & OWNER_ONLY)
  }
  return openSync(path, 'a', isSecret ? OWNER_ONLY : undefined)
}

/** Whether the server will log a console token, which it does if the console has no password. */
function logsToken(settings: LaunchSettings): boolean {
  const isOff = (key: string): boolean => configuredValue(settings, key)?.toLowerCase() === 'false'
  return configuredValue(settings, 'console.password') === null && !isOff('console.enabled') && !isOff('admin.enableServer')
}

/** Resolves to true when the child exits or fails to spawn. */
function ended(child: ChildProcess): Promise<boolean> {
  return new Promise((resolve) => {
    child.once('exit', () => resolve(true))
    child.once('error', () => resolve(true))
  })
}

function whyNoDataDir(settings: LaunchSettings): string {
  const path = settings.configPath
  if (readPropertiesFile(path) !== null) return `There is no dataDir in ${path}.`
  const sample = join(programDirectory(), 'zoo_sample.cfg')
  const remedy = existsSync(sample)
    ? `cp ${sample} ${path}`
    : 'the lines dataDir=/var/lib/zookeeper and clientPort=2181 are enough'
  return `${path} cannot be read. Create it, for example: ${remedy}`
}

function fail(word: string, reason: string, environment: Environment): number {
  environment.out(`${word}\n`)
  environment.error(`${reason}\n`)
  return 1
}
