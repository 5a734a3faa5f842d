// Each test scripts an outage, and checks that `why` names its cause.

import type { JournalEntry, JournalEvent } from '@tskeeper/history/journal-event'
import { explainNode } from '@tskeeper/history/node-explanation'
import { hexText } from '@tskeeper/protocol/basics'
import { Op, type Transaction, type TxnBody } from '@tskeeper/protocol/server'
import { beforeEach, expect, test, vi } from 'vitest'
import { directoryWith, timeOf, transaction } from '../../../history/test/sample-directory.ts'
import { explanationText } from '../../src/history/why-command.ts'

/** The session that owns the node under test. It is connected to server 2. */
const SESSION = 0x200000000000007n
const OPEN = [{ perms: 31, scheme: 'world', id: 'anyone' }]

beforeEach(() => vi.stubEnv('TZ', 'UTC'))

function create(path: string, ephemeral = false): TxnBody {
  return { type: Op.create, txn: { path, data: Buffer.from('x'), acl: OPEN, ephemeral, parentCVersion: 1 } }
}

/** A journal entry at the given second of the scenario. */
function noted(second: number, event: JournalEvent): JournalEntry {
  return { ms: timeOf(second), ...event }
}

async function why(transactions: readonly Transaction[], journal: readonly JournalEntry[] = [], path = '/lock'): Promise<string> {
  // The samples use their second as their zxid, which would look like gaps in the log.
  const { disk, source } = directoryWith(
    transactions.map((each, index) => ({ ...each, header: { ...each.header, zxid: index + 1 } })),
  )
  const lines = [noted(0, { event: 'server', server: 2 }), ...journal].map((entry) => `${JSON.stringify(entry)}\n`)
  disk.writeFile('/data/version-2/journal.1', Buffer.from(lines.join('')))
  // Remove the date and hour, which are the same in all expectations.
  return explanationText(await explainNode(source, path, null)).replaceAll('2023-11-14 22:', '')
}

const connected = noted(1, {
  event: 'connected',
  session: hexText(SESSION),
  client: '10.0.0.7:41680',
  users: ['digest:app'],
  isNew: true,
  timeoutMs: 30_000,
})

function gone(second: number, heard: number, by: 'client' | 'server'): JournalEntry {
  return noted(second, { event: 'gone', session: hexText(SESSION), client: '10.0.0.7:41680', heardMs: timeOf(heard), by })
}

/** The node is deleted with its session at second 50. `cxid` is that of the client's close request. */
function untilEnd(cxid: number): Transaction[] {
  return [
    transaction(1, SESSION, { type: Op.createSession, txn: { timeoutMs: 30_000 } }),
    transaction(2, SESSION, create('/lock', true)),
    transaction(50, SESSION, { type: Op.closeSession, txn: { paths: ['/lock'] } }, cxid),
  ]
}

const DELETED = '/lock was deleted at 14:10.000Z with the session 0x200000000000007 of 10.0.0.7:41680 (digest:app), which'
const expired = noted(50, { event: 'expired', session: hexText(SESSION), by: 'silence' })
const NO_LATER =
  'The journal of server 2 has no later one, but it may have had one at a member whose journal was not read or has a break.'
const DATA = 'Its data were "x", created at 13:22.000Z.\n'

test('explains a session that its client closed', async () => {
  expect(await why(untilEnd(9), [connected])).toBe(`${DELETED} its client closed.\n${DATA}`)
})

const TAKEN_OVER = "a server without a journal, such as Apache's, ran in place of"
const alone = noted(0, { event: 'server', server: 0 })

test.each<[string, JournalEntry[], string]>([
  [
    'a standalone server was stopped, and has returned',
    [
      alone,
      connected,
      gone(10, 9, 'server'),
      noted(10, { event: 'stop', why: null }),
      noted(60, { event: 'start', server: 0, version: '1' }),
    ],
    `Between 13:30.000Z and 14:20.000Z ${TAKEN_OVER} this one.`,
  ],
  [
    'a standalone server was stopped for good',
    [alone, connected, gone(10, 9, 'server'), noted(10, { event: 'stop', why: null })],
    `After 13:30.000Z ${TAKEN_OVER} this one.`,
  ],
  [
    'a standalone server was killed',
    [alone, connected, noted(60, { event: 'start', server: 0, version: '1' })],
    `Between 13:21.000Z and 14:20.000Z ${TAKEN_OVER} this one.`,
  ],
  [
    'a member finds a newer log at its start',
    [
      connected,
      gone(10, 9, 'server'),
      noted(10, { event: 'stop', why: null, log: 0 }),
      noted(60, { event: 'start', server: 2, version: '1', log: 1 }),
    ],
    `Between 13:30.000Z and 14:20.000Z ${TAKEN_OVER} server 2.`,
  ],
  [
    "a stopped member's directory has a newer log",
    [connected, gone(10, 9, 'server'), noted(10, { event: 'stop', why: null, log: 0 })],
    `After 13:30.000Z ${TAKEN_OVER} server 2.`,
  ],
])('blames no stop for a time in which another server ran: %s', async (_, journal, line) => {
  const text = await why(untilEnd(0), journal)
  expect(text).toContain(`${DELETED} expired after a time-out of 30 s.\n${line} What happened to its clients is not recorded.\n`)
  expect(text).not.toMatch(/was stopped|was killed/)
})

test('blames the stop of a member whose logs have not changed meanwhile', async () => {
  const stop = noted(10, { event: 'stop', why: null, log: 1 })
  expect(await why(untilEnd(0), [connected, stop])).toContain('At 13:30.000Z server 2 was stopped.')
  const start = noted(60, { event: 'start', server: 2, version: '1', log: 1 })
  expect(await why(untilEnd(0), [connected, stop, start])).toContain('to 14:20.000Z server 2 was stopped.')
})

test('explains a session that an operator ended', async () => {
  const journal = [connected, noted(50, { event: 'expired', session: hexText(SESSION), by: 'operator' }), gone(50, 49, 'server')]
  expect(await why(untilEnd(0), journal)).toBe(`${DELETED} an operator ended.\n${DATA}`)
})

test('explains a client that lost its connection while its server had no leader', async () => {
  const journal = [
    connected,
    gone(19, 18, 'client'),
    noted(15, { event: 'looking', why: 'the leader was silent' }),
    noted(36, { event: 'joined', leader: 3, epoch: 2 }),
    noted(3, { event: 'paused', durationMs: 1500 }),
    expired,
  ]
  expect(
    await why(untilEnd(0), journal),
  ).toBe(`${DELETED} expired after a time-out of 30 s: the last that server 2 heard of it was at 13:38.000Z.
Then its connection ended. ${NO_LATER}
From 13:35.000Z to 13:56.000Z server 2 had no leader: the leader was silent.
${DATA}`)
})

test('explains a client that was paused', async () => {
  expect(await why(untilEnd(0), [connected, gone(50, 20, 'server')])).toContain(
    'the last that server 2 heard of it was at 13:40.000Z.\nNo more data arrived on its connection: the client hung or was paused,',
  )
})

test.each([
  [
    noted(48, { event: 'paused', durationMs: 25_000 }),
    'From 13:43.000Z to 14:08.000Z server 2 did not run: its process was paused',
  ],
  [noted(45, { event: 'slow-disk', durationMs: 12_000 }), 'From 13:53.000Z to 14:05.000Z server 2 waited for its disk.'],
  [
    noted(45, { event: 'start', server: 2, version: '1' }),
    'After 13:40.000Z server 2 was killed, its machine failed, or its journal was interrupted: no stop was recorded. It started again at 14:05.000Z.',
  ],
])('explains an expiry caused by the server event %j', async (incident, sentence) => {
  expect(await why(untilEnd(0), [connected, gone(20, 20, 'client'), incident])).toContain(`\n${sentence}`)
})

test('no cause is claimed if the journal lacks the end of the connection', async () => {
  expect(await why(untilEnd(0), [connected])).toContain(
    'which expired after a time-out of 30 s.\nThe journal of server 2 has no end of its connection, so it does not tell why. Perhaps server 2 was killed, or it stopped writing its journal.\n',
  )
})

test("without the leader's journal entry, the explanation says that an operator may have ended the session", async () => {
  const text = await why(untilEnd(0), [connected, gone(50, 49, 'server')])
  expect(text).toContain('So the client was not silent for its whole time-out.\nAn operator may have ended it instead')
  expect(await why(untilEnd(0), [connected, gone(50, 20, 'server'), expired])).not.toContain('operator')
})

test('a change is not attributed to a connection that had already ended', async () => {
  const transactions = [...untilEnd(9).slice(0, 2), transaction(9, SESSION, { type: Op.delete, txn: { path: '/lock' } })]
  expect(await why(transactions, [connected, gone(5, 5, 'client')])).toContain(
    'by session 0x200000000000007, which at another time belonged to 10.0.0.7:41680 (digest:app): the journals that were read have no connection',
  )
})

test('explains a server that was stopped', async () => {
  const journal = [
    connected,
    gone(20, 20, 'server'),
    noted(20, { event: 'stop', why: null }),
    noted(40, { event: 'start', server: 2, version: '1' }),
  ]
  expect(await why(untilEnd(0), journal)).toContain(
    '\nThen server 2 ended its connection, at 13:40.000Z. ' +
      NO_LATER +
      '\nFrom 13:40.000Z to 14:00.000Z server 2 was stopped.\n',
  )
})

test('explains a request from an administrator or from an unknown client', async () => {
  const transactions = [...untilEnd(9).slice(0, 2), transaction(5, SESSION, { type: Op.delete, txn: { path: '/lock' } })]
  const login = noted(2, { event: 'login', session: hexText(SESSION), users: ['super'] })
  expect(await why(transactions, [connected, login])).toBe(
    `/lock was deleted at 13:25.000Z by 10.0.0.7:41680 (an administrator), with session 0x200000000000007.\n${DATA}`,
  )
  expect(await why(transactions)).toContain(
    'by session 0x200000000000007 (if there is a journal of server 2, it names the client).',
  )
})

test('explains an expired TTL node and an empty container', async () => {
  const gone = transaction(30, 0n, { type: Op.deleteContainer, txn: { path: '/lock' } }, 0)
  const node = { path: '/lock', data: null, acl: OPEN, parentCVersion: 1 }
  expect(await why([transaction(2, SESSION, { type: Op.createTTL, txn: { ...node, ttl: 20_000 } }), gone])).toContain(
    'by the servers: it had 20 s to live after its last change, which was at 13:22.000Z.',
  )
  expect(await why([transaction(2, SESSION, { type: Op.createContainer, txn: node }), gone])).toContain(
    'by the servers: it was a container, and its last child was gone.',
  )
})

test('explains a write that a quota refused', async () => {
  expect(await why(untilEnd(9), [noted(60, { event: 'over-quota', path: '/' })])).toContain(
    'At 14:20.000Z a write was refused, since it would have gone over the quota of /.\n',
  )
})

test('explains a node that exists, and one that never existed', async () => {
  const transactions = untilEnd(9).slice(0, 2)
  expect(await why(transactions, [connected])).toBe(`\
/lock exists: it was created with the data "x" at 13:22.000Z by 10.0.0.7:41680 (digest:app), with session 0x200000000000007.
`)
  expect(await why(transactions, [connected], '/nope')).toBe(`\
There is no /nope. The logs, which begin at 13:21.000Z, have no change of it.
`)
})

test('control characters in user-supplied names are escaped', async () => {
  const path = '/a\u202eb'
  const text = await why(
    [transaction(1, SESSION, create(path))],
    [{ ...connected, users: ['digest:\u001b[31mred'] } as JournalEntry],
    path,
  )
  expect(text).toContain('/a\\u202eb exists')
  expect(text).toContain('(digest:\\u001b[31mred)')
})
