// Creates empty data directories, and marks them as intentionally empty. With `db.autocreate=false`, a server with an empty tree
// votes only if it finds the file `initialize`.

import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { messageOf, silentLogger } from '@tskeeper/protocol/basics'
import { isSameDirectory, recordPath } from '@tskeeper/server/internal/tools'
import { type DataDirectories, locateDirectories } from '@tskeeper/storage/directory/data-directories'
import { LOCK_NAME } from '@tskeeper/storage/directory/directory-lock'
import { setHistoryAside } from '@tskeeper/storage/directory/quarantine/history-switch'
import { SET_ASIDE } from '@tskeeper/storage/directory/quarantine/quarantine-folder'
import { writeFileAtomically } from '@tskeeper/storage/disk/atomic-file'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { CommandError } from '../command/command-error.ts'
import { helpText, readCommandLine } from '../command/command-line.ts'
import { configuredDirectory, readPropertiesFile, strayDirectoryRefusal } from '../command/config-values.ts'
import type { Environment } from '../command/environment.ts'
import { type LaunchSettings, readLaunchSettings } from '../command/launch-settings.ts'
import { locatePidFile, readRunningServerPid } from './pid-file.ts'

const OPTIONS = {
  configfile: { value: 'FILE', help: 'the configuration file that names the directories' },
  myid: { value: 'N', help: "this server's id in its ensemble, for the file myid" },
  force: { help: 'quarantine existing data in the folder set-aside' },
} as const

const RUNNING = 'The server is running: stop it before its data are removed'

/** Runs `zkServer-initialize.sh`. The first argument is the name that the script was called by. */
export async function runInitializeScript(args: readonly string[], environment: Environment): Promise<number> {
  const [script = 'zkServer-initialize.sh', ...rest] = args
  return initialize(rest, null, script, environment)
}

/** `zkServer.sh init` and `tskeeper server init`; the configuration may also be given as a plain argument. */
export async function runInitialize(
  args: readonly string[],
  configDirectory: string | null,
  environment: Environment,
): Promise<number> {
  return initialize(args, configDirectory, 'tskeeper server init', environment)
}

interface Options {
  readonly configFile: string | null
  readonly myId: number | null
  readonly isForced: boolean
}

function initialize(args: readonly string[], configDirectory: string | null, program: string, environment: Environment): number {
  const options = parseOptions(program, args, environment)
  if (options === null) return 1
  const settings = readLaunchSettings({ configDirectory, configFile: options.configFile }, environment)
  const dataDir = configuredDirectory(settings, 'dataDir')
  if (readPropertiesFile(settings.configPath) === null)
    return refuse(`Unable to find config file at ${settings.configPath}`, environment)
  if (dataDir === null) return refuse(`Unable to determine dataDir from ${settings.configPath}`, environment)
  const dataLogDir = configuredDirectory(settings, 'dataLogDir') ?? dataDir
  const refusal = strayDirectoryRefusal(settings)
  if (refusal !== null) return refuse(refusal, environment)
  if (isServerRunning(settings, environment)) return refuse(RUNNING, environment)
  if (options.isForced) environment.out('Force enabled, data/txnlog directories will be re-initialized\n')
  else if (existsSync(join(dataDir, 'version-2'))) return refuse(occupied('data', dataDir), environment)
  else if (existsSync(join(dataLogDir, 'version-2'))) return refuse(occupied('txnlog', dataLogDir), environment)

  const disk = new NodeDisk()
  const directories = locateDirectories(dataDir, isSameDirectory(dataDir, dataLogDir) ? dataDir : dataLogDir)
  const live = [...new Set([directories.snapshotDirectory, directories.logDirectory])]
  for (const directory of live) disk.makeDirectory(directory)
  // Also take the directory lock, because a foreground server, as under systemd or in a container, has no PID file.
  const lock = disk.lock(
    live.map((directory) => join(directory, LOCK_NAME)),
    program,
  )
  if (!lock.isHeld) return refuse(`${RUNNING} (${lock.holder})`, environment)
  try {
    rmSync(join(dataDir, 'myid'), { force: true })
    rmSync(recordPath(dataDir), { force: true })
    emptyDirectories(disk, directories, environment)
  } finally {
    lock.release()
  }
  for (const directory of live) disk.syncDirectory(directory)
  if (options.myId === null) {
    environment.out(`No myid provided, be sure to specify it in ${dataDir}/myid if using non-standalone\n`)
  } else {
    environment.out(`Using myid of ${options.myId}\n`)
    writeFileAtomically(disk, join(dataDir, 'myid'), Buffer.from(`${options.myId}\n`))
  }
  // This write syncs `dataDir`, which also makes the deletion of `membership.json` durable.
  writeFileAtomically(disk, join(dataDir, 'initialize'), Buffer.alloc(0))
  return 0
}

/** Empties both directories. Existing data is quarantined instead of deleted, because it may be the last copy. */
function emptyDirectories(disk: NodeDisk, directories: DataDirectories, environment: Environment): void {
  const logger = { ...silentLogger, warn: (message: string) => environment.out(`${message}\n`) }
  setHistoryAside(
    { disk, directories, clock: { nowMs: () => Date.now() }, logger },
    'an operator initialized the directories anew',
  )
  for (const directory of [directories.snapshotDirectory, directories.logDirectory]) {
    for (const name of disk.list(directory)) {
      if (name !== SET_ASIDE && name !== LOCK_NAME) rmSync(join(directory, name), { recursive: true, force: true })
    }
  }
}

/** Returns null after printing the help, which also follows an error in the arguments. */
function parseOptions(command: string, args: readonly string[], environment: Environment): Options | null {
  const syntax = { command, operands: '[FILE]', description: 'Creates empty data directories.', options: OPTIONS }
  try {
    const given = readCommandLine(syntax, args, environment)
    if (given === null) return null
    const { values, positionals } = given
    const myId = values.myid === undefined ? null : Number(values.myid)
    if (myId !== null && !/^\d+$/.test(values.myid ?? ''))
      throw new CommandError(`--myid must be a whole number, not ${values.myid}`)
    return { configFile: values.configfile ?? positionals[0] ?? null, myId, isForced: values.force === true }
  } catch (error) {
    environment.error(`${messageOf(error)}\n`)
    environment.out(helpText(syntax))
    return null
  }
}

function isServerRunning(settings: LaunchSettings, environment: Environment): boolean {
  const pidFile = locatePidFile(settings, environment)
  return pidFile !== null && readRunningServerPid(pidFile, settings, environment) !== null
}

function occupied(name: string, directory: string): string {
  return `ZooKeeper ${name} directory already exists at ${directory} (or use --force to force re-initialization)`
}

function refuse(text: string, environment: Environment): number {
  environment.out(`${text}\n`)
  return 1
}
