// The runs in which `sim -- mutants` looks for each planted bug.

import { runDisasterRecovery } from '../disaster/disaster.ts'
import { matrixCellByName, planMatrixCell } from '../matrix/cells.ts'
import { REGRESSION_CELLS, type RegressionCell } from '../matrix/regression-cells.ts'
import { runThreadRace } from '../race/thread-race.ts'
import { getForeignClusterDisks } from '../run/foreign-cluster-disks.ts'
import { runReconnectStorm } from '../run/reconnect-storm.ts'
import { type RunContext, simulate } from '../run/simulation.ts'
import { featuresOfSeed, scenarioOfSeed } from '../scenario/generator.ts'
import type { Scenario } from '../scenario/scenario.ts'
import { type FailureKind, type HuntResult, hunt, isAnyOf } from './hunt.ts'
import type { Mutant } from './mutant.ts'
import { TARGETED_SCENARIOS } from './targeted-scenarios.ts'

/**
 * For each planted bug: a seed that has found it, and the features that make it likely to trigger. The search skips seeds without those
 * features and changes no scenario, so it stays short when the recorded seed no longer finds the bug.
 */
export const SEED_HINTS: Readonly<Record<string, readonly [seed: number, ...features: string[]]>> = {
  'follows-a-stranger': [1617, 'reused-address'],
  'takes-a-strangers-list': [2612, 'reused-address'],
  'gives-up-id-with-data': [4873, 'reused-address'],
  'one-server-ends-session': [193, 'reused-address'],
  'one-server-shows-restore': [1010, 'reused-address'],
  'any-name-is-accepted': [6238, 'neighbour'],
  'wrong-vote-order': [30, 'depose'],
  'same-epoch': [1, 'depose'],
  'leader-without-followers': [34, 'aimed', 'depose'],
  'no-truncate': [64, 'isolate', 'mixed'],
  'diff-one-short': [33, 'crash'],
  'epoch-before-history': [143, 'crash'],
  'history-not-synced': [143, 'crash'],
  'snapshot-not-written': [710, 'forced-snapshots', 'crash'],
  'roots-not-compared': [25835, 'closed-roots', 'observer'],
  'leader-stays': [1275, 'stranded', 'slow-failover'],
  'learner-forgets-logged': [3465, 'depose', 'slow-disk'],
  'leader-forgets-logged': [744, 'stale-member', 'mixed'],
  'ephemerals-stay': [4, 'ephemerals'],
  'sessions-not-reported': [1, 'idle-end'],
  'late-watches': [5, 'watches'],
  'cut-events': [35, 'shared-events', 'watches'],
  'reply-passes-shared-event': [6, 'shared-events', 'tree-watch'],
  'local-sync': [328, 'reads', 'lag'],
  'read-without-fence': [1569, 'reads', 'isolate'],
  'children-of-another-node': [24, 'tree'],
  'no-session-lease': [1890, 'stale-member'],
  'thread-ignores-lease': [5131, 'threads', 'stale-member'],
  'lease-without-quorum': [123, 'stale-member'],
  'closes-at-election': [18, 'depose'],
  'closes-on-a-pretext': [18, 'depose'],
  'snapshot-for-stray': [79, 'smooth-changes'],
  'resends-committed': [28, 'smooth-changes'],
  'resends-to-same-leader': [9602, 'smooth-changes', 'counting'],
  'history-fires-nothing': [15, 'smooth-changes', 'tree-watch'],
  'applies-uncommitted': [32, 'smooth-changes'],
  'votes-with-tree': [32, 'smooth-changes'],
  'resends-without-login': [375, 'smooth-changes', 'logins', 'ephemerals'],
  'abandoned-connection-writes': [2264, 'roaming'],
  'keeps-half-made-sessions': [2446, 'local-sessions', 'short-epochs'],
  'drops-unanswered': [129, 'smooth-changes'],
  'winner-not-passed-over': [7958, 'blocked-port', 'default-ticks', 'lasting'],
  'waits-for-silent-winner': [554, 'blocked-port', 'default-ticks'],
  'keeps-silent-links': [654, 'forgotten-links'],
  'forgets-addresses': [135, 'no-name-server'],
  'majority-of-voters': [69, 'hierarchy'],
  'observer-master-garbles': [6, 'masters'],
  'local-stays-local': [4, 'local-sessions', 'ephemerals'],
  'reaps-too-soon': [84, 'reaped'],
  'reaps-never': [166, 'reaped'],
  'makes-up-reads': [732, 'read-only-reads', 'stranded'],
  'alone-acks-unsynced': [20, 'standalone'],
  'acks-unnamed-log': [2, 'many-snapshots'],
  'durable-write-not-synced': [1],
  'acks-both-syncs': [31, 'slow-disk'],
  'new-disk-counts': [25, 'empty-disk'],
  'any-disk-is-own': [929, 'copied-disk'],
  'histories-not-compared': [78, 'foreign-disk'],
  'restore-keeps-zxid': [39, 'restore'],
  'floor-is-ignored': [35, 'damage'],
  'log-ends-are-ignored': [1071, 'damage', 'mixed'],
  'floor-before-sync': [71, 'slow-disk', 'mixed'],
  'old-tear-is-damage': [1331, 'torn-writes'],
  'late-repair-keeps-log': [2997, 'late-repair'],
  'promoted-stores-nothing': [617, 'reconfigure', 'unlogged-observers', 'aimed'],
  'skips-before-commit': [13],
  'lost-range-resumes': [5],
  'survivor-joins': [3],
  'fuzzy-backup': [651, 'restore', 'slices'],
  'restore-keeps-sessions': [507, 'restore', 'ephemerals'],
  'own-limit-only': [2215, 'request-limits', 'large'],
  'replaced-is-removed': [39, 'restore'],
  'lock-of-its-own': [7, 'locks'],
  'party-of-its-own': [65, 'elections'],
  'lock-ignores-writers': [7, 'locks'],
  'selector-ignores-latches': [146, 'elections'],
  'value-in-container': [17, 'configuration'],
  'queue-without-claims': [140, 'queue'],
  'queue-index-keeps-names': [140, 'queue'],
  'queue-deletes-first': [140, 'queue'],
  'notices-posted-again': [22, 'board', 'abandoned'],
  'resumes-without-history': [1286, 'tree-watch', 'few-outcomes', 'cut-client'],
  'resumes-without-ephemerals': [458, 'tree-watch', 'ephemerals', 'abandoned'],
  'renews-from-last-reply': [4316, 'split-watches', 'watches', 'flaky-client'],
  'restarts-timeouts': [492, 'stalls'],
  'silence-of-old-member': [492, 'stalls'],
  'silence-despite-pings': [492, 'stalls'],
  'session-end-skips-a-node': [128, 'slices', 'ephemerals'],
  'deferred-event-forgotten': [5, 'slices', 'watches'],
  'long-write-not-alone': [22, 'slices', 'mixed'],
  'audits-uncommitted': [1151, 'stranded', 'audit'],
  'asks-without-fence': [8435, 'counting', 'slow-disk', 'reset-client'],
  'gap-taken-as-complete': [598, 'counting', 'few-outcomes', 'abandoned'],
  'outcomes-not-reported': [114, 'counting', 'abandoned'],
  'resends-out-of-order': [74, 'counting', 'abandoned'],
  'stat-of-committed-tree': [267, 'keeper'],
  'bare-check': [28, 'keeper'],
  'reply-of-logged-types': [28, 'keeper'],
  'list-shows-later-child': [762, 'keeper', 'slices'],
  'parts-ignore-children': [2974, 'keeper', 'slices'],
  'status-trusts-followers': [71, 'partition'],
  'backup-trusts-followers': [16, 'lag'],
  'downgrade-takes-new-token': [7, 'leases'],
  'downgrade-signals-late': [6711, 'leases', 'late-replies'],
  'one-token-for-all-locks': [13, 'leases'],
  'thread-passes-held-events': [1],
  'reads-half-a-multi': [10],
  'reply-behind-event': [10],
  'reply-passes-deferred-event': [5],
  'thread-reads-between-slices': [5],
  'read-passes-sliced-reply': [85],
  'lease-without-leader': [3619, 'sever', 'lasting', 'idlers'],
  'truncates-by-name': [31],
  'failed-snapshot-ends': [2],
  'leader-acks-unsynced': [2],
  'reply-confirms-later-ping': [2],
  'successor-keeps-changes': [51, 'churn'],
  'snapshot-misses-session-end': [105, 'large-session'],
  'mismatch-refuses-start': [108160, 'standalone', 'large-session'],
  'remembers-abandoned-writes': [2264, 'roaming'],
  'replay-keeps-acl': [51, 'churn'],
  'replay-keeps-order': [58, 'churn'],
  'replay-skips-pzxid': [17, 'churn'],
  'replay-refuses-parents': [11, 'churn'],
  'quotas-not-rebuilt': [51, 'churn'],
  'proposal-beside-old-main': [53, 'failing-config'],
  'failed-config-ends': [4, 'failing-config'],
  'log-overtakes-lists': [272, 'failing-config'],
  'config-never-retried': [272, 'failing-config'],
  'catch-up-drops-proposal': [181, 'failing-config'],
  'config-written-in-place': [1, 'failing-config'],
  'event-overtakes-result': [7, 'pipelines'],
  'state-after-results': [22, 'pipelines'],
  'read-behind-fence-overtaken': [4, 'pipelines'],
  'resent-read-sees-later-write': [124, 'pipelines'],
  'auth-overtaken': [116, 'pipelines'],
  'fence-needs-quorum': [362, 'outgrown-disk'],
  'backoff-ignores-new-disk': [6408, 'outgrown-disk'],
  'move-suspends-failover': [1466, 'hung-command'],
  'reply-before-activation': [696, 'shrink'],
  'replies-hide-pings': [1862, 'slow-readers'],
  'handshake-ends-with-attempt': [1225, 'slow-reconnects'],
  'stays-with-dead-host': [747, 'silent-server'],
  'leaves-paused-server': [12378, 'silent-server'],
  'leaves-without-witness': [23, 'silent-server'],
  'partition-holds-writers': [768, 'silent-server'],
  'partition-releases-all': [768, 'silent-server'],
  'partition-ends-with-role': [768, 'silent-server'],
  'removal-takes-later-watch': [7, 'pipelines'],
  'out-of-order': [1],
  'commit-without-quorum': [2],
}

/** Yields the first `count` seeds that can trigger the bug. With `isQuick`, the seed in `SEED_HINTS` comes first. */
export function* seedsForMutant({ name, fitsSeed = () => true }: Mutant, count: number, isQuick: boolean): Generator<number> {
  const [recorded, ...features] = SEED_HINTS[name] ?? [regressionCellOf(name)?.seed ?? 1]
  if (isQuick) yield recorded
  for (let seed = 1, left = count; left > 0; seed++) {
    const on = featuresOfSeed(seed)
    if (!fitsSeed(seed) || !features.every((feature) => on.has(feature))) continue
    left--
    if (!isQuick || seed !== recorded) yield seed
  }
}

/** The cell of the matrix in which the search looks for a bug that has no hint. */
function regressionCellOf(name: string): RegressionCell | undefined {
  return name in SEED_HINTS ? undefined : REGRESSION_CELLS.find(({ mutant }) => mutant === name)
}

/** The verdicts of runs without a bug. Many bugs share a seed, and need only one such run. */
const controls = new Map<string, Error | null>()

/** Searches the seeds for the bug, in the kind of simulation that it needs. */
export async function huntMutant(mutant: Mutant, seeds: Iterable<number>): Promise<HuntResult> {
  // Create the foreign disks before planting the bug, because they must come from correct servers.
  await getForeignClusterDisks()
  const { kind, run } = simulationFor(mutant)
  const control = async (seed: number): Promise<Error | null> => {
    const key = `${mutant.plantControl === undefined ? kind : mutant.name} ${seed}`
    if (!controls.has(key)) controls.set(key, await run(seed, []))
    return controls.get(key) ?? null
  }
  return hunt(mutant, seeds, (seed) => run(seed, mutant.maskedBy ?? []), control)
}

interface Simulation {
  /** Simulations of one kind give the same run for a seed. */
  readonly kind: string
  readonly run: (seed: number, ignored: readonly FailureKind[]) => Promise<Error | null>
}

function simulationFor({ name, needsRace, needsDisaster, needsStorm }: Mutant): Simulation {
  if (needsStorm === true) return { kind: 'storm', run: runReconnectStorm }
  if (needsDisaster === true) return { kind: 'disaster', run: async (seed) => (await runDisasterRecovery(seed)).failure }
  if (needsRace === true) return { kind: 'race', run: async (seed) => (await runThreadRace(seed)).failure }
  const targeted = TARGETED_SCENARIOS[name]
  if (targeted !== undefined) return simulationOf(`scenario ${targeted.name}`, targeted)
  const cell = regressionCellOf(name)?.cell
  if (cell !== undefined) return simulationOf(`cell ${cell}`, (seed) => planMatrixCell(matrixCellByName(cell), seed).scenario)
  return simulationOf('seed', scenarioOfSeed)
}

function simulationOf(kind: string, scenarioOf: (seed: number) => Scenario): Simulation {
  const run: Simulation['run'] = async (seed, ignored) => {
    const onStart = ({ network }: RunContext): void => {
      network.world.intercept = (error) => isAnyOf(ignored, error)
    }
    return (await simulate(scenarioOf(seed), { onStart })).failure
  }
  return { kind, run }
}
