// Tests of earlier releases that fail with today's packages, each with the reason why compatibility is intact. Any other failure
// is a regression.

import type { Version } from './releases.ts'

export interface ExpectedFailure {
  /**
   * As the suite prints it: `FILE: NAME`, or `FILE` if it cannot be loaded. In a name, `*` stands for any text, and every test that
   * matches must fail.
   */
  readonly test: string
  /** The message that the reason explains. A failure with another message is a regression. */
  readonly message: RegExp
  /** The test accepts only one of several orders that are correct today. */
  readonly mayPass?: true
}

interface KnownFailure {
  readonly versions: readonly Version[]
  readonly reason: string
  readonly tests: readonly ExpectedFailure[]
}

/** Tests whose names begin with `prefix`, each with the rest of its name and its message. */
function within(prefix: string, messages: Readonly<Record<string, RegExp>>): ExpectedFailure[] {
  return Object.entries(messages).map(([name, message]) => ({ test: `${prefix} ${name}`, message }))
}

/** The call that the test wants refused gave a result that begins like this. */
function resolves(result: string): RegExp {
  return new RegExp(`promise resolved "${result}[^]*" instead of rejecting`)
}

function either(one: RegExp, other: RegExp): RegExp {
  return new RegExp(`${one.source}|${other.source}`)
}

/** The list of classes has these names more than the test expects, and is otherwise the same. */
function adds(...names: readonly string[]): RegExp {
  const actual = names.map((name) => `(.*)'${name}', `).join('')
  const expected = [...names, 'the rest'].map((_, index) => `\\${index + 1}`).join('')
  return new RegExp(`expected \\[ ${actual}(.*) \\] to deeply equal \\[ ${expected} \\]`)
}

/** The call reached the server. An earlier test of the list has deleted its node. */
const REACHES_SERVER = /expected ZooKeeperError: \w+ \/v: the node does not exist \(NO_NODE\) .* code: 'BAD_ARGUMENTS'/
/** This is how Vitest reports a timeout. */
const TIMES_OUT = /^Error: STACK_TRACE_ERROR/
const NO_PIN = /expected \[\] to deeply equal \[ '_tskeeper_pin' \]/
const NO_CLOCK = /Cannot read properties of undefined \(reading 'monotonicMs'\)/
const MORE_FIELDS = /expected \{ (hosts: .*), service: null, (chroot: '.*') \} to deeply equal \{ \1, \2 \}/
const NEEDS_CLIENT = 'each constructor refuses a missing client'
const DOES_NOT_THROW = /expected \[Function\] to throw an error/

/** A test of the recipes that goes through all exported classes. */
function listsRecipes(versions: readonly Version[], test: string, message = adds('GiveBackError')): KnownFailure {
  const reason = 'It takes every exported class for a recipe, and so refuses the addition of `GiveBackError`.'
  return { versions, reason, tests: [{ test: `packages/recipes/test/${test}`, message }] }
}

export const KNOWN_FAILURES: readonly KnownFailure[] = [
  listsRecipes(['0.4.0'], 'every-recipe.test.ts: this file covers every recipe'),
  listsRecipes(['0.5.0', '0.6.0', '0.7.0', '0.8.0'], 'every-recipe.test.ts: the table has a row for every recipe'),
  listsRecipes(['0.4.0', '0.5.0', '0.6.0', '0.7.0'], 'line/access.test.ts: this file covers every recipe that creates nodes'),
  listsRecipes(['0.8.0'], 'nodes/acl-options.test.ts: this file covers every recipe that creates nodes'),
  listsRecipes(['0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0'], `arguments.test.ts: ${NEEDS_CLIENT}`, DOES_NOT_THROW),
  listsRecipes(['0.8.0'], `argument-rules.test.ts: ${NEEDS_CLIENT}`, DOES_NOT_THROW),
  {
    versions: ['0.6.0', '0.7.0', '0.8.0'],
    reason:
      "Since 0.9.0 a claim's unique mark is followed by the worker's name. Replicas stay apart, and no release parses another's mark.",
    tests: [
      {
        test: 'packages/recipes/test/lock/names.test.ts: replicas with one name stay apart: it is in no node name, id or claim',
        message: /expected \[ '[\da-f-]{36} replica', '[\da-f-]{36} replica' \] to deeply equal \[\]/,
      },
      {
        // The failed test closes its clients while their partitioners run.
        test: 'packages/recipes/test/lock/names.test.ts: an unhandled error',
        message: /^ZooKeeperError: .*\/app\/shards.*\(CLOSED\)/,
        mayPass: true,
      },
    ],
  },
  {
    versions: ['0.4.0', '0.5.0', '0.6.0'],
    reason: 'A corrected result: a job with `delayMs` ran at once. Since 0.7.0 every queue honours the delay, so nothing warns.',
    tests: within('packages/recipes/test/arguments.test.ts:', {
      'a call that an earlier release accepted works, and its warning says: only a DelayQueue has it':
        /expected \[\] to deeply equal \[ StringContaining "only a DelayQueue has it" \]/,
    }),
  },
  {
    versions: ['0.5.0', '0.6.0'],
    reason: 'Since 0.7.0, new jobs run beside an interrupted one, because one rolling deploy could otherwise stop a queue.',
    tests: [
      {
        test: 'packages/recipes/test/queue/consumer.test.ts: after a crash the suspects run alone, *',
        message: /expected \[ 'a\+crash\+b\+c', .*\bd\b.* \] to deeply equal/,
        mayPass: true,
      },
      {
        test: 'packages/recipes/test/queue/consumer.test.ts: a suspect waits for a running job only *, waits: true }',
        message: /expected \[ 'slow', 'suspect' \] to deeply equal \[ 'slow' \]/,
      },
    ],
  },
  {
    versions: ['0.3.0', '0.4.0'],
    reason: 'It expects `status` to advise a plain port beside the TLS port. Only that line of advice is gone.',
    tests: within('tests/integration/launcher-status.test.ts:', {
      'status uses the certificate in CLIENT_JVMFLAGS if the server does not trust its own':
        /listens on the TLS port .* to contain 'clientPortAddress=127\.0\.0\.1'/,
    }),
  },
  {
    versions: ['0.2.0', '0.3.0', '0.4.0'],
    reason: "They expect a new fencing token after `downgrade`, which exceeded the next writer's (docs/using/recipes.md).",
    tests: within('packages/recipes/test/lock/downgrade.test.ts:', {
      'a writer becomes a reader before any other writer comes in (*)': /expected (\d+) to be greater than \1\b/,
      // The failed test closes its second writer, which may be at any request of its wait.
      'an unhandled error': /^ZooKeeperError: \w+ \/catalogue\S*: the client is closed \(CLOSED\)/,
    }),
  },
  {
    versions: ['0.3.0'],
    reason: 'They list all exported classes, and so refuse the addition of `GiveBackError` and `ScheduledJob`.',
    tests: [
      {
        test: 'packages/recipes/test/every-recipe.test.ts: this file covers every recipe',
        message: adds('GiveBackError', 'ScheduledJob'),
      },
      {
        test: 'packages/recipes/test/line/access.test.ts: this file covers every recipe that creates nodes',
        message: adds('GiveBackError', 'ScheduledJob'),
      },
    ],
  },
  {
    versions: ['0.2.0'],
    reason: 'It lists all exported classes, and so refuses the addition of `GiveBackError` and `ScheduledJob`.',
    tests: within('packages/recipes/test/line/access.test.ts:', {
      'each recipe that makes nodes is looked at here': adds('GiveBackError', 'ScheduledJob'),
    }),
  },
  {
    versions: ['0.3.0'],
    reason: 'They expect a refusal of calls that 0.2.0 accepted. These calls work again, with a warning.',
    tests: [
      ...within('tests/integration/client-arguments.test.ts: a mistake * is refused with the right form', {
        '() => connect({ username: *': resolves('ZooKeeper'),
        '() => connect({ namespace: *': resolves('ZooKeeper'),
        '() => connect({ chroot: *': resolves('ZooKeeper'),
        '() => connect({ sessionTimeout: *': resolves('ZooKeeper'),
        // The test's server has no TLS.
        '() => connect({ tls: { cert: *':
          /expected ZooKeeperError: connect: no server granted a session .* code: 'BAD_ARGUMENTS'/,
        '() => new loose.ZooKeeper(*, noop)': resolves('ZooKeeper'),
        '() => zk.create("/x", "", noop)': resolves("'/x'"),
        '() => zk.set("/v", "lost", -1, noop)': REACHES_SERVER,
        '() => zk.get("/v", true)': REACHES_SERVER,
        '() => zk.get("/v", { timeout: 5 })': REACHES_SERVER,
        '() => zk.get("/v", { linearisable: true })': REACHES_SERVER,
        '() => zk.get("/v", { retry: 3 })': REACHES_SERVER,
        '() => zk.get("/v", new AbortController().signal)': REACHES_SERVER,
        '() => zk.get*("/v", { watch: *': REACHES_SERVER,
        '() => zk.delete("/v", { recursive: *': resolves('undefined'),
        '() => zk.addWatch("/v", *{ recursive: *': resolves("\\{ path: '/v', mode: 'persistent'"),
        '() => zk.children("/v", { recursive: *': REACHES_SERVER,
        '() => zk.observe("/v", { recursive: *': resolves('Observer'),
        '() => loose.retries.bounded({ maxAttempts: 2 })': resolves('\\{ repeatsAmbiguousWrites'),
        '*.text("hex")': REACHES_SERVER,
        '*isZooKeeperError(error, "NoNode"))': resolves('ReadValue'),
      }),
      ...within('tests/integration/client-arguments.test.ts:', {
        'every public entry refuses a value that it cannot use, *':
          /expected '(.*) transaction\.commit whenAborted zk\.getConfig zk\.whoAmI' to be '\1 whenAborted'/,
      }),
      ...within('packages/recipes/test/arguments.test.ts: an invalid call changes nothing, and its error says:', {
        // Its `timeoutMs` counts as a deadline of 100 ms, which a busy machine may miss.
        'write { deadlineMs: ... }': either(resolves('NodeLease'), /waiting for \/a was cancelled: its deadline has passed/),
        'write { permits: ... }': resolves('NodeLease'),
        // The selector runs on.
        'write { termsMax: ... }': TIMES_OUT,
        'write { attemptsMax: ... }': resolves('FifoQueue'),
        '{ signal, deadlineMs }': resolves('NodeLease'),
        'use tryAcquire': resolves('NodeLease'),
        'is an AbortSignal': resolves('NodeLease'),
        'the options come last': resolves('Entry'),
        'id is an object': resolves('LeaderLatch'),
        'subscription.states()': resolves('Subscription'),
        'only a *Queue has it': resolves("'/a/entries/"),
        // Two tests have this name: `put` succeeds, and `take` waits at an empty queue.
        "to the consumer's queue": either(resolves("'/a/entries/"), TIMES_OUT),
        'above 0': resolves('FifoQueue'),
        'a finite number': resolves('ProgressReporter'),
      }),
      ...within('packages/recipes/test/arguments.test.ts:', {
        'a bad value fails only its own call': /expected '\+\+\+' to be '---'/,
      }),
      ...within('packages/testing/test/arguments.test.ts:', {
        '() => kit.startServer(2181) *': resolves('TestServer'),
        '() => kit.startServer({ tickTime: 50 }) *': resolves('TestServer'),
        '() => kit.startServer({ properties: { ticktime: 50 } }) *': resolves('TestServer'),
        '() => kit.startServer({ dataDir: *': resolves('TestServer'),
        '() => kit.startEnsemble(3, *': resolves('TestEnsemble'),
        '() => ensemble.stop(1) *': resolves('undefined'),
        '() => ensemble.heal(*': resolves('undefined'),
        '() => ensemble.server(1).*': resolves('undefined'),
        'every public entry with parameters refuses a value that it cannot use':
          /expected \[ 'startServer', 'whenReady' \] to deeply equal \[ 'whenReady' \]/,
      }),
      ...within('packages/recipes/test/lock/mixed-recipes.test.ts: a semaphore of', {
        'one permit and the holder * refuse each other': resolves('NodeLease'),
        'several permits works beside a lock, but not beside permits of the other layout': resolves('NodeLease'),
      }),
    ],
  },
  {
    versions: ['0.3.0'],
    reason: 'They look for the pin with `children`, which now hides it from programs (docs/using/recipes.md).',
    tests: within('packages/recipes/test/line/persistent.test.ts:', {
      '* pins a container that has data, but does not pin a persistent node': NO_PIN,
      'a container is pinned if the read before its first write is sent again and shows that write':
        /expected \[ 'child' \] to include '_tskeeper_pin'/,
      'a value written to a new container before its first child is not deleted with the container':
        /zk\.children\("\/value"\)\)\.includes\(.*PIN_NAME\)+: gave up waiting/,
      "a configuration checks its node's type once, and again only if the node was replaced": NO_PIN,
      'recipes guess the type if the server cannot tell it': /expected \[ 'lock' \] to include '_tskeeper_pin'/,
    }),
  },
  {
    versions: ['0.1.0', '0.2.0'],
    reason: 'They expect the wording of an error message or of the help.',
    tests: [
      {
        test: 'tests/integration/container-entrypoint.test.ts: a directory that cannot be written ends the start, *',
        message: /Give the directory to that user but got .* cannot be written by user \d+\. Make that user the owner/,
      },
      {
        test: 'tests/integration/shell-process.test.ts: --help explains the options without a server',
        message: /expected 'tskeeper shell .*-waitforconnection.* to contain '-waitforconnection +wait for a connection before/,
      },
    ],
  },
  {
    versions: ['0.2.0'],
    reason: 'They expect the wording of the advice that `status` prints after "Error contacting service".',
    tests: within('tests/integration/launcher-status.test.ts:', {
      'a TLS server that trusts only other certificates is asked with that of CLIENT_JVMFLAGS':
        /does not say \/Somebody listens on the TLS port\/[^]*A process listens on the TLS port/,
      'a server that may not say its mode, and a program that is none, are no servers that do not run':
        /A process listens on port .* to contain 'Somebody listens on port/,
    }),
  },
  {
    versions: ['0.1.0'],
    reason: 'Since 0.2.0, `--quickstart --port N` keeps new data in `./data-N` (docs/operating/upgrade.md).',
    tests: within('tests/integration/launchers.test.ts:', {
      'a quick start needs no file and tells in four lines where things are':
        /'Its data are in (\S+\/data)-\d+'.* to deeply equal .*'Its data are in \1'/,
    }),
  },
  {
    versions: ['0.1.0'],
    reason: "They expect advice that `status` no longer needs, and a command that overwrites the server's output file.",
    tests: within('tests/integration/launchers.test.ts:', {
      'status of a TLS port that nobody serves explains what it needs':
        /It is probably not running.* to contain 'NODE_EXTRA_CA_CERTS='/,
      'print-cmd prints a command line that a shell can run': /zoo\.cfg" >> "\S+\.out" 2>&1 < \/dev\/null' to match/,
    }),
  },
  {
    versions: ['0.1.0'],
    reason: 'Since 0.2.0, watches get what they missed instead of a gap (docs/operating/upgrade.md).',
    tests: [
      ...within('tests/integration/client/sessions.test.ts:', {
        'persistent watches can be iterated over, and say when something may have been missed':
          /expected \[ 'created \/p\/a', 'changed \/p\/a', 'deleted \/p\/a' \] to include 'gap \/p'/,
        'an observed node gives each value, and the latest with a gap when some were missed':
          /expected \[ '\d', false \] to deeply equal \[ '3', true \]/,
        'an observed tree is kept up to date, also across a lost connection': /expected false to be true/,
      }),
      ...within('packages/client/test/watch/watches.test.ts:', {
        'watches of all kinds are set again on a new connection, as of the last zxid, before any other request':
          /expected \[ 101, 105, 4 \] to deeply equal \[ 105, 4 \]/,
      }),
    ],
  },
  {
    versions: ['0.1.0'],
    reason: 'Since 0.2.0, the result of `get` has methods (docs/operating/upgrade.md). The test also compiles suspicion.test.ts.',
    tests: within('packages/client/test/types.test.ts:', {
      'A262: illegal options of create, unknown codes and wrong callbacks do not compile':
        /expected '(\S+suspicion\.test\.ts\(\d+,\d+\): error TS(2307|7006)((?!error TS).)*){2}types\.ts\(54,67\): error TS2739((?!error TS).)*: json, text\\n' to be ''/,
    }),
  },
  {
    versions: ['0.1.0'],
    reason: 'They import modules that no package exports, and that 0.2.0 has changed.',
    tests: [
      ...within('packages/client/test/connect-string.test.ts:', {
        'a connect string has hosts, ports, IPv6 addresses in brackets, and a chroot': MORE_FIELDS,
        'a slash alone is no chroot, and empty names between commas are passed over': MORE_FIELDS,
      }),
      {
        test: 'packages/client/test/session/suspicion.test.ts',
        message: /Cannot find module '\.\.\/\.\.\/src\/session\/suspicion\.ts'/,
      },
      ...within('packages/recipes/test/session/cancellation.test.ts:', {
        'a deadline aborts with TIMEOUT when it has passed, and not before': NO_CLOCK,
        'a deadline that is further away than a timer can wait is waited for in steps': NO_CLOCK,
        'an inner wait that an outer one ends keeps the reason of the outer one': NO_CLOCK,
        'what has been disposed of leaves no timer and no listener': NO_CLOCK,
      }),
    ],
  },
  {
    versions: ['0.1.0'],
    reason:
      'They refuse later additions: IPv6 addresses without brackets, `GiveBackError`, `Partitioner`, `ScheduledJob`, and attempts at other servers while one hangs.',
    tests: [
      {
        test: 'packages/client/test/connect-string.test.ts: "::1" is refused with the reason',
        message: /expected \[Function\] to throw an error/,
      },
      {
        test: 'packages/recipes/test/line/access.test.ts: each recipe that makes nodes is looked at here',
        message: adds('GiveBackError', 'Partitioner', 'ScheduledJob'),
      },
      {
        test: 'packages/client/test/session/states.test.ts: an attempt may take the session time-out divided by the number of servers, then the next server is tried',
        message: /expected 3 to be 1\b/,
      },
    ],
  },
]
