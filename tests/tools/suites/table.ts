// The suites that follow `npm run test:all`. `.ci/run` and the GitHub workflows read this table through `run.ts`.

import { bySeed, byShard, SEEDS_PER_NIGHT } from './parts.ts'

export interface Suite {
  readonly name: string
  /** A line for bash, run in the root of the repository. `$TSKEEPER_SEED` has the seed. */
  readonly command: string
  /** The Debian packages that it needs, separated by spaces. */
  readonly packages?: string
  /** A command that installs other tools. It may use micromamba. */
  readonly setUp?: string
  /** Gives each server two I/O threads. */
  readonly threads?: true
}

/** Stages run one after the other. The lanes of a stage run side by side, each with its own range of ports. */
export interface ChangeSuite extends Suite {
  readonly stage: number
  readonly lane: number
}

export interface NightlySuite extends Omit<Suite, 'command'> {
  /** One command, or one for each part. Each must finish within an hour on two cores: see README.md. */
  readonly command: string | readonly string[]
  /** About how long one part takes on two cores. */
  readonly minutes: number
}

const APACHE = 'zookeeper default-jre-headless'
const CLIENTS = `${APACHE} zookeeper-bin libzookeeper-mt-dev python3-kazoo default-jdk-headless gcc libc6-dev`
const KERBEROS = `${APACHE} krb5-kdc krb5-admin-server krb5-user python3-kazoo python3-pure-sasl python3-kerberos`
const CURATOR_AND_KAZOO = 'default-jdk-headless python3-kazoo python3-pure-sasl maven'
const SWITCH_PACKAGES = `${APACHE} iproute2`
const DISKS = `${APACHE} e2fsprogs perl iproute2`

const COMPAT = 'node tests/compat/run.ts --seed "$TSKEEPER_SEED"'
const SWITCH = 'node tests/compat/switch/run.ts --seed "$TSKEEPER_SEED"'
const COMPARE_SPEED = 'node tests/compat/upgrade/compare-speed.ts'
const FAULTS_PROGRAM = 'node tests/faults/run.ts'
const FAULTS = `${FAULTS_PROGRAM} --seed "$TSKEEPER_SEED"`
const QUICK_FAULTS = `${FAULTS} --size quick`

/** These repeat the cases of other mixed ensembles with more members or in another order, so they run only at night. */
const NIGHTLY_MIXES = 'oaoA|aoaOA|aooao|oaoao|aoaoa|oao: members are added'
/** The integration tests of what I/O threads do: connections, reads and watches. With threads, the others run only at night. */
const THREAD_TESTS = [
  'tests/integration/client/{both-servers/,many-,missed-,retried-}',
  'tests/integration/commands/read-report.test.ts',
  'tests/integration/ensemble/{ensemble-basics,local-,move-,read-only}',
  'tests/integration/protocol/{back-,closing,frames,handshake,limits,long-,many-,ordering,pipelining,sessions,watch,wrong-}',
  'tests/integration/security/{access-,sasl,tls}',
].join(' ')
const OTHER_INSTALLS = 'the command is installed from the repository'
/** Fault suites that tolerate a busy machine. */
const CRASHES = 'kill9,full-disk,ensemble-members,many'
const LIMITS = 'model,limits,silent'
/** These start a Java process for nearly every case, so they run only at night, with `compatibility`. */
const NIGHTLY_TOOLS = 'our-shell,zk-cli,snapshot-tools,oracle,locks-command'

/**
 * Every change must pass all of these. Seeds and counts bound them, not minutes, so that a failure repeats. With `npm run test:all` they
 * must stay under 60 minutes on two slow cores: if they do not, lower a count, and keep every kind of check.
 */
export const CHANGE_SUITES: readonly ChangeSuite[] = [
  {
    stage: 1,
    lane: 1,
    name: 'integration with threads',
    threads: true,
    command: `npx vitest run ${THREAD_TESTS}`,
  },
  { stage: 1, lane: 1, name: 'lessons', command: 'npx vitest run --project lessons' },
  { stage: 1, lane: 1, name: 'runtimes', command: 'npx vitest run --project runtimes' },

  // `release` and `operations` both write the directory `release`, so they share a lane.
  {
    stage: 2,
    lane: 1,
    name: 'release',
    packages: 'iproute2 libgssapi-krb5-2',
    // Other package managers and other ways to install than the README's need more builds, so they run at night.
    command: `npx vitest run --project release --exclude tests/deployment/release/package-managers.test.ts -t '^(?!.*${OTHER_INSTALLS})'`,
  },
  {
    stage: 2,
    lane: 1,
    name: 'operations',
    packages: 'prometheus systemd python3 python3-pip rpm libgssapi-krb5-2',
    setUp: 'tests/deployment/operations/install.sh',
    command: 'npx vitest run --project operations',
  },
  {
    stage: 2,
    lane: 2,
    name: 'previous release',
    command: "npx vitest run --project upgrade -t '^(?!.*the leader first)'",
  },
  { stage: 2, lane: 2, name: 'lint', command: 'npm run --silent lint' },
  { stage: 2, lane: 2, name: 'console', packages: 'chromium', command: 'npx vitest run --project console --reporter verbose' },
  { stage: 2, lane: 1, name: 'models', packages: 'spin gcc libc6-dev', command: 'node tests/tools/models/run.ts' },

  // These spend much of their time waiting. The simulator takes the processor time that they leave.
  {
    stage: 3,
    lane: 1,
    name: 'client',
    packages: APACHE,
    command:
      'TSKEEPER_OPERATIONS=10000 TSKEEPER_GRANTS=300 TSKEEPER_TERMS=50 npx vitest run --project client --project client-apache',
  },
  { stage: 3, lane: 1, name: 'crashes', packages: DISKS, command: `${QUICK_FAULTS} --only ${CRASHES}` },
  // All planted bugs together would come close to a suite's time limit.
  { stage: 3, lane: 1, name: 'other planted bugs', command: 'npm run --silent sim -- mutants --quick --shard 2/2' },
  { stage: 3, lane: 2, name: 'random requests', packages: CLIENTS, command: `${COMPAT} --only differential` },
  { stage: 3, lane: 2, name: 'storm', threads: true, command: `${QUICK_FAULTS} --only ensemble-storm --rounds 3` },
  {
    stage: 3,
    lane: 2,
    name: 'secure ensembles',
    threads: true,
    packages: CLIENTS,
    command: `${COMPAT} --only ensemble,tls`,
  },
  {
    stage: 3,
    lane: 2,
    name: 'Kerberos',
    threads: true,
    packages: KERBEROS,
    command: 'npx vitest run --project kerberos --reporter verbose --exclude tests/compat/kerberos/long-life.test.ts',
  },
  // A whole pass has used this seed, so a failure comes from the change.
  {
    stage: 3,
    lane: 2,
    name: 'failures and pairs',
    command: 'nice -n 10 npm run --silent sim -- matrix --seed 2 --pairs 10 --jobs 2',
  },
  { stage: 3, lane: 3, name: 'recovery', packages: DISKS, command: `${QUICK_FAULTS} --only recovery` },
  { stage: 3, lane: 3, name: 'protocol', threads: true, packages: CLIENTS, command: `${COMPAT} --only protocol,kazoo` },
  {
    stage: 3,
    lane: 3,
    name: 'clients and files',
    packages: CLIENTS,
    command: `${COMPAT} --except ${NIGHTLY_TOOLS},differential,ensemble,mixed,configuration,tls,protocol,kazoo`,
  },
  {
    stage: 3,
    lane: 3,
    name: 'ClickHouse',
    threads: true,
    packages: 'python3-venv',
    setUp: 'tests/compat/applications/install-chdb.sh',
    command: 'npx vitest run --project applications --reporter verbose chdb',
  },
  {
    stage: 3,
    lane: 4,
    name: 'limits',
    threads: true,
    packages: DISKS,
    command: `${QUICK_FAULTS} --only ${LIMITS}`,
  },
  {
    stage: 3,
    lane: 4,
    name: 'mixed ensembles',
    packages: CLIENTS,
    command: `${COMPAT} --only mixed --case '^(?!.*(${NIGHTLY_MIXES}))'`,
  },
  { stage: 3, lane: 4, name: 'switch', threads: true, packages: SWITCH_PACKAGES, command: `${SWITCH} --sites 3` },
  { stage: 3, lane: 5, name: 'planted bugs', command: 'npm run --silent sim -- mutants --quick --shard 1/2' },
  { stage: 3, lane: 5, name: 'planted bugs outside the simulator', command: 'node tests/faults/mutants/run.ts' },
  // The other failures run at night, with `faults`.
  { stage: 3, lane: 5, name: 'side jobs', command: `${FAULTS} --only 'with little room on all'` },
  { stage: 3, lane: 5, name: 'thread races', command: 'nice -n 10 npm run --silent sim -- --races 5' },
  // The scenarios that have failed before are part of `npm run test:all`: see `rare-schedules.test.ts`.
  { stage: 3, lane: 5, name: 'simulator', command: 'nice -n 10 npm run --silent sim -- --seeds 30 --from "$TSKEEPER_SEED"' },
  { stage: 3, lane: 5, name: 'lasting states', command: 'nice -n 10 npm run --silent sim -- states --quick' },

  // These have time limits, so they run alone.
  { stage: 4, lane: 1, name: 'partitions', threads: true, command: `${FAULTS} --only ensemble-partitions` },
  { stage: 4, lane: 1, name: 'unread replies', threads: true, command: `${QUICK_FAULTS} --only non-reader` },
  {
    stage: 4,
    lane: 1,
    name: 'pauses and links',
    packages: DISKS,
    command: `${QUICK_FAULTS} --except ensemble-storm,ensemble-operators,ensemble-partitions,leader-changes,retried-writes,scale,side-jobs,recovery,${CRASHES},${LIMITS}`,
  },
  {
    stage: 4,
    lane: 1,
    name: 'changes of leader',
    threads: true,
    packages: CURATOR_AND_KAZOO,
    command: `${QUICK_FAULTS} --only leader-changes`,
  },
  {
    stage: 4,
    lane: 1,
    name: 'restore from an archive',
    packages: CURATOR_AND_KAZOO,
    command: 'TSKEEPER_NODES=1000 npx vitest run --project drill',
  },
  { stage: 4, lane: 1, name: 'retried writes', command: `${QUICK_FAULTS} --only retried-writes` },
]

const NIGHTLY_PACKAGES = `${CLIENTS} ${DISKS} maven`

/** These fault suites consist of one long case. */
const LONG_FAULTS = 'ensemble-pauses,ensemble-storm,ensemble-operators'

function roundsOf(suite: string, partCount: number, rounds: number): string[] {
  return bySeed(partCount, rounds, (seed, share) => `${FAULTS_PROGRAM} --only ${suite} --seed ${seed} --rounds ${share}`)
}

/** These run each night with new seeds. Servers have I/O threads only with TLS or `threads: true`. */
export const NIGHTLY_SUITES: readonly NightlySuite[] = [
  { name: 'new seeds for all tests', minutes: 20, command: 'npm run test:all' },
  {
    name: 'long simulation',
    minutes: 30,
    command: bySeed(2, SEEDS_PER_NIGHT, (seed, share) => `npm run sim -- --minutes 30 --jobs 4 --from ${seed} --seeds ${share}`),
  },
  {
    name: 'fault matrix',
    minutes: 13,
    command: byShard(2, (shard) => `npm run sim -- matrix --seed "$TSKEEPER_SEED" --shard ${shard}`),
  },
  { name: 'all lasting states', minutes: 3, command: 'npm run sim -- states' },
  { name: 'storms of clients', minutes: 1, command: 'npm run sim -- --storms 20 --jobs 2 --from "$TSKEEPER_SEED"' },
  { name: 'lost ensembles', minutes: 8, command: 'npm run sim -- --disasters 1000 --jobs 2 --from "$TSKEEPER_SEED"' },
  { name: 'new thread races', minutes: 2, command: 'npm run sim -- --races 200 --jobs 2 --from "$TSKEEPER_SEED"' },
  {
    name: 'planted bugs from scratch',
    minutes: 4,
    command: byShard(3, (shard) => `npm run sim -- mutants --shard ${shard}`),
  },
  {
    name: 'elections and Zab',
    minutes: 20,
    command: `npm run sim -- consensus --minutes 20 --jobs 2 --from "$TSKEEPER_SEED" --seeds ${SEEDS_PER_NIGHT}`,
  },
  {
    name: 'planted bugs of elections and Zab',
    minutes: 24,
    command: 'npm run sim -- consensus --mutants --seeds 100000 --jobs 2',
  },
  {
    name: 'large models',
    minutes: 4,
    packages: 'spin gcc libc6-dev',
    command: byShard(2, (shard) => `node tests/tools/models/run.ts --nightly --shard ${shard}`),
  },
  { name: 'unreached branches', minutes: 20, command: 'npm run sim -- coverage' },
  {
    name: 'history',
    minutes: 12,
    command: bySeed(
      4,
      2000,
      (seed, share) => `TSKEEPER_SEED=${seed} TSKEEPER_HISTORIES=${share} npx vitest run tests/simulated/history`,
    ),
  },
  { name: 'changed directories', minutes: 8, command: 'TSKEEPER_DIRECTORY_SEEDS=200 npx vitest run changed-directory' },
  {
    name: 'whole client',
    minutes: 4,
    packages: APACHE,
    command: 'npx vitest run --project client --project client-apache',
  },
  {
    name: 'compatibility',
    minutes: 6,
    packages: NIGHTLY_PACKAGES,
    command: byShard(3, (shard) => `${COMPAT} --except configuration --shard ${shard}`),
  },
  {
    name: 'compatibility with 3.9',
    minutes: 10,
    packages: NIGHTLY_PACKAGES,
    command: byShard(2, (shard) => `${COMPAT} --only configuration,mixed,admin-server,tls,sasl --apache 3.9 --shard ${shard}`),
  },
  {
    name: 'compatibility with 3.10',
    minutes: 7,
    packages: NIGHTLY_PACKAGES,
    command: byShard(2, (shard) => `${COMPAT} --except mixed,configuration --apache 3.10 --shard ${shard}`),
  },
  { name: 'mixed ensembles with 3.10', minutes: 6, packages: NIGHTLY_PACKAGES, command: `${COMPAT} --only mixed --apache 3.10` },
  {
    name: 'recipes with 3.4 and 3.5',
    minutes: 1,
    packages: NIGHTLY_PACKAGES,
    command: 'npx vitest run --project old-servers-3.4 --project old-servers-3.5',
  },
  // This includes `scale`, which compares measured speeds and therefore does not gate a change.
  {
    name: 'faults',
    minutes: 20,
    packages: NIGHTLY_PACKAGES,
    command: byShard(3, (shard) => `${FAULTS} --except ${LONG_FAULTS} --shard ${shard}`),
  },
  {
    name: 'faults with threads',
    minutes: 23,
    threads: true,
    packages: NIGHTLY_PACKAGES,
    command: byShard(3, (shard) => `${FAULTS} --except ${LONG_FAULTS},scale --shard ${shard}`),
  },
  { name: 'memory under faults', minutes: 2, command: `${FAULTS} --only non-reader,fuzz` },
  { name: 'long storm', minutes: 20, packages: DISKS, command: roundsOf('ensemble-storm', 3, 300) },
  { name: 'long storm with threads', minutes: 25, threads: true, packages: DISKS, command: roundsOf('ensemble-storm', 3, 300) },
  { name: 'long pauses', minutes: 30, packages: DISKS, command: roundsOf('ensemble-pauses', 2, 2600) },
  { name: 'operators', minutes: 19, packages: DISKS, command: roundsOf('ensemble-operators', 3, 50) },
  { name: 'loss of all voters', minutes: 5, packages: CURATOR_AND_KAZOO, command: 'npx vitest run --project drill' },
  {
    name: 'bad day',
    minutes: 8,
    packages: `${CURATOR_AND_KAZOO} gcc libc6-dev`,
    command: 'npx vitest run --project bad-day --disable-console-intercept',
  },
  { name: 'drawn sites', minutes: 22, threads: true, packages: SWITCH_PACKAGES, command: `${SWITCH} --sites 150` },
  {
    name: 'drawn sites with 3.9',
    minutes: 24,
    packages: `${SWITCH_PACKAGES} maven`,
    command: `${SWITCH} --sites 150 --apache 3.9`,
  },
  { name: 'migration', minutes: 1, packages: APACHE, command: 'npm run demo:migrate' },
  { name: 'playground', minutes: 4, packages: 'chromium', command: 'npx vitest run --project playground --reporter verbose' },
  { name: 'site', minutes: 4, packages: 'chromium', command: 'npx vitest run --project site --reporter verbose' },
  { name: 'Kerberos over time', minutes: 4, packages: KERBEROS, command: 'npx vitest run --project kerberos --reporter verbose' },
  { name: 'image', minutes: 6, packages: 'buildah debootstrap iproute2', command: 'npx vitest run --project image' },
  {
    name: 'package managers',
    minutes: 2,
    command: 'npx vitest run --project release package-managers',
  },
  {
    name: 'other installs',
    minutes: 4,
    command: `npx vitest run --project release repository -t '${OTHER_INSTALLS}'`,
  },
  { name: 'whole integration with threads', minutes: 22, threads: true, command: 'npx vitest run tests/integration' },
  {
    name: 'jobs and schedules',
    minutes: 4,
    command: bySeed(
      2,
      40,
      (seed, share) =>
        `TSKEEPER_SEED=${seed} TSKEEPER_JOB_RUNS=${share} TSKEEPER_OWNER_SEEDS=15 npx vitest run tests/simulated/jobs`,
    ),
  },
  {
    name: 'recipes in trouble',
    minutes: 10,
    command: 'TSKEEPER_RECIPE_SEEDS=3 TSKEEPER_RECIPE_CYCLES=1000 npx vitest run tests/simulated/recipes',
  },
  {
    name: 'many names',
    minutes: 6,
    command: byShard(6, (shard) => `TSKEEPER_NAMES=100000 TSKEEPER_SHARD=${shard} npx vitest run many-names`),
  },
  { name: 'whole upgrade', minutes: 1, command: 'npx vitest run --project upgrade' },
  { name: 'performance regressions', minutes: 20, command: [COMPARE_SPEED, `${COMPARE_SPEED} --ensemble 3`] },
  {
    name: 'applications',
    minutes: 24,
    packages: `${NIGHTLY_PACKAGES} postgresql-15 clickhouse-common python3-venv krb5-kdc krb5-admin-server krb5-user`,
    command: 'npx vitest run --project applications --reporter verbose',
  },
  {
    name: 'Kubernetes',
    minutes: 36,
    packages: 'iproute2',
    setUp: 'tests/deployment/operations/install.sh /usr/local/bin helm kubernetes',
    command: 'npm run --silent build && tests/deployment/kubernetes/run.sh',
  },
]

/** The parts of a suite, with names such as `history 2/4`. A suite of one part keeps its name. */
export function partsOf(suite: Suite | NightlySuite): Suite[] {
  const { name, command } = suite
  if (typeof command === 'string') return [{ ...suite, command }]
  return command.map((each, index) => ({ ...suite, name: `${name} ${index + 1}/${command.length}`, command: each }))
}

/** The jobs of the nightly workflow. */
export const NIGHTLY_JOBS: readonly Suite[] = NIGHTLY_SUITES.flatMap(partsOf)
