import type { JobQueries } from '@tskeeper/protocol/queues'
import { ErrorCode, Op, Perm } from '@tskeeper/protocol/server'
import { expect, onTestFinished, test, vi } from 'vitest'
import { seededDraws } from '../../../../tests/support/test-seed.ts'
import { ServedQueue } from '../../src/queues/served-queue.ts'
import { DEFAULT_SCHEDULER_LIMITS } from '../../src/runtime/scheduler.ts'
import { fakeMemoryMeter, MIB } from '../fake-memory.ts'
import { existsRequest, readRequest, VirtualServer } from '../requests/virtual-server.ts'
import {
  answerOf,
  CLAIMS,
  claimOf,
  countIndexes,
  create,
  createdBy,
  ENTRIES,
  fillQueue,
  LONG_SESSIONS,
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
const MINUTE_MS = 60_000

function listed(client: QueueClient, state: 'all' | 'running'): string[] {
  const page = client.read({ kind: 'page', state, nowMs: 0, isRankTime: false, after: null, count: 10_000, zxid: null })
  return (page as JobQueries['page']['answer']).names.toSorted()
}

function skipMinutes(server: VirtualServer, count: number): void {
  for (let minute = 0; minute < count; minute++) server.advance(MINUTE_MS)
}

test("ordinary requests build no index, even at a queue's paths", async () => {
  const indexCount = countIndexes()
  const client = fillQueue(await VirtualServer.start({}), namesUpTo(3))
  const version = { op: Op.check, request: { path: ENTRIES, version: -1 } } as const
  expect(client.write(create(`${CLAIMS}/${nameOf(0)}`), put(nameOf(3, 'key')), version)).toHaveLength(2)
  for (const op of [Op.exists, Op.getData, Op.getChildren]) expect(client.call(readRequest(1, op, ENTRIES, true)).err).toBe(0)
  expect([indexCount(), client.read(SIZE), indexCount()]).toEqual([0, 4, 1])
})

test('a missing queue reads as empty, and gets neither an index nor a line', async () => {
  const indexCount = countIndexes()
  const client = fillQueue(await VirtualServer.start({}))
  const path = '/new/entries'
  expect([client.read(SIZE, path), client.read(lookOf(), path), client.write(marker(path))]).toMatchObject([
    0,
    { jobs: [] },
    ErrorCode.NO_NODE,
  ])
  expect([client.read(lookOf({ waits: true }), path), indexCount()]).toMatchObject([{ isMissing: true }, 0])
  client.write(create('/new'), create(path), create(`${path}/${nameOf(0)}`))
  expect([client.eventCount, client.read(SIZE, path)]).toEqual([0, 1])
})

test('a worker keeps its place while the emptied directory is gone, and nobody else gets one', async () => {
  const server = await VirtualServer.start({})
  const worker = fillQueue(server)
  const stranger = new QueueClient(server)
  worker.look({ waits: true })
  worker.write(remove(ENTRIES))
  expect([stranger.read(lookOf({ waits: true })), server.metric('watch_count')]).toMatchObject([{ isMissing: true }, 1])
  worker.write(create(ENTRIES), put(nameOf(0)))
  expect([worker.eventCount, stranger.eventCount]).toEqual([1, 0])
})

test.each([ENTRIES, CLAIMS])('a client that may not list %s learns nothing of it, and causes no index', async (hidden) => {
  const indexCount = countIndexes()
  const client = fillQueue(await VirtualServer.start({}), [nameOf(0, 'key')])
  client.allow(hidden, Perm.all & ~Perm.read)
  const clock = { nowMs: 0, isRankTime: false }
  const refusals = (): unknown[] => [
    client.read(lookOf({ waits: true })),
    client.read({ kind: 'count', ...clock }),
    client.read({ kind: 'page', ...clock, state: 'running', after: null, count: 1, zxid: null }),
    client.claim(),
    ...(hidden === CLAIMS ? [] : [client.read(SIZE), client.read({ kind: 'find', by: 'key', texts: ['key=key='] })]),
    ...(hidden === CLAIMS ? [] : [client.write(put(nameOf(1, 'key')), marker())]),
  ]
  expect([new Set(refusals()), indexCount()]).toEqual([new Set([ErrorCode.NO_AUTH]), 0])
  // An index that exists changes nothing.
  client.allow(hidden, Perm.all)
  expect([client.read(SIZE), client.children(CLAIMS)]).toEqual([1, []])
  client.allow(hidden, Perm.all & ~Perm.read)
  expect(new Set(refusals())).toEqual(new Set([ErrorCode.NO_AUTH]))
})

test('until the index is whole, reads, claims and keyed puts are told to come again, and other requests go on', async () => {
  const server = await VirtualServer.startSliced()
  const client = fillQueue(server, [...namesUpTo(3_000), nameOf(3_000, 'key')])
  const keyedPut = [put(nameOf(3_001, 'key')), marker()]
  const reader = client
  const writers = [new QueueClient(server), new QueueClient(server)]
  reader.connection.send(queueRead(SIZE), queueRead(lookOf()), existsRequest(1, '/q'))
  for (const [index, parts] of [claimOf(), keyedPut].entries()) writers[index]?.connection.send(multiRequest(parts))
  server.settle()
  const replies = reader.takeReplies()
  expect([...replies.slice(0, 2).map(answerOf), replies[2]?.err]).toEqual(['building', 'building', ErrorCode.OK])
  expect(writers.flatMap((writer) => writer.takeReplies().map(createdBy))).toEqual([
    ErrorCode.BAD_ARGUMENTS,
    ErrorCode.BAD_ARGUMENTS,
  ])
  expect([client.write(...keyedPut), client.read(SIZE), client.claim()]).toEqual([[], 3_001, [nameOf(0)]])
})

test.each(['jobs come and go', 'the directories are replaced'])(
  'an index that is built in slices is right if %s meanwhile',
  async (event) => {
    const limits = { ...DEFAULT_SCHEDULER_LIMITS, sliceNodes: 32, stepsPerTurn: 4 }
    const server = await VirtualServer.start({}, 0, undefined, undefined, limits)
    const draw = seededDraws()
    const names = namesUpTo(600)
    const isReplaced = event === 'the directories are replaced'
    const client = fillQueue(server, names)
    const claimed = names.slice(0, 20).map((name) => `${CLAIMS}/${name}`)
    client.write(...claimed.map((path) => create(path)))
    // The replacement begins when the build is in the middle of the entries.
    const removals = [...claimed, ...names.map((name) => `${ENTRIES}/${name}`), ENTRIES, CLAIMS].map(remove)
    const replacement = [...removals, create(CLAIMS), create(ENTRIES), put(nameOf(900))].map((part) => multiRequest([part]))
    const reader = new QueueClient(server)
    const answers = [] as unknown[]
    for (let turn = 0; typeof answers.at(-1) !== 'number'; turn++) {
      reader.connection.send(queueRead(SIZE))
      const path = `${draw() < 0.5 ? ENTRIES : CLAIMS}/${nameOf(Math.floor(draw() * 700))}`
      if (!isReplaced) client.connection.send(multiRequest([draw() < 0.5 ? create(path) : remove(path)]))
      else if (turn === 12) client.connection.send(...replacement)
      server.turn()
      answers.push(...reader.takeReplies().map(answerOf))
    }
    server.settle()
    reader.takeReplies()
    const entries = reader.children(ENTRIES)
    const claims = reader.children(CLAIMS)
    expect([answers.length > 12, entries.length === 1]).toEqual([true, isReplaced])
    expect([listed(reader, 'all'), listed(reader, 'running')]).toEqual([entries, entries.filter((name) => claims.includes(name))])
  },
)

test('an unused index is dropped and built anew, also if a worker still waits, which is then woken', async () => {
  const server = await VirtualServer.start(LONG_SESSIONS)
  const indexCount = countIndexes()
  const client = fillQueue(server)
  for (let minute = 0; minute < 6; minute++) {
    expect([indexCount(), client.read(SIZE)]).toEqual([Math.sign(minute), 0])
    skipMinutes(server, 1)
  }
  skipMinutes(server, 4)
  client.write(put(nameOf(0)))
  expect([indexCount(), client.claim()]).toEqual([0, [nameOf(0)]])
  const worker = new QueueClient(server)
  for (let minute = 0; minute < 6; minute++) {
    worker.look({ waits: true })
    skipMinutes(server, 1)
  }
  expect([indexCount(), worker.eventCount]).toEqual([1, 0])
  skipMinutes(server, 4)
  expect([indexCount(), worker.eventCount]).toEqual([0, 1])
})

/** The indexes of this server share 256 KiB: about 30 empty ones, or 2,000 jobs. */
function startWithSmallBudget(): Promise<VirtualServer> {
  return VirtualServer.start(LONG_SESSIONS, 0, undefined, { ...fakeMemoryMeter(() => 100 * MIB), heapLimitBytes: () => MIB })
}

/** Returns a function that tells how often a queue's index has been built from now on. */
function countBuilds(): (entries: string) => number {
  const building = vi.spyOn(ServedQueue.prototype, 'build')
  onTestFinished(() => building.mockRestore())
  return (entries) => (building.mock.contexts as ServedQueue[]).filter(({ paths }) => paths.entries === entries).length
}

function createQueue(client: QueueClient, path: string): string {
  client.write(create(path), create(`${path}/entries`))
  return `${path}/entries`
}

test('a dashboard that counts 5,000 empty queues gets its answers, and costs a long queue nothing', async () => {
  const server = await startWithSmallBudget()
  const buildsOf = countBuilds()
  const client = fillQueue(server, namesUpTo(1_000))
  client.read(SIZE)
  const answers = Array.from({ length: 5_000 }, (_, count) => client.read(SIZE, createQueue(client, `/empty${count}`)))
  expect([new Set(answers), client.claim(), buildsOf(ENTRIES)]).toEqual([new Set([0]), [nameOf(0)], 1])
  expect(server.metric('queue_indexes_refused')).toBe(0)
})

test('the indexes of deleted queues give way although workers wait, and those are woken a second later', async () => {
  const server = await startWithSmallBudget()
  const client = fillQueue(server, namesUpTo(1_500))
  const indexCount = countIndexes()
  const guest = new QueueClient(server)
  for (let count = 0; count < 100; count++) {
    const entries = createQueue(guest, `/guest${count}`)
    guest.read(lookOf({ waits: true }), entries)
    guest.write(remove(entries), remove(`/guest${count}`))
  }
  client.read(SIZE)
  expect([client.claim(), guest.eventCount]).toEqual([[nameOf(0)], 0])
  server.advance(1_000)
  expect(guest.eventCount).toBe(101 - indexCount())
})

test('an index gives way to a shorter one only when it has long been unused', async () => {
  const server = await startWithSmallBudget()
  const client = fillQueue(server, namesUpTo(1_950))
  const short = [createQueue(client, '/first'), createQueue(client, '/second')]
  const buildsOf = countBuilds()
  client.read(SIZE)
  expect([client.read(SIZE, short[0]), server.metric('queue_indexes_refused')]).toEqual(['refused', 1])
  expect(server.logger.linesWith('no memory for the index of the queue /first')).toHaveLength(1)
  server.advance(20_000)
  expect(client.read(SIZE, short[1])).toBe(0)
  client.read(SIZE)
  expect(buildsOf(ENTRIES)).toBe(2)
})

test('a queue that cannot fit pushes out no other', async () => {
  const client = fillQueue(await startWithSmallBudget(), namesUpTo(2_500))
  const short = createQueue(client, '/short')
  const buildsOf = countBuilds()
  expect([client.read(SIZE, short), client.read(SIZE), client.read(SIZE, short)]).toEqual([0, 'refused', 0])
  expect([buildsOf(short), buildsOf(ENTRIES)]).toEqual([1, 0])
})

test('each queue whose path is too long is counted, and one is logged', async () => {
  const server = await VirtualServer.start({})
  const client = fillQueue(server)
  for (const letter of 'abc') expect(client.read(SIZE, createQueue(client, `/${letter.repeat(5_000)}`))).toBe('refused')
  expect([server.metric('queue_indexes_refused'), server.logger.linesWith('gets no index').length]).toEqual([3, 1])
})

test('the index follows jobs whose nodes the tree renumbers', async () => {
  const client = fillQueue(await VirtualServer.start({}), namesUpTo(3))
  expect(client.claim({ count: 2 })).toEqual(namesUpTo(2))
  client.write(
    remove(`${CLAIMS}/${nameOf(0)}`),
    remove(`${ENTRIES}/${nameOf(0)}`),
    remove(`${CLAIMS}/${nameOf(1)}`),
    put(nameOf(3)),
  )
  expect(client.look({ terms: termsOf({ count: 9 }) })).toEqual([1, 2, 3].map((sequence) => nameOf(sequence)))
})

test.each(['before it is built', 'when the queue grows'])(
  'an index that outgrows its memory %s is refused for a minute',
  async (when) => {
    const server = await startWithSmallBudget()
    const indexCount = countIndexes()
    const client = fillQueue(server)
    const worker = new QueueClient(server)
    const names = namesUpTo(2_100)
    client.write(create('/q/_tskeeper_paused'))
    if (when === 'when the queue grows') worker.look({ waits: true })
    for (const name of names) client.write(put(name))
    client.read(SIZE)
    const keyedPut = [put(nameOf(9_000, 'key')), marker()]
    expect([client.read(SIZE), client.claim(), client.write(...keyedPut)]).toEqual([
      'refused',
      ErrorCode.BAD_VERSION,
      ErrorCode.BAD_VERSION,
    ])
    expect([indexCount(), worker.eventCount, server.metric('watch_count')]).toEqual([
      0,
      when === 'when the queue grows' ? 1 : 0,
      0,
    ])
    expect(server.logger.linesWith('no memory for the index of the queue /q')).toHaveLength(1)
    for (const name of names.slice(5)) client.write(remove(`${ENTRIES}/${name}`))
    expect(client.read(SIZE)).toBe('refused')
    skipMinutes(server, 1)
    expect(client.read(SIZE)).toBe(5)
  },
)

test('the index of a deleted queue is dropped at once', async () => {
  const indexCount = countIndexes()
  const client = fillQueue(await VirtualServer.start({}))
  client.read(SIZE)
  client.write(remove(CLAIMS))
  expect(indexCount()).toBe(1)
  client.write(remove(ENTRIES), create(ENTRIES), put(nameOf(0)))
  expect([indexCount(), client.read(SIZE)]).toEqual([0, 1])
})

test.each(['a'.repeat(3_000), '队'.repeat(1_000)])(
  'indexes leave as much memory free as they take, however large the heap is: path %#',
  async (prefix) => {
    // Beside the reserve and the guard's margin, 8 MiB are free.
    const reading = { usedBytes: 24 * MIB, limitBytes: 64 * MIB, limitedBy: 'memoryLimit' } as const
    const meter = { read: () => reading, heapLimitBytes: () => 4096 * MIB }
    const client = fillQueue(await VirtualServer.start(LONG_SESSIONS, 0, undefined, meter))
    const indexCount = countIndexes()
    for (let count = 0; count < 500; count++) {
      client.write(create(`/${prefix}${count}`), create(`/${prefix}${count}/entries`))
      client.read(SIZE, `/${prefix}${count}/entries`)
    }
    // Each index counts as about 32 KiB, and the guard measures every 4 MiB.
    expect(indexCount() / 32).toBeGreaterThan(7.9)
    expect(indexCount() / 32).toBeLessThan(12.5)
  },
)
