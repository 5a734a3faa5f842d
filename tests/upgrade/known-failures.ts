// Tests of earlier releases that fail with today's packages, each with the reason why compatibility is intact. Any other failure
// is a regression.

import type { Version } from './releases.ts'

interface KnownFailure {
  readonly versions: readonly Version[]
  readonly reason: string
  /** As the suite prints them: `FILE: NAME`, or `FILE` if it cannot be loaded. */
  readonly tests: readonly string[]
}

export const KNOWN_FAILURES: readonly KnownFailure[] = [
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
