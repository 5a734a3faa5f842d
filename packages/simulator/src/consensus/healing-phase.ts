// The final phase of a fault schedule. First one quorum is repaired while the other servers stay faulty. That quorum must commit a write,
// and must commit again quickly after one more short fault. Then all faults end, and every member must serve the same history.

import { type ConsensusEnsemble, type ConsensusServer, RESTART_DELAY_MS_MAX } from './ensemble.ts'
import type { FaultPhase } from './fault-phase.ts'
import { isDiskLossTolerated } from './faults.ts'
import { check } from './safety-checker.ts'
import type { ScheduleSettings } from './settings.ts'
import { historyContains, ModelDisk, type Transaction } from './storage-model.ts'

/** The time limit of the guarantee "quick elections". */
export const QUICK_MS = 5000
/** Enough for several timeouts of `initLimit`, and for the longest backoff. */
export const LIVENESS_TIMEOUT_MS = 120_000

export function healQuorumAndExpectCommit(ensemble: ConsensusEnsemble, faultPhase: FaultPhase): void {
  const { servers, network, settings, ledger } = ensemble
  const healthy = drawQuorum(ensemble)
  if (healthy === null) return
  ensemble.isQuorumChosen = true
  ensemble.trace?.(`HEALTHY are ${healthy.map(({ id }) => id).join()}`)
  faultPhase.heal(healthy)
  const needsApproval = healthy.some(({ id }) => ledger.doubtful.has(id))
  faultPhase.cutOff(servers.filter((server) => !healthy.includes(server)))
  const crashShare = ensemble.random.pick([0, 0.5, 1])
  // Without early failover, the voters do not agree to exclude a winner that votes but cannot lead.
  const hasEarlyFailover = settings.config.quorum.leaderSilenceLimitMs > 0
  for (const server of servers)
    if (!healthy.includes(server) && (!hasEarlyFailover || needsApproval || ensemble.random.isLikely(crashShare))) server.crash()
  // Crash the servers with unproven disks. Known limit: a server with another cluster's data that reaches only some voters can keep winning
  // their votes.
  if (settings.features.has('foreign-disk')) for (const server of servers) if (ledger.doubtful.has(server.id)) server.crash()
  for (const one of healthy) for (const other of healthy) network.mend(one.machine.address, other.machine.address)
  if (needsApproval) {
    ensemble.run(ensemble.random.below(1500))
    ensemble.trace?.('OPERATOR gives up the absent servers')
    ledger.isVoid = true
    ledger.mayReuseZxids = true
    for (const { disk } of healthy) disk.isApproved = true
  }
  // Allow the long timeout, because timers and backoffs from the faults may still be running.
  expectCommit(ensemble, LIVENESS_TIMEOUT_MS)
  if (!hasEarlyFailover || healthy.length < 2) return
  ensemble.run(LIVENESS_TIMEOUT_MS, () => healthy.every(({ diskBusyUntilMs }) => diskBusyUntilMs <= ensemble.world.nowMs))
  if (!healthy.every(({ member }) => member?.isServing)) return
  // Allow extra time if a running member's disk does not count towards a quorum. That member can help elect a rival leader, which must wait
  // until the current leader notices its silent links.
  const hasDoubtful = servers.some(({ id, member }) => member !== null && ledger.doubtful.has(id))
  const { minSessionTimeoutMs, initLimit, tickTimeMs } = settings.config
  faultPhase.jolt(healthy)
  const limitMs = fastCommitLimitMs(settings) + (hasDoubtful ? minSessionTimeoutMs / 2 : 0)
  // A link may be silent for `initLimit` during a synchronisation.
  const isSyncingLearner = ({ member }: ConsensusServer): boolean => (member?.leading?.leader.synchronisingSids().length ?? 0) > 0
  expectCommit(ensemble, limitMs, () => (hasDoubtful && healthy.some(isSyncingLearner) ? initLimit * tickTimeMs : 0))
}

export function fastCommitLimitMs({ syncMs, chunkMs }: ScheduleSettings): number {
  return QUICK_MS + 20 * (syncMs + chunkMs)
}

export function commitsWithin(ensemble: ConsensusEnsemble, limitMs: number): boolean {
  return runWithWrites(ensemble, limitMs, (write) => historyContains(ensemble.ledger.committed, write))
}

/** Fails unless a write commits within `limitMs`. At that point, `moreMs` may grant extra time. */
export function expectCommit(ensemble: ConsensusEnsemble, limitMs: number, moreMs = (): number => 0): void {
  check(
    commitsWithin(ensemble, limitMs) || commitsWithin(ensemble, moreMs()),
    'liveness',
    `a healthy quorum must commit a write within ${limitMs} ms`,
  )
}

/**
 * Picks a small set of servers that is a quorum in every configuration; null if every quorum is allowed to wait. It includes new disks only
 * if an operator may approve them.
 */
function drawQuorum({ servers, ledger, quorums, random, settings: { features } }: ConsensusEnsemble): ConsensusServer[] | null {
  const isQuorum = (some: readonly ConsensusServer[]): boolean =>
    quorums.every((quorum) => ledger.isQuorum(quorum, new Set(some.map(({ id }) => id))))
  const mayApprove = features.has('disaster') && !features.has('foreign-disk')
  let chosen = servers.filter(({ id }) => mayApprove || !ledger.doubtful.has(id))
  if (ledger.isVoid || !isQuorum(chosen)) return null
  for (const _ of servers) {
    const spared = random.pick(chosen)
    const fewer = chosen.filter((server) => server !== spared)
    if (isQuorum(fewer)) chosen = fewer
  }
  return chosen
}

export function healAllServers(ensemble: ConsensusEnsemble, faultPhase: FaultPhase): void {
  const { servers, ledger, settings } = ensemble
  ensemble.trace?.('HEALTHY are all')
  faultPhase.heal(servers)
  for (const server of servers) server.start()
  for (let limitMs = 1000; limitMs < LIVENESS_TIMEOUT_MS; limitMs *= 2) {
    if (allServeWithin(ensemble, limitMs)) return
    if (isLossFinal(ensemble)) acceptLosses(ensemble)
    else if (ledger.isVoid || settings.features.has('foreign-disk')) keepOneHistory(ensemble)
    releaseObservers(ensemble)
  }
  const diverged = membersOf(ensemble).filter((server) => hasDiverged(ensemble, server))
  check(diverged.length === 0, 'I22', `all members must have one history after the faults, but ${idsOf(diverged)} diverged`)
  const outsiders = membersOf(ensemble).filter(({ member }) => member?.isServing !== true)
  check(false, 'liveness', `every member must serve after the faults, but ${idsOf(outsiders)} stayed out`)
}

/** Whether a write reaches every member within `limitMs`, and all of them serve. */
export function allServeWithin(ensemble: ConsensusEnsemble, limitMs: number): boolean {
  const isEverywhere = (write: Transaction): boolean =>
    ensemble.leader !== null &&
    membersOf(ensemble).every(({ member }) => member?.isServing === true && historyContains(member.replica.tree, write))
  return runWithWrites(ensemble, limitMs, isEverywhere)
}

/** The servers in the leader's member list, or all servers while there is no leader. */
function membersOf({ servers, leader }: ConsensusEnsemble): readonly ConsensusServer[] {
  return leader === null ? servers : servers.filter(({ id }) => leader.committed.membership.members.has(id))
}

/** Whether a member's data contradicts the leader's, so that it would not help to synchronise them. */
function hasDiverged({ leader, ledger }: ConsensusEnsemble, { disk, member }: ConsensusServer): boolean {
  if (leader === null) return false
  if (![0, leader.disk.clusterId].includes(disk.clusterId)) return true
  if (member?.isServing) return !historyContains(leader.disk.last, member.replica.tree)
  // While the guarantees apply, a transaction that the leader lacks was never committed, and a synchronisation truncates it.
  return ledger.isVoid && !historyContains(leader.disk.last, disk.last)
}

function idsOf(servers: readonly ConsensusServer[]): string {
  return servers.map(({ id }) => id).join(' and ') || 'none'
}

/**
 * Makes so many followers of a healthy ensemble fail to synchronise that a quorum needs all other voters. Before or after that, it empties
 * the disk of one of the other voters. All voters are connected and can store an epoch, so a write must still commit.
 */
export function replaceDiskWhileFollowerStuck(ensemble: ConsensusEnsemble): void {
  const { random, servers, settings, leader, ledger } = ensemble
  const { initLimit, tickTimeMs } = settings.config
  const followers = servers.filter((server) => server !== leader && settings.members.voters.has(server.id))
  const emptied = random.pick(followers)
  const stuck = followers.filter((server) => server !== emptied).slice(0, followers.length >> 1)
  const failure = random.pick(['exits', 'leaves', 'hangs'] as const)
  if (ledger.isVoid) return
  ensemble.hasStaleVotes = false
  for (const server of stuck) {
    server.crash()
    server.syncFailure = failure
  }
  // Commit a write that the stuck followers miss, so that none of them can become the leader.
  expectCommit(ensemble, LIVENESS_TIMEOUT_MS)
  const steps = [() => emptied.mount(new ModelDisk()), () => emptied.start()]
  for (const server of stuck) steps.splice(random.between(0, steps.length), 0, () => server.start())
  for (const step of steps) {
    ensemble.run(random.next() * random.pick([0, 300, 5000, 2 * initLimit * tickTimeMs]))
    step()
  }
  ensemble.trace?.(`STUCK are ${stuck.map(({ id }) => id).join()} (each ${failure}), and ${emptied.id} has an empty disk`)
  // Repair all stuck followers but one. Known limit: several stuck followers can make two servers win elections in turn, or never answer
  // within a single wait of the emptied server.
  if (stuck.length > 1) {
    commitsWithin(ensemble, initLimit * tickTimeMs)
    for (const server of stuck.slice(1)) server.syncFailure = null
    return expectCommit(ensemble, LIVENESS_TIMEOUT_MS)
  }
  // Allow extra time: a hung synchronisation that began before the emptied server connected ends only at `initLimit`, and the emptied
  // server may miss one election.
  const hungMs = failure === 'hangs' ? 2 * (initLimit + 1) * tickTimeMs : 0
  expectCommit(ensemble, 2 * (QUICK_MS + RESTART_DELAY_MS_MAX) + hungMs)
}

/** Whether the intact disks form no quorum, and none of them has all the transactions that the incomplete disks have lost. */
function isLossFinal({ servers, ledger, quorums }: ConsensusEnsemble): boolean {
  const claims = servers.flatMap(({ disk }) => (disk.isApproved ? [] : (disk.loss?.claim ?? [])))
  if (claims.length === 0 || ledger.isVoid) return claims.length > 0
  const hasAll = ({ id, disk: { loss, currentEpoch, last } }: ConsensusServer): boolean =>
    loss === null &&
    quorums.every((quorum) => quorum.voters.has(id) && quorum.weightOf(id) > 0) &&
    claims.every(({ epoch, zxid }) => (currentEpoch - epoch || last.zxid - zxid) >= 0)
  return !isDiskLossTolerated(ledger.doubtful, quorums) && !servers.some(hasAll)
}

function acceptLosses({ servers, ledger, trace }: ConsensusEnsemble): void {
  trace?.('OPERATOR accepts the losses')
  ledger.isVoid = true
  for (const { disk } of servers) if (disk.loss !== null) disk.isApproved = true
}

/**
 * Forces a new epoch if an observer has accepted a later epoch than the leader. This works around a known limit: a leader starts a new
 * epoch only for a voter in that state.
 */
function releaseObservers({ leader, servers }: ConsensusEnsemble): void {
  if (leader === null) return
  const promised = Math.max(
    ...servers.filter(({ id }) => leader.committed.observers.has(id)).map(({ disk }) => disk.acceptedEpoch),
  )
  if (promised <= leader.disk.acceptedEpoch) return
  leader.crash()
  leader.disk.acceptedEpoch = promised
  leader.start()
}

/**
 * Does what the manual asks of an operator: empties the disks with diverged logs or another cluster's data, and accepts the loss if no data
 * is left. If the kept disk has an older member list than the emptied ones, its server gets their list.
 */
function keepOneHistory(ensemble: ConsensusEnsemble): void {
  const { servers, ledger, random } = ensemble
  const { committed } = servers.reduce((best, server) => (server.committed.version > best.committed.version ? server : best))
  const suspects = servers.filter(({ id }) => ledger.isVoid || ledger.doubtful.has(id))
  const candidates = servers.filter(({ id, disk, member }) => {
    const mayLead = committed.voters.has(id) && committed.weightOf(id) > 0 && member?.isOutvoted === false
    return mayLead && disk.currentEpoch > 0 && (ledger.isVoid || !ledger.doubtful.has(id))
  })
  if (candidates.length === 0 && !ledger.isVoid) return
  const kept = ensemble.leader?.disk ?? (candidates.length > 0 ? random.pick(candidates).disk : new ModelDisk())
  for (const server of suspects) {
    const { clusterId, currentEpoch, last } = server.disk
    const isSame =
      [0, kept.clusterId].includes(clusterId) && currentEpoch <= kept.currentEpoch && historyContains(kept.last, last)
    const isBound = ensemble.leader !== null && server.disk.acceptedEpoch > kept.acceptedEpoch
    if (!isSame || isBound || server.member?.isOutvoted === true) {
      ensemble.trace?.(`OPERATOR empties the disk of ${server.id}`)
      server.mount(new ModelDisk())
      server.start()
    }
    if (candidates.length === 0) server.disk.isApproved = true
  }
  const keeper = servers.find(({ disk }) => disk === kept)
  const hasList = ({ disk, committed: own }: ConsensusServer): boolean => disk.last.zxid > 0 && own.version === committed.version
  if (keeper === undefined || ensemble.leader !== null || servers.some(hasList)) return
  ensemble.trace?.(`OPERATOR copies the newest member list to ${keeper.id}`)
  keeper.crash()
  keeper.committed = committed
  if (keeper.lastSeen.version < committed.version) keeper.lastSeen = committed
  keeper.start()
}

/** Runs the ensemble and proposes one write on each leader, until `isDone` is true for one of the writes or `limitMs` has passed. */
function runWithWrites(ensemble: ConsensusEnsemble, limitMs: number, isDone: (write: Transaction) => boolean): boolean {
  const writes = new Map<object, Transaction>()
  for (let passedMs = 0; passedMs < limitMs; passedMs += 50) {
    for (const server of ensemble.servers)
      if (server.acceptsWrites)
        server.act(({ leading }) => {
          if (leading?.acceptsWrites && !writes.has(leading)) writes.set(leading, leading.propose())
        })
    ensemble.run(50)
    if ([...writes.values()].some(isDone)) return true
  }
  return false
}
