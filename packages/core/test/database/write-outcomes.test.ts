import {
  ByteReader,
  ByteWriter,
  CreateMode,
  ErrorCode,
  KEPT_XID_MIN,
  Op,
  OUTCOMES_BYTES_MAX,
  Perm,
  readStat,
} from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { MissedEventsWriter } from '../../src/database/missed-events.ts'
import { runRemainingSteps } from '../../src/lib/stepwise-work.ts'
import { encode, transaction } from '../tree/transactions.ts'
import { applyEntry, bytesOf, openAcl, type PreparedTransaction, PreparerFixture } from '../txn/preparer-fixture.ts'

const PAGE_BYTES = 128 * 1024
const CLOSED = [{ perms: Perm.all, scheme: 'digest', id: 'owner:hash' }]

const createPart = (path: string, flags: CreateMode = 0) =>
  ({ op: Op.create, request: { path, data: null, acl: openAcl, flags } }) as const
const setPart = (path: string) => ({ op: Op.setData, request: { path, data: bytesOf('x'), version: -1 } }) as const

/** A database with the open sessions 1 and 2, whose requests have reserved xids. */
function stage(pageCount = 8) {
  const bench = new PreparerFixture({ recentBytesMax: pageCount * PAGE_BYTES })
  const { database } = bench
  for (const session of [1n, 2n]) bench.run(bench.createSession(session))
  bench.cxid = KEPT_XID_MIN
  /** Applies a write, and returns its xid. */
  const run = (prepared: PreparedTransaction) => {
    bench.run(prepared)
    return prepared.header.cxid
  }
  /** One answer; null if it has no body. */
  const ask = (since: number, { session = 1n, mayKnow = true } = {}) => {
    const out = new ByteWriter()
    database.outcomes.buildReply(session, since, () => mayKnow, out)
    if (out.position === 0) return null
    expect(out.position).toBeLessThan(OUTCOMES_BYTES_MAX)
    const input = new ByteReader(out.toBytes())
    const isComplete = input.readBoolean()
    const rest = input.readNumber()
    const list = []
    while (input.remaining() > 0) list.push({ xid: input.readInt(), code: input.readInt(), body: input.readBuffer() })
    return { isComplete, rest, list, xids: list.map(({ xid }) => xid) }
  }
  /** The body of the last transaction's outcome. */
  const lastBody = () => new ByteReader(ask(database.lastZxid - 1)?.list[0]?.body as Uint8Array)
  /** Fills pages with changes of a client that does not ask for outcomes. */
  const fill = (pages: number) => {
    const { cxid } = bench
    bench.cxid = 0
    bench.run(bench.create('/filler'))
    for (let count = 0; count < 8 * pages; count++) bench.run(bench.setData('/filler', 'x'.repeat(16_000)))
    bench.cxid = cxid
  }
  /** Fills pages with the outcomes of another session. */
  const crowd = (pages: number) => {
    bench.run(bench.createSession(9n))
    const path = `/${'x'.repeat(16_000)}`
    for (let count = 0; count < 8 * pages; count++) bench.run(bench.create(path, '', CreateMode.persistentSequential, 9n))
  }
  return { bench, database, run, ask, lastBody, fill, crowd }
}

test('each kind of write keeps the path and the Stat of its reply', () => {
  const { bench, run, lastBody } = stage()
  const creates = [
    ['/a', () => bench.create('/a')],
    ['/a/n-0000000000', () => bench.create('/a/n-', '', CreateMode.persistentSequential)],
    ['/container', () => bench.create('/container', '', CreateMode.container)],
    ['/ttl', () => bench.createTtl('/ttl', '', 1000)],
  ] as const
  for (const [path, create] of creates) {
    run(create())
    const body = lastBody()
    expect([body.readString(), readStat(body), body.remaining()]).toEqual([path, bench.stat(path), 0])
  }
  for (const change of [() => bench.setData('/a', 'new'), () => bench.setAcl('/a', openAcl)]) {
    run(change())
    expect(readStat(lastBody())).toEqual(bench.stat('/a'))
  }
  run(bench.delete('/ttl'))
  expect(lastBody().remaining()).toBe(0)
})

test('a refused write keeps its error code, except if the session had moved', () => {
  const { bench, database, run, ask } = stage()
  const since = database.lastZxid
  run(bench.create('/a'))
  for (const write of [() => bench.create('/a'), () => bench.setData('/a', '', 9), () => bench.delete('/none')]) run(write())
  const moved = transaction(database.lastZxid + 1, { type: Op.error, txn: { err: ErrorCode.SESSION_MOVED } }, { clientId: 1n })
  applyEntry(database, encode({ ...moved, header: { ...moved.header, cxid: ++bench.cxid } }))
  const codes = [ErrorCode.OK, ErrorCode.NODE_EXISTS, ErrorCode.BAD_VERSION, ErrorCode.NO_NODE]
  expect(ask(since)?.list.map(({ code }) => code)).toEqual(codes)
})

test.each([
  ['succeeds', '/m'],
  ['fails', '/none'],
])('a multi that %s keeps the body of its reply, also on another member and if it is applied in steps', (_, target) => {
  const own = stage()
  const other = stage()
  const sliced = stage()
  const multi = own.bench.multi(createPart('/m'), createPart('/m/n-', CreateMode.persistentSequential), setPart(target))
  own.database.multi.results = new ByteWriter()
  own.run(multi)
  const reply = new ByteWriter()
  own.database.writeResult(Op.multi, reply)
  applyEntry(other.database, multi.entry)
  sliced.database.tree.sliceNodes = 1
  runRemainingSteps(sliced.database.applyInSteps(multi.entry, new DataView(multi.entry.buffer), 0, multi.entry.length))
  const outcome = { xid: multi.header.cxid, code: ErrorCode.OK, body: reply.toBytes() }
  for (const { ask } of [own, other, sliced]) expect(ask(0)?.list).toEqual([outcome])
  expect([other.bench.exists('/m'), other.database.multi.results]).toEqual([target === '/m', null])
})

test('a session gets only its own outcomes after the given zxid, and only those of reserved xids', () => {
  const { bench, database, run, ask } = stage()
  const first = run(bench.create('/first'))
  const since = database.lastZxid
  const foreign = run(bench.create('/foreign', '', 0, 2n))
  const second = run(bench.create('/second'))
  bench.cxid = 0
  run(bench.create('/plain'))
  expect([ask(0)?.xids, ask(since)?.xids, ask(0, { session: 2n })?.xids]).toEqual([[first, second], [second], [foreign]])
})

test('there is no answer for a closed session, for a zxid that the server has not reached, or without a buffer', () => {
  const { bench, database, run, ask } = stage()
  run(bench.closeSession(2n))
  expect([ask(0, { session: 2n }), ask(database.lastZxid + 1), stage(0).ask(0)]).toEqual([null, null, null])
})

test('a result that is larger than a page is kept without its body', () => {
  const { bench, run, ask } = stage()
  run(bench.create('/a'))
  const xid = run(bench.multi(...Array.from({ length: 2_000 }, () => setPart('/a'))))
  expect(ask(0)).toMatchObject({ isComplete: true })
  expect(ask(bench.database.lastZxid - 1)?.list).toEqual([{ xid, code: ErrorCode.OK, body: null }])
})

test('an answer is incomplete only if outcomes after its zxid were evicted', () => {
  const { bench, database, run, ask, crowd } = stage(2)
  const before = database.lastZxid
  run(bench.create('/evicted'))
  const evicted = database.lastZxid
  crowd(3)
  const kept = run(bench.create('/kept'))
  expect([ask(before), ask(evicted)]).toMatchObject([
    { isComplete: false, xids: [kept] },
    { isComplete: true, xids: [kept] },
  ])
  bench.run(bench.createSession(3n))
  expect(ask(database.lastZxid, { session: 3n })).toMatchObject({ isComplete: true, xids: [] })
})

test('outcomes and their ACLs outlive any number of other changes', () => {
  const { bench, run, ask, fill } = stage()
  bench.identities = [{ scheme: 'digest', id: 'owner:hash' }]
  run(bench.create('/closed', '', 0, 1n, CLOSED))
  run(bench.create('/closed/secret'))
  const before = [ask(0), ask(0, { mayKnow: false })]
  fill(20)
  expect([ask(0), ask(0, { mayKnow: false })]).toEqual(before)
  const acls: unknown[] = []
  bench.database.outcomes.buildReply(1n, 0, (acl) => acls.push(acl) > 0, new ByteWriter())
  expect(acls).toMatchObject([CLOSED])
})

test.each([2, 16])('when %i pages overflow, an answer is complete exactly if it has all outcomes of its session', (pageCount) => {
  const { bench, database, run, ask } = stage(pageCount)
  run(bench.create('/a'))
  const writes = Array.from({ length: 100 }, () => {
    const since = database.lastZxid
    run(bench.create(`/${since}`, '', 0, 2n))
    return { since, xid: run(bench.multi(...Array.from({ length: 200 }, () => setPart('/a')))) }
  })
  expect(ask(0)?.isComplete).toBe(false)
  for (const [index, { since }] of writes.entries()) {
    const answers = [ask(since)]
    for (let rest = answers[0]?.rest ?? -1; rest >= 0; rest = answers.at(-1)?.rest ?? -1) answers.push(ask(rest))
    const xids = answers.flatMap((answer) => answer?.xids)
    expect(xids).toEqual(writes.slice(-xids.length).map(({ xid }) => xid))
    expect(answers[0]?.isComplete).toBe(xids.length === writes.length - index)
  }
})

test.each([1, 2, 3, 7, 20])('runs of %i writes of a session leave a gap up to its last dropped outcome', (length) => {
  const { bench, database, run, ask } = stage(2)
  const sessions = [1n, 2n, (1n << 32n) + 2n]
  bench.run(bench.createSession((1n << 32n) + 2n))
  const path = `/${'x'.repeat(16_000)}`
  const writes = Array.from({ length: 100 }, (_, index) => {
    const session = sessions[Math.floor(index / length) % sessions.length] as bigint
    const since = database.lastZxid
    return { session, since, xid: run(bench.create(path, '', CreateMode.persistentSequential, session)) }
  })
  const answers = writes.map(({ session, since }) => ask(since, { session }))
  expect(answers[0]?.isComplete).toBe(false)
  expect(answers.map((answer) => answer?.isComplete)).toEqual(writes.map(({ xid }, index) => answers[index]?.xids[0] === xid))
})

test("another session's dropped outcomes are no gap, but those from a session's local time are", () => {
  const { bench, database, run, ask, crowd } = stage(2)
  const since = database.lastZxid
  run(bench.create('/foreign', '', 0, 2n))
  run(bench.create('/local', '', 0, 3n))
  crowd(3)
  run(bench.createSession(3n))
  expect([1n, 2n, 3n].map((session) => ask(since, { session })?.isComplete)).toEqual([true, false, false])
  run(bench.closeSession(2n))
  expect(database.recent.droppedOutcomes.has(2n)).toBe(false)
})

test('outcomes in several pages come in several answers, each once and in order', () => {
  const { bench, run, ask } = stage()
  const xids = Array.from({ length: 3_000 }, (_, index) => run(bench.create(`/${index}`)))
  const answers = [ask(0)]
  for (let rest = answers[0]?.rest ?? -1; rest >= 0; rest = answers.at(-1)?.rest ?? -1) answers.push(ask(rest))
  expect(answers.length).toBeGreaterThan(2)
  expect(answers.flatMap((answer) => answer?.xids)).toEqual(xids)
})

test('one answer searches at most 16 pages', () => {
  const { bench, run, ask, crowd } = stage(64)
  crowd(20)
  const xid = run(bench.create('/mine'))
  const first = ask(0)
  expect([first?.xids, ask(first?.rest ?? 0)]).toMatchObject([[], { xids: [xid], rest: -2 }])
})

test.each(['were replayed over a fuzzy snapshot', 'precede a restore'])('writes that %s have no outcomes', (why) => {
  const { bench, database, run, ask } = stage()
  const before = database.lastZxid
  if (why.includes('fuzzy')) database.compareDigestsFrom(before + 2)
  run(bench.create('/doubtful'))
  if (why.includes('restore')) database.markRestored(database.lastZxid)
  const xid = run(bench.create('/exact'))
  expect([ask(before), ask(before + 1)]).toMatchObject([
    { isComplete: false, xids: [xid] },
    { isComplete: true, xids: [xid] },
  ])
})

test('a second createSession for a session from a snapshot does not hide that earlier outcomes are missing', () => {
  const { bench, database, run, ask } = stage()
  // This is how a snapshot adds a session.
  database.sessions.set(3n, 1000)
  const since = database.lastZxid
  run(bench.create('/a', '', 0, 3n))
  database.recent.forgetUpTo(database.lastZxid)
  run(bench.createSession(3n))
  expect(ask(since, { session: 3n })).toMatchObject({ isComplete: false, xids: [] })
})

test('outcomes from before a createSession count as missing, because the session may have been local', () => {
  const { bench, database, run, ask } = stage()
  database.recent.forgetUpTo(database.lastZxid)
  run(bench.createSession(3n))
  const isComplete = (since: number) => ask(since, { session: 3n })?.isComplete
  expect([isComplete(database.lastZxid), isComplete(0)]).toEqual([true, false])
})

test('a created path is withheld from a caller that the ACL of the parent did not admit', () => {
  const { bench, database, run, ask } = stage()
  bench.identities = [{ scheme: 'digest', id: 'owner:hash' }]
  const since = database.lastZxid
  run(bench.create('/closed', '', 0, 1n, CLOSED))
  run(bench.create('/closed/secret'))
  run(bench.multi(createPart('/open'), createPart('/closed/other')))
  run(bench.setAcl('/closed', openAcl))
  const shown = (mayKnow: boolean) => ask(since, { mayKnow })?.list.map(({ body }) => body !== null)
  expect([shown(true), shown(false)]).toEqual([
    [true, true, true, true],
    [true, false, false, true],
  ])
})

test('outcomes in the buffer do not change the events that a watch has missed', () => {
  const eventsWith = (cxid: number) => {
    const { bench, database, run } = stage()
    const since = database.lastZxid
    bench.cxid = cxid
    for (const write of [() => bench.create('/a'), () => bench.create('/a'), () => bench.setData('/a', 'value')]) run(write())
    const out = new ByteWriter()
    const watches = { sessionId: 1n, since, persistent: ['/a'], recursive: ['/'], mayRead: () => true }
    expect(new MissedEventsWriter(database, watches, out).write(100)).toBe(true)
    return out.toBytes()
  }
  expect(eventsWith(KEPT_XID_MIN)).toEqual(eventsWith(0))
  expect(new TextDecoder().decode(eventsWith(KEPT_XID_MIN))).toContain('value')
})

test('outcomes do not shorten the history that a disconnected watcher can catch up on', () => {
  const reachWith = (cxid: number) => {
    const { bench, database, run } = stage()
    run(bench.create('/a'))
    const since = database.lastZxid
    bench.cxid = cxid
    while (database.hasChangesAfter(since, 1n)) run(bench.setData('/a', 'value'))
    return database.lastZxid - since
  }
  expect(reachWith(KEPT_XID_MIN)).toBe(reachWith(0))
})

test('a standalone server keeps outcomes while no session has a persistent watch', () => {
  const { bench, database, run, ask } = stage()
  database.recent.keepOnlyFor([])
  const since = database.lastZxid
  const xid = run(bench.create('/a'))
  expect([ask(since), database.hasChangesAfter(since, 1n)]).toMatchObject([{ isComplete: true, xids: [xid] }, false])
})
