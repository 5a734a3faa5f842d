// One run, from a scenario to a verdict. First, faults happen while clients work, and no invariant may break. If some faults
// last, a quorum must serve in spite of them. Then all faults end.
// Within a time limit the ensemble must serve all clients again, and all servers must have the same, complete data.

import { asError } from '@tskeeper/protocol/basics'
import type { Logger } from '@tskeeper/server'
import { enforceCatchUpMemoryLimits } from '../invariants/catch-up-memory.ts'
import { CliDiagnosisChecker } from '../invariants/cli-diagnosis-checker.ts'
import { ClientGuarantees } from '../invariants/client-guarantees.ts'
import { Invariants } from '../invariants/invariants.ts'
import { LivenessMonitor } from '../invariants/liveness-monitor.ts'
import { LockMonitor } from '../invariants/lock-monitor.ts'
import { MembershipFileChecker } from '../invariants/membership-files.ts'
import { QueueMonitor } from '../invariants/queue-monitor.ts'
import { type InterruptedCallCounts, RetriedWriteChecker } from '../invariants/retried-write-checker.ts'
import { Violation } from '../invariants/violation.ts'
import { DurabilityOracle } from '../oracles/durability.ts'
import { attachProbe, databaseOf, detachProbe, listenToAudits, listenToMemberLists } from '../probe/state-observer.ts'
import type { QuorumGroupsAndWeights } from '../scenario/base-settings.ts'
import { type Fault, hasOperation, type Scenario } from '../scenario/scenario.ts'
import { scheduleWriteBurst } from '../workload/burst-workload.ts'
import { WorkloadClient } from '../workload/client.ts'
import { ReconfigClient } from '../workload/reconfig-client.ts'
import { Machine } from '../world/machine.ts'
import { CLIENT_PORT, DATA_DIRECTORY, type ServerNode } from '../world/server-node.ts'
import { NO_OP_TAP, VirtualNetwork } from '../world/virtual-network.ts'
import { World } from '../world/world.ts'
import { AvailabilityOracles, type AvailabilityReport } from './availability-oracles.ts'
import { BackupOperator } from './backup-operator.ts'
import { DiskFaultInjector } from './disk-fault-injector.ts'
import { ELECTION_PORT, Ensemble } from './ensemble.ts'
import { FaultInjector } from './fault-injector.ts'
import { type ForeignClusterDisks, getForeignClusterDisks } from './foreign-cluster-disks.ts'
import { checkRepairedQuorumServes } from './liveness.ts'
import { Neighbour } from './neighbour.ts'
import { writeRestrictedRootSnapshot } from './restricted-root-snapshot.ts'
import {
  inflateWriteBudgetCost,
  restoreInFlightWriteLimit,
  shortenEpochs,
  shrinkCommittedWindow,
  shrinkRecentChangesPages,
  shrinkSchedulerLimits,
  slowDownSnapshots,
} from './small-limits.ts'
import { Transcript } from './transcript.ts'
import { comparePastTrees, compareTrees } from './tree-checks.ts'

/** The ensemble must recover within this time after all faults, in virtual milliseconds. */
export const RECOVERY_LIMIT_MS = 60_000
/** The interval at which recovery is checked. */
const CHECK_INTERVAL_MS = 100
/** The time between the starts of servers in an ensemble that grows from one server. */
const START_INTERVAL_MS = 20
/** How long a foreign disk may keep its server out of the ensemble before the operator wipes it. */
const FOREIGN_TIMEOUT_MS = 3000
/** The time limit for rewriting a configuration file. A member retries a failed write every 10 s. */
const REWRITE_LIMIT_MS = 11_000

export interface SimulationOutcome {
  readonly scenario: Scenario
  /** The failure of the run; null for none. */
  readonly failure: Error | null
  readonly availability: AvailabilityReport | null
  /** See `FaultInjector.missed`. */
  readonly missedFaults: readonly Fault[]
  readonly hash: string
  readonly transcript: readonly string[]
  readonly virtualMs: number
  readonly eventCount: number
  readonly committedCount: number
  readonly acknowledgedCount: number
  /** The number of reads that servers without a quorum answered. */
  readonly readsWithoutQuorum: number
  readonly epochCount: number
  /** Statistics on the interrupted calls of the counter workload's clients. */
  readonly calls: InterruptedCallCounts
  /** The numbers of checked replies to clients of Keeper's extensions, by opcode. */
  readonly keeperReplies: ReadonlyMap<number, number>
  /** The number of past trees that were compared because of `isPastCompared`. */
  readonly pastTreeCount: number
}

export interface SimulationOptions {
  /** Whether to keep the transcript. Runs without it are faster. */
  readonly isTranscriptKept?: boolean
  /** Whether the transcript contains the servers' logs. */
  readonly areLogsKept?: boolean
  /** Whether to build the tree of every zxid from the files of one server at the end. That takes longer than the run. */
  readonly isPastCompared?: boolean
  /** Called before the first event, for a viewer. It must not change the run. */
  readonly onStart?: (deps: RunContext) => void
}

export interface RunContext {
  readonly network: VirtualNetwork
  readonly nodes: readonly ServerNode[]
  readonly clients: readonly Machine[]
  readonly transcript: Transcript
}

/** Runs the scenario. It never rejects: the outcome contains the failure. */
export async function simulate(scenario: Scenario, options: SimulationOptions = {}): Promise<SimulationOutcome> {
  const isForeignNeeded = scenario.faults.some(({ kind }) => kind === 'foreign-disk')
  const simulation = new Simulation(scenario, options, isForeignNeeded ? await getForeignClusterDisks() : [])
  const { seed, traits, settings = {} } = scenario
  const { hasSmallLimits = seed % 3 === 0 } = settings
  const restoreLimits = hasSmallLimits ? shrinkSchedulerLimits(simulation.world, sliceIntervalOf(scenario)) : null
  if (scenario.faults.some(isLastingDelay)) restoreInFlightWriteLimit(simulation.world)
  if (traits.counterMax !== null) shortenEpochs(simulation.world, traits.counterMax)
  const restorePages = traits.recentPageCount === null ? null : shrinkRecentChangesPages()
  if (settings.snapshotPauseMs !== undefined)
    slowDownSnapshots(simulation.world, settings.snapshotPauseMs, settings.keepsSlowSlices === true && hasSmallLimits)
  const restoreWindow = settings.windowLength === undefined ? null : shrinkCommittedWindow(settings.windowLength)
  const restoreCost = settings.writeCost === undefined ? null : inflateWriteBudgetCost(settings.writeCost)
  const restoreAudits = settings.isAudited === true ? listenToAudits() : null
  const restoreMembers = scenario.isReconfigEnabled ? simulation.watchMemberLists() : null
  const failure = await simulation.run(options)
  restoreMembers?.()
  restoreAudits?.()
  restoreCost?.()
  restoreWindow?.()
  restorePages?.()
  restoreLimits?.()
  return simulation.outcome(failure)
}

function isLastingDelay({ kind, isLasting }: Fault): boolean {
  return isLasting === true && (kind === 'lag' || kind.startsWith('slow-'))
}

/**
 * The delay between two slices of long work. It is short in scenarios with large or many multis, where clients could otherwise time out,
 * and in scenarios that check that every proposal gets a reply.
 */
function sliceIntervalOf(scenario: Scenario): number {
  if (scenario.traits.counterMax !== null || hasOperation(scenario, 'tree-cycle')) return 0.5
  return hasOperation(scenario, 'keeper-burst') ? 2 : 10
}

class Simulation {
  private readonly scenario: Scenario
  readonly world: World
  private readonly transcript: Transcript
  private readonly ensemble: Ensemble
  private readonly neighbour: Neighbour | null
  private readonly clients: readonly WorkloadClient[]
  private readonly administrator: ReconfigClient | null
  private readonly backups: BackupOperator
  private readonly faults: FaultInjector
  private readonly invariants: Invariants
  private readonly promises: ClientGuarantees
  private readonly queue: QueueMonitor
  private readonly calls: RetriedWriteChecker
  private readonly disks: DiskFaultInjector
  private readonly network: VirtualNetwork
  private readonly service: LivenessMonitor
  private readonly files: DurabilityOracle
  private readonly availability: AvailabilityOracles
  private readonly lists = new MembershipFileChecker()
  private calmSinceMs = 0
  private pastTreeCount = 0

  constructor(scenario: Scenario, options: SimulationOptions, foreign: ForeignClusterDisks) {
    this.scenario = scenario
    const world = new World(scenario.seed)
    this.world = world
    this.transcript = new Transcript(options.isTranscriptKept === true)
    const recordEvent = (who: string, what: string): void => this.transcript.recordEvent(world.nowMs, who, what)
    const network = new VirtualNetwork(world)
    this.network = network
    const { sendBufferBytes, hasLogins = false } = scenario.settings ?? {}
    if (sendBufferBytes !== undefined) network.weather.sendBufferBytes = sendBufferBytes
    const logger = (server: string): Logger => transcriptLogger(server, options.areLogsKept === true ? recordEvent : null)
    this.ensemble = new Ensemble(world, network, scenario, logger)
    const onViolation = (error: unknown): void => world.fail(error)
    this.invariants = new Invariants({
      world,
      scenario,
      random: world.forkRandom(),
      voters: this.ensemble.nodes.slice(0, scenario.voterCount).map((node) => node.machine.name),
      hierarchy: hierarchyOf(scenario),
      areMembersChanged: scenario.isReconfigEnabled,
      requestBytesMax: limitsOf(scenario),
      diskOf: (server) => this.diskOf(server),
      nowMs: () => world.nowMs,
      recordEvent,
      onViolation,
    })
    for (const id of scenario.closedRoots ?? []) writeRestrictedRootSnapshot(this.ensemble.node(id))
    this.observe()
    this.promises = new ClientGuarantees(this.invariants.nodes)
    const locks = new LockMonitor(() => this.invariants.history.restoreZxid)
    this.queue = new QueueMonitor(this.invariants.nodes)
    this.calls = new RetriedWriteChecker(
      this.invariants.nodes,
      scenario.faults.some(({ kind }) => kind === 'full-memory'),
    )
    const { queue, promises, calls } = this
    const { history, nodes, keeper } = this.invariants
    const { connectString } = this.ensemble
    const { sessionTimeoutMs, areWatchesSplit, areWritesRetried } = scenario.traits
    const machines = scenario.clients.map((_, index) => new Machine(world, `client ${index}`, `10.0.1.${index + 1}`))
    for (const machine of machines) network.addMachine(machine)
    this.clients = scenario.clients.map((plan, index) => {
      const machine = machines[index] as Machine
      // A watch on the whole tree would hide lost events of one-shot watches. So only one client has it.
      const isFollowing = index === 0 && (scenario.settings?.isTreeWatched ?? scenario.seed % 2 === 1)
      const deps = {
        machine,
        network,
        connectString,
        sessionTimeoutMs,
        areWatchesSplit,
        areWritesRetried,
        hasLogins,
        calls,
        knowsOutcomes: this.knowsOutcomes.bind(this),
        promises,
        locks,
        queue,
        history,
        nodes,
        keeper,
        isFollowing,
        recordEvent,
        onViolation,
      }
      return new WorkloadClient(deps, plan)
    })
    this.administrator = scenario.isReconfigEnabled ? this.makeAdministrator(network, recordEvent) : null
    const { ensemble, administrator, invariants } = this
    this.files = new DurabilityOracle({
      scenario,
      nodes: ensemble.nodes,
      isTampered: (server) => invariants.corruption.wasCorrupted(server) || invariants.disks.isForeign(server),
      writes: () => promises.lastingAfter(history.lastProposedRestore),
    })
    const availability = new AvailabilityOracles({ network, ensemble, scenario, promises, recordEvent })
    this.availability = availability
    const { conditions } = availability
    this.disks = new DiskFaultInjector({ world, network, ensemble, invariants, foreign, conditions, recordEvent })
    this.backups = new BackupOperator({ history, recordEvent, onError: onViolation })
    if (scenario.memoryLimits !== undefined) enforceCatchUpMemoryLimits(network, ensemble.nodes, scenario.memoryLimits)
    this.placeBurst(network)
    const service = new LivenessMonitor(network, ensemble.nodes, scenario, invariants)
    this.service = service
    service.start()
    new CliDiagnosisChecker(network, ensemble.nodes, history, scenario.traits.tickMs).start()
    this.neighbour =
      scenario.neighbour === undefined
        ? null
        : new Neighbour({ network, ensemble, scenario, loggerOf: logger, recordEvent }, scenario.neighbour)
    this.faults = new FaultInjector({
      world,
      network,
      ensemble,
      neighbour: this.neighbour,
      clients: machines,
      administrator,
      disks: this.disks,
      backups: this.backups,
      service,
      availability,
      recordEvent,
    })
    options.onStart?.({ network, nodes: ensemble.nodes, clients: machines, transcript: this.transcript })
  }

  /** Passes the servers' events to the invariants and the faults. */
  private observe(): void {
    const { world, network, ensemble, invariants, scenario } = this
    attachProbe(
      world,
      invariants,
      ensemble.nodes.map((node) => node.machine.name),
    )
    network.tap = ({ name }, serverPort, clientPort, client) => {
      if (serverPort === ELECTION_PORT)
        return {
          ...NO_OP_TAP,
          serverSent: (bytes) => invariants.electing(name, bytes),
          clientSent: (bytes) => invariants.electing(client.name, bytes),
        }
      const node = serverPort === CLIENT_PORT ? ensemble.named(name) : null
      return node === null ? null : invariants.connections.opened(node, clientPort)
    }
    invariants.onEvent = (event, server) => this.faults.happened(event, server)
    if (scenario.settings?.areObserversUnlogged === true)
      invariants.isUnlogged = (server) => ensemble.named(server)?.isObserver === true
    for (const node of ensemble.nodes) {
      const { name } = node.machine
      node.onStart = () => invariants.started(name)
      node.changeListeners.add((operation, path) => {
        if (operation === 'remove') invariants.removing(name, path)
        else if (path.includes('/snapshot.')) this.faults.happened('snapshot', name)
        if (operation === 'rename' && !invariants.disks.isForeign(name)) invariants.replays.publishing(name, node.disk.disk, path)
      })
    }
  }

  /** Starts checking each server's membership files. Returns a stop function. */
  watchMemberLists(): () => void {
    const { ensemble, invariants, lists } = this
    const check = (server: string, action: (node: ServerNode) => void): void => {
      const node = ensemble.named(server)
      if (node !== null) invariants.check(() => action(node))
    }
    for (const node of ensemble.nodes) node.changeListeners.add((_, path) => invariants.check(() => lists.changing(node, path)))
    return listenToMemberLists(
      (server, { committed, lastSeen }) =>
        check(server, (node) => lists.took(node, { committed: committed.version, lastSeen: lastSeen.version })),
      (server) => check(server, (node) => lists.dropping(node)),
    )
  }

  private placeBurst(network: VirtualNetwork): void {
    const { world, ensemble } = this
    const { burst, traits, calmMs } = this.scenario
    if (burst === undefined) return
    const machine = new Machine(world, 'burst', '10.0.3.1')
    machine.boot()
    network.addMachine(machine)
    const onViolation = (error: unknown): void => world.fail(error)
    scheduleWriteBurst(
      { machine, network, sessionTimeoutMs: traits.sessionTimeoutMs, onViolation },
      burst,
      ensemble.nodes.length,
      calmMs - 1,
    )
  }

  private makeAdministrator(network: VirtualNetwork, recordEvent: (who: string, what: string) => void): ReconfigClient {
    const { world, ensemble } = this
    const machine = new Machine(world, 'admin', '10.0.2.1')
    network.addMachine(machine)
    const { connectString } = ensemble
    const { scenario } = this
    const onRequest = (voters: readonly number[]): ((server: number | null) => void) => {
      const settle = this.availability.conditions.reconfiguring(voters)
      return (server) => {
        settle(server)
        if (server !== null) this.faults.replied()
      }
    }
    return new ReconfigClient({
      machine,
      network,
      connectString,
      scenario,
      recordEvent,
      onRequest,
      onError: (error) => world.fail(error),
    })
  }

  async run(options: SimulationOptions): Promise<Error | null> {
    try {
      await this.runPhases()
      this.files.copyDisks('at the end')
      await this.files.judge()
      await this.invariants.replays.checkSnapshots(this.world.forkRandom(), hasOperation(this.scenario, 'churn') ? 80 : 3)
      if (options.isPastCompared === true) await this.comparePast()
      return null
    } catch (error) {
      const failure = asError(error)
      this.transcript.recordEvent(this.world.nowMs, 'verdict', failure.message)
      return failure
    }
  }

  outcome(failure: Error | null): SimulationOutcome {
    const { report } = this.availability
    return {
      scenario: this.scenario,
      failure,
      // An outage can continue after the oracles have stopped checking.
      availability: report && { ...report, longestOutageMs: Math.max(report.longestOutageMs, this.service.longestOutageMs) },
      missedFaults: this.faults.missed,
      hash: `${this.transcript.hash}-${this.world.eventCount}`,
      transcript: this.transcript.lines ?? [],
      virtualMs: this.world.nowMs,
      eventCount: this.world.eventCount,
      committedCount: this.invariants.history.committed.length,
      acknowledgedCount: this.clients.reduce((sum, client) => sum + client.acknowledgedCount, 0),
      readsWithoutQuorum: this.clients.reduce((sum, client) => sum + client.readsWithoutQuorum, 0),
      epochCount: this.invariants.history.lastEpoch,
      calls: this.calls.counts,
      keeperReplies: this.invariants.keeper.counts,
      pastTreeCount: this.pastTreeCount,
    }
  }

  private async comparePast(): Promise<void> {
    const { ensemble, scenario, invariants } = this
    // Stop observing, so that the invariants do not mistake the replay for a server's work.
    detachProbe()
    this.pastTreeCount = await comparePastTrees(ensemble.node(1 + (scenario.seed % ensemble.nodes.length)), invariants.history)
  }

  /** See `CounterWorkloadDeps`. */
  private knowsOutcomes(servers: readonly string[], sessionId: bigint, zxid: number): boolean {
    const { traits, voterCount } = this.scenario
    const nodes = servers.map((server) =>
      this.ensemble.nodes.find(({ machine }) => server === `${machine.address}:${CLIENT_PORT}`),
    )
    const node = nodes.at(-1)
    if (node === undefined || (traits.hasObserverMasters && nodes.some((used) => (used?.id ?? 0) > voterCount))) return false
    const database = databaseOf(node.machine.name)
    // A local session may have been upgraded since the server answered.
    if (database === null || traits.areSessionsLocal || !this.invariants.nodes.isAlive(sessionId)) return false
    return zxid >= Math.max(database.recent.outcomesOfSessionAfter(sessionId), database.exactAfter)
  }

  private diskOf(server: string): ReturnType<typeof this.ensemble.node>['disk']['disk'] {
    const node = this.ensemble.named(server)
    if (node === null) throw new Error(`there is no ${server}`)
    return node.disk.disk
  }

  private async runPhases(): Promise<void> {
    const { world, scenario, clients, faults } = this
    this.startServers()
    for (const client of clients) world.after(0, () => client.start())
    const { administrator } = this
    if (administrator !== null) world.after(0, () => administrator.start())
    faults.schedule(scenario.faults)
    this.disks.watch()
    if (scenario.settings?.restartMs !== undefined) faults.supervise(scenario.settings.restartMs)
    this.availability.start()
    this.neighbour?.start()
    await world.runUntil(this.availability.untilMs)
    this.availability.stop()
    this.neighbour?.availability.stop()
    this.files.copyDisks('before the repair')
    const { network, service, transcript } = this
    if (faults.hasActiveFaults) await checkRepairedQuorumServes({ network, service, faults, transcript }, RECOVERY_LIMIT_MS)
    transcript.recordEvent(world.nowMs, 'faults', 'are over')
    faults.calm()
    this.calmSinceMs = world.nowMs
    this.watchOver()
    await this.recover()
  }

  private startServers(): void {
    const { world, ensemble } = this
    const { growsAtMs } = this.scenario.traits
    const initializesAtMs = this.scenario.settings?.initializesAtMs
    if (initializesAtMs !== undefined)
      for (const node of ensemble.nodes)
        world.after(initializesAtMs, () => node.putFile(DATA_DIRECTORY, `${DATA_DIRECTORY}/initialize`, ''))
    if (growsAtMs === null) {
      for (const node of ensemble.nodes) world.after(0, () => node.start())
      return
    }
    const first = ensemble.node(1)
    first.isAlone = true
    world.after(0, () => first.start())
    world.after(growsAtMs, () => {
      this.transcript.recordEvent(world.nowMs, 'operator', `turns ${first.machine.name} into an ensemble member`)
      if (first.exitError !== null) world.fail(first.exitError)
      first.killProcess()
      first.isAlone = false
    })
    for (const [index, node] of ensemble.nodes.entries()) world.after(growsAtMs + index * START_INTERVAL_MS, () => node.start())
  }

  /** Acts as an operator: restarts servers that exited after a disk error, and removes data of another installation. */
  private watchOver(): void {
    this.world.after(CHECK_INTERVAL_MS, () => {
      for (const node of this.ensemble.nodes) this.lookAfter(node)
      this.watchOver()
    })
  }

  private lookAfter(node: ServerNode): void {
    const isForeign = this.invariants.disks.isForeign(node.machine.name)
    if (isForeign && this.world.nowMs >= this.calmSinceMs + FOREIGN_TIMEOUT_MS) this.disks.empty(node)
    if (node.machine.isUp) return
    if (node.exitError !== null && !node.isOutsider && !isForeign) this.refuseEnding(node.exitError)
    // Restart the server in a separate event, because only one process may act in an event.
    this.world.after(0, () => this.faults.restart(node))
  }

  private refuseEnding(ending: Error): void {
    this.world.fail(new Violation('recovery', `a server exited although it had no fault: ${reasonOf(ending)}`))
  }

  private async recover(): Promise<void> {
    const { world, clients } = this
    const untilMs = world.nowMs + RECOVERY_LIMIT_MS
    const isOver = await world.runUntil(untilMs, () => clients.every((client) => client.isDone && client.pendingCount === 0))
    if (!isOver)
      throw new Violation('recovery', `the clients' operations have not ended ${RECOVERY_LIMIT_MS} ms after the last fault`)
    if (!(await world.runUntil(untilMs, () => !this.backups.isBusy)))
      throw new Violation('recovery', `a backup or restore has not ended ${RECOVERY_LIMIT_MS} ms after the last fault`)
    // A reconfiguration can change a server's role, which ends its local sessions. So wait until all reconfigurations are done.
    if (this.scenario.traits.areSessionsLocal) await this.awaitMembers(untilMs)
    await this.proveService(untilMs)
    await this.idle()
    await this.awaitMembers(untilMs)
    await this.neighbour?.recover(untilMs)
    await this.reap(untilMs)
    await this.settle(untilMs)
    this.checkNothingLost()
    await this.awaitIntactDisks()
    await this.awaitConfigFiles()
  }

  private async awaitConfigFiles(): Promise<void> {
    const { world, ensemble, lists } = this
    const untilMs = world.nowMs + REWRITE_LIMIT_MS
    for (const node of ensemble.nodes) {
      if (lists.isBehind(node) && !(await world.runUntil(untilMs, () => !lists.isBehind(node))))
        throw new Violation('recovery', `${node.machine.name} has not written its configuration within ${REWRITE_LIMIT_MS} ms`)
      lists.checkNothingLost(node)
    }
  }

  /** Waits until all corrupt disks are repaired. A server finds some corruption only when it reads its files in the background. */
  private async awaitIntactDisks(): Promise<void> {
    const { world, ensemble, invariants } = this
    const { corruption } = invariants
    // Allow extra time for slow snapshots, which pause after each node: a repair waits for a running snapshot and writes another.
    const limitMs = RECOVERY_LIMIT_MS + 1000 * (this.scenario.settings?.snapshotPauseMs ?? 0)
    const untilMs = world.nowMs + limitMs
    for (const { name } of ensemble.nodes.map(({ machine }) => machine)) {
      while (corruption.wasCorrupted(name) && !(corruption.isWhole(name) && corruption.isRecorded(name))) {
        if (world.nowMs >= untilMs)
          throw new Violation('all disks heal', `the disk of ${name} has not become whole within ${limitMs} ms`)
        await world.runUntil(world.nowMs + CHECK_INTERVAL_MS)
      }
    }
  }

  /** Waits until all servers that had left are voters again. */
  private async awaitMembers(untilMs: number): Promise<void> {
    const { world, administrator } = this
    if (administrator === null || (await world.runUntil(untilMs, () => administrator.isDone))) return
    throw new Violation('recovery', `the original membership is not restored ${RECOVERY_LIMIT_MS} ms after the last fault`)
  }

  private async proveService(untilMs: number): Promise<void> {
    const { world, clients } = this
    let unproven = clients.length
    const prove = (client: WorkloadClient): void => {
      client.proveService().then(
        (isServed) => {
          if (isServed) unproven--
          else world.after(CHECK_INTERVAL_MS, () => prove(client))
        },
        (error: unknown) => world.fail(error),
      )
    }
    for (const client of clients) world.after(0, () => prove(client))
    if (!(await world.runUntil(untilMs, () => unproven === 0))) {
      throw new Violation(
        'recovery',
        `${unproven} of ${clients.length} clients are not served ${RECOVERY_LIMIT_MS} ms after the last fault`,
      )
    }
  }

  /** Checks that idle clients keep their sessions. */
  private async idle(): Promise<void> {
    const { world, clients, scenario } = this
    if (scenario.idleMs === 0) return
    const before = clients.map((client) => client.sessionsBegun)
    const { history, nodes } = this.invariants
    const { lastEpoch } = history
    const local = clients.filter(({ zk }) => scenario.traits.areSessionsLocal && !nodes.isAlive(zk.sessionId))
    await world.runUntil(world.nowMs + scenario.idleMs)
    // With a small `counterMax`, the zxid counter can run out at any time. That causes a failover, which ends local sessions.
    const hasEpochRunOut = scenario.traits.counterMax !== null && history.lastEpoch > lastEpoch
    for (const [index, client] of clients.entries()) {
      if (client.sessionsBegun === before[index] || (hasEpochRunOut && local.includes(client))) continue
      throw new Violation('sessions live with their clients', `${client.name} lost its session although nothing was wrong`)
    }
    this.promises.checkEnded()
  }

  /** Waits until the servers have deleted all empty containers and expired TTL nodes. */
  private async reap(untilMs: number): Promise<void> {
    const { world, scenario, invariants } = this
    if (!scenario.traits.isReaperQuick) return
    const { reaped } = invariants.nodes
    const areClocksTrue = scenario.faults.every(({ kind }) => kind !== 'clock-jump')
    if (await world.runUntil(untilMs, () => reaped.waiting(areClocksTrue).length === 0)) return
    const left = reaped.waiting(areClocksTrue).join(' and ')
    throw new Violation('what is empty goes', `${left} should have been deleted ${RECOVERY_LIMIT_MS} ms after the last fault`)
  }

  /** Waits until all servers have applied the same transaction, and checks that their data is equal. */
  private async settle(untilMs: number): Promise<void> {
    const { world, ensemble, invariants } = this
    const { history } = invariants
    const isLevel = (): boolean => ensemble.nodes.every((node) => this.lastApplied(node.machine.name) === history.lastCommitted)
    if (!(await world.runUntil(untilMs, isLevel))) {
      const states = ensemble.nodes.map(
        (node) => `${node.machine.name} is at ${this.lastApplied(node.machine.name).toString(16)}`,
      )
      throw new Violation(
        'recovery',
        `some servers have not caught up: ${states.join(', ')}, expected ${history.lastCommitted.toString(16)}`,
      )
    }
    compareTrees(ensemble.nodes.map((node) => node.machine.name))
    for (const { machine } of ensemble.nodes) invariants.replays.checkServer(machine.name)
  }

  private lastApplied(server: string): number {
    return this.invariants.history.transactionAt(databaseOf(server)?.lastZxid ?? 0)
  }

  private checkNothingLost(): void {
    if (mustAnswerProposals(this.scenario)) this.invariants.connections.checkProposalsAnswered()
    this.queue.checkNothingLost()
    const { committed, transactions } = this.invariants.history
    this.calls.check(committed.flatMap((zxid) => transactions.get(zxid) ?? []))
    for (const [value, zxid] of this.promises.acknowledged) {
      if (this.invariants.nodes.writerOf(value) !== zxid) throw new Violation('no acknowledged write is lost', `${value} is gone`)
    }
  }
}

/**
 * The voters' request limits, if they differ. Empty in runs with reconfigurations, because a leader need not respect the limit of
 * a removed server.
 */
function limitsOf({ traits, voterCount, isReconfigEnabled }: Scenario): ReadonlyMap<string, number> {
  const limits = isReconfigEnabled ? [] : (traits.requestBytesMax ?? [])
  return new Map(limits.slice(0, voterCount).map((bytes, index) => [`server ${index + 1}`, bytes]))
}

/** The quorum weights for the invariants. The server that the quorum oracle favours is a quorum by itself, and part of every quorum. */
function hierarchyOf({ traits, settings }: Scenario): QuorumGroupsAndWeights | null {
  const favoured = settings?.favouredServer
  return favoured === undefined ? traits.hierarchy : { groups: [[1, 2]], weights: [1, 2].map((id) => (id === favoured ? 2 : 1)) }
}

/** Whether every proposed write must get a reply: true if epochs run out and nothing else can close a connection. */
function mustAnswerProposals(scenario: Scenario): boolean {
  const { faults, traits, settings = {} } = scenario
  const reason =
    settings.closingServer ?? settings.isLeaderIdle ?? settings.windowLength ?? traits.requestBytesMax ?? traits.growsAtMs
  return faults.length === 0 && traits.counterMax !== null && reason === null && !hasOperation(scenario, 'roam-connect')
}

function reasonOf(error: Error): string {
  return error.cause instanceof Error ? `${error.message}: ${error.cause.message}` : error.message
}

function transcriptLogger(server: string, recordEvent: ((who: string, what: string) => void) | null): Logger {
  const ignore = (): void => {}
  if (recordEvent === null) return { trace: ignore, debug: ignore, info: ignore, warn: ignore, error: ignore }
  const line =
    (level: string) =>
    (message: string, fields?: Readonly<Record<string, unknown>>): void => {
      const error = fields?.['error']
      recordEvent(server, `${level} ${message}${error instanceof Error ? `: ${error.message}` : ''}`)
    }
  return { trace: ignore, debug: ignore, info: line('info'), warn: line('warn'), error: line('error') }
}
