// Each project is one suite. Without `--project`, Vitest runs the groups of `npm run test:all`. docs/internals/checks.md describes the
// others.

import { availableParallelism } from 'node:os'
import { defaultExclude, defineConfig, type TestProjectInlineConfiguration, type TestUserConfig } from 'vitest/config'
import { parseCLI } from 'vitest/node'

/** Their subjects do not exist on Windows: shell scripts, named pipes, and the start of a container or a pod. */
const POSIX_TESTS = [
  'packages/bench/test/standstill-command.test.ts',
  'packages/cli/test/{container,pod}/**',
  'tests/integration/commands/{container-entrypoint,launcher-exit-codes,launcher-logs,launcher-status,launchers,lock-command,shell-process,zabbix}.test.ts',
  'tests/integration/protocol/{host-troubles,idle-server}.test.ts',
]

const BUILD = 'tests/support/build.ts'
const PACK = 'tests/support/pack.ts'
const APACHE_SERVER = 'tests/support/apache-server.ts'
const FIXED_DRAWS = ['--import', new URL('tests/support/fixed-draws.mjs', import.meta.url).href]
const MINUTE_MS = 60_000

type Settings = NonNullable<TestProjectInlineConfiguration['test']>

/** No test is decided by time. A timeout only ends one that hangs. */
function timeouts(testMinutes: number, hookMinutes = testMinutes): Settings {
  return { testTimeout: testMinutes * MINUTE_MS, hookTimeout: hookMinutes * MINUTE_MS }
}

const EXCLUDED = [...defaultExclude, ...(process.platform === 'win32' ? POSIX_TESTS : [])]

const COMMON: Settings = {
  exclude: EXCLUDED,
  setupFiles: ['tests/support/before-each-file.ts'],
  execArgv: [
    // The simulations make much short-lived garbage.
    '--min-semi-space-size=32',
    '--max-semi-space-size=32',
    ...FIXED_DRAWS,
  ],
  // Modules are loaded once for all files of a worker, which takes half of the processor time away: nothing in them outlives a test.
  isolate: false,
  maxWorkers: availableParallelism(),
  ...timeouts(1),
}

/** These tests wait for servers and processes: with no more workers than cores, the cores would be idle for a third of the time. */
const WITH_SERVERS: Settings = { ...COMMON, ...timeouts(2), maxWorkers: availableParallelism() + 2 }

/** For tests that only run the sources. */
const WITHOUT_BUILD: Settings = { globalSetup: [] }

/** All tests that no other group names. */
const UNIT = ['packages/*/test/**/*.test.ts', 'tests/unit/**/*.test.ts']
/** These compute for seconds without a pause, which would starve the real servers of other tests. */
const SIMULATIONS = [
  '{packages/simulator/test,tests/simulated}/**/*.test.ts',
  'packages/client/test/**/{delete-tree,hostile-server,session-loss-detector,types}.test.ts',
  'packages/core/test/**/{backup,memory-compaction,fuzzy-snapshot,long-transaction,session-end,write-outcomes}.test.ts',
  'packages/server/test/**/{changed-directory,container-reaper,corrupt-files,history-monitor,incremental-*,long-*,local-history,request-memory,slow-readers,write-budget}.test.ts',
  'packages/storage/test/log/txn-log-crash.test.ts',
  'tests/integration/protocol/parser-fuzz.test.ts',
]
/** The playground is not installed with the product, so its tests are a suite of their own. */
const LESSONS = ['packages/playground/test/**/*.test.ts']
/** These use real servers, sockets, threads or processes. */
const INTEGRATION = [
  '{examples,tests/integration}/**/*.test.ts',
  'packages/{bench,recipes,testing}/test/**/*.test.ts',
  'packages/cli/test/{backup/verify,init/former-ensemble,pod/*,tools/digest}.test.ts',
  'packages/server/test/{connections/threads,runtime/node,security/tls}/*.test.ts',
  'packages/storage/test/disk/node-file-lock.test.ts',
  'tests/unit/{command-docs,commands,suite-parts,suite-shell,test-scripts}.test.ts',
]

/** The groups of `npm run test:all`. They take turns, and the quickest comes first. */
export const GROUPS: Readonly<Record<string, Settings>> = {
  unit: {
    ...COMMON,
    ...WITHOUT_BUILD,
    include: UNIT,
    exclude: [...EXCLUDED, ...SIMULATIONS, ...INTEGRATION, ...LESSONS],
  },
  simulation: { ...COMMON, ...WITHOUT_BUILD, include: SIMULATIONS },
  integration: { ...WITH_SERVERS, include: INTEGRATION, exclude: [...EXCLUDED, ...SIMULATIONS] },
}

/** What `npm test` runs of each group, in under two minutes on two cores: every package, and each main guarantee once. */
const QUICK: Readonly<Record<string, string[]>> = {
  unit: UNIT,
  simulation: [
    'packages/simulator/test/{invariants/*,world/*,run/simulation}.test.ts',
    'tests/simulated/server/{failover,session-end}.test.ts',
  ],
  integration: [
    'packages/bench/test/load/load-options.test.ts',
    'packages/recipes/test/{every-recipe,lock/lock}.test.ts',
    'packages/testing/test/start-server.test.ts',
    'tests/integration/protocol/{durability,system-calls,released-data,ordering,sessions,watches,multi}.test.ts',
    'tests/integration/security/access-matrix.test.ts',
    'tests/integration/client/both-servers/operations.test.ts',
    'tests/integration/commands/{bundle-imports,npm-start}.test.ts',
  ],
}

/** `--mode quick` runs the files of `QUICK`, and `--mode slow` the others. A file, test or group that is named runs in either mode. */
function filesOfMode(project: string, { exclude = [] }: Settings): Settings {
  const quick = QUICK[project]
  if (quick === undefined || !process.argv.includes('--mode')) return {}
  const { filter, options } = parseCLI(['vitest', ...process.argv.slice(2)], { allowUnknownOptions: true })
  if (filter.length > 0 || (options.testNamePattern ?? options.project ?? options.changed) !== undefined) return {}
  if (options.mode === 'quick') return { include: quick }
  return options.mode === 'slow' ? { exclude: [...exclude, ...quick] } : {}
}

function recipesAgainst(line: '3.4' | '3.5'): Settings {
  const include = ['packages/recipes/test/every-recipe.test.ts']
  return { ...WITH_SERVERS, include, globalSetup: [BUILD, APACHE_SERVER], env: { TSKEEPER_TEST_RELEASE: line } }
}

function testsIn(folder: string): string[] {
  return [`tests/${folder}/**/*.test.ts`]
}

export const PROJECTS: Readonly<Record<string, Settings>> = {
  ...GROUPS,
  // The applications have timeouts, so they must not compete for processors.
  applications: { include: testsIn('compat/applications'), fileParallelism: false, ...timeouts(20) },
  'bad-day': {
    include: ['tests/faults/drill/bad-day.test.ts'],
    globalSetup: [BUILD, 'tests/compat/upgrade/previous-release.ts'],
    ...timeouts(60),
  },
  client: { include: testsIn('faults/client'), fileParallelism: false, ...timeouts(60) },
  'client-apache': {
    ...WITH_SERVERS,
    include: ['tests/integration/client/both-servers/*.test.ts', 'packages/recipes/test/**/*.test.ts'],
    globalSetup: [BUILD, APACHE_SERVER],
    env: { TSKEEPER_TARGET: 'apache' },
  },
  // Each test continues from the state that the previous one left.
  console: { include: testsIn('browser/console'), bail: 1, ...timeouts(5) },
  drill: { include: ['tests/faults/drill/drill.test.ts'], ...timeouts(20) },
  // The Dockerfile has its own build.
  image: { include: testsIn('deployment/image'), ...WITHOUT_BUILD, ...timeouts(2) },
  kerberos: { include: testsIn('compat/kerberos'), fileParallelism: false, ...timeouts(5) },
  // `run.sh` in that folder provides the tools and the namespaces.
  kubernetes: { include: testsIn('deployment/kubernetes'), ...timeouts(30, 5) },
  lessons: { ...COMMON, ...WITHOUT_BUILD, include: LESSONS },
  'old-servers-3.4': recipesAgainst('3.4'),
  'old-servers-3.5': recipesAgainst('3.5'),
  operations: { include: testsIn('deployment/operations'), globalSetup: [PACK], ...timeouts(2) },
  playground: { include: testsIn('browser/playground'), ...timeouts(3) },
  release: { include: testsIn('deployment/release'), globalSetup: [PACK], ...timeouts(1) },
  runtimes: { include: testsIn('deployment/runtimes'), ...timeouts(1, 10) },
  site: { include: testsIn('browser/site'), ...timeouts(10) },
  upgrade: {
    include: testsIn('compat/upgrade'),
    globalSetup: [BUILD, 'tests/compat/upgrade/previous-release.ts'],
    fileParallelism: false,
    ...timeouts(30),
  },
}

const test: TestUserConfig = {
  project: Object.keys(GROUPS),
  projects: Object.entries(PROJECTS).map(([name, settings], index) => ({
    test: {
      name,
      globalSetup: [BUILD],
      execArgv: FIXED_DRAWS,
      // Otherwise the start of one test erases the recorded calls of those that run beside it.
      clearMocks: false,
      // Node runs the sources itself. With Vite's runner, each import would get a getter, and the simulator would take twice the time.
      experimental: { viteModuleRunner: false, nodeLoader: false },
      // Not threads: a process that another thread starts has, until it runs its program, all the ports that are open here, and a
      // server that a test starts again finds its own port taken.
      pool: 'forks',
      // The projects of one run take turns.
      sequence: { groupOrder: index },
      ...settings,
      ...filesOfMode(name, settings),
    },
  })),
}

export default defineConfig({ test })
