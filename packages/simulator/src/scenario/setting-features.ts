// The shapes of ensembles, and the settings of servers and clients. Later rows may read what earlier ones have set.

import type { BaseSettings, QuorumGroupsAndWeights } from './base-settings.ts'
import type { OptionalScenarioSettings, Scenario } from './scenario.ts'
import type { ScenarioDraft, ScenarioFeature, ScenarioFeatures } from './scenario-draft.ts'

/** The smallest `jute.maxbuffer` that the scenario feature `request-limits` gives a server. */
export const SMALLEST_REQUEST_LIMIT_BYTES = 2000
/** The delay before the first fault, so that new members can synchronise with the only server that has data. */
const GROWTH_MS = 1500

function shape(rate: number, make: (draft: ScenarioDraft) => Partial<Scenario>): ScenarioFeature {
  return [rate, (draft) => Object.assign(draft.scenario, make(draft))]
}

function trait(rate: number, make: (draft: ScenarioDraft) => Partial<BaseSettings>): ScenarioFeature {
  return [rate, (draft) => Object.assign(draft.traits, make(draft))]
}

function setting(rate: number, make: (draft: ScenarioDraft) => OptionalScenarioSettings): ScenarioFeature {
  return [rate, (draft) => Object.assign(draft.settings, make(draft))]
}

export const SETTING_FEATURES: ScenarioFeatures = {
  standalone: shape(0.06, () => ({ voterCount: 1 })),
  oracle: [0.04, oracle],
  'five-voters': shape(0.12, () => ({ voterCount: 5 })),
  observer: shape(0.15, () => ({ observerCount: 1 })),
  masters: [0.07, masters],
  hierarchy: trait(0.1, (d) => ({ hierarchy: hierarchy(d) })),
  'fast-clocks': shape(0.4, (d) => ({ clockRates: d.servers.map(() => 0.98 + d.random.next() * 0.04) })),
  'long-ticks': trait(0.4, (d) => ({ tickMs: d.pick([250, 500]), sessionTimeoutMs: d.pick([1500, 3000, 5000]) })),
  'default-ticks': trait(0.25, (d) => ({ tickMs: 2000, sessionTimeoutMs: d.pick([6000, 15_000]) })),
  'short-sessions': [0.4, shortSessions],
  'frequent-reports': setting(0.3, (d) => ({ minSessionTimeoutMs: d.traits.tickMs * 0.4 })),
  'slow-failover': setting(0.08, () => ({ isFailoverSlow: true })),
  'early-faults': [0.08, (d) => (d.firstMs = 1)],
  growth: [0.02, growth],
  initialize: [0.08, initialize],
  'closed-roots': shape(0.05, (d) => ({ closedRoots: d.servers.filter(() => d.chance(0.4)) })),
  'many-snapshots': shape(0.45, (d) => ({ snapCount: d.pick([6, 20, 60]) })),
  'forced-snapshots': shape(0.06, () => ({ isSnapshotForced: true })),
  snapshots: [0.07, enableSlowSnapshots],
  purging: setting(0.2, () => ({ isPurged: true })),
  'logs-apart': trait(0.1, () => ({ areLogsApart: true })),
  'unlogged-observers': setting(0.4, () => ({ areObserversUnlogged: true })),
  'listed-members': trait(0.4, () => ({ areMembersListed: true })),
  'local-sessions': trait(0.25, () => ({ areSessionsLocal: true })),
  'read-only': trait(0.12, () => ({ isReadOnlyServed: true })),
  threads: trait(0.3, () => ({ threadCount: 2 })),
  'shared-events': trait(0.4, () => ({ areEventsShared: true })),
  reaper: trait(0.15, () => ({ isReaperQuick: true })),
  slices: setting(0.25, () => ({ hasSmallLimits: true })),
  'short-epochs': trait(0.05, (d) => ({ counterMax: d.pick([12, 30]) })),
  'request-limits': trait(0.04, (d) => ({ requestBytesMax: d.servers.map(() => SMALLEST_REQUEST_LIMIT_BYTES * d.pick([1, 6])) })),
  'few-outcomes': trait(0.2, (d) => ({ recentPageCount: d.pick([2, 2, 40]) })),
  window: setting(0.1, (d) => ({ windowLength: d.pick([1, 3, 10]) })),
  budget: setting(0.07, (d) => ({ writeCost: d.pick([50_000, 1_000_000, 40_000_000]) })),
  limits: setting(0.07, (d) => ({
    outstandingLimit: d.pick([1, 4]),
    throttleLimit: d.pick([0, 1, 3]),
    sendBufferBytes: d.pick([40, 400]),
  })),
  narrow: setting(0.06, (d) => ({ linkBytesPerMs: d.pick([100, 300, 1000]) })),
  audit: setting(0.12, () => ({ isAudited: true })),
  closing: setting(0.08, (d) => ({ closingServer: d.pick([d.server(), d.scenario.voterCount]) })),
  'idle-leader': setting(0.06, () => ({ isLeaderIdle: true })),
  logins: setting(0.2, () => ({ hasLogins: true })),
  retries: trait(0.2, () => ({ areWritesRetried: true })),
  'tree-watch': setting(0.4, () => ({ isTreeWatched: true })),
  'split-watches': trait(0.1, () => ({ areWatchesSplit: true })),
  'idle-end': shape(0.12, (d) => ({ idleMs: 3 * d.traits.sessionTimeoutMs })),
  'longer-timeouts': [0.6, (d) => (d.mayTimeoutsGrow = true)],
  'early-work': [0.2, (d) => (d.busyShare = d.pick([0, 0.3]))],
  aimed: [0.55, (d) => (d.aimedShare = d.pick([0.4, 0.9]))],
  deadlines: [0.45, (d) => (d.deadlineShare = d.pick([0.3, 0.8]))],
}

function oracle(d: ScenarioDraft): void {
  d.scenario.voterCount = 2
  d.settings.favouredServer = d.server()
}

function masters(d: ScenarioDraft): void {
  d.scenario.observerCount = d.pick([1, 2])
  d.traits.hasObserverMasters = true
}

function hierarchy(d: ScenarioDraft): QuorumGroupsAndWeights {
  const groups = d.some(1, 3, (): number[] => [])
  for (const id of d.voters) d.pick(groups).push(id)
  // Server 1 always has a weight, so that some server can lead.
  const weights = d.voters.map((id) => (id === 1 ? 1 + d.below(2) : d.below(3)))
  return { groups: groups.filter((group) => group.length > 0), weights }
}

/** A member that is partitioned keeps its role for longer than the sessions of its clients last. */
function shortSessions(d: ScenarioDraft): void {
  const { traits } = d
  traits.sessionTimeoutMs = Math.max(d.pick([1000, 1500]), 2 * traits.tickMs)
  d.settings.syncLimit = Math.ceil((2.5 * traits.sessionTimeoutMs) / traits.tickMs)
}

function growth(d: ScenarioDraft): void {
  d.traits.growsAtMs = 700 + d.below(1000)
  d.firstMs = d.traits.growsAtMs + GROWTH_MS
}

function initialize(d: ScenarioDraft): void {
  d.settings.initializesAtMs = d.pick([0, 50, 300])
  d.firstMs = d.settings.initializesAtMs + GROWTH_MS
}

export function enableSlowSnapshots(d: ScenarioDraft): void {
  d.scenario.snapCount = d.pick([6, 20])
  d.settings.snapshotPauseMs = d.pick([100, 300, 900])
  // Do not shrink already delayed snapshot slices to one node: a learner could not store its leader's snapshot within `initLimit`.
  d.settings.keepsSlowSlices = true
}
