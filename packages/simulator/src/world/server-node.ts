// A machine with a server, which the simulator can start, crash, pause and stop. The server is the real one, in a virtual
// runtime.

import { asError } from '@tskeeper/protocol/basics'
import {
  configFromProperties,
  type Logger,
  loadConfig,
  type RunningServer,
  type Runtime,
  type ServerConfig,
  silentLogger,
  startServer,
} from '@tskeeper/server'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import type { ServerView } from '@tskeeper/server/internals'
import { Machine } from './machine.ts'
import { MachineDisk } from './machine-disk.ts'
import { machineRuntime } from './machine-runtime.ts'
import type { VirtualNetwork } from './virtual-network.ts'
import type { World } from './world.ts'

/** The paths of the server's files on its disk. */
export const DATA_DIRECTORY = '/data'
export const LOG_DIRECTORY = '/logs'
export const CONFIG_DIRECTORY = '/conf'
const CONFIG_PATH = `${CONFIG_DIRECTORY}/zoo.cfg`
export const CLIENT_PORT = 2181

export interface ServerNodeOptions {
  readonly id: number
  /** The machine's name; by default `server` and the id. */
  readonly name?: string
  /** The properties of zoo.cfg, except the data directory, the client port and the id. */
  readonly properties: ReadonlyMap<string, string>
  /** System properties, by their full names. */
  readonly systemProperties: ReadonlyMap<string, string>
  /** Whether `properties` are stored in a configuration file on the disk, which the server may rewrite. */
  readonly hasConfigFile: boolean
  /** False for a standalone server, which needs no file `myid`. */
  readonly hasId: boolean
  /** Whether the transaction logs have their own directory. */
  readonly areLogsApart?: boolean
  /** Events go to all watching clients at once. */
  readonly hasFanOut?: boolean
  readonly logger: Logger
}

export class ServerNode {
  readonly id: number
  readonly machine: Machine
  readonly disk: MachineDisk
  server: RunningServer | null = null
  /** The reason why the server has ended by itself, for example a disk error. */
  exitError: Error | null = null
  startedMs = 0
  /** True from `stop` until the next start. */
  isStopping = false
  /** Called when the power fails in the middle of a change of the disk. */
  onCrashInWrite: () => void = () => {}
  /** Optional parts that the server's runtime gets at its next start. */
  runtimeExtras: Partial<Runtime> = {}
  /** Whether the server starts standalone, without the member list in its configuration. */
  isAlone = false
  onStart: () => void = () => {}
  /** Called when the process has exited by itself with an error. */
  onFailure: () => void = () => {}
  /** Called before each change of the disk. */
  readonly changeListeners: Set<(operation: string, path: string) => void> = new Set()
  /** The `dataLogDir` of a server with a separate log directory; null if its configuration omits the setting. */
  logDirectory: string | null = LOG_DIRECTORY
  /** The number of changes of the disk until the power fails; -1 if it does not fail. */
  private changesToCrash = -1
  private readonly network: VirtualNetwork
  private readonly options: ServerNodeOptions

  constructor(world: World, network: VirtualNetwork, options: ServerNodeOptions) {
    this.id = options.id
    this.network = network
    this.options = options
    this.machine = new Machine(world, options.name ?? `server ${options.id}`, serverAddress(options.id))
    this.disk = new MachineDisk(this.machine)
    network.addMachine(this.machine)
    this.putDataDirectory()
    if (options.hasConfigFile) this.putConfigFile()
    this.disk.disk.onChange = (operation, path) => this.changing(operation, path)
  }

  /** The server state that admin commands read; null if the server is not running. */
  get view(): ServerView | null {
    return (this.server as { readonly endpoints: { readonly view: ServerView } } | null)?.endpoints.view ?? null
  }

  /** Whether the running server's own configuration makes it an observer. */
  get isObserver(): boolean {
    return this.view?.ensemble?.membership.members.get(this.id)?.role === 'observer'
  }

  /** Creates the files that a server needs for its first start. */
  private putDataDirectory(): void {
    const { disk } = this.disk
    disk.makeDirectory(DATA_DIRECTORY)
    disk.syncDirectory('/')
    if (this.options.hasId) this.putFile(DATA_DIRECTORY, `${DATA_DIRECTORY}/myid`, `${this.id}\n`)
  }

  /**
   * Gives the server, which is not running, another volume for its data. The id and the other files of the configuration
   * directory stay.
   */
  replaceDisk(disk: MemoryDisk): void {
    const own = this.disk.disk
    this.machine.world.active = null
    this.disk.replace(disk)
    this.putDataDirectory()
    if (this.options.hasConfigFile) {
      disk.makeDirectory(CONFIG_DIRECTORY)
      disk.syncDirectory('/')
      for (const name of disk.list(CONFIG_DIRECTORY)) disk.remove(`${CONFIG_DIRECTORY}/${name}`)
      for (const name of own.list(CONFIG_DIRECTORY)) {
        const path = `${CONFIG_DIRECTORY}/${name}`
        this.putFile(CONFIG_DIRECTORY, path, new TextDecoder().decode(own.readFile(path)))
      }
    }
    disk.onChange = (operation, path) => this.changing(operation, path)
  }

  private putConfigFile(omitted: readonly number[] = []): void {
    const properties = this.properties()
    for (const id of omitted) if (id !== this.id) properties.delete(`server.${id}`)
    const lines = [...properties].map(([key, value]) => `${key}=${value}\n`)
    this.disk.disk.makeDirectory(CONFIG_DIRECTORY)
    this.disk.disk.syncDirectory('/')
    this.putFile(CONFIG_DIRECTORY, CONFIG_PATH, lines.join(''))
  }

  /** Whether the server refused to start because it has left the ensemble and is missing from its own configuration. */
  get isOutsider(): boolean {
    return this.options.hasConfigFile && this.exitError !== null && isNotInPeerListError(this.exitError)
  }

  /**
   * Restores the original configuration, as an operator does to bring back a removed server. Omits the servers in `away`, with which this
   * server could form a second quorum. Returns false if the disk write fails.
   */
  restoreConfigFile(away: readonly number[] = []): boolean {
    const { disk } = this.disk
    // Clear the active process, so that the write counts as the operator's and not as that of a server.
    this.machine.world.active = null
    // Suspend the countdown to a planned power failure, which must count only the server's own disk changes.
    const { changesToCrash } = this
    this.changesToCrash = -1
    try {
      for (const name of disk.list(CONFIG_DIRECTORY)) disk.remove(`${CONFIG_DIRECTORY}/${name}`)
      this.putConfigFile(away)
      return true
    } catch (error) {
      if (!(error instanceof Error) || error.name !== 'DiskError') throw error
      return false
    } finally {
      this.changesToCrash = changesToCrash
    }
  }

  private properties(): Map<string, string> {
    const { properties, hasConfigFile } = this.options
    const all = new Map([...properties, ['dataDir', DATA_DIRECTORY]])
    if (this.isAlone) {
      for (const key of all.keys()) if (/^(server|group|weight)\./.test(key)) all.delete(key)
      all.set('standaloneEnabled', 'true')
    }
    if (this.options.areLogsApart === true && this.logDirectory !== null) all.set('dataLogDir', this.logDirectory)
    // With a configuration file, the client port is part of the `server.N` line, so `clientPort` is not needed.
    return hasConfigFile ? all : all.set('clientPort', `${CLIENT_PORT}`)
  }

  /** Writes a file durably, as an operator. */
  putFile(directory: string, path: string, text: string): void {
    const { disk } = this.disk
    disk.writeFile(path, new TextEncoder().encode(text))
    const file = disk.open(path, 'update')
    file.datasyncNow()
    file.close()
    disk.syncDirectory(directory)
  }

  /** Starts the server. It serves some time later if no fault prevents it. */
  start(): void {
    const { machine, options } = this
    this.network.plugIn(machine.address)
    this.network.pool.acquire(machine)
    const incarnation = machine.boot()
    const runtime = machineRuntime(machine, this.network, this.disk.forServer(), options.hasFanOut === true)
    this.exitError = null
    this.isStopping = false
    this.startedMs = machine.world.nowMs
    this.onStart()
    const sources = { disk: runtime.disk, logger: options.logger, workingDirectory: '/', properties: options.systemProperties }
    const { logger } = options
    this.load(sources)
      .then((config) => startServer(config, { runtime: { ...runtime, ...this.runtimeExtras }, logger }))
      .then(
        (server) => {
          if (!incarnation.isAlive) return
          this.server = server
          void server.closed.then((error) => this.ended(error, incarnation))
        },
        (error: unknown) => this.ended(asError(error), incarnation),
      )
  }

  /** The configuration that a start would read from this disk. Throws if it would fail. */
  readConfig(disk: MemoryDisk): ServerConfig {
    return loadConfig(CONFIG_PATH, {
      disk,
      logger: silentLogger,
      workingDirectory: '/',
      properties: this.options.systemProperties,
    })
  }

  private async load(sources: Parameters<typeof loadConfig>[1]): Promise<ServerConfig> {
    return this.options.hasConfigFile ? loadConfig(CONFIG_PATH, sources) : configFromProperties(this.properties(), sources)
  }

  private ended(error: Error | null, incarnation: { isAlive: boolean }): void {
    if (incarnation.isAlive) this.fail(error)
  }

  /** The process has ended by itself; the error is null after a normal stop. */
  fail(error: Error | null): void {
    this.exitError = error
    this.die()
    if (error !== null) this.onFailure()
  }

  /** Stops the process in the normal way. */
  stop(): void {
    const { server, machine } = this
    if (server === null || !machine.isUp) return
    const { incarnation } = machine
    this.isStopping = true
    machine.deliver(incarnation, () => {
      server.stop().catch((error: unknown) => this.ended(asError(error), incarnation))
    })
  }

  /** Requests a leader transfer, as an operator does. `done` gets the new leader's id, or the error if it is refused. */
  moveLeader(targetId: number | null, done: (outcome: number | Error) => void): void {
    const { server, machine } = this
    if (server === null || !machine.isUp) return
    machine.deliver(machine.incarnation, () => {
      server.moveLeader?.(targetId).then(({ leaderId }) => done(leaderId), done)
    })
  }

  /** Makes the power fail at the `count`-th disk change from now on; 0 is the next one. */
  crashInWrite(count: number): void {
    this.changesToCrash = count
  }

  /** Cancels a planned power failure. */
  calm(): void {
    this.changesToCrash = -1
  }

  private changing(operation: string, path: string): void {
    const { active } = this.machine.world
    // The code of a process that died in this event may still run, but must not write.
    if (active !== null && !active.isAlive) throw new MachineOffError()
    for (const listener of this.changeListeners) listener(operation, path)
    if (this.changesToCrash < 0 || this.changesToCrash-- > 0) return
    this.onCrashInWrite()
    this.crash()
    throw new MachineOffError()
  }

  /** Simulates a power failure. */
  crash(): void {
    if (!this.machine.isUp) return
    this.die()
    this.disk.crash()
  }

  /** Kills the process. The system keeps the data that the process has written. */
  killProcess(): void {
    if (this.machine.isUp) this.die()
  }

  private die(): void {
    this.machine.kill()
    this.disk.disk.processEnded()
    this.network.crashed(this.machine)
    this.server = null
  }
}

/**
 * Unwinds the code of a process that has died in the middle of a turn. The world ignores it at the end of the event. But an async function
 * on the way turns it into a rejection, which the dead process may never handle.
 */
class MachineOffError extends Error {
  constructor() {
    super('the machine is off')
    process.off('unhandledRejection', rethrowUnlessMachineIsOff)
    process.on('unhandledRejection', rethrowUnlessMachineIsOff)
  }
}

function rethrowUnlessMachineIsOff(error: unknown): void {
  if (!(error instanceof MachineOffError)) throw error
}

export function isNotInPeerListError({ message }: Error): boolean {
  return message.includes('not in the peer list')
}

export function serverAddress(id: number): string {
  return `10.0.0.${id}`
}
