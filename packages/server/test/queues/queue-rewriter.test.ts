// A held disk keeps transactions prepared and not applied, so only the leader's pending view knows them.

import { TransactionPreparer } from '@tskeeper/core'
import { ADMISSIONS_NODE, LIMITS_NODE, PAUSE_NODE } from '@tskeeper/protocol/layouts'
import { BATCH_MAX, MARKED_OPS_MAX, Risk } from '@tskeeper/protocol/queues'
import { ErrorCode, type MultiPart, Op, Perm, utf8Bytes } from '@tskeeper/protocol/server'
import { expect, test, vi } from 'vitest'
import { bareRequest, VirtualServer } from '../requests/virtual-server.ts'
import {
  CLAIMS,
  claimOf,
  create,
  createdBy,
  ENTRIES,
  fillQueue,
  LONG_SESSIONS,
  marker,
  multiRequest,
  nameOf,
  namesUpTo,
  put,
  QueueClient,
  remove,
} from './queue-client.ts'

const LIMITS = `/q/${LIMITS_NODE}`
const ADMISSIONS = `/q/${ADMISSIONS_NODE}`
const PAUSE = `/q/${PAUSE_NODE}`
const HOUR_MS = 3_600_000
const claimPath = (sequence: number): string => `${CLAIMS}/${nameOf(sequence)}`
const entryPath = (sequence: number, key?: string): string => `${ENTRIES}/${nameOf(sequence, key)}`
const limit = (limits: object): MultiPart[] => [create(LIMITS, JSON.stringify(limits)), create(ADMISSIONS)]
const keyedPut = (sequence: number): MultiPart[] => [put(nameOf(sequence, 'key')), marker()]

/** Prepares all multis before it applies any, and returns their outcomes. */
function prepareTogether(server: VirtualServer, client: QueueClient, ...multis: readonly MultiPart[][]): (string[] | number)[] {
  server.isDiskHeld = true
  client.connection.send(...multis.map(multiRequest))
  server.settle()
  expect(client.takeReplies()).toEqual([])
  server.isDiskHeld = false
  server.settle()
  return client.takeReplies().map(createdBy)
}

test.each<[string, MultiPart[], string[]]>([
  ['a claim', claimOf(), [claimPath(3)]],
  ['a claim by name', [create(claimPath(2))], [claimPath(3)]],
  ['a release', [remove(claimPath(1))], [claimPath(1)]],
  ['a cancellation', [remove(entryPath(2))], [claimPath(3)]],
  ['a put', [put(nameOf(0))], [claimPath(0)]],
  ['a retry', [remove(claimPath(1)), remove(entryPath(1)), put(`retry-1-1-${nameOf(1)}`)], [`${CLAIMS}/retry-1-1-${nameOf(1)}`]],
  ['a multi that fails', [remove(claimPath(1)), remove('/missing')], [claimPath(2)]],
  ['a pause', [create(PAUSE)], []],
  ['a new limit', limit({ runningMax: 1 }), []],
])('a claim follows %s that is only prepared', async (_, earlier, expected) => {
  const server = await VirtualServer.start({})
  const client = fillQueue(server, namesUpTo(5).slice(1))
  client.claim()
  expect(prepareTogether(server, client, earlier, claimOf({ nowMs: 5 }))[1]).toEqual(expected)
})

test('with a maximum of one, the job of a session that is ending comes first', async () => {
  const server = await VirtualServer.start({})
  const client = fillQueue(server, namesUpTo(3))
  const dying = new QueueClient(server)
  client.write(...limit({ runningMax: 1 }))
  dying.claim()
  dying.connection.send(bareRequest(2, Op.closeSession))
  expect(prepareTogether(server, client, claimOf({ count: 2 }), claimOf())).toEqual([[claimPath(0)], []])
})

test('prepared claims count toward a rate, and no claim passes a write of the admissions whose data is unknown', async () => {
  const server = await VirtualServer.start(LONG_SESSIONS)
  const client = fillQueue(server, namesUpTo(9))
  client.write(...limit({ rate: { count: 3, windowMs: 1_000 } }))
  const two = claimOf({ count: 2 })
  expect(prepareTogether(server, client, two, two, two)).toEqual([[claimPath(0), claimPath(1)], [claimPath(2)], []])
  server.advance(999)
  expect(client.claim({ nowMs: 1e15 })).toEqual([])
  server.advance(1)
  const foreign: MultiPart = { op: Op.setData, request: { path: ADMISSIONS, data: utf8Bytes(''), version: -1 } }
  expect([prepareTogether(server, client, [foreign], two)[1], client.claim({ count: 9 })]).toEqual([[], namesUpTo(6).slice(3)])
})

test('a claim under a limit fails a worker that has read the admissions before it', async () => {
  const client = fillQueue(await VirtualServer.start({}), namesUpTo(2))
  client.write(...limit({ runningMax: 1 }))
  const fence: MultiPart = { op: Op.setData, request: { path: ADMISSIONS, data: null, version: 0 } }
  expect([client.claim(), client.write(fence, create(claimPath(1)))]).toEqual([[nameOf(0)], ErrorCode.BAD_VERSION])
})

test("a clock that is set back stops a queue only for the rate's window", async () => {
  const server = await VirtualServer.start({})
  const client = fillQueue(server, namesUpTo(2))
  client.write(...limit({ rate: { count: 1, windowMs: 1_000 } }))
  client.claim()
  const nowMs = server.time.nowMs.bind(server.time)
  vi.spyOn(server.time, 'nowMs').mockImplementation(() => nowMs() - HOUR_MS)
  expect(client.claim()).toEqual([])
  server.advance(1_000)
  expect([client.look(), client.claim()]).toEqual([[nameOf(1)], [nameOf(1)]])
})

test('a worker with a fast clock makes no job due for others', async () => {
  const server = await VirtualServer.start({})
  const nowMs = server.time.nowMs()
  const names = namesUpTo(2).map((name) => `retry-0-${nowMs + HOUR_MS}-${name}`)
  const client = fillQueue(server, names)
  expect([client.claim({ nowMs: nowMs + HOUR_MS }), client.claim({ nowMs })]).toEqual([names.slice(0, 1), []])
})

test('an interrupted job is claimed only by a worker that has room for its risk', async () => {
  const client = fillQueue(await VirtualServer.start({}), namesUpTo(4))
  client.claim({ count: 3 })
  client.write(remove(claimPath(1)), remove(claimPath(2)))
  const terms = { count: 9, attemptsMax: 5 }
  expect([client.claim({ ...terms, accepted: [] }), client.claim({ ...terms, accepted: [Risk.interrupted] })]).toEqual([
    [],
    [nameOf(1)],
  ])
  expect(client.claim({ ...terms, accepted: [], deferred: [Risk.interrupted] })).toEqual([nameOf(3)])
})

test.each([PAUSE, LIMITS])('a worker that may not read %s obeys it', async (path) => {
  const client = fillQueue(await VirtualServer.start({}), namesUpTo(3))
  client.claim()
  client.write(...(path === PAUSE ? [create(PAUSE)] : limit({ runningMax: 1 })))
  client.allow(path, Perm.admin)
  expect([client.look(), client.claim()]).toEqual([[], []])
})

test.each([
  [CLAIMS, Perm.create],
  [ADMISSIONS, Perm.write],
])("a claim has only the caller's rights at %s", async (path, perm) => {
  const client = fillQueue(await VirtualServer.start({}), namesUpTo(1))
  client.write(...limit({ runningMax: 1 }))
  client.allow(path, Perm.all & ~perm)
  expect([client.claim(), client.children(CLAIMS)]).toEqual([ErrorCode.NO_AUTH, []])
})

test('a batch is limited in its number of jobs, and in the bytes of their data', async () => {
  const client = fillQueue(await VirtualServer.start({}), namesUpTo(BATCH_MAX))
  for (const [index, length] of [200_000, 50_000, 50_000, 50_000].entries())
    client.write(put(nameOf(100 + index), 'x'.repeat(length)))
  expect([1, 2, 3, 4].map(() => client.claim({ count: BATCH_MAX }))).toMatchObject(
    [BATCH_MAX, 1, 2, 1].map((length) => ({ length })),
  )
})

test('a key is taken from the prepared put to the prepared deletion, and a producer needs only to create and read', async () => {
  const server = await VirtualServer.start({})
  const client = fillQueue(server)
  const replacing = [remove(entryPath(3, 'key')), ...keyedPut(4)]
  expect(prepareTogether(server, client, keyedPut(0), keyedPut(1))).toEqual([[entryPath(0, 'key')], []])
  expect(prepareTogether(server, client, keyedPut(2), [remove(entryPath(0, 'key'))], keyedPut(3), replacing)).toEqual([
    [],
    [],
    [entryPath(3, 'key')],
    [entryPath(4, 'key')],
  ])
  client.allow(ENTRIES, Perm.create | Perm.read)
  expect(client.write(put(nameOf(5, 'new')), put(nameOf(6, 'new')), ...keyedPut(7))).toEqual([entryPath(5, 'new')])
})

test('a multi that is prepared in steps has its keys checked, too', async () => {
  const client = fillQueue(await VirtualServer.startSliced())
  client.write(...keyedPut(0))
  using preparing = vi.spyOn(TransactionPreparer.prototype, 'prepareMultiInSteps')
  const puts = Array.from({ length: 2_000 }, (_, index) => put(nameOf(index + 1, index % 2 === 0 ? 'key' : `${index % 1_000}`)))
  expect([client.write(...puts, marker()), preparing.mock.calls]).toMatchObject([{ length: 500 }, { length: 1 }])
  expect(client.read({ kind: 'size' })).toBe(501)
})

test('the audit log names the claims that were made, and neither their request nor a duplicate', async () => {
  const server = await VirtualServer.start({ 'audit.enable': 'true' })
  const client = fillQueue(server, [nameOf(0, 'key'), nameOf(1)])
  client.claim({ count: 9 })
  client.claim()
  client.write(put(nameOf(2, 'key')), put(nameOf(3, 'new')), marker())
  client.write(...keyedPut(4), remove('/missing'), marker())
  for (const _ of [1, 2]) server.advance(100)
  const text = new TextDecoder().decode(server.disk.readFile('/logs/zookeeper_audit.log'))
  const lines = text.split('\n').map((line) => line.replace(/.*operation=/, '').replace(/\t\w+=/g, ' '))
  const claimLines = (name: string): string[] => [
    `create ${CLAIMS}/${name} ephemeral success`,
    `create ${ENTRIES}/${name}/_tskeeper_attempt persistent success`,
    `delete ${ENTRIES}/${name}/_tskeeper_attempt success`,
  ]
  expect(lines.slice(lines.indexOf(`create ${entryPath(1)} persistent success`) + 1, -1)).toEqual([
    ...[nameOf(0, 'key'), nameOf(1)].flatMap(claimLines),
    `create ${entryPath(3, 'new')} persistent success`,
    'multiOperation failure',
  ])
})

test.each([
  [MARKED_OPS_MAX, []],
  [MARKED_OPS_MAX + 1, ErrorCode.BAD_VERSION],
])('a multi of %i operations with a marker and a taken key gives %j', async (count, expected) => {
  const client = fillQueue(await VirtualServer.start({}), [nameOf(0, 'key')])
  const checks = Array(count - 2).fill({ op: Op.check, request: { path: '/q', version: -1 } })
  expect(client.write(put(nameOf(1, 'key')), ...checks, marker())).toEqual(expected)
})
