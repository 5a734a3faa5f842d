// The features and faults that a seed enables. Each fault is drawn independently, and most schedules have only a few, so that those few
// coincide often.

import { makeQuorumVerifier, parseMembershipText, type QuorumVerifier } from '@tskeeper/core'
import { type SeededRandom, silentLogger } from '@tskeeper/protocol/basics'
import { configFromProperties, type ServerConfig } from '@tskeeper/server'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'

export const DISK_FAULTS = ['lost-disk', 'copied-disk', 'lost-log', 'set-aside', 'foreign-disk'] as const
const OTHER_FAULTS = [
  'crash',
  'power-cut',
  'pause',
  'isolation',
  'cut',
  'delay',
  'reset',
  'forgotten-links',
  'blocked-port',
  'taken-port',
  'slow-disk',
  'stale-vote',
  'purge',
  'reconfiguration',
  'handover',
  'wrong-winner',
  'replacement',
] as const

export type FaultName = (typeof DISK_FAULTS)[number] | (typeof OTHER_FAULTS)[number]
/**
 * With `disaster`, more disks may be lost than the guarantees allow, and operators accept losses. For `shifting-quorums`, see
 * `FaultPhase.shiftQuorums`.
 */
export type ScheduleFeature = FaultName | 'oracle' | 'groups' | 'disaster' | 'shifting-quorums'

interface Exclusion {
  readonly one: ScheduleFeature
  readonly others: readonly ScheduleFeature[]
  readonly reason: string
}

/** Features that no schedule combines. */
const EXCLUSIONS: readonly Exclusion[] = [
  { one: 'wrong-winner', others: DISK_FAULTS, reason: 'The rules for such disks rely on the election' },
  { one: 'oracle', others: DISK_FAULTS, reason: 'A server that has led alone has the only copy of its writes' },
  {
    one: 'replacement',
    others: ['oracle', 'groups', 'reconfiguration', 'disaster', 'foreign-disk', 'wrong-winner'],
    reason: 'The command needs a plain list in which the member stays, and the other voters with their disks',
  },
  { one: 'oracle', others: ['reconfiguration', 'groups'], reason: 'An oracle decides between two fixed voters' },
]

export const QUORUM_PORT = 2888
export const ELECTION_PORT = 3888

export interface ScheduleSettings {
  readonly features: ReadonlySet<ScheduleFeature>
  readonly faults: readonly FaultName[]
  readonly members: QuorumVerifier
  readonly config: ServerConfig
  /** The server that the quorum oracle allows to lead alone; null without an oracle. */
  readonly favouredId: number | null
  readonly windowEntries: number
  /** The longest time for a message, for a disk sync, and for one chunk of a learner's synchronisation. */
  readonly latencyMs: number
  readonly syncMs: number
  readonly chunkMs: number
  /** The longest time between two writes, outside of bursts. */
  readonly writePauseMs: number
  /** The probability that a new epoch or a learner synchronisation triggers a burst of writes. */
  readonly burstShare: number
  /** The probability that a synchronisation must use a snapshot, and (next field) that its learner has clients. */
  readonly snapshotShare: number
  readonly clientShare: number
}

export function randomSettings(
  random: SeededRandom,
  voterCount: number = random.pick([1, 2, 3, 3, 3, 3, 3, 3, 4, 5, 5]),
): ScheduleSettings {
  const all = [...DISK_FAULTS, ...OTHER_FAULTS]
  const share = random.pick([0.1, 0.1, 0.2, 0.5])
  const features = new Set<ScheduleFeature>([random.pick(all), ...all.filter(() => random.isLikely(share))])
  if (voterCount === 2 && random.isLikely(0.5)) features.add('oracle')
  if (voterCount >= 4 && random.isLikely(0.2)) features.add('groups')
  if (random.isLikely(0.25)) features.add('disaster')
  if (voterCount >= 3 && random.isLikely(0.4)) features.add('shifting-quorums').add(random.pick(DISK_FAULTS))
  for (const { one, others } of EXCLUSIONS) {
    if (!features.has(one) || !others.some((other) => features.has(other))) continue
    for (const loser of random.isLikely(0.5) ? [one] : others) features.delete(loser)
  }
  const faults = all.filter((name) => features.has(name))
  const observerCount = voterCount === 1 ? 1 : random.pick(features.has('reconfiguration') ? [0, 1, 2] : [0, 0, 0, 1])
  const ids = idsUpTo(voterCount + observerCount)
  const voters = ids.slice(0, voterCount)
  return {
    features,
    faults: faults.length > 0 ? faults : ['crash'],
    members: quorumVerifierFromIds(voters, ids.slice(voterCount), features.has('groups') ? drawGroups(random, voters) : []),
    config: configOf({
      tickTime: random.pick([200, 500, 2000, 2000]),
      minSessionTimeout: random.pick([1000, 4000, 20_000]),
      'leader.silenceLimitMs': random.pick([0, 1000, 1000]),
      reconfigEnabled: features.has('reconfiguration') || features.has('replacement'),
    }),
    favouredId: features.has('oracle') ? random.pick(voters) : null,
    windowEntries: random.pick([1, 2, 4, 8, 500]),
    latencyMs: random.pick([1, 1, 20]),
    syncMs: random.pick([1, 10, 60]),
    chunkMs: random.pick([1, 10, 60]),
    writePauseMs: random.pick([500, 3000, 30_000]),
    burstShare: random.pick([0.05, 0.2, 0.6]),
    snapshotShare: random.pick([0, 0.1, 0.5]),
    clientShare: random.pick([0, 0.5, 1]),
  }
}

/** Random settings that exercise `ReplacedDiskFence`. `randomSettings` rarely enables all the necessary features together. */
export function randomReplacedDiskSettings(random: SeededRandom, voterCount: number = random.pick([3, 3, 5])): ScheduleSettings {
  const more = (['reset', 'crash', 'pause', 'delay', 'slow-disk', 'copied-disk'] as const).filter(() => random.isLikely(0.3))
  const faults: FaultName[] = ['lost-disk', 'stale-vote', ...more]
  const settings = randomSettings(random, voterCount)
  const { voters, observers } = settings.members
  const features = new Set<ScheduleFeature>([...faults, 'shifting-quorums'])
  return {
    ...settings,
    faults,
    features,
    members: quorumVerifierFromIds([...voters], [...observers]),
    favouredId: null,
    writePauseMs: 500,
  }
}

/**
 * No random durations or choices, and the default timeouts unless others are given. Epochs are stored in the background, as on a real
 * server.
 */
export function steadySettings(voterCount: number, timeouts: Readonly<Record<string, number>> = {}): ScheduleSettings {
  return {
    features: new Set(['slow-disk']),
    faults: [],
    members: quorumVerifierFromIds(idsUpTo(voterCount), []),
    config: configOf({ tickTime: 2000, ...timeouts }),
    favouredId: null,
    windowEntries: 500,
    latencyMs: 0.1,
    syncMs: 0,
    chunkMs: 0,
    writePauseMs: 0,
    burstShare: 0,
    snapshotShare: 0,
    clientShare: 1,
  }
}

export function idsUpTo(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1)
}

function drawGroups(random: SeededRandom, voters: readonly number[]): string[] {
  const groups = random.pick([[voters], [voters.slice(0, 1), voters.slice(1, 2), voters.slice(2)]])
  return [
    ...groups.map((ids, index) => `group.${index + 1}=${ids.join(':')}`),
    ...voters.slice(1).map((id) => `weight.${id}=${random.pick([0, 1, 1, 2])}`),
  ]
}

export function hostNameOfServer(id: number): string {
  return `h${id}`
}

export function quorumVerifierFromIds(
  voters: readonly number[],
  observers: readonly number[],
  more: readonly string[] = [],
): QuorumVerifier {
  const lineOf = (id: number): string => `server.${id}=${hostNameOfServer(id)}:${QUORUM_PORT}:${ELECTION_PORT}`
  const lines = [...voters.map(lineOf), ...observers.map((id) => `${lineOf(id)}:observer`), ...more]
  return makeQuorumVerifier(parseMembershipText(lines.join('\n'), false))
}

/** Caches parsed configurations, because parsing would take a large part of a schedule's time. */
const configs = new Map<string, ServerConfig>()

function configOf(values: Readonly<Record<string, number | boolean>>): ServerConfig {
  const key = JSON.stringify(values)
  const known = configs.get(key)
  if (known !== undefined) return known
  const all = { dataDir: '/data', clientPort: 2181, initLimit: 10, syncLimit: 5, maxSessionTimeout: 40_000, ...values }
  const properties = new Map(Object.entries(all).map(([name, value]) => [name, String(value)]))
  const parsed = configFromProperties(properties, {
    disk: new MemoryDisk(),
    logger: silentLogger,
    properties: new Map(),
    workingDirectory: '/',
  })
  // One synchronisation of each kind at a time, so that a few observers reach the limit.
  const config = { ...parsed, quorum: { ...parsed.quorum, snapshotSyncsMax: 1, diffSyncsMax: 1 } }
  configs.set(key, config)
  return config
}
