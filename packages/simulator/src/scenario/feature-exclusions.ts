// The features that are never combined in a run, and why. All other combinations are allowed.

import { CLIENT_FAULTS, DISK_TAMPERING_FAULTS, SERVER_FAULTS } from './fault-features.ts'
import { OUTAGE_FEATURES } from './outage-features.ts'
import { SETTING_FEATURES } from './setting-features.ts'
import { WORKLOAD_FEATURES } from './workload-features.ts'

/** If a seed has features from both `kept` and `dropped`, those in `dropped` are switched off. */
type Exclusion = readonly [kept: readonly string[], dropped: readonly string[], reason: string]

const DISKS = Object.keys(DISK_TAMPERING_FAULTS)
const FAULTS = [...Object.keys(SERVER_FAULTS), ...DISKS, 'roaming', 'torn-writes', 'churn', 'lasting', 'neighbour']
const STRICT = ['smooth-changes', 'stalls']
const PAIRS = [...Object.keys(OUTAGE_FEATURES), 'reused-address']
const LOCKS = ['locks', 'leases', 'elections', 'queue']
const READ_ONLY = ['read-only', 'read-only-reads', 'stranded']
const RECONFIGURING = ['reconfigure', 'failing-config']
const FOREIGN = ['foreign-disk', 'strayed-disk']

function loadsBut(...names: string[]): string[] {
  return Object.keys(WORKLOAD_FEATURES).filter((name) => !names.includes(name))
}

export const FEATURE_EXCLUSIONS: readonly Exclusion[] = [
  // Runs that check stricter guarantees.
  [
    ['burst'],
    [
      ...Object.keys({ ...SETTING_FEATURES, ...CLIENT_FAULTS }),
      ...FAULTS,
      ...STRICT,
      ...PAIRS,
      'service',
      'sessions',
      ...loadsBut('burst'),
    ],
    'the limits for waiting during a burst hold for an undisturbed ensemble',
  ],
  [
    ['stalls'],
    [
      'smooth-changes',
      'closing',
      'idle-leader',
      'window',
      'slices',
      ...Object.keys(CLIENT_FAULTS),
      ...loadsBut('mixed', 'watches'),
    ],
    'a member that closes its connections or replaces its tree forgets the silence of their sessions',
  ],
  [
    STRICT,
    [
      ...FAULTS,
      ...READ_ONLY,
      'mortals',
      'stale-member',
      'pipelines',
      'cut-client',
      'failing-link',
      'local-sessions',
      'masters',
      'forced-snapshots',
      'request-limits',
      'large-session',
      'closed-roots',
    ],
    'these are documented reasons to close a connection',
  ],
  [
    STRICT,
    [
      'standalone',
      'oracle',
      'hierarchy',
      'growth',
      'initialize',
      'short-sessions',
      'short-epochs',
      'narrow',
      'idle-end',
      'slow-failover',
    ],
    'the changes are timed for an ensemble that can replace any leader at once',
  ],
  [
    ['oracle', 'slow-failover', 'idle-leader', 'memory', 'short-epochs'],
    ['service', 'sessions', ...PAIRS],
    'the bound for service holds with the default failover, and for servers that take every write',
  ],
  [
    [...STRICT, 'standalone', 'growth', 'hierarchy', 'acls', 'request-limits', 'split-watches'],
    PAIRS,
    'these pairs reconfigure a plain ensemble, or write large nodes',
  ],
  ...PAIRS.map(
    (name): Exclusion => [
      [name],
      [...FAULTS, 'stale-member', 'short-sessions', ...PAIRS.filter((other) => other !== name)],
      'a run of two failures with default timeouts has no third',
    ],
  ),
  [
    ['silent-server'],
    [...READ_ONLY, 'local-sessions', 'masters', 'closing', 'forced-snapshots', 'window', 'few-outcomes', 'narrow', 'initialize'],
    'the bounds for moves need members that serve in time, and keep their connections and write outcomes',
  ],

  // Combinations that are impossible.
  [
    ['standalone'],
    [
      'oracle',
      'five-voters',
      'observer',
      'masters',
      'hierarchy',
      'growth',
      'initialize',
      ...RECONFIGURING,
      'local-sessions',
      'short-epochs',
      'idle-leader',
      ...READ_ONLY,
      ...DISKS,
      'lasting',
      'neighbour',
    ],
    'these need an ensemble',
  ],
  [['oracle'], ['five-voters', 'hierarchy', ...RECONFIGURING, 'growth'], 'an oracle decides between exactly two voters'],
  [['growth'], ['initialize', 'closed-roots'], 'the first server brings its data'],
  [['initialize'], ['closed-roots'], 'a server with a closed root has data already'],
  [RECONFIGURING, ['hierarchy'], 'a member that leaves and returns would belong to no group'],

  // Documented limits of the guarantees.
  [['restore'], ['sessions'], 'a restore ends the sessions whose nodes the backup lacks'],
  [['hierarchy'], ['neighbour'], 'with weights, the address of one voter can be a quorum'],
  [['growth', 'acls'], ['neighbour'], 'a run with a neighbour may enable reconfiguration, which these exclude'],
  [['neighbour'], [...DISKS, 'forgotten-logs', 'outdated-logs'], 'a server that has lost its data cannot know its ensemble'],
  [['oracle'], DISKS, 'a server that has been alone has the only copy of its writes'],
  [
    ['initialize'],
    [...DISKS, 'outgrown-disk'],
    'with db.autocreate=false, a new disk does not vote even if all voters are present',
  ],
  [['lasting'], ['slow-failover'], 'without the limit for silence, a healthy quorum need not get past a failed member'],
  [LOCKS, ['fast-clocks', 'masters'], "a session may then expire before its lease's signal fires"],
  [FOREIGN, READ_ONLY, 'a server without a quorum cannot know that its data are foreign, and serves them'],
  [['roaming', 'mortals'], ['closing'], 'a leader that logs no resumptions can confuse two writes with the same session and xid'],
  [['idle-leader'], ['lasting'], 'the leader may be the only member that can serve'],
  [
    ['restore'],
    ['counting', 'queue', 'board', 'reaped', 'reaper', 'configuration', 'pipelines'],
    'a restore undoes writes whose effects these checks remember',
  ],
  [FOREIGN, ['lasting'], 'a foreign disk keeps winning if it reaches too few voters to be outvoted'],
  [['standalone', 'growth'], ['longer-timeouts'], "a standalone server returns to a session's first timeout when it restarts"],
  [['hierarchy'], ['lasting'], 'a healthy quorum keeps electing a voter that cannot reach a quorum itself'],

  // Limits of the simulator.
  [['lasting'], ['short-epochs'], 'the writes that wait for a bare quorum can use up each tiny epoch before a follower serves'],
  [['standalone'], ['restore'], 'only a leader reports its restores to the invariants'],
  [
    ['growth', 'forgotten-logs', 'outdated-logs'],
    RECONFIGURING,
    'these steps cannot edit a configuration file that the server has rewritten',
  ],
  [FOREIGN, ['logs-apart', 'lost-logs', 'forgotten-logs', 'outdated-logs'], 'the other installations have no dataLogDir'],
  [['acls'], [...RECONFIGURING, 'closed-roots'], 'the runs have no super user, so these set skipACL'],
  [['failing-config'], DISKS, 'the check of member lists cannot follow a list that moves or is lost with a data directory'],
  [['acls'], ['tree-watch'], 'the check of events expects that every node is readable'],
  [['keeper'], ['memory'], "the model of Keeper's writes cannot predict a refusal for lack of memory"],
  [
    loadsBut('watches', 'reads', 'ephemerals', 'idlers', 'steady'),
    ['split-watches'],
    'their requests exceed the limit that splits the watches',
  ],
]
