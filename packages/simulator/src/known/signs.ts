// Tests of a failed run's final state, each of which shows one cause from `known-failures.ts`. Keep them narrow: whatever else passes a
// test goes unnoticed. The features of a run are no evidence, because a new bug can fail in any run.

import type { ConsensusEnsemble, ConsensusServer } from '../consensus/ensemble.ts'
import { isQuorumOf } from '../invariants/quorum.ts'
import type { RunContext } from '../run/simulation.ts'
import { SYNC_LIMIT } from '../scenario/base-settings.ts'
import type { Scenario } from '../scenario/scenario.ts'

/** The wait of 5 s for an old address, and an election. */
const OLD_ADDRESS_OUTAGE_MS = 6000
/** From the end of a wait for a leader to the first commit of its successor. */
const ELECTION_MS = 1000

/** The final state of a scenario. */
export interface ScenarioEnd extends Pick<RunContext, 'network' | 'nodes'> {
  readonly scenario: Scenario
}

/** The only leader's links are congested, and the congestion is too young for any write to have waited for `syncLimit`. */
export function hasCongestedLeader({ scenario, network, nodes }: ScenarioEnd): boolean {
  const [leader, rival] = nodes.filter(({ server }) => server?.mode === 'leader')
  if (leader === undefined || rival !== undefined) return false
  const syncLimitMs = (scenario.settings?.syncLimit ?? SYNC_LIMIT) * scenario.traits.tickMs
  const isSlow = nodes.every((node) => node === leader || network.extraMs(leader.machine.address, node.machine.address) > 0)
  const isYoung = (atMs: number): boolean => network.world.nowMs - atMs <= syncLimitMs
  return (
    isSlow && scenario.faults.some((fault) => fault.kind === 'congestion' && fault.server === leader.id && isYoung(fault.atMs))
  )
}

/**
 * A voter has just returned at a new address. Another one, which started during that absence and so has had no link to it, went on dialling
 * a silent address.
 */
export function isOldAddressAwaited({ scenario, network, nodes }: ScenarioEnd): boolean {
  const { pool, freeAddressDialledMs, world } = network
  const voters = nodes.slice(0, scenario.voterCount).filter(({ machine }) => machine.isUp)
  return scenario.faults.some((fault) => {
    const moved = voters.find(({ id }) => fault.kind === 'relocate' && fault.staysDown === true && fault.server === id)
    if (moved === undefined || !pool.areFreeAddressesSilent || world.nowMs - moved.startedMs > OLD_ADDRESS_OUTAGE_MS) return false
    return voters.some(
      ({ machine, startedMs }) =>
        fault.atMs < startedMs && startedMs < moved.startedMs && (freeAddressDialledMs.get(machine) ?? 0) > moved.startedMs,
    )
  })
}

/** Two voters have no leader. The one that the oracle favours still hears the other, but cannot reach it. */
export function isFavouredServerMute({ scenario, network, nodes }: ScenarioEnd): boolean {
  const voters = nodes.slice(0, scenario.voterCount)
  const favoured = voters.find(({ id }) => id === scenario.settings?.favouredServer)
  const other = voters.find((node) => node !== favoured)
  if (favoured === undefined || other === undefined) return false
  const from = favoured.machine.address
  const to = other.machine.address
  const haveNoLeader = voters.every(({ machine, server }) => machine.isUp && server?.mode !== 'leader')
  return haveNoLeader && network.isCut(from, to) && !network.isCut(to, from)
}

/** Without early failover, two winners are waiting, and no quorum is joining either of them. */
export function hasTwoWinners({ servers, settings }: ConsensusEnsemble): boolean {
  const winners = servers.filter(({ member }) => member?.leading && !member.isServing)
  const isJoined = winners.some(({ member }) => member?.leading?.leader.isQuorumJoining)
  return settings.config.quorum.leaderSilenceLimitMs === 0 && winners.length === 2 && !isJoined
}

/**
 * A former leader is ahead of the two other voters, and partitioned from the one that has a copy of its disk. The third has won twice with
 * the vote of that copy, which cannot complete its quorum.
 */
export function hasCopyElectedTwice(ensemble: ConsensusEnsemble): boolean {
  const voters = runningServersOf(ensemble).filter(({ id, committed }) => committed.voters.has(id) && committed.voters.size === 3)
  return voters.some((copy) => {
    const former = voters.find((server) => server !== copy && server.id === copy.disk.ownerId)
    const third = voters.find((server) => server !== copy && server !== former)
    if (former === undefined || third === undefined) return false
    const isCut = ensemble.network.isCut(former.machine.address, copy.machine.address)
    const hasWonTwice = [copy, third].every(({ disk }) => disk.acceptedEpoch === former.disk.currentEpoch + 2)
    return isCut && hasWonTwice && isAheadOfAll(former, voters)
  })
}

/**
 * A winner still waits for a copied disk to finish synchronising, although they are partitioned. That disk has accepted the next epoch, of
 * a rival that cannot count it.
 */
export function isCutOffCopyAwaited(ensemble: ConsensusEnsemble): boolean {
  const running = runningServersOf(ensemble)
  const winnerIn = (phase: string): ConsensusServer | undefined =>
    running.find(({ member }) => member?.leading?.leader.phase === phase)
  const former = winnerIn('newLeader')
  const rival = winnerIn('promises')
  if (former === undefined || rival?.disk.acceptedEpoch !== former.disk.currentEpoch + 1) return false
  return running.some(
    ({ id, disk, machine }) =>
      (disk.ownerId ?? id) !== id &&
      disk.acceptedEpoch === rival.disk.acceptedEpoch &&
      ensemble.network.isCut(former.machine.address, machine.address),
  )
}

/** A winner with a blocked port is ahead of all others, and has accepted the epoch of a rival, which therefore had to yield to it. */
export function hasBlockedLeaderWonAgain(ensemble: ConsensusEnsemble): boolean {
  const running = runningServersOf(ensemble)
  return running.some((winner) => {
    const { member, machine, disk } = winner
    const isBlocked = member?.leading?.leader.phase === 'epoch' && ensemble.network.hasBlockedPort(machine.address)
    return isBlocked && disk.acceptedEpoch === disk.currentEpoch + 1 && isAheadOfAll(winner, running)
  })
}

/**
 * Just one voter has rejoined a leader with a blocked port, so recently that its doubled wait explains the outage. The others have no
 * quorum without it, and that leader has not won again.
 */
export function hasRejoinedBlockedLeader(ensemble: ConsensusEnsemble): boolean {
  const { rejoins, world, network, settings } = ensemble
  const sinceMs = world.nowMs - 4 * settings.config.quorum.leaderSilenceLimitMs - ELECTION_MS
  const [rejoin, another] = rejoins.filter(({ atMs }) => atMs >= sinceMs)
  if (rejoin === undefined || another !== undefined) return false
  const { server, leader, epoch } = rejoin
  const { id, member, machine, disk, committed } = leader
  if (member === null || !network.hasBlockedPort(machine.address)) return false
  const isWinner = Boolean(member.leading) && (member.leading?.leader.phase !== 'leading' || disk.currentEpoch !== epoch)
  if (isWinner || member.lifecycle.backoff.backoffOf(id) > 1) return false
  const voters = runningServersOf(ensemble).filter((other) => other !== leader && committed.voters.has(other.id))
  const others = new Set(voters.filter((voter) => voter !== server).map((voter) => voter.id))
  return voters.length > 2 && voters.includes(server) && !isQuorumOf(committed.membership, others)
}

/** A looking server has no election link to a winner, and has not resent its vote since it began to wait for that winner's call back. */
export function isCallBackAwaited(ensemble: ConsensusEnsemble): boolean {
  const running = runningServersOf(ensemble)
  const lastVoteMs = ensemble.world.nowMs - ensemble.settings.config.quorum.notificationIntervalMaxMs
  return running.some(({ member }) => {
    if (member?.lifecycle.phase !== 'looking') return false
    return running.some((winner) => {
      const peer = member.election['links']['peers'].get(winner.id)
      return Boolean(winner.member?.leading) && peer?.link === null && peer.awaitedUntilMs > lastVoteMs
    })
  })
}

/** A replaced machine has the new member list, and has accepted the epoch of a winner that still waits for the new machine. */
export function hasOldMachineVoted({ replacement, servers }: ConsensusEnsemble): boolean {
  if (replacement === null) return false
  const { old, successor } = replacement
  if (old.committed.version !== successor.committed.version || successor.member?.lifecycle.phase !== 'looking') return false
  return servers.some(
    ({ member, disk }) => member?.leading?.leader.phase === 'promises' && disk.acceptedEpoch === old.disk.acceptedEpoch,
  )
}

/**
 * A replaced machine has the new member list. It has accepted several epochs of one member, none of which the ensemble has reached, because
 * the others have served without that member.
 */
export function isOldMachineElectingOutsider({ replacement, servers }: ConsensusEnsemble): boolean {
  if (replacement === null) return false
  const { old, successor } = replacement
  if (old.committed.version !== successor.committed.version) return false
  const reachedEpoch = Math.max(...servers.map(({ disk }) => disk.currentEpoch))
  const [outsider, another] = servers.filter(({ disk }) => disk.acceptedEpoch > reachedEpoch + 1)
  return another === undefined && outsider?.disk.acceptedEpoch === old.disk.acceptedEpoch
}

export function unplugOldMachine({ replacement, network }: ConsensusEnsemble): void {
  if (replacement !== null) network.unplug(replacement.old.machine.address)
}

/** A majority of the disks is lost, and an empty voter waits for the data of a removed server, whose disk is now empty too. */
export function isWipedCandidateAwaited(ensemble: ConsensusEnsemble): boolean {
  return ensemble.ledger.isVoid && waitersForWipedCandidate(ensemble).length > 0
}

export function restartWaitersForWipedCandidate(ensemble: ConsensusEnsemble): void {
  for (const server of waitersForWipedCandidate(ensemble)) {
    server.crash()
    server.start()
  }
}

function waitersForWipedCandidate({ servers }: ConsensusEnsemble): ConsensusServer[] {
  const wiped = servers.filter((server) => !hasData(server))
  return servers.filter(({ member, committed }) =>
    wiped.some(({ id }) => !committed.voters.has(id) && member?.election.machine.awaitedVoters?.includes(id)),
  )
}

/** With groups, a voter follows a candidate that has not won, and from which it is partitioned. */
export function hasUnreachableCandidate(ensemble: ConsensusEnsemble): boolean {
  const { servers, network } = ensemble
  return servers.some((server) => {
    const candidate = followedBy(ensemble, server)
    if (candidate?.member?.lifecycle.phase !== 'looking' || server.committed.membership.hierarchy === null) return false
    const own = server.machine.address
    const other = candidate.machine.address
    return server.committed.voters.has(server.id) && (network.isCut(own, other) || network.isCut(other, own))
  })
}

/** Some running servers have data, and all of them have an older member list than an empty one. */
export function isListOnlyOnEmptyServers(ensemble: ConsensusEnsemble): boolean {
  const running = runningServersOf(ensemble)
  const { version } = newestListOf(running)
  const withData = running.filter(hasData)
  return withData.length > 0 && withData.every(({ committed }) => committed.version < version)
}

/** What recovery.md asks of an operator in that state. */
export function copyNewestList(ensemble: ConsensusEnsemble): void {
  const running = runningServersOf(ensemble)
  const list = newestListOf(running)
  for (const server of running.filter(hasData)) {
    server.crash()
    server.committed = list
    if (server.lastSeen.version < list.version) server.lastSeen = list
    server.start()
  }
}

/**
 * A voter that has weight only in the proposed list has adopted a later epoch than all running servers that may
 * lead. One that may lead and has that epoch is absent.
 */
export function isNewVoterAhead(ensemble: ConsensusEnsemble): boolean {
  const running = runningServersOf(ensemble)
  return running.some(({ id, committed, lastSeen, disk }) => {
    if (hasWeightIn(committed, id) || !hasWeightIn(lastSeen, id)) return false
    const isAsFar = (peer: ConsensusServer): boolean => peer.disk.currentEpoch >= disk.currentEpoch
    const peers = ensemble.servers.filter((peer) => hasWeightIn(committed, peer.id) && isAsFar(peer))
    return peers.length > 0 && peers.every((peer) => !running.includes(peer))
  })
}

/** A voter without transactions has another cluster ID than a winner, which has no quorum without it. */
export function hasUnusedClusterId(ensemble: ConsensusEnsemble): boolean {
  const running = runningServersOf(ensemble)
  return running.some((winner) => {
    const isOdd = (server: ConsensusServer): boolean =>
      !hasData(server) && ![0, winner.disk.clusterId].includes(server.disk.clusterId)
    const others = new Set(running.filter((server) => !isOdd(server)).map(({ id }) => id))
    return Boolean(winner.member?.leading) && running.some(isOdd) && !isQuorumOf(winner.committed.membership, others)
  })
}

export function startAbsentServers({ servers }: ConsensusEnsemble): void {
  for (const server of servers) server.start()
}

/** A majority of the disks is lost, and a voter with data follows an empty server whose port is blocked. */
export function isDataBehindEmptyWinner(ensemble: ConsensusEnsemble): boolean {
  const { servers, ledger, network } = ensemble
  return (
    ledger.isVoid &&
    servers.some((server) => {
      const followed = followedBy(ensemble, server)
      return hasData(server) && followed !== undefined && !hasData(followed) && network.hasBlockedPort(followed.machine.address)
    })
  )
}

/**
 * The old machine has the new member list, and follows a leader that has not seen the replacement finish. It had accepted that leader's
 * epoch before it died, so it sends no new promise, at which `machine-replacement.ts` would have ended the checks.
 */
export function hasOldMachineKeptEpoch(ensemble: ConsensusEnsemble): boolean {
  const { replacement } = ensemble
  if (replacement === null) return false
  const { old, successor, formerEpoch } = replacement
  const leader = followedBy(ensemble, old)
  if (!leader?.member?.leading || leader.disk.currentEpoch !== formerEpoch) return false
  const hasNewList = old.committed.member(old.id)?.addresses[0]?.host === successor.machine.address
  return hasNewList && replacement.recordIn(leader.member.replica.tree, old.id).zxid === 0
}

/**
 * The old machine has accepted the epoch of a winner that it follows, and the end of the replacement is not committed, or not in that
 * winner's log. Another voter has lost its disk, and is still empty, or was when it accepted that epoch.
 */
export function isReplacementUnfinished(ensemble: ConsensusEnsemble): boolean {
  const { replacement, ledger, settings, servers } = ensemble
  if (replacement === null) return false
  const { old } = replacement
  const winner = followedBy(ensemble, old)
  if (!winner?.member?.leading || winner.disk.acceptedEpoch !== old.disk.acceptedEpoch) return false
  if ([ledger.committed, winner.disk.last].every((history) => replacement.recordIn(history, old.id).zxid !== 0)) return false
  const emptyAcceptors = ledger.emptyAcceptorsOf(old.disk.acceptedEpoch)
  return servers.some(({ id, disk }) => {
    const hasLostDisk = id !== old.id && settings.members.voters.has(id) && ledger.diskCountOf(id) > 1
    return hasLostDisk && (disk.currentEpoch === 0 || emptyAcceptors.has(id))
  })
}

function followedBy({ servers }: ConsensusEnsemble, { member }: ConsensusServer): ConsensusServer | undefined {
  return member?.role && !member.leading ? servers.find(({ id }) => id === member.lifecycle.leaderId) : undefined
}

function runningServersOf({ servers }: ConsensusEnsemble): ConsensusServer[] {
  return servers.filter(({ member, machine }) => member !== null && !machine.isHeldUp)
}

function newestListOf(servers: readonly ConsensusServer[]): ConsensusServer['committed'] {
  return servers.map(({ committed }) => committed).reduce((best, list) => (list.version > best.version ? list : best))
}

function isAheadOfAll(server: ConsensusServer, servers: readonly ConsensusServer[]): boolean {
  return servers.every((other) => other === server || other.disk.last.zxid < server.disk.last.zxid)
}

function hasWeightIn(list: ConsensusServer['committed'], id: number): boolean {
  return list.voters.has(id) && list.weightOf(id) > 0
}

function hasData({ disk }: ConsensusServer): boolean {
  return disk.last.zxid > 0
}
