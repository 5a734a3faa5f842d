// Runs elections and Zab together, without clients, trees or files. The state machines of the core are real, and so are the server's
// election links, timers and backoffs. `member.ts`, `leader-role.ts` and `learner-role.ts` do the roles' I/O.

import { asError, SeededRandom } from '@tskeeper/protocol/basics'
import { ConsensusEnsemble } from './ensemble.ts'
import { injectFaultPair } from './fault-pairs.ts'
import { FaultPhase } from './fault-phase.ts'
import { healAllServers, healQuorumAndExpectCommit, replaceDiskWhileFollowerStuck } from './healing-phase.ts'
import { randomReplacedDiskSettings, randomSettings } from './settings.ts'
import { scaleToOneAndBack } from './standalone-interlude.ts'

export interface ScheduleOptions {
  /** By default the seed decides. */
  readonly voterCount?: number | undefined
  /** Each number gives the network other delays. It can bring back a stored schedule's race after the protocol's messages have changed. */
  readonly timing?: number | undefined
  /** Receives the lines of a transcript. */
  readonly print?: ((line: string) => void) | undefined
}

export interface ScheduleOutcome {
  readonly ensemble: ConsensusEnsemble
  readonly failure: Error | null
}

/** Runs the schedule of a seed. Seeds that end in 9 target replaced disks, and those that end in 4 a disk that has run standalone. */
export function runSchedule(seed: number, { voterCount, timing = 0, print }: ScheduleOptions = {}): ScheduleOutcome {
  const random = new SeededRandom(seed)
  const isForFence = seed % 10 === 9 && (voterCount ?? 3) >= 3
  const ensemble = new ConsensusEnsemble(
    (isForFence ? randomReplacedDiskSettings : randomSettings)(random, voterCount),
    random,
    print,
  )
  for (let skipped = 0; skipped < timing; skipped++) ensemble.network.random.next32()
  const { stackTraceLimit } = Error
  // Disable stack traces, because creating them for refused connections would take much of the run time.
  if (print === undefined) Error.stackTraceLimit = 0
  try {
    const faultPhase = new FaultPhase(ensemble)
    ensemble.keepWriting()
    faultPhase.run()
    healQuorumAndExpectCommit(ensemble, faultPhase)
    healAllServers(ensemble, faultPhase)
    if (isForFence) replaceDiskWhileFollowerStuck(ensemble)
    else if (seed % 10 === 4) scaleToOneAndBack(ensemble)
    else injectFaultPair(ensemble)
    return { ensemble, failure: null }
  } catch (error) {
    return { ensemble, failure: asError(error) }
  } finally {
    Error.stackTraceLimit = stackTraceLimit
  }
}

export function describeSchedule({ settings: { members, config, features } }: ConsensusEnsemble): string {
  const times = `tickTime=${config.tickTimeMs}, leader.silenceLimitMs=${config.quorum.leaderSilenceLimitMs}`
  return `${members.voters.size} voters, ${members.observers.size} observers, ${times}: ${[...features].join(', ')}`
}
