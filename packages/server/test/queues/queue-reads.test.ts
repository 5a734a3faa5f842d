import { Database } from '@tskeeper/core'
import { BATCH_MAX, type JobQueries, QUEUE_BYTES_MAX, TERMS_LIST_MAX } from '@tskeeper/protocol/queues'
import { ErrorCode, Perm, utf8Read } from '@tskeeper/protocol/server'
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { readQueue } from '../../../client/src/operations/queue-operations.ts'
import { existsRequest, VirtualServer } from '../requests/virtual-server.ts'
import {
  answerOf,
  CLAIMS,
  claimOf,
  claimWith,
  create,
  ENTRIES,
  fillQueue,
  lookOf,
  marker,
  multiRequest,
  nameOf,
  namesUpTo,
  put,
  QueueClient,
  queueRead,
  remove,
  termsOf,
} from './queue-client.ts'

const SIZE = { kind: 'size' } as const
const PAGE = { kind: 'page', state: 'all', nowMs: 0, isRankTime: false, after: null, count: 9, zxid: null } as const
const READS = [
  SIZE,
  PAGE,
  lookOf({ mark: 'mark', waits: true }),
  { kind: 'count', nowMs: 0, isRankTime: true },
  { kind: 'find', by: 'id', texts: ['a'] },
]

/** The data of the entries that a look returns with the claims of this mark. */
function heldData(client: QueueClient, mark: string, bytesMax?: number): string[] {
  const { body } = client.call(queueRead(lookOf({ mark }), ENTRIES, bytesMax))
  return readQueue.decode(body, undefined as never)?.held.map(({ data }) => utf8Read(data, 0, data.length)) ?? []
}

test("a look returns the data of its session's newest claims only, as far as it may read them and they fit", async () => {
  const server = await VirtualServer.start({})
  const client = fillQueue(server)
  const other = new QueueClient(server)
  const texts = ['older', 'a', 'b'.repeat(1_000), 'c']
  client.write(...texts.map((text, index) => put(nameOf(index), text)))
  for (const count of [1, 3]) client.claim({ count })
  expect([heldData(client, 'mark'), heldData(client, 'mar'), heldData(other, 'mark')]).toEqual([texts.slice(1), [], []])
  expect(heldData(client, 'mark', 1_000)).toEqual(['a'])
  client.allow(`${ENTRIES}/${nameOf(2)}`, Perm.admin)
  expect(heldData(client, 'mark')).toEqual(['a'])
})

test('later pages leave out the jobs that were put after the first', async () => {
  const client = fillQueue(await VirtualServer.start({}), namesUpTo(4))
  const { names, next, zxid } = client.read({ ...PAGE, count: 2 }) as JobQueries['page']['answer']
  client.write(put(nameOf(4)))
  expect([names, client.read({ ...PAGE, after: next, zxid })]).toEqual([
    namesUpTo(2),
    { names: namesUpTo(4).slice(2), next: null, zxid },
  ])
})

test('an I/O thread leaves the read of a queue to the main thread', async () => {
  const client = fillQueue(await VirtualServer.start({ ioThreads: 1 }), namesUpTo(2))
  // The thread answers plain reads of this node itself.
  for (let count = 0; count < 3; count++) expect([client.call(existsRequest(1, ENTRIES)).err, client.read(SIZE)]).toEqual([0, 2])
  expect([client.claim({ count: 2 }), client.look({ waits: true })]).toEqual([namesUpTo(2), []])
  client.write(put(nameOf(2)))
  expect([client.eventCount, client.look()]).toEqual([1, [nameOf(2)]])
})

test('a read does not see half of a long transaction, although that leaves the directory of entries alone', async () => {
  const server = await VirtualServer.startSliced()
  const names = namesUpTo(3_000)
  const writer = fillQueue(server, names)
  const reader = new QueueClient(server)
  const count = { kind: 'count', nowMs: 0, isRankTime: false } as const
  reader.read(count)
  using applying = vi.spyOn(Database.prototype, 'applyInSteps')
  writer.connection.send(multiRequest(names.map((name) => create(`${CLAIMS}/${name}`))))
  const isHalfApplied = (database?: Database): boolean => Boolean(database?.unfinished && database.find(`${CLAIMS}/${names[0]}`))
  for (let turn = 0; turn < 10_000 && !isHalfApplied(applying.mock.contexts[0] as Database); turn++) server.turn()
  reader.connection.send(existsRequest(1, ENTRIES), queueRead(count))
  expect(reader.takeReplies()).toMatchObject([{ err: ErrorCode.OK }])
  server.settle()
  expect(reader.takeReplies().map(answerOf)).toMatchObject([{ waiting: 0, running: 3_000 }])
})

const BAD_TERMS = [
  { count: BATCH_MAX + 1 },
  { count: 1.5 },
  { nowMs: '1' },
  { isRankTime: 1 },
  { attemptsMax: null },
  { skipped: Array(TERMS_LIST_MAX + 1).fill('a') },
  { skipped: ['a'.repeat(QUEUE_BYTES_MAX)] },
  { demoted: [1] },
  { deferred: null },
  { accepted: ['1'] },
]

test("the terms of 0.11.0's workers are accepted", async () => {
  const client = fillQueue(await VirtualServer.start({}), namesUpTo(1))
  const terms = { ...termsOf(), yielding: [0, 5] }
  expect(answerOf(client.call(queueRead({ ...lookOf(), terms })))).toMatchObject({ jobs: [{ name: nameOf(0) }] })
  expect(client.write(...claimWith(JSON.stringify({ terms, text: 'mark' })))).toEqual([`${CLAIMS}/${nameOf(0)}`])
})

test('a read or a claim that is malformed or too large is refused, and changes nothing', async () => {
  const client = fillQueue(await VirtualServer.start({}), namesUpTo(2))
  const terms = BAD_TERMS.map((bad) => ({ ...termsOf(), ...bad }))
  const texts = ['', '{', 'null', '7', '[]', '{"kind":"constructor"}']
  const reads = [
    ...texts,
    ...terms.map((each) => ({ ...lookOf(), terms: each })),
    ...[{ state: 'failed' }, { after: 1 }, { count: null }, { zxid: 'a' }].map((bad) => ({ ...PAGE, ...bad })),
    { kind: 'find', by: 'id', texts: Array(BATCH_MAX + 1).fill('a') },
  ]
  const claims = [
    ...texts,
    ...terms.map((each) => JSON.stringify({ terms: each, text: '' })),
    JSON.stringify({ terms: termsOf() }),
  ]
  const paths = ['/q', '/entries', 'q/entries', '/q//entries', '/q/../entries', '/q\0/entries', '']
  const outcomes = [
    ...reads.map((read) => client.call(queueRead(read)).err),
    ...paths.map((path) => client.read(lookOf({ waits: true }), path)),
    ...claims.map((json) => client.write(...claimWith(json))),
    client.write(remove(`${ENTRIES}/${nameOf(0)}`), ...claimOf()),
  ]
  expect(outcomes).toEqual(outcomes.map(() => ErrorCode.BAD_ARGUMENTS))
  expect([client.children(CLAIMS), client.claim({ count: 9 })]).toEqual([[], namesUpTo(2)])
})

const oddValues = fc.oneof(fc.jsonValue({ maxDepth: 2 }), fc.constantFrom(-1, 0.5, 1e308, -1e308, 2 ** 53, '\ud800', undefined))

function withOddField(value: object): fc.Arbitrary<object> {
  return fc.tuple(fc.constantFrom(...Object.keys(value)), oddValues).map(([key, odd]) => ({ ...value, [key]: odd }))
}

test('the server answers requests with any value in any field, and goes on', async () => {
  const server = await VirtualServer.start({})
  const client = fillQueue(server, namesUpTo(3))
  const terms = withOddField(termsOf())
  const reads = fc.oneof(
    ...READS.map(withOddField),
    terms.map((each) => ({ ...lookOf({ waits: true }), terms: each })),
  )
  const claims = fc.oneof(
    withOddField({ terms: termsOf(), text: '' }),
    terms.map((each) => ({ terms: each, text: '' })),
  )
  const property = fc.property(reads, fc.integer(), claims, (read, bytesMax, claim) => {
    expect([ErrorCode.OK, ErrorCode.BAD_ARGUMENTS]).toContain(client.call(queueRead(read, ENTRIES, bytesMax)).err)
    const created = client.write(...claimWith(JSON.stringify(claim)))
    if (typeof created === 'number') expect(created).toBe(ErrorCode.BAD_ARGUMENTS)
    else if (created.length > 0) client.write(...created.map(remove))
    server.advance(1)
  })
  await fc.assert(property, { numRuns: 1_000 })
  expect([server.ending, client.claim({ count: 9 })]).toEqual(['running', namesUpTo(3)])
})

test('a request with corrupt or missing bytes gets a reply or loses its connection, and other clients go on', async () => {
  const server = await VirtualServer.start({ maxClientCnxns: 0 })
  const bystander = fillQueue(server, namesUpTo(3))
  const writes = [claimOf(), [put(nameOf(5, 'key')), marker()], [...claimOf(), marker()], Array(20).fill(marker())]
  const requests = fc.constantFrom(...READS.map((read) => queueRead(read)), ...writes.map(multiRequest))
  const damage = fc.array(fc.tuple(fc.nat(), fc.constantFrom(0, 1, 47, 127, 128, 255)), { maxLength: 3 })
  const property = fc.property(requests, damage, fc.option(fc.nat(), { freq: 2 }), (request, bytes, length) => {
    // The xid and the opcode stay.
    const offsetOf = (number: number): number => 8 + (number % (request.length - 8))
    const client = new QueueClient(server)
    const payload = request.slice()
    for (const [at, byte] of bytes) payload[offsetOf(at)] = byte
    client.connection.send(length === null ? payload : payload.subarray(0, offsetOf(length)))
    server.settle()
    expect(client.takeReplies().length === 1 || client.connection.isClosed).toBe(true)
    client.connection.cut()
    expect(bystander.read(SIZE)).toBeGreaterThanOrEqual(3)
  })
  await fc.assert(property, { numRuns: 1_000 })
  expect([server.ending, server.logger.text('error')]).toEqual(['running', ''])
})

// A search for the last slash that backtracks would take minutes for this path.
test('a path of 500 KB gets the answers of any other that is too long', async () => {
  const client = fillQueue(await VirtualServer.start({}))
  const path = `/${'a'.repeat(500_000)}/entries`
  expect(client.write(marker(path))).toBe(ErrorCode.BAD_ARGUMENTS)
  expect(client.read({ kind: 'count', nowMs: 0, isRankTime: false }, path)).toMatchObject({ waiting: 0 })
})

test.each([
  { filler: 'a'.repeat(1_000), find: 64, page: 64 },
  { filler: 'a'.repeat(1_990), find: 'refused', page: 65 },
  { filler: '€'.repeat(1_990), find: 'refused', page: 'refused' },
  { filler: 'a'.repeat(2_048), find: 0, page: 0 },
])('with names of $filler.length characters, a lookup gives $find and a page $page', async ({ filler, find, page }) => {
  const client = fillQueue(await VirtualServer.start({}))
  const ids = ['a', 'b', 'c'].map((digit) => digit.repeat(36))
  for (const [at, name] of namesUpTo(filler.length === 1_000 ? 64 : 96).entries())
    client.write(put(`_c_${ids[at % 3]}-${filler.slice(0, -20)}${name}`))
  const countOf = (answer: unknown) => (typeof answer === 'string' ? answer : (Object(answer).names ?? answer).flat().length)

  expect(countOf(client.read({ kind: 'find', by: 'id', texts: ids }))).toBe(find)
  expect(countOf(client.read({ ...PAGE, count: 1_000 }))).toBe(page)
})

test('a queue with a very long path gets no index', async () => {
  const client = fillQueue(await VirtualServer.start({}))
  const path = `/${'a'.repeat(5_000)}`
  client.write(create(path), create(`${path}/entries`))
  expect(client.read(SIZE, `${path}/entries`)).toBe('refused')
})
