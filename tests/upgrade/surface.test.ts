// Compares today's public surface with the built releases, because the checked-in record could be overwritten.

import { join } from 'node:path'
import { rules } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { losses, readSurface } from '../../scripts/surface/surface.ts'
import { checkoutOf, RELEASES, REPOSITORY, type Version } from './releases.ts'

const KNOWN: Record<Version, readonly RegExp[]> = {
  '0.1.0': [
    // Since 0.2.0, handshakes are queued. Only a program with its own TLS runtime calls this gate.
    /^the result of server\/HandshakeGate\.begin can now be Promise$/,
    // A program's own transport receives this function only if that program passes one.
    /^client\/TlsOptions\.verifyCertificate can now be a function$/,
    // Only with HTTPS for metrics, which 0.1.0 did not have.
    /^server\/MetricsEndpointSettings\.port can now be null$/,
  ],
  '0.2.0': [
    // This closes a leak: these callers identified a reader by old ACLs alone, and history now also requires current permissions.
    /^parameter [34] of @tskeeper\/server\/history answer\b/,
    /^parameter [35] of @tskeeper\/server\/history-thread askInThread\b/,
    /^server\/HistoryOrder\.(isTrusted|rights) /,
  ],
  '0.3.0': [],
  '0.4.0': [],
  '0.5.0': [],
  '0.6.0': [],
  '0.7.0': [],
  '0.8.0': [],
}

test.each(RELEASES)('the public surface of $version is still available', async ({ version }) => {
  const lost = losses(await readSurface(checkoutOf(version)), await readSurface(REPOSITORY))
  expect(lost.filter((loss) => !KNOWN[version].some((known) => known.test(loss)))).toEqual([])
  expect(KNOWN[version].filter((known) => !lost.some((loss) => known.test(loss)))).toEqual([])
})

// The surface omits this namespace, and the first two releases lack it.
test.each(RELEASES.slice(0, -2))('`rules` still has the names of $version', async ({ version }) => {
  const released = await import(join(checkoutOf(version), 'packages/protocol/dist/basics/index.js'))
  expect(Object.keys(released.rules).filter((name) => !(name in rules))).toEqual([])
})
