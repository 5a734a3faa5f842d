// Starts the faults of the scenario and ends each one when its time is over.

import type { LivenessMonitor } from '../invariants/liveness-monitor.ts'
import { Violation } from '../invariants/violation.ts'
import { CONFIG_FILE_WRITE_STEPS, type Fault, type FaultTriggerEvent } from '../scenario/scenario.ts'
import type { ReconfigClient } from '../workload/reconfig-client.ts'
import type { Machine } from '../world/machine.ts'
import { HEALTHY_DISK_LATENCY } from '../world/machine-disk.ts'
import { CONFIG_DIRECTORY, type ServerNode } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import type { World } from '../world/world.ts'
import type { AvailabilityOracles } from './availability-oracles.ts'
import type { BackupOperator } from './backup-operator.ts'
import type { DiskFaultInjector } from './disk-fault-injector.ts'
import { ELECTION_PORT, type Ensemble, QUORUM_PORT } from './ensemble.ts'
import { type Neighbour, relocate } from './neighbour.ts'
import { startWithoutLogDirectory, startWithStaleLogs } from './wrong-log-directory.ts'

export interface FaultInjectorDeps {
  readonly world: World
  readonly network: VirtualNetwork
  readonly ensemble: Ensemble
  readonly neighbour: Neighbour | null
  readonly clients: readonly Machine[]
  /** Null if the members of this run cannot change. */
  readonly administrator: ReconfigClient | null
  readonly disks: DiskFaultInjector
  readonly backups: BackupOperator
  readonly service: LivenessMonitor
  readonly availability: AvailabilityOracles
  readonly recordEvent: (who: string, what: string) => void
}

export class FaultInjector {
  /** The faults that needed a running process, and found none. */
  readonly missed: Fault[] = []
  private readonly deps: FaultInjectorDeps
  /** The lasting faults that have begun, with the functions that end them. */
  private readonly lasting = new Map<Fault, () => void>()
  /** The faults that are waiting for their trigger events. */
  private readonly armed = new Set<Fault>()
  /** The id of the server that was hit by the most recent single-server fault. */
  private lastServer: number | undefined

  constructor(deps: FaultInjectorDeps) {
    this.deps = deps
  }

  schedule(faults: readonly Fault[]): void {
    const { world } = this.deps
    for (const fault of faults) {
      world.after(fault.atMs, () => {
        if (fault.aim === undefined) return this.begin(this.targeted(fault, null))
        this.armed.add(fault)
        world.after(fault.aim.withinMs, () => this.release(fault, null))
      })
    }
  }

  /** Triggers the first fault that waits for this event. */
  happened(event: FaultTriggerEvent, server: string): void {
    const subject = this.deps.ensemble.named(server)
    for (const fault of this.armed) {
      if (fault.aim?.event === event && (fault.aim.server ?? subject?.id) === subject?.id) return this.release(fault, subject)
    }
  }

  /** Triggers all faults that wait for the reply to an operator's command. */
  replied(): void {
    for (const fault of this.armed) if (fault.aim?.event === 'reply') this.release(fault, null)
  }

  /** Restarts each server this long after it has exited by itself, as a service manager does. */
  supervise(restartMs: number): void {
    for (const node of this.deps.ensemble.nodes) {
      node.onFailure = () => {
        const { exitError } = node
        if (!node.isOutsider) this.deps.world.after(restartMs, () => node.exitError === exitError && this.restart(node))
      }
    }
  }

  private release(fault: Fault, subject: ServerNode | null): void {
    if (!this.armed.delete(fault)) return
    if (subject !== null) this.deps.recordEvent('fault', `aims at the ${fault.aim?.event} of ${subject.machine.name}`)
    this.deps.world.after(fault.aim?.delayMs ?? 0, () => this.begin(this.targeted(fault, subject)))
  }

  private targeted(fault: Fault, subject: ServerNode | null): Fault {
    if (fault.target === undefined) return fault
    const id = this.idOf(fault.target, subject)
    if (id === undefined) return fault
    if ('server' in fault) return { ...fault, server: id }
    if ('servers' in fault) return { ...fault, servers: [id] }
    return 'from' in fault && fault.to !== id ? { ...fault, from: id } : fault
  }

  private idOf(target: NonNullable<Fault['target']>, subject: ServerNode | null): number | undefined {
    const withMode = (mode: string): number[] =>
      this.deps.ensemble.nodes.filter(({ server }) => server?.mode === mode).map(({ id }) => id)
    switch (target) {
      case 'subject':
        return subject?.id
      case 'leader':
        // Prefer the leader id known to the triggering server, which has it before that leader serves.
        return subject?.view?.ensemble?.leaderId ?? withMode('leader')[0]
      case 'follower':
        return withMode('follower')[0]
      case 'other-follower':
        return withMode('follower').find((id) => id !== this.lastServer)
      case 'same':
        return this.lastServer
    }
  }

  /** Ends all faults: starts the servers that are down and repairs the network. */
  calm(): void {
    this.endLasting(() => true)
    this.deps.network.mendAll()
    for (const node of this.deps.ensemble.nodes) this.repair(node)
  }

  /** Repairs these servers, the links between them, and the name server. All other lasting faults stay. */
  heal(nodes: readonly ServerNode[]): void {
    const { network } = this.deps
    for (const node of nodes) {
      this.endLasting((fault) => afflicts(fault, node) || fault.kind === 'no-name-server')
      this.repair(node)
      for (const other of nodes) {
        network.delay(node.machine.address, other.machine.address, 0)
        network.mend(node.machine.address, other.machine.address)
      }
    }
  }

  get hasActiveFaults(): boolean {
    return this.lasting.size > 0
  }

  /** Whether an active lasting fault affects this server. */
  isAfflicted(node: ServerNode): boolean {
    return [...this.lasting.keys()].some((fault) => afflicts(fault, node))
  }

  private repair(node: ServerNode): void {
    node.calm()
    node.disk.disk.clearFaults()
    node.disk.disk.capacityBytes = Number.POSITIVE_INFINITY
    Object.assign(node.disk.pace, HEALTHY_DISK_LATENCY)
    node.machine.resume()
    this.deps.world.after(0, () => this.restart(node))
  }

  private endLasting(isMeant: (fault: Fault) => boolean): void {
    for (const [fault, end] of this.lasting) {
      if (!isMeant(fault)) continue
      this.lasting.delete(fault)
      this.deps.world.after(0, end)
    }
  }

  /** Starts servers that have ended by themselves, for example because of a disk error. */
  restart(node: ServerNode): void {
    if (node.machine.isUp || [...this.lasting.keys()].some((fault) => fault.staysDown && afflicts(fault, node))) return
    if (node.exitError !== null && BACKGROUND_TASK_FAILURE.test(node.exitError.message))
      this.deps.world.fail(new Violation('recovery', `${node.machine.name} exited for a side job: ${node.exitError.message}`))
    this.deps.recordEvent(
      node.machine.name,
      node.exitError === null ? 'starts' : `starts again; it ended with ${node.exitError.message}`,
    )
    this.deps.disks.beforeStart(node)
    if (!node.isOutsider || node.restoreConfigFile(this.deps.administrator?.away)) node.start()
    else this.deps.recordEvent(node.machine.name, 'stays down: its configuration file cannot be written')
  }

  private begin(fault: Fault): void {
    this.deps.recordEvent('fault', describe(fault))
    const { world, service, availability } = this.deps
    if ('server' in fault) this.lastServer = fault.server
    if (this.misses(fault)) this.missed.push(fault)
    service.faultBegun(fault)
    const unlimit = this.limitStorage(fault)
    const undo = this.apply(fault)
    availability.service.check()
    const end = (): void => {
      undo?.()
      availability.service.check()
      unlimit?.()
      service.faultEnded(fault)
    }
    if (fault.isLasting === true) this.lasting.set(fault, end)
    else world.after(fault.durationMs, end)
  }

  private misses(fault: Fault): boolean {
    if (!('server' in fault)) return false
    const { machine, server } = this.deps.ensemble.node(fault.server)
    if (['kill', 'crash', 'power-off'].includes(fault.kind)) return !machine.isUp && fault.staysDown !== true
    return ['pause', 'stop', 'move-leader', 'backup'].includes(fault.kind) && (server === null || machine.isFrozen)
  }

  /** Tells the availability oracle about storage limits that the machine's state does not show. */
  private limitStorage(fault: Fault): (() => void) | null {
    const { ensemble } = this.deps
    const { conditions } = this.deps.availability
    switch (fault.kind) {
      case 'full-disk':
        return conditions.limitStorage(ensemble.node(fault.server), fault.spareBytes >= START_BYTES ? 'epoch' : 'nothing')
      case 'failing-disk':
      case 'unwritable':
      case 'forgotten-logs':
        return conditions.limitStorage(ensemble.node(fault.server), 'nothing')
      default:
        return null
    }
  }

  /** Returns a function that ends the fault; null if it ends by itself. */
  private apply(fault: Fault): (() => void) | null {
    const { ensemble, network, clients, availability } = this.deps
    if ('holder' in fault) return availability.holders[fault.holder]?.begin(fault, fault.durationMs) ?? null
    if ('neighbour' in fault) return this.deps.neighbour?.begin(fault) ?? null
    switch (fault.kind) {
      case 'relocate':
      case 'crash':
      case 'power-off':
      case 'kill':
      case 'stop':
      case 'pause':
      case 'hang':
      case 'crash-in-write':
        return this.trouble(fault, ensemble.node(fault.server))
      case 'depose': {
        const leader = ensemble.nodes.find(({ server }) => server?.mode === 'leader')
        return leader === undefined ? null : this.trouble({ ...fault, kind: fault.way, server: leader.id }, leader)
      }
      case 'move-leader':
        ensemble.node(fault.server).moveLeader(fault.to === 0 ? null : fault.to, (outcome) => {
          this.deps.recordEvent('operator', outcome instanceof Error ? outcome.message : `has made server ${outcome} the leader`)
          if (!(outcome instanceof Error)) this.replied()
        })
        return null
      case 'empty-disk':
      case 'damage':
      case 'lost-logs':
      case 'deleted-files':
      case 'older-disk':
      case 'strayed-disk':
      case 'foreign-disk':
      case 'copied-disk':
        return this.deps.disks.begin(fault, (node) => this.restart(node))
      case 'blackout':
        for (const node of ensemble.nodes) node.crash()
        return () => {
          // Restart each server in a separate event, because only one process may act in an event.
          for (const node of ensemble.nodes) this.deps.world.after(0, () => this.restart(node))
        }
      case 'reconfigure':
        this.deps.administrator?.sendAway([fault.server], fault.becomesObserver)
        return () => this.deps.administrator?.bringBack([fault.server])
      case 'shrink':
        this.deps.administrator?.sendAway(fault.servers, false)
        return () => this.deps.administrator?.bringBack(fault.servers)
      case 'rolling-restart':
        this.restartOneByOne(fault.durationMs)
        return null
      case 'partition':
        return this.partition(fault.servers, fault.isOneWay)
      case 'isolate':
        return this.isolate(fault)
      case 'cut':
        return this.cut(ensemble.node(fault.from).machine, ensemble.node(fault.to).machine, fault.isOneWay)
      case 'cut-client':
        return this.cut(clients[fault.client] as Machine, ensemble.node(fault.server).machine, false)
      case 'reset':
        network.reset(ensemble.node(fault.from).machine.address, ensemble.node(fault.to).machine.address)
        return null
      case 'backup':
        this.deps.backups.begin(ensemble.node(fault.server))
        return null
      case 'restore': {
        const restore = this.deps.backups.begin(ensemble.node(fault.server))
        return () => restore(ensemble.node(fault.to))
      }
      case 'forgotten-logs':
        if (this.deps.disks.wasCorrupted(ensemble.node(fault.server))) return null
        return startWithoutLogDirectory(ensemble.node(fault.server), (node) => this.restart(node))
      case 'outdated-logs':
        return startWithStaleLogs(
          ensemble.node(fault.server),
          (node) => this.restart(node),
          (node) => this.deps.disks.wasCorrupted(node),
        )
      case 'congestion':
        return this.congest(ensemble.node(fault.server), fault.growth, fault.durationMs)
      case 'taken-port':
      case 'unknown-name':
        return this.unreachable(fault, ensemble.node(fault.server).machine.address)
      case 'blocked-port':
        return network.block(ensemble.node(fault.server).machine.address, QUORUM_PORT, fault.way)
      case 'forgotten-links':
        network.forgetConnections(ELECTION_PORT)
        return null
      case 'no-name-server':
        return network.stopNameServer(fault.isHanging)
      case 'late-replies':
        return this.atAllServers(({ address }) => this.slow(address, (clients[fault.client] as Machine).address, fault.extraMs))
      case 'mute-client':
        return this.atAllServers((server) => this.cut(clients[fault.client] as Machine, server, true))
      case 'reset-client':
        this.disconnect(clients[fault.client] as Machine)
        return null
      case 'flaky-client':
        return this.flaky(clients[fault.client] as Machine, fault.extraMs, fault.bytes)
      case 'late-bytes':
        return network.holdBack((clients[fault.client] as Machine).address, fault.silentMs, fault.handshakeCount)
      case 'slow-link':
        return this.slow(ensemble.node(fault.from).machine.address, ensemble.node(fault.to).machine.address, fault.extraMs)
      case 'lag':
        return this.lag(ensemble.node(fault.server), fault.extraMs)
      default:
        return this.machineFault(fault, ensemble.node(fault.server))
    }
  }

  private trouble(fault: Fault & { readonly server: number }, node: ServerNode): (() => void) | null {
    const start = (): void => this.restart(node)
    // Clear any exit error, so that the downtime counts as injected even if the server had exited by itself.
    if (fault.staysDown === true) node.exitError = null
    switch (fault.kind) {
      case 'crash':
        node.crash()
        return start
      case 'power-off':
        this.deps.network.unplug(node.machine.address)
        node.crash()
        return start
      case 'kill':
        node.killProcess()
        return start
      case 'relocate':
        return relocate(this.deps.network, node, fault, start)
      case 'stop':
        node.stop()
        return start
      case 'pause':
      case 'hang':
        node.machine.pause(fault.kind === 'hang' ? 'main-thread' : 'process')
        return () => node.machine.resume()
      case 'crash-in-write':
        node.onCrashInWrite = () => {
          this.deps.recordEvent(node.machine.name, 'the power fails in a write')
          this.deps.world.after(fault.durationMs, start)
        }
        node.crashInWrite(fault.change)
        return null
      default:
        return null
    }
  }

  private machineFault(fault: Fault, node: ServerNode): (() => void) | null {
    const { disk, pace } = node.disk
    switch (fault.kind) {
      case 'throttle':
        return node.machine.throttle(fault.runMs, fault.stallMs)
      case 'unplug':
        this.deps.network.unplug(node.machine.address)
        return () => this.deps.network.plugIn(node.machine.address)
      case 'clock-jump':
        node.machine.wallOffsetMs += fault.jumpMs
        return null
      case 'full-memory':
        this.deps.ensemble.outOfMemory.add(node.id)
        return () => this.deps.ensemble.outOfMemory.delete(node.id)
      case 'slow-disk':
        Object.assign(pace, { syncMaxMs: fault.syncMs }, fault.callMs && { callMaxMs: fault.callMs, blocks: true })
        if (fault.isSteady === true) pace.syncMinMs = fault.syncMs
        return () => Object.assign(pace, HEALTHY_DISK_LATENCY)
      case 'hung-disk':
        node.disk.hang(
          fault.calls,
          fault.isLasting === true ? this.deps.availability.untilMs + 1 : this.deps.world.nowMs + fault.durationMs,
        )
        return null
      case 'failing-disk':
        disk.failNext({ operation: fault.operation, code: 'EIO' })
        return () => {
          disk.clearFaults()
          this.restart(node)
        }
      case 'failing-config':
        return failConfig(node, fault)
      case 'unwritable': {
        const { incarnation } = node.machine
        // The disk is unwritable only for this process, as if an operator fixed the permissions before the next start.
        disk.isWritable = (path) => !incarnation.isAlive && disk.exists(path)
        return () => Reflect.deleteProperty(disk, 'isWritable')
      }
      case 'full-disk':
        disk.capacityBytes = disk.usedBytes() + fault.spareBytes
        return () => {
          disk.capacityBytes = Number.POSITIVE_INFINITY
          this.restart(node)
        }
      default:
        return null
    }
  }

  /** Restarts the servers one after the other, within `durationMs` in total. */
  private restartOneByOne(durationMs: number): void {
    const { world, ensemble } = this.deps
    const stepMs = durationMs / ensemble.nodes.length
    for (const [index, node] of ensemble.nodes.entries()) {
      world.after(index * stepMs, () => node.stop())
      world.after((index + 0.8) * stepMs, () => this.restart(node))
    }
  }

  private isolate({ roles, way }: Extract<Fault, { readonly kind: 'isolate' }>): () => void {
    const { ensemble, recordEvent } = this.deps
    const inside = roles.flatMap((role) => ensemble.nodes.find(({ server }) => server?.mode === role) ?? [])
    recordEvent('fault', `isolates ${inside.map(({ machine }) => machine.name).join(' and ') || 'no server'}`)
    if (way === 'pause' || way === 'hang') {
      for (const { machine } of inside) machine.pause(way === 'hang' ? 'main-thread' : 'process')
      return () => {
        for (const { machine } of inside) machine.resume()
      }
    }
    const senders = ensemble.nodes.filter((node) => inside.includes(node) !== (way === 'incoming'))
    return this.partition(
      senders.map(({ id }) => id),
      way !== 'both',
    )
  }

  private partition(servers: readonly number[], isOneWay: boolean): () => void {
    const { ensemble } = this.deps
    const ends: (() => void)[] = []
    for (const inside of ensemble.nodes) {
      if (!servers.includes(inside.id)) continue
      for (const outside of ensemble.nodes) {
        if (!servers.includes(outside.id)) ends.push(this.cut(inside.machine, outside.machine, isOneWay))
      }
    }
    return () => {
      for (const end of ends) end()
    }
  }

  private cut(from: Machine, to: Machine, isOneWay: boolean): () => void {
    const { network } = this.deps
    network.cut(from.address, to.address)
    if (!isOneWay) network.cut(to.address, from.address)
    return () => {
      network.mend(from.address, to.address)
      if (!isOneWay) network.mend(to.address, from.address)
    }
  }

  /** Keeps other servers from reaching this one as their leader. If it already leads, it continues. */
  private unreachable({ kind }: Fault, address: string): () => void {
    const { network } = this.deps
    const set = (isWrong: boolean): void => {
      if (kind === 'taken-port') network.setTaken(address, QUORUM_PORT, isWrong)
      else network.setUnknown(address, isWrong)
    }
    set(true)
    return () => set(false)
  }

  private congest({ machine }: ServerNode, growth: number, durationMs: number): () => void {
    const { world } = this.deps
    const delay = (extraMs: number): unknown => this.atAllServers(({ address }) => this.slow(machine.address, address, extraMs))
    // Cap the delay, so that all messages sent during the fault arrive by its end.
    for (let ms = 0; ms < durationMs; ms += CONGESTION_STEP_MS)
      world.after(ms, () => delay(Math.min(growth * ms, durationMs - ms)))
    return () => delay(0)
  }

  private disconnect(client: Machine): void {
    const { ensemble, network } = this.deps
    for (const node of ensemble.nodes) network.reset(client.address, node.machine.address)
  }

  private flaky(client: Machine, extraMs: number, bytes: number): () => void {
    this.disconnect(client)
    this.deps.network.breakNext(client.address, bytes)
    return this.atAllServers(({ address }) => this.slow(client.address, address, extraMs))
  }

  private lag(server: ServerNode, extraMs: number): () => void {
    return this.atAllServers(({ address }) => this.slow(address, server.machine.address, extraMs))
  }

  private atAllServers(begin: (server: Machine) => () => void): () => void {
    const ends = this.deps.ensemble.nodes.map(({ machine }) => begin(machine))
    return () => {
      for (const end of ends) end()
    }
  }

  private slow(from: string, to: string, extraMs: number): () => void {
    const { network } = this.deps
    network.delay(from, to, extraMs)
    return () => network.delay(from, to, 0)
  }
}

const CONGESTION_STEP_MS = 5
/** Enough for a server to start and store an epoch. */
const START_BYTES = 64 * 1024

/**
 * Errors of background tasks, which must not stop a server. Only optional snapshots respect the log's space reserve, and only the fault
 * `failing-config` causes EROFS.
 */
const BACKGROUND_TASK_FAILURE = /the reserve for its log|EROFS/

function failConfig(node: ServerNode, { file, step }: Extract<Fault, { readonly kind: 'failing-config' }>): () => void {
  let lastFile = ''
  const listener = (operation: string, path: string): void => {
    // Fail only the server's own writes to the configuration directory. The simulated operator writes while no process is active.
    if (!path.startsWith(CONFIG_DIRECTORY) || node.machine.world.active === null) return
    // The sync of the directory belongs to the file that has just changed.
    if (path !== CONFIG_DIRECTORY) lastFile = path
    if (operation !== step || !lastFile.includes(file)) return
    node.disk.disk.failNext({ operation: CONFIG_FILE_WRITE_STEPS[step], code: 'EROFS', pathPart: path, partialBytes: 20 })
  }
  node.changeListeners.add(listener)
  return () => node.changeListeners.delete(listener)
}

function afflicts(fault: Fault, { id }: ServerNode): boolean {
  return 'server' in fault && fault.server === id
}

function describe(fault: Fault): string {
  const { kind, atMs: _, aim: _aim, target: _target, durationMs, ...rest } = fault
  const details = Object.entries(rest).map(
    ([name, value]) => `${name}=${name === 'harms' ? JSON.stringify(value) : String(value)}`,
  )
  return [kind, ...details, `for ${durationMs} ms`].join(' ')
}
