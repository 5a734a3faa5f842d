// Runs elections and Zab together, without clients, trees or files. The state machines of the core are real, and so are the server's
// election links, timers and backoffs. `member.ts`, `leading.ts` and `following.ts` take the place of the roles.

import { asError, SeededRandom } from '@tskeeper/protocol/basics'
import { Ensemble } from './ensemble.ts'
import { strikePair } from './fault-pairs.ts'
import { healAll, healQuorum, replaceDiskBesideStuckFollower } from './healing-phase.ts'
import { drawFenceSettings, drawSettings } from './settings.ts'
import { Storm } from './storm.ts'

export interface ScheduleOptions {
  /** By default the seed decides. */
  readonly voterCount?: number | undefined
  /** Takes the lines of a transcript. */
  readonly print?: ((line: string) => void) | undefined
}

export interface ScheduleOutcome {
  readonly ensemble: Ensemble
  readonly failure: Error | null
}

/** Every tenth seed aims at replaced disks. */
export function runSchedule(seed: number, { voterCount, print }: ScheduleOptions = {}): ScheduleOutcome {
  const random = new SeededRandom(seed)
  const isForFence = seed % 10 === 9 && (voterCount ?? 3) >= 3
  const ensemble = new Ensemble((isForFence ? drawFenceSettings : drawSettings)(random, voterCount), random, print)
  const { stackTraceLimit } = Error
  // The stacks of refused connections would take much of the time.
  if (print === undefined) Error.stackTraceLimit = 0
  try {
    const storm = new Storm(ensemble)
    ensemble.keepWriting()
    storm.run()
    healQuorum(ensemble, storm)
    healAll(ensemble, storm)
    if (isForFence) replaceDiskBesideStuckFollower(ensemble)
    else strikePair(ensemble)
    return { ensemble, failure: null }
  } catch (error) {
    return { ensemble, failure: asError(error) }
  } finally {
    Error.stackTraceLimit = stackTraceLimit
  }
}

export function describeSchedule({ settings: { members, config, features } }: Ensemble): string {
  const times = `tickTime=${config.tickTimeMs}, leader.silenceLimitMs=${config.quorum.leaderSilenceLimitMs}`
  return `${members.voters.size} voters, ${members.observers.size} observers, ${times}: ${[...features].join(', ')}`
}
