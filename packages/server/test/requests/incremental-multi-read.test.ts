// Answers a multiRead twice: once in a single turn, and once in slices between which the tree changes at random. The replies must
// be equal.

import { Database, runRemainingSteps, SeededRandom, type Steps } from '@tskeeper/core'
import {
  ByteReader,
  ByteWriter,
  CreateMode,
  OPEN_ACL,
  Op,
  readMultiResponse,
  writeCreateRequest,
  writeMultiRequest,
} from '@tskeeper/protocol/server'
import { afterEach, expect, test, vi } from 'vitest'
import { IncrementalMultiRead } from '../../src/requests/incremental-multi-read.ts'
import { Scheduler, TaskPriority } from '../../src/runtime/scheduler.ts'
import { bareRequest, createRequest, type VirtualClient, VirtualServer } from './virtual-server.ts'

const QUOTA = '/zookeeper/quota/a'
const PARENTS = ['/a', '/b', '/a/c']
const LEAVES = ['', ...PARENTS].flatMap((parent) => Array.from({ length: 6 }, (_, index) => `${parent}/n${index}`))
const PATHS = ['', '/', `${QUOTA}/zookeeper_stats`, ...PARENTS, ...PARENTS, ...LEAVES]

afterEach(() => vi.restoreAllMocks())

function request(op: number, write: (out: ByteWriter) => void): Uint8Array {
  const out = new ByteWriter()
  out.writeBytes(bareRequest(1, op))
  write(out)
  return out.toBytes()
}

class Writer {
  client: VirtualClient
  private readonly server: VirtualServer
  private readonly random: SeededRandom

  constructor(server: VirtualServer, random: SeededRandom) {
    this.server = server
    this.random = random
    this.client = server.connect()
  }

  pick<T>(choices: readonly T[]): T {
    const [chosen] = choices.slice(this.random.below(choices.length)) as [T]
    return chosen
  }

  change(): void {
    const { random } = this
    const choice = random.below(40)
    const path = this.pick(random.below(4) === 0 ? PARENTS : LEAVES)
    const data = new Uint8Array(random.below(9)).fill(choice)
    const flags = LEAVES.includes(path) && choice % 2 === 0 ? CreateMode.ephemeral : CreateMode.persistent
    const versioned = (op: number, write: (out: ByteWriter) => void): Uint8Array =>
      request(op, (out) => {
        out.writeString(path)
        write(out)
        out.writeInt(-1)
      })
    if (choice < 22) this.client.send(request(Op.create, (out) => writeCreateRequest(out, { path, data, acl: OPEN_ACL, flags })))
    else if (choice < 28) this.client.send(versioned(Op.delete, () => {}))
    else if (choice < 35) this.client.send(versioned(Op.setData, (out) => out.writeBuffer(data)))
    else if (choice < 39) this.client.send(versioned(Op.setACL, (out) => writeAcl(out, choice % 2 === 0 ? 31 : 30)))
    else {
      this.client.send(bareRequest(1, Op.closeSession))
      this.client = this.server.open()
      this.client.connect(10_000)
    }
  }
}

function writeAcl(out: ByteWriter, perms: number): void {
  out.writeInt(1)
  out.writeInt(perms)
  out.writeString('world')
  out.writeString('anyone')
}

/** Makes transactions run all their steps in one turn, as they do at the end of a role. */
function hurryTransactions(): void {
  const run = Reflect.get(Scheduler.prototype, 'run')
  vi.spyOn(Scheduler.prototype, 'run').mockImplementation(function (this: Scheduler, steps, priority, frame) {
    return run.call(this, priority === TaskPriority.HIGH ? inOneStep(steps as Steps) : steps, priority, frame)
  })
}

function* inOneStep(steps: Steps): Steps {
  yield
  runRemainingSteps(steps)
}

/** Decodes the header and the results, ignoring the order of children. */
function decoded(reply: Uint8Array): unknown[] {
  const input = new ByteReader(reply)
  const header = [input.readInt(), input.readInt(), input.readNumber(), input.readInt()]
  const results = readMultiResponse(input).map((result) =>
    result.op === Op.getChildren ? result.response.children?.toSorted() : result,
  )
  return [header, ...results]
}

test.each([
  ['waits for it', false],
  ['cannot wait', true],
])('a sliced multiRead shows the tree as of its arrival, if the end of a large session %s', async (_, isHurried) => {
  if (isHurried) hurryTransactions()
  const early = vi.spyOn(IncrementalMultiRead.prototype, 'beforeChange')
  const allEarly = vi.spyOn(IncrementalMultiRead.prototype, 'beforeAnyChange')
  const created = vi.spyOn(Database.prototype, 'createReservedNodes')
  const server = await VirtualServer.start({})
  const { tree } = created.mock.contexts.at(-1) as Database
  const reader = server.connect()
  const random = new SeededRandom(1)
  const writer = new Writer(server, random)
  writer.client.send(...['', '/zookeeper_limits', '/zookeeper_stats'].map((name) => createRequest(1, QUOTA + name)))
  for (let round = 0; round < 150; round++) {
    const ops = Array.from({ length: 40 }, () => ({
      op: writer.pick([Op.getData, Op.getChildren]),
      request: { path: writer.pick(PATHS), watch: false },
    }))
    const multiRead = request(Op.multiRead, (out) => writeMultiRequest(out, ops))
    server.settle()
    tree.sliceNodes = 8192
    reader.send(multiRead)
    const whole = reader.takeBytes()
    tree.sliceNodes = 3
    reader.send(multiRead)
    expect(reader.takeBytes()).toHaveLength(0)
    for (let turn = 0; turn < 20; turn++) {
      writer.change()
      server.turn()
    }
    server.settle()
    expect(decoded(reader.takeBytes()), `round ${round}`).toEqual(decoded(whole))
  }
  expect(early.mock.calls.length).toBeGreaterThan(500)
  expect(allEarly.mock.calls.length > 0).toBe(isHurried)
  await server.stop()
})

test('a multiRead whose client has disconnected adds no work to later writes', async () => {
  const early = vi.spyOn(IncrementalMultiRead.prototype, 'beforeChange')
  const server = await VirtualServer.startSliced()
  const reader = server.connect()
  const writer = server.connect()
  const ops = LEAVES.map((path) => ({ op: Op.getData, request: { path, watch: false } }))
  reader.send(request(Op.multiRead, (out) => writeMultiRequest(out, ops)))
  reader.cut()
  server.settle()
  writer.send(createRequest(1, '/a'))
  server.settle()
  expect([writer.takeReplies().length, early.mock.calls.length]).toEqual([1, 0])
  await server.stop()
})

function multiReadOf(ops: readonly (readonly [number, string])[]): Uint8Array {
  const reads = ops.map(([op, path]) => ({ op, request: { path, watch: false } }))
  return request(Op.multiRead, (out) => writeMultiRequest(out, reads as Parameters<typeof writeMultiRequest>[1]))
}

function errorsOf(server: VirtualServer, client: VirtualClient, ...requests: Uint8Array[]): number[] {
  client.send(...requests)
  server.settle()
  return client.takeReplies().map(({ err }) => err)
}

test.each([
  [{}, [0, 0]],
  [{ 'multiRead.maxOps': 1000 }, [0, -8]],
])('with the settings %j, multiReads of 1,000 and 1,001 parts get the codes %j', async (settings, codes) => {
  const server = await VirtualServer.start(settings)
  const requests = [1000, 1001].map((length) => multiReadOf(Array.from({ length }, () => [Op.getData, '/'])))
  expect(errorsOf(server, server.connect(), ...requests)).toEqual(codes)
  await server.stop()
})

test.each(['start', 'startSliced'] as const)(
  'multiRead.maxResponseBytes counts only data and child names (%s)',
  async (start) => {
    // Ten children of 4 + 2 bytes each, and 10 bytes of data.
    const server = await VirtualServer[start]({ 'multiRead.maxResponseBytes': 70 })
    const client = server.connect()
    const create = (path: string, size: number): Uint8Array =>
      request(Op.create, (out) => writeCreateRequest(out, { path, data: new Uint8Array(size), acl: OPEN_ACL, flags: 0 }))
    errorsOf(server, client, create('/a', 10), ...Array.from({ length: 10 }, (_, index) => create(`/a/n${index}`, index)))
    const ops = [
      [Op.getChildren, '/a'],
      [Op.getData, '/missing'],
      [Op.getData, '/a'],
      [Op.getChildren, '/a/n0'],
    ] as const
    const requests = ['/a/n0', '/a/n1', '/a/n0'].map((path) => multiReadOf([...ops, [Op.getData, path]]))
    expect(errorsOf(server, client, ...requests)).toEqual([0, -8, 0])
    await server.stop()
  },
)
