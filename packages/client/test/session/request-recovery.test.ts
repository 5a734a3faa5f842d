import {
  ByteWriter,
  CONFIRMED_SYNC_PATH,
  decodeResumePoint,
  ErrorCode,
  isKeptXid,
  LINEARIZABLE_SYNC_PATH,
  Op,
  OUTCOMES_BYTES_MAX,
  OUTCOMES_END_ALLOWING_PROBES,
} from '@tskeeper/protocol'
import { SeededRandom } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { type ClientOptions, retries } from '../../src/portable.ts'
import { nodeBody, type ReceivedRequest, writeStatOf } from '../fake-server.ts'
import { type Outcome, outcomeOf, VirtualWorld } from '../virtual-world.ts'

const UNKNOWN = { code: 'CONNECTION_LOSS', mayHaveBeenApplied: true }
const NOT_APPLIED = { code: 'CONNECTION_LOSS', mayHaveBeenApplied: false }

type Body = (out: ByteWriter) => void
/** A request, the error code of its lost reply, and the body of that reply. */
type Kept = readonly [request: ReceivedRequest, code: number, body: Body | null]

const END = BigInt(OUTCOMES_END_ALLOWING_PROBES)
const NO_OUTCOMES = outcomes([], true)

const FENCE_RESULT: Body = (out) => {
  for (const type of [Op.check, -1]) {
    out.writeInt(type)
    out.writeBoolean(type === -1)
    out.writeInt(type === -1 ? -1 : 0)
  }
}

function outcomes(list: readonly Kept[], isComplete: boolean, restAfter = END): Body {
  return (out) => {
    out.writeBoolean(isComplete)
    out.writeLong(restAfter)
    for (const [{ xid }, code, body] of list) {
      out.writeInt(xid)
      out.writeInt(code)
      out.writeBuffer(body === null ? null : bytesOf(body))
    }
  }
}

function version(version: number): Body {
  return (out) => writeStatOf(out, { version })
}

function bytesOf(body: Body): Uint8Array {
  const out = new ByteWriter()
  body(out)
  return out.toBytes()
}

/** `first` says how the server answers the query on the first connection. */
async function stage(options: ClientOptions = {}, first: 'with a body' | 'without a body' | 'not yet' = 'with a body') {
  const world = new VirtualWorld()
  const server = world.server('a:2181')
  server.answersSetWatches = false
  const zk = world.client('a:2181', options)
  await Promise.all([zk.connect(), world.run(10)])

  /** The requests that the present connection has received. */
  const received = async () => {
    await world.settle()
    return server.last.received
  }
  const newest = async (op: number) => {
    const request = (await received()).at(-1) as ReceivedRequest
    expect(request?.op).toBe(op)
    return request
  }
  const reply = async (op: number, body?: Body, code = 0, zxid = 5n) => {
    server.last.reply(await newest(op), zxid, body, code)
    await world.settle()
  }
  const cut = async () => {
    await world.settle()
    server.last.breakOff()
    await world.settle()
  }
  const untilConnected = async () => {
    for (let step = 0; step < 500 && zk.state !== 'connected'; step++) await world.run(20)
    expect(zk.state).toBe('connected')
  }
  const reconnect = async () => {
    await cut()
    await untilConnected()
  }
  const passFence = () => reply(Op.multi, FENCE_RESULT)
  /** Answers the query for outcomes, and returns the zxid in that query. */
  const answer = async (list: readonly Kept[], { isComplete = true, restAfter = END } = {}) => {
    const since = decodeResumePoint((await newest(Op.setWatches)).body.readLong())
    await reply(Op.setWatches, outcomes(list, isComplete, restAfter))
    return since
  }
  /** Sends a `set` for each path, and returns the calls with the requests that the server has received. */
  const setAll = async (...paths: string[]) => {
    const calls = paths.map((path) => outcomeOf(zk.set(path, 'x')))
    return { calls, sent: (await received()).slice(-paths.length) as [ReceivedRequest, ReceivedRequest, ReceivedRequest] }
  }
  /** The paths of the reads and writes on the present connection. It consumes the bodies of the requests. */
  const paths = async () =>
    (await received()).filter(({ op }) => op === Op.setData || op === Op.getData).map(({ body }) => body.readString())
  if (options.retryWrites !== false && first !== 'not yet') {
    outcomeOf(zk.get('/first'))
    await reply(Op.setWatches, first === 'with a body' ? NO_OUTCOMES : undefined, 0, 1n)
    await reply(Op.getData, nodeBody(''), 0, 1n)
  }
  return { world, server, zk, received, reply, cut, untilConnected, reconnect, passFence, answer, setAll, paths }
}

function results(calls: readonly Outcome<unknown>[]) {
  return calls.map(({ isSettled, value, error }) => (isSettled ? (error ?? value) : 'pending'))
}

test('only a client with retryWrites uses the kept xids, and without it a lost write rejects at once', async () => {
  const plain = await stage({ retryWrites: false })
  const retrying = await stage()
  const old = await plain.setAll('/a')
  const kept = await retrying.setAll('/a')
  expect([isKeptXid(old.sent[0].xid), isKeptXid(kept.sent[0].xid)]).toEqual([false, true])
  await plain.cut()
  await retrying.cut()
  expect(results([...old.calls, ...kept.calls])).toMatchObject([UNKNOWN, 'pending'])
})

test('applied writes get their results, and the others are sent again before newer calls', async () => {
  const { zk, received, reconnect, passFence, answer, setAll, paths } = await stage()
  const { calls, sent } = await setAll('/a', '/b', '/c', '/d')
  await reconnect()
  outcomeOf(zk.set('/newer', ''))
  expect((await received()).map(({ op }) => op)).toEqual([Op.multi])
  await passFence()
  await answer([
    [sent[0], 0, version(7)],
    [sent[1], ErrorCode.BAD_VERSION, () => undefined],
  ])
  const refused = { code: 'BAD_VERSION', path: '/b', mayHaveBeenApplied: false }
  expect(results(calls)).toMatchObject([{ version: 7 }, refused, 'pending', 'pending'])
  expect(await paths()).toEqual(['/c', '/d', '/newer'])
})

test('a write that is sent again has its original data, even if the caller has modified the buffer', async () => {
  const { zk, received, reconnect, passFence, answer, reply } = await stage()
  const data = Uint8Array.of(1, 2, 3)
  const call = outcomeOf(zk.set('/a', data))
  for (let round = 0; round < 2; round++) {
    data.fill(9)
    await reconnect()
    await passFence()
    await answer([])
    const { body } = (await received()).at(-1) as ReceivedRequest
    expect([body.readString(), body.readBuffer()]).toEqual(['/a', Uint8Array.of(1, 2, 3)])
  }
  await reply(Op.setData, version(1))
  expect(call.value).toMatchObject({ version: 1 })
})

test('reads are sent again without a fence', async () => {
  const { zk, received, reconnect, answer, reply } = await stage()
  const read = outcomeOf(zk.get('/a'))
  await reconnect()
  await answer([])
  expect((await received()).map(({ op }) => op)).toEqual([Op.setWatches, Op.getData])
  await reply(Op.getData, nodeBody('value'))
  expect(read.value?.text()).toBe('value')
})

test('a linearizable read gets a new fence on the new connection', async () => {
  const { world, server, zk, received, reconnect, answer, reply } = await stage()
  const read = outcomeOf(zk.get('/a', { linearizable: true }))
  const confirmed: Body = (out) => out.writeString(CONFIRMED_SYNC_PATH)
  await reply(Op.sync, confirmed)
  await reconnect()
  await answer([])
  await reply(Op.sync, confirmed)
  const [, fence, get] = (await received()).slice(1) as [ReceivedRequest, ReceivedRequest, ReceivedRequest]
  expect([fence.body.readString(), get.op, read.isSettled]).toEqual([LINEARIZABLE_SYNC_PATH, Op.getData, false])
  server.last.reply(fence, 5n, confirmed)
  server.last.reply(get, 5n, nodeBody('fresh'))
  await world.settle()
  expect(read.value?.text()).toBe('fresh')
})

test('the query starts at the last answered write, and continues where an answer ends', async () => {
  const { server, reconnect, passFence, answer, setAll, paths } = await stage()
  const { calls, sent } = await setAll('/a', '/b', '/c', '/d')
  server.last.reply(sent[0], 3n, version(1))
  await reconnect()
  await passFence()
  expect(await answer([[sent[1], 0, version(2)]], { restAfter: 4n })).toBe(3n)
  expect(await answer([[sent[2], 0, version(3)]])).toBe(4n)
  expect(results(calls)).toMatchObject([{ version: 1 }, { version: 2 }, { version: 3 }, 'pending'])
  expect(await paths()).toEqual(['/d'])
})

test('if a server lacks the first outcome, the client asks on another connection', async () => {
  const { zk, untilConnected, reconnect, passFence, answer, setAll } = await stage()
  for (let round = 0; round < 2; round++) {
    const { calls, sent } = await setAll('/a')
    await reconnect()
    await passFence()
    await answer([], { isComplete: false })
    expect(results(calls)).toEqual(['pending'])
    await untilConnected()
    await passFence()
    await answer([[sent[0], 0, version(1)]], { isComplete: round === 0 })
    expect([results(calls), zk.state]).toMatchObject([[{ version: 1 }], 'connected'])
  }
})

/**
 * A member that has the outcome and breaks this many connections before it answers, one that lacks it or reports none, or one that is away.
 */
type Member = number | 'gap' | 'apache' | 'refuse' | 'silent'

/** Loses the reply to a write, and lets the members behave as given until the call settles. */
async function loseReply(members: readonly Member[], seed: number, isFirstApache = false) {
  const world = new VirtualWorld(seed)
  const names = members.map((_, index) => `m${index}:2181`)
  const refusal = Object.assign(new Error('connection refused'), { code: 'ECONNREFUSED' })
  const servers = names.map((name) => Object.assign(world.server(name), { answersSetWatches: false, refusal }))
  const zk = world.client(names.join())
  const call = outcomeOf(zk.set('/a', ''))
  await world.run(10)
  const first = world.server(zk.server as string).last
  first.reply(first.request(Op.setWatches), 1n, isFirstApache ? undefined : NO_OUTCOMES)
  await world.settle()
  const kept: Kept = [first.request(Op.setData), 0, version(1)]
  for (const [index, server] of servers.entries())
    if (members[index] === 'refuse' || members[index] === 'silent') server.mode = members[index]
  first.breakOff()
  const lostMs = world.nowMs
  const left = [...members]
  while (!call.isSettled) {
    await world.run(20)
    const index = names.indexOf(zk.server ?? '')
    const member = left[index]
    const connection = servers[index]?.last
    if (connection === undefined) continue
    connection.reply(connection.request(Op.multi), 5n, FENCE_RESULT)
    await world.settle()
    if (typeof member === 'number' && member > 0) {
      left[index] = member - 1
      connection.breakOff()
    } else if (member === 'apache') connection.reply(connection.request(Op.setWatches), 5n)
    else connection.reply(connection.request(Op.setWatches), 5n, member === 'gap' ? outcomes([], false) : outcomes([kept], true))
    await world.settle()
  }
  return { result: call.error ?? call.value, waitedMs: world.nowMs - lostMs, state: zk.state }
}

test('the client gets an outcome that any member has, whichever others lack it, are down or break connections', async () => {
  for (let seed = 1; seed <= 60; seed++) {
    const random = new SeededRandom(seed)
    const others = Array.from({ length: random.pick([1, 2, 4]) }, () =>
      random.pick<Member>(['gap', 'gap', 'apache', 'refuse', 1, 2]),
    )
    const members = [random.below(3), ...others]
    expect(await loseReply(members, seed), members.join()).toMatchObject({ result: { version: 1 } })
  }
})

test.each<[Member[], number]>([
  [['gap', 'gap', 'gap'], 200],
  [['gap', 'gap', 'refuse'], 4_000],
  [['apache', 'apache', 'refuse'], 500],
  [['apache', 'apache', 'silent'], 2_500],
  [['gap', 'gap', 'silent'], 6_000],
  [['gap', 'gap', Number.POSITIVE_INFINITY], 4_000],
])('with the members %j, the client gives up within %i ms of its 9 s session, and stays connected', async (members, limitMs) => {
  for (let seed = 1; seed <= 4; seed++) {
    const { result, waitedMs, state } = await loseReply(members, seed)
    expect([result, state]).toMatchObject([UNKNOWN, 'connected'])
    expect(waitedMs).toBeLessThan(limitMs)
  }
})

test('the client does not search if neither the old nor the new server reports outcomes', async () => {
  const { result, waitedMs } = await loseReply(['apache', 'apache', 'refuse'], 1, true)
  expect(result).toMatchObject(UNKNOWN)
  expect(waitedMs).toBeLessThan(200)
})

test('a gap before the outcome of the first write does not end the connection', async () => {
  const { reconnect, passFence, answer, setAll, paths } = await stage()
  const { calls, sent } = await setAll('/a', '/b')
  await reconnect()
  await passFence()
  await answer([[sent[0], 0, version(1)]], { isComplete: false })
  expect([results(calls), await paths()]).toMatchObject([[{ version: 1 }, 'pending'], ['/b']])
})

test('if the only server has a gap twice, writes before the first outcome are unknown and those after it are sent again', async () => {
  const { cut, untilConnected, passFence, answer, setAll, paths } = await stage()
  const { calls, sent } = await setAll('/a', '/b', '/c')
  await cut()
  for (let attempt = 0; attempt < 2; attempt++) {
    await untilConnected()
    await passFence()
    await answer([[sent[1], 0, version(2)]], { isComplete: false })
  }
  expect(results(calls)).toMatchObject([UNKNOWN, { version: 2 }, 'pending'])
  expect(await paths()).toEqual(['/c'])
})

test('a gap in one answer still counts if the next answer is complete', async () => {
  const { cut, untilConnected, passFence, answer, setAll, paths } = await stage()
  const { calls } = await setAll('/a')
  await cut()
  for (let attempt = 0; attempt < 2; attempt++) {
    await untilConnected()
    await passFence()
    await answer([], { isComplete: false, restAfter: 4n })
  }
  await answer([])
  expect([results(calls), await paths()]).toMatchObject([[UNKNOWN], []])
})

test('a write that a later write has overtaken is not sent again, and an outcome without a body is unknown', async () => {
  const { reconnect, passFence, answer, setAll, paths } = await stage()
  const { calls, sent } = await setAll('/a', '/b', '/c')
  await reconnect()
  await passFence()
  await answer([[sent[1], 0, null]])
  expect(results(calls)).toMatchObject([NOT_APPLIED, UNKNOWN, 'pending'])
  expect(await paths()).toEqual(['/c'])
})

test.each([
  ['answers the question without a body', true],
  ['refuses the fence', false],
])('if the server %s, writes are unknown and reads are sent again', async (_, isFencePassed) => {
  const { zk, reconnect, passFence, reply, setAll, paths } = await stage({}, 'without a body')
  const { calls } = await setAll('/a')
  outcomeOf(zk.get('/read'))
  await reconnect()
  if (isFencePassed) await passFence()
  else await reply(Op.multi, undefined, ErrorCode.NOT_READ_ONLY)
  await reply(Op.setWatches)
  expect([results(calls), await paths()]).toMatchObject([[UNKNOWN], ['/read']])
})

test.each(['breaks', 'reports a moved session'])('the client starts over if the new connection %s', async (how) => {
  const { untilConnected, reconnect, passFence, answer, reply, setAll } = await stage()
  const { calls, sent } = await setAll('/a')
  await reconnect()
  if (how === 'breaks') {
    await passFence()
    await reconnect()
  } else {
    await reply(Op.multi, undefined, ErrorCode.SESSION_MOVED)
    await untilConnected()
  }
  await passFence()
  // The reply to the first fence had a later zxid, which must not become the start of the query.
  expect(await answer([[sent[0], 0, version(1)]])).toBe(1n)
  expect(results(calls)).toMatchObject([{ version: 1 }])
})

test('a deadline or a signal ends the wait, and such a write is not sent again', async () => {
  const { world, server, zk, cut, untilConnected, passFence, answer, paths } = await stage()
  const controller = new AbortController()
  const limits = [{ deadlineMs: 500 }, { signal: controller.signal }, {}]
  const calls = limits.map((options, index) => outcomeOf(zk.set(`/${index}`, '', options)))
  server.mode = 'refuse'
  await cut()
  controller.abort()
  await world.run(600)
  const ended = ['TIMEOUT', 'ABORTED'].map((code) => ({ code, mayHaveBeenApplied: true }))
  expect(results(calls)).toMatchObject([...ended, 'pending'])
  server.mode = 'accept'
  await untilConnected()
  await passFence()
  await answer([])
  expect(await paths()).toEqual(['/2'])
})

test('without a server, calls reject after one session timeout', async () => {
  const { world, server, zk, cut, setAll } = await stage()
  const { calls } = await setAll('/a')
  server.mode = 'refuse'
  await cut()
  calls.push(outcomeOf(zk.set('/unsent', '')))
  await world.run(8_900)
  expect(results(calls)).toEqual(['pending', 'pending'])
  await world.run(3_000)
  expect(results(calls)).toMatchObject([UNKNOWN, NOT_APPLIED])
})

test('connections that break before the answer count as failed attempts, with pauses and a limit', async () => {
  const { world, server, zk, cut, setAll } = await stage()
  const { calls } = await setAll('/a')
  await cut()
  calls.push(outcomeOf(zk.set('/unsent', '')))
  const breakConnectionsFor = async (durationMs: number) => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 50) {
      await world.run(50)
      if (zk.state === 'connected') await cut()
    }
  }
  await breakConnectionsFor(8_500)
  expect(results(calls)).toEqual(['pending', 'pending'])
  expect(server.attempts.length).toBeLessThan(45)
  await breakConnectionsFor(3_000)
  expect(results(calls)).toMatchObject([UNKNOWN, NOT_APPLIED])
})

test('a request that was lost twice is sent alone, and the others follow after its reply', async () => {
  const { server, zk, received, reconnect, passFence, answer, setAll } = await stage()
  const read = outcomeOf(zk.get('/read'))
  await setAll('/a', '/b')
  for (let loss = 0; loss < 2; loss++) {
    await reconnect()
    await passFence()
    await answer([])
  }
  const repeated = async () => (await received()).slice(2).map(({ op }) => op)
  expect(await repeated()).toEqual([Op.getData, Op.setWatches])
  server.last.reply((await received())[2] as ReceivedRequest, 5n, nodeBody('value'))
  await answer([])
  expect([read.value?.text(), await repeated()]).toEqual(['value', [Op.getData, Op.setWatches, Op.setData, Op.setData]])
})

test('the message of a deadline has whole milliseconds', async () => {
  const { world, zk } = await stage()
  const call = outcomeOf(zk.set('/a', '', { deadlineMs: 899.9987 }))
  await world.run(1_000)
  expect(call.error).toMatchObject({ message: expect.stringContaining('no answer within 900 ms') })
})

test('close without a connection rejects lost writes as unknown', async () => {
  const { world, zk, cut, server, setAll } = await stage()
  const { calls } = await setAll('/a')
  server.mode = 'refuse'
  server.refusal = Object.assign(new Error('connection refused'), { code: 'ECONNREFUSED' })
  await cut()
  await Promise.all([zk.close(), world.run(100)])
  expect([results(calls), world.timerCount]).toMatchObject([[UNKNOWN], 0])
})

test('close on the new connection waits for the lost writes', async () => {
  const { zk, received, reconnect, passFence, answer, setAll } = await stage()
  const { calls, sent } = await setAll('/a')
  await reconnect()
  const closing = outcomeOf(zk.close())
  await passFence()
  await answer([[sent[0], 0, version(1)]])
  expect((await received()).map(({ op }) => op)).toEqual([Op.multi, Op.setWatches, Op.closeSession])
  expect([results(calls), closing.isSettled]).toMatchObject([[{ version: 1 }], true])
})

test.each([false, true])(
  'a write of an expired session is unknown and not sent again (renewSession %s)',
  async (renewSession) => {
    const { world, server, zk, cut, paths, setAll } = await stage({ renewSession })
    const { calls } = await setAll('/a')
    server.isForgetful = true
    await cut()
    await world.run(5_000)
    expect([results(calls), await paths(), zk.state]).toMatchObject([[UNKNOWN], [], renewSession ? 'connected' : 'expired'])
  },
)

test('a client that has taken over a session asks only for the outcomes after its first answer', async () => {
  const session = { id: 0x99n, password: new Uint8Array(16).fill(7) }
  const { zk, reconnect, reply, passFence, answer, paths } = await stage({ session }, 'not yet')
  outcomeOf(zk.set('/a', ''))
  await reply(Op.setWatches, NO_OUTCOMES, 0, 4n)
  await reconnect()
  await passFence()
  expect([await answer([]), await paths()]).toEqual([4n, ['/a']])
})

test('each connection asks once, and the first not before there is a call to send', async () => {
  const { zk, received, reconnect, answer, reply } = await stage({}, 'not yet')
  const ops = async () => (await received()).map(({ op }) => op)
  for (const since of [0n, 5n]) {
    expect(await ops()).toEqual(since === 0n ? [] : [Op.setWatches])
    outcomeOf(zk.set('/a', ''))
    expect(await answer([])).toBe(since)
    await reply(Op.setData, version(1))
    outcomeOf(zk.set('/b', ''))
    await reply(Op.setData, version(2))
    expect(await ops()).toEqual([Op.setWatches, Op.setData, Op.setData])
    await reconnect()
  }
})

test('if the old server had answered without a body, a lost write settles only by its outcome', async () => {
  const { reconnect, passFence, answer, setAll, paths } = await stage({}, 'without a body')
  const { calls, sent } = await setAll('/a', '/b', '/c')
  await reconnect()
  await passFence()
  await answer([[sent[1], 0, version(2)]])
  expect([results(calls), await paths()]).toMatchObject([[UNKNOWN, { version: 2 }, UNKNOWN], []])
  // The new server has answered with a body.
  await setAll('/d')
  await reconnect()
  await passFence()
  await answer([])
  expect(await paths()).toEqual(['/d'])
})

test('if the server refuses the query for lack of authentication, the first call gets that error', async () => {
  const { zk, reply } = await stage({}, 'not yet')
  const call = outcomeOf(zk.set('/a', ''))
  await reply(Op.setWatches, undefined, ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH)
  expect([call.error, zk.state]).toMatchObject([{ code: 'SESSION_CLOSED_REQUIRE_SASL_AUTH', path: '/a' }, 'auth-failed'])
})

test('a write that ends every connection is sent again five times, and the client then works on', async () => {
  const { server, reconnect, passFence, answer, reply, setAll } = await stage()
  const { calls } = await setAll('/fatal')
  for (let loss = 1; loss <= 6; loss++) {
    expect(results(calls)).toEqual(['pending'])
    await reconnect()
    await passFence()
    await answer([])
  }
  expect(results(calls)).toMatchObject([NOT_APPLIED])
  expect(server.attempts.flatMap((connection) => connection.requests(Op.setData))).toHaveLength(6)
  const next = await setAll('/next')
  await reply(Op.setData, version(1))
  expect(results(next.calls)).toMatchObject([{ version: 1 }])
})

test('a reconfig is not sent again', async () => {
  const { zk, cut } = await stage()
  const call = outcomeOf(zk.reconfig({ leaving: [3] }))
  await cut()
  expect(call.error).toMatchObject(UNKNOWN)
})

test('retryWrites refuses a maxReplyBytes that is too small for the outcomes', () => {
  const client = (maxReplyBytes: number) => new VirtualWorld().client('a:2181', { retryWrites: true, maxReplyBytes })
  expect(() => client(OUTCOMES_BYTES_MAX - 1)).toThrow('options.maxReplyBytes is 262143, but retryWrites needs at least 262144')
  expect(client(OUTCOMES_BYTES_MAX).state).toBe('connecting')
})

test('a maxReplyBytes that is too small for the outcomes turns the default off', async () => {
  const { cut, setAll } = await stage({ maxReplyBytes: OUTCOMES_BYTES_MAX - 1 }, 'not yet')
  const { calls } = await setAll('/a')
  await cut()
  expect(results(calls)).toMatchObject([UNKNOWN])
})

test('a read whose reply exceeds maxReplyBytes is not sent again, but the calls behind it are', async () => {
  const { world, zk, reply, untilConnected, answer, paths, server, received } = await stage({ maxReplyBytes: OUTCOMES_BYTES_MAX })
  const calls = [outcomeOf(zk.get('/large')), outcomeOf(zk.get('/small'))]
  server.last.reply((await received()).at(-2) as ReceivedRequest, 5n, nodeBody('x'.repeat(OUTCOMES_BYTES_MAX)))
  await world.settle()
  expect(results(calls)).toMatchObject([
    { ...NOT_APPLIED, code: 'REPLY_TOO_LARGE', isRetryable: false, message: expect.stringContaining('maxReplyBytes is 262144') },
    'pending',
  ])
  await untilConnected()
  await answer([])
  expect(await paths()).toEqual(['/small'])
  await reply(Op.getData, nodeBody('value'))
  expect(calls[1]?.value?.text()).toBe('value')
})

test.each([
  ['was not applied', true, ['/a', '/a']],
  ['has an unknown outcome', false, []],
])('if a later write of its node %s, a read is sent again: %s', async (_, hasOutcomes, expected) => {
  const { zk, reconnect, passFence, reply, setAll, paths } = await stage({}, hasOutcomes ? 'with a body' : 'without a body')
  const read = outcomeOf(zk.get('/a'))
  await setAll('/a')
  await reconnect()
  await passFence()
  await reply(Op.setWatches, hasOutcomes ? NO_OUTCOMES : undefined)
  expect([await paths(), results([read])]).toMatchObject([expected, [hasOutcomes ? 'pending' : NOT_APPLIED]])
})

test('a read is not sent again after a later reconfig, or after a later write whose caller gave up', async () => {
  const { world, zk, received, reconnect, passFence, answer, paths } = await stage()
  const reads = [outcomeOf(zk.getConfig())]
  outcomeOf(zk.reconfig({ leaving: [3] }))
  reads.push(outcomeOf(zk.get('/a')))
  outcomeOf(zk.set('/a', '', { deadlineMs: 1 }))
  await world.run(5)
  const write = (await received()).at(-1) as ReceivedRequest
  await reconnect()
  await passFence()
  await answer([[write, 0, version(1)]])
  expect([results(reads), await paths()]).toMatchObject([[NOT_APPLIED, NOT_APPLIED], []])
})

test('addAuth overtakes neither the first call of a connection nor a call that is sent again', async () => {
  const { zk, received, reconnect, passFence, answer } = await stage({}, 'not yet')
  const ops = async () => (await received()).map(({ op }) => op)
  outcomeOf(zk.set('/a', ''))
  outcomeOf(zk.addAuth('digest', 'a:a'))
  outcomeOf(zk.get('/b'))
  outcomeOf(zk.addAuth('digest', 'b:b'))
  await answer([])
  expect(await ops()).toEqual([Op.setWatches, Op.setData, Op.auth, Op.getData, Op.auth])
  await reconnect()
  await passFence()
  await answer([])
  expect(await ops()).toEqual([Op.multi, Op.setWatches, Op.setData, Op.auth, Op.getData, Op.auth])
})

test('no retry policy carries an unapplied call into the next session', async () => {
  const { world, server, zk, paths } = await stage({ renewSession: true, retry: retries.forever })
  const calls = [outcomeOf(zk.get('/read')), outcomeOf(zk.set('/unsent', ''))]
  server.isForgetful = true
  server.last.breakOff()
  await world.run(5_000)
  const expired = { code: 'SESSION_EXPIRED', mayHaveBeenApplied: false }
  expect([results(calls), await paths(), zk.state]).toMatchObject([[expired, expired], [], 'connected'])
})
