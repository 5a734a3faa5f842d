// Injects two faults into a healthy ensemble so that only a minimal quorum remains, which must commit quickly. Random fault sequences
// rarely hit this case, and the ensemble may take minutes to recover from such a sequence.

import type { ConsensusEnsemble, ConsensusServer } from './ensemble.ts'
import { expectCommit, fastCommitLimitMs, LIVENESS_TIMEOUT_MS } from './healing-phase.ts'
import type { ConsensusEventName } from './schedule-context.ts'
import { QUORUM_PORT, type ScheduleFeature } from './settings.ts'

/** Features that rule out fault pairs, because with them a majority of the initial voters need not be a quorum. */
const EXCLUDED: readonly ScheduleFeature[] = ['groups', 'reconfiguration', 'replacement']
const SETTLE_MS = 5000

/** The servers that a fault pair acts on. `follower` is in `followers`. Losing either it or `leader` leaves a minimal quorum. */
interface Targets {
  readonly ensemble: ConsensusEnsemble
  readonly leader: ConsensusServer
  readonly follower: ConsensusServer
  readonly followers: readonly ConsensusServer[]
}

const PAIRS = [resetAfterMissedRound, restartUnderMuteLeader, isolateLeaderOfCopiedDisk]

export function injectFaultPair(ensemble: ConsensusEnsemble): void {
  const { random, servers, settings, leader, ledger } = ensemble
  const followers = servers.filter((server) => server !== leader && settings.members.voters.has(server.id))
  if (leader === null || followers.length < 2 || ledger.isVoid || settings.config.quorum.leaderSilenceLimitMs === 0) return
  if (EXCLUDED.some((name) => settings.features.has(name))) return
  ensemble.hasStaleVotes = false
  ensemble.run(SETTLE_MS, () => servers.every(({ diskBusyUntilMs }) => diskBusyUntilMs <= ensemble.world.nowMs))
  if (followers.length >= 4) followers.splice(random.below(followers.length), 1)[0]?.crash()
  const pair = random.pick(PAIRS)
  const follower = random.pick(followers)
  ensemble.trace?.(`PAIR ${pair.name}, with leader ${leader.id} and follower ${follower.id}`)
  pair({ ensemble, leader, follower, followers })
  // Allow more time for two documented limitations. A short `syncLimit` expires before the followers agree to exclude the mute leader,
  // which is then re-elected. With a copied disk and a crashed voter, several elected leaders may fail in turn.
  const hasShortLimit = settings.config.syncLimit * settings.config.tickTimeMs < SETTLE_MS
  const isSlow =
    pair === restartUnderMuteLeader ? hasShortLimit : pair === isolateLeaderOfCopiedDisk && settings.members.voters.size > 4
  expectCommit(ensemble, isSlow ? LIVENESS_TIMEOUT_MS : fastCommitLimitMs(settings))
}

/** The follower is paused while its leader is re-elected, so the two serve with the results of different election rounds. */
function resetAfterMissedRound({ ensemble, leader, follower, followers }: Targets): void {
  const voters = [leader, ...followers]
  const elect = (): void => ensemble.leader?.act((member) => member.end('the schedule needs an election'))
  elect()
  runUntil(ensemble, 'follows', follower, () => follower.machine.pause())
  ensemble.run(SETTLE_MS, () => ensemble.leader !== null)
  elect()
  runUntil(ensemble, 'establishes')
  follower.machine.resume()
  ensemble.run(SETTLE_MS, () => voters.every(({ member }) => member?.isServing))
  expectCommit(ensemble, fastCommitLimitMs(ensemble.settings))
  voters.find((server) => server !== follower && server !== ensemble.leader)?.machine.pause()
  for (const { machine } of voters) ensemble.network.reset(follower.machine.address, machine.address)
}

/** The leader logs writes that reach no follower, and its followers abandon it at different times. */
function restartUnderMuteLeader({ ensemble, leader, follower }: Targets): void {
  ensemble.network.block(leader.machine.address, QUORUM_PORT, 'mute')
  ensemble.burst()
  ensemble.run(ensemble.random.below(1000))
  follower.crash()
  follower.start()
}

/**
 * The member with the copied disk helps to elect a new leader, but cannot count towards that leader's quorum. The old leader then regains
 * all voters but that one.
 */
function isolateLeaderOfCopiedDisk({ ensemble, leader, follower, followers }: Targets): void {
  const setLinks = (change: 'cut' | 'mend', others: readonly ConsensusServer[]): void => {
    for (const { machine } of others) {
      ensemble.network[change](leader.machine.address, machine.address)
      ensemble.network[change](machine.address, leader.machine.address)
    }
  }
  const intact = followers.filter((server) => server !== follower)
  follower.mount(leader.disk.copy())
  follower.start()
  runUntil(ensemble, 'begins to feed', leader, () => setLinks('cut', followers))
  runUntil(ensemble, 'wins')
  ensemble.run(ensemble.random.below(3000))
  setLinks('mend', intact)
}

function runUntil(ensemble: ConsensusEnsemble, event: ConsensusEventName, subject?: ConsensusServer, act?: () => void): void {
  let hasHappened = false
  ensemble.onEvent = (name, server) => {
    if (hasHappened || name !== event || server !== (subject ?? server)) return
    hasHappened = true
    act?.()
  }
  ensemble.run(SETTLE_MS, () => hasHappened)
  ensemble.onEvent = () => {}
}
