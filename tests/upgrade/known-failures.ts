// Tests of earlier releases that fail with today's packages, each with the reason why compatibility is intact. Any other failure
// is a regression.

import type { Version } from './releases.ts'

interface KnownFailure {
  readonly versions: readonly Version[]
  readonly reason: string
  /**
   * As the suite prints them: `FILE: NAME`, or `FILE` if it cannot be loaded. In a name, `*` stands for any text, and every test
   * that matches must fail.
   */
  readonly tests: readonly string[]
}

function within(prefix: string, names: readonly string[]): string[] {
  return names.map((name) => `${prefix} ${name}`)
}

export const KNOWN_FAILURES: readonly KnownFailure[] = [
  {
    versions: ['0.3.0', '0.4.0'],
    reason: 'It expects `status` to advise a plain port beside the TLS port. Only that line of advice is gone.',
    tests: [
      'tests/integration/launcher-status.test.ts: status uses the certificate in CLIENT_JVMFLAGS if the server does not trust its own',
    ],
  },
  {
    versions: ['0.2.0', '0.3.0', '0.4.0'],
    reason: "They expect a new fencing token after `downgrade`, which exceeded the next writer's (docs/using/recipes.md).",
    tests: [
      'packages/recipes/test/lock/downgrade.test.ts: a writer becomes a reader before any other writer comes in (*)',
      // The failed test leaves its second writer waiting.
      'packages/recipes/test/lock/downgrade.test.ts: an unhandled error',
    ],
  },
  {
    versions: ['0.3.0'],
    reason: 'They list all exported classes, and so refuse the addition of `ScheduledJob`.',
    tests: [
      'packages/recipes/test/every-recipe.test.ts: this file covers every recipe',
      'packages/recipes/test/line/access.test.ts: this file covers every recipe that creates nodes',
    ],
  },
  {
    versions: ['0.2.0'],
    reason: 'It lists all exported classes, and so refuses the addition of `ScheduledJob`.',
    tests: ['packages/recipes/test/line/access.test.ts: each recipe that makes nodes is looked at here'],
  },
  {
    versions: ['0.3.0'],
    reason: 'They expect a refusal of calls that 0.2.0 accepted. These calls work again, with a warning.',
    tests: [
      ...within('tests/integration/client-arguments.test.ts: a mistake * is refused with the right form', [
        '() => connect({ username: *',
        '() => connect({ namespace: *',
        '() => connect({ chroot: *',
        '() => connect({ sessionTimeout: *',
        '() => connect({ tls: { cert: *',
        '() => new loose.ZooKeeper(*, noop)',
        '() => zk.create("/x", "", noop)',
        '() => zk.set("/v", "lost", -1, noop)',
        '() => zk.get("/v", true)',
        '() => zk.get("/v", { timeout: 5 })',
        '() => zk.get("/v", { linearisable: true })',
        '() => zk.get("/v", { retry: 3 })',
        '() => zk.get("/v", new AbortController().signal)',
        '() => zk.get*("/v", { watch: *',
        '() => zk.*("/v", *{ recursive: *',
        '() => loose.retries.bounded({ maxAttempts: 2 })',
        '*.text("hex")',
        '*isZooKeeperError(error, "NoNode"))',
      ]),
      'tests/integration/client-arguments.test.ts: every public entry refuses a value that it cannot use, *',
      ...within('packages/recipes/test/arguments.test.ts: an invalid call changes nothing, and its error says:', [
        'write { deadlineMs: ... }',
        'write { permits: ... }',
        'write { termsMax: ... }',
        'write { attemptsMax: ... }',
        '{ signal, deadlineMs }',
        'use tryAcquire',
        'is an AbortSignal',
        'the options come last',
        'id is an object',
        'subscription.states()',
        'only a *Queue has it',
        "to the consumer's queue",
        'above 0',
        'a finite number',
      ]),
      'packages/recipes/test/arguments.test.ts: a bad value fails only its own call',
      ...within('packages/testing/test/arguments.test.ts:', [
        '() => kit.startServer(2181) *',
        '() => kit.startServer({ tickTime: 50 }) *',
        '() => kit.startServer({ properties: { ticktime: 50 } }) *',
        '() => kit.startServer({ dataDir: *',
        '() => kit.startEnsemble(3, *',
        '() => ensemble.stop(1) *',
        '() => ensemble.heal(*',
        '() => ensemble.server(1).*',
        'every public entry with parameters refuses a value that it cannot use',
      ]),
      ...within('packages/recipes/test/lock/mixed-recipes.test.ts: a semaphore of', [
        'one permit and the holder * refuse each other',
        'several permits works beside a lock, but not beside permits of the other layout',
      ]),
    ],
  },
  {
    versions: ['0.3.0'],
    reason: 'They look for the pin with `children`, which now hides it from programs (docs/using/recipes.md).',
    tests: within('packages/recipes/test/line/persistent.test.ts:', [
      '* pins a container that has data, but does not pin a persistent node',
      'a container is pinned if the read before its first write is sent again and shows that write',
      'a value written to a new container before its first child is not deleted with the container',
      "a configuration checks its node's type once, and again only if the node was replaced",
      'recipes guess the type if the server cannot tell it',
    ]),
  },
  {
    versions: ['0.1.0', '0.2.0'],
    reason: 'They expect the wording of an error message or of the help.',
    tests: [
      'tests/integration/container-entrypoint.test.ts: a directory that cannot be written ends the start, *',
      'tests/integration/shell-process.test.ts: --help explains the options without a server',
    ],
  },
  {
    versions: ['0.2.0'],
    reason: 'They expect the wording of the advice that `status` prints after "Error contacting service".',
    tests: within('tests/integration/launcher-status.test.ts:', [
      'a TLS server that trusts only other certificates is asked with that of CLIENT_JVMFLAGS',
      'a server that may not say its mode, and a program that is none, are no servers that do not run',
    ]),
  },
  {
    versions: ['0.1.0'],
    reason: 'Since 0.2.0, `--quickstart --port N` keeps new data in `./data-N` (docs/operating/upgrade.md).',
    tests: ['tests/integration/launchers.test.ts: a quick start needs no file and tells in four lines where things are'],
  },
  {
    versions: ['0.1.0'],
    reason: "They expect advice that `status` no longer needs, and a command that overwrites the server's output file.",
    tests: within('tests/integration/launchers.test.ts:', [
      'status of a TLS port that nobody serves explains what it needs',
      'print-cmd prints a command line that a shell can run',
    ]),
  },
  {
    versions: ['0.1.0'],
    reason: 'Since 0.2.0, watches get what they missed instead of a gap (docs/operating/upgrade.md).',
    tests: [
      'tests/integration/client/sessions.test.ts: persistent watches can be iterated over, and say when something may have been missed',
      'tests/integration/client/sessions.test.ts: an observed node gives each value, and the latest with a gap when some were missed',
      'tests/integration/client/sessions.test.ts: an observed tree is kept up to date, also across a lost connection',
      'packages/client/test/watch/watches.test.ts: watches of all kinds are set again on a new connection, as of the last zxid, before any other request',
    ],
  },
  {
    versions: ['0.1.0'],
    reason: 'Since 0.2.0, the result of `get` has methods (docs/operating/upgrade.md). The test also compiles suspicion.test.ts.',
    tests: [
      'packages/client/test/types.test.ts: A262: illegal options of create, unknown codes and wrong callbacks do not compile',
    ],
  },
  {
    versions: ['0.1.0'],
    reason: 'They import modules that no package exports, and that 0.2.0 has changed.',
    tests: [
      'packages/client/test/connect-string.test.ts: a connect string has hosts, ports, IPv6 addresses in brackets, and a chroot',
      'packages/client/test/connect-string.test.ts: a slash alone is no chroot, and empty names between commas are passed over',
      'packages/client/test/session/suspicion.test.ts',
      'packages/recipes/test/session/cancellation.test.ts: a deadline aborts with TIMEOUT when it has passed, and not before',
      'packages/recipes/test/session/cancellation.test.ts: a deadline that is further away than a timer can wait is waited for in steps',
      'packages/recipes/test/session/cancellation.test.ts: an inner wait that an outer one ends keeps the reason of the outer one',
      'packages/recipes/test/session/cancellation.test.ts: what has been disposed of leaves no timer and no listener',
    ],
  },
  {
    versions: ['0.1.0'],
    reason:
      'They refuse additions of 0.2.0: IPv6 addresses without brackets, `Partitioner`, and attempts at other servers while one hangs.',
    tests: [
      'packages/client/test/connect-string.test.ts: "::1" is refused with the reason',
      'packages/recipes/test/line/access.test.ts: each recipe that makes nodes is looked at here',
      'packages/client/test/session/states.test.ts: an attempt may take the session time-out divided by the number of servers, then the next server is tried',
    ],
  },
]
