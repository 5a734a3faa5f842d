import { expect, test } from 'vitest'
import {
  type BehindProof,
  type ClientEvidence,
  type Expiry,
  type ListedEvidence,
  provenExpiry,
  provenRollback,
  type Rollback,
  rollbackShownByGrant,
  type ServerEvidence,
} from '../../src/servers/session-loss-rules.ts'

const CLIENT: ClientEvidence = { isOverdue: false, namesEnsemble: false, mayOwnEphemerals: true }
const NAMED = { namesEnsemble: true }
const OVERDUE = { isOverdue: true }
const down: ServerEvidence = { target: { host: 'down', port: 2181 }, saysExpired: false, probed: null, behind: null }

/** A server that says "expired". With `probed`, a probe has followed. */
function expired(host: string, probed?: Partial<ServerEvidence['probed']>): ServerEvidence {
  const result = probed === undefined ? null : { serverId: null, isNameRejected: false, hasLocalSessions: false, ...probed }
  return { ...down, target: { host, port: 2181 }, saysExpired: true, probed: result }
}

function behind(host: string, serverId: number, proof: Partial<BehindProof> = {}): ServerEvidence {
  return { ...down, target: { host, port: 2181 }, behind: { zxid: 7n, serverId, hasLasted: false, hasSession: null, ...proof } }
}

const textOf = (verdict: Expiry | Rollback | null): string | null => verdict && `${verdict.server.host}: ${verdict.rule}`
const local = expired('b', { serverId: 2, hasLocalSessions: true })

test.each<[string, ListedEvidence, Partial<ClientEvidence>, string | null]>([
  ['the clock alone', [down, undefined], OVERDUE, null],
  ['one server alone', [expired('a'), down], {}, null],
  ['one server, before the other was tried', [expired('a'), undefined], {}, null],
  ['one server and the clock', [down, expired('b')], OVERDUE, 'b: the clock agrees'],
  ['two servers', [expired('a', { serverId: 1 }), expired('b', { serverId: 2 }), down], {}, 'a: two servers agree'],
  ['two addresses of one server', [expired('a', { serverId: 1 }), expired('b', { serverId: 1 }), down], {}, null],
  ['two addresses without a probe', [expired('a'), expired('b'), down], {}, null],
  ['the only server', [expired('a')], {}, 'a: no server disagrees'],
  ['one server, while the other is behind', [behind('a', 1), expired('b')], {}, 'b: no server disagrees'],
  ['local sessions', [expired('a'), local, down], { mayOwnEphemerals: false }, 'b: the session was local'],
  ['local sessions, after an ephemeral create', [local, down], {}, null],
  ['a server that was not asked for the name', [expired('a')], { ...NAMED, ...OVERDUE }, null],
  ['a server that accepts the name', [expired('a', { serverId: 1 })], NAMED, 'a: no server disagrees'],
  ['a server that rejects the name', [expired('a', { isNameRejected: true })], { ...NAMED, ...OVERDUE }, null],
  ['a server that refuses probes', [expired('a', {})], NAMED, null],
  ['a server that refuses probes, and the clock', [expired('a', {})], { ...NAMED, ...OVERDUE }, 'a: the clock agrees'],
])('the verdict on expiry from %s', (_evidence, listed, client, verdict) => {
  expect(textOf(provenExpiry(listed, { ...CLIENT, ...client }))).toBe(verdict)
})

test.each<[string, ListedEvidence, string | null]>([
  ['one of two servers', [behind('a', 1), down], null],
  ['two of three servers', [undefined, behind('b', 2), behind('c', 3)], 'b: a majority is behind'],
  ['two addresses of one server', [down, behind('b', 2), behind('c', 2)], null],
  ['an old proof', [behind('a', 1), behind('b', 2, { hasLasted: true }), down, down], 'b: behind for a session timeout'],
])('the verdict on a rollback from %s', (_evidence, listed, verdict) => {
  expect(textOf(provenRollback(listed))).toBe(verdict)
})

test.each<[string, ServerEvidence, ServerEvidence, string | null]>([
  ['an address that was behind', behind('a', 1), down, 'a: a server that is behind has the session'],
  ['the former address of a neighbour', behind('a', 1, { hasSession: false }), down, null],
  ['one address, while another is behind', down, behind('b', 2), null],
  [
    'one address, while another is behind and has the session',
    down,
    behind('b', 2, { hasSession: true }),
    'b: a server that is behind has the session',
  ],
])('the verdict on a grant at %s', (_evidence, granting, other, verdict) => {
  expect(textOf(rollbackShownByGrant(granting, [granting, other]))).toBe(verdict)
})
