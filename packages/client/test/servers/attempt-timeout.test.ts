import { expect, test } from 'vitest'
import { type AttemptStage, attemptTimeoutMs, type SearchHistory } from '../../src/servers/attempt-timeout.ts'

/** The first round through three servers. Each has a share of 10 s. */
const FIRST_ROUND: SearchHistory = {
  sessionTimeoutMs: 30_000,
  deadlineMs: null,
  leaseLeftMs: Number.POSITIVE_INFINITY,
  serverCount: 3,
  addressCount: 1,
  roundsFailed: 0,
  areTwoSilent: false,
  areTwoTurningAway: false,
}
const ALL_SLOW = { areTwoSilent: true, roundsFailed: 1 }

const dialling: AttemptStage = { name: 'dialling' }
const late = (handshakeMs: number): AttemptStage => ({ name: 'opened late', handshakeMs })
const afterTcp = (handshakeMs: number): AttemptStage => ({ name: 'asking', handshakeMs, isTls: false })
const afterTls = (handshakeMs: number): AttemptStage => ({ name: 'asking', handshakeMs, isTls: true })

test.each<[string, Partial<SearchHistory>, AttemptStage, number]>([
  ['the first round is quick', {}, dialling, 1_000],
  ['each round doubles the timeout', { roundsFailed: 2 }, dialling, 4_000],
  ["the server's share is the limit", { roundsFailed: 5_000 }, dialling, 10_000],
  ['the addresses of a server divide its share', { roundsFailed: 9, addressCount: 2 }, dialling, 5_000],
  ['a single address gets the whole session timeout', { serverCount: 1 }, dialling, 30_000],
  ["the first round fits into the application's deadline", { deadlineMs: 900 }, dialling, 300],
  ['a tiny deadline leaves the minimum', { deadlineMs: 3 }, dialling, 50],
  ['a tiny session timeout leaves the minimum', { sessionTimeoutMs: 3 }, dialling, 50],
  ['a late handshake counts against the timeout', { roundsFailed: 2 }, late(1_500), 2_500],
  ['a late socket keeps a second', { roundsFailed: 2 }, late(3_900), 1_000],
  ['a late socket gets no more than a regular one', { deadlineMs: 900 }, late(3_900), 300],
  ['an answer gets at least half of the timeout', {}, afterTcp(10), 500],
  ['a slow TCP handshake adds nothing', {}, afterTcp(1_500), 500],
  ['a TLS handshake under a second adds nothing', {}, afterTls(999), 500],
  ['an answer gets twice the time of a slow TLS handshake', {}, afterTls(1_000), 2_000],
  ['the wait after a slow TLS handshake doubles with each round', { roundsFailed: 1 }, afterTls(1_500), 6_000],
  ['handshake and answer together fit into the share', {}, afterTls(4_000), 6_000],
  ['in late rounds an answer gets the rest of the share', { roundsFailed: 4 }, afterTcp(100), 9_900],
  ['a handshake that used up the share leaves half of the timeout', { roundsFailed: 4 }, afterTcp(9_000), 5_000],
  ['two silent servers change nothing in the first round', { areTwoSilent: true }, afterTcp(0), 500],
  ['two silent servers give later answers the whole share', ALL_SLOW, afterTcp(0), 10_000],
  ['slow addresses divide that share', { ...ALL_SLOW, addressCount: 2 }, afterTcp(0), 5_000],
  ['slow servers get only half of the remaining lease', { ...ALL_SLOW, leaseLeftMs: 8_000 }, afterTcp(0), 4_000],
  ['silence during an election adds nothing', { ...ALL_SLOW, areTwoTurningAway: true }, afterTcp(0), 1_000],
])('%s', (_rule, history, stage, timeoutMs) => {
  expect(attemptTimeoutMs({ ...FIRST_ROUND, ...history }, stage)).toBe(timeoutMs)
})
