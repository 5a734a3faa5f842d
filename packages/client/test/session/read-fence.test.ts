import { CONFIRMED_SYNC_PATH, ErrorCode, LINEARIZABLE_SYNC_PATH, Op } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import { type ClientOptions, retries, type ZooKeeper } from '../../src/portable.ts'
import { type FakeServer, nodeBody, type ReceivedRequest } from '../fake-server.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

const LINEARIZABLE = { linearizable: true } as const
const NO_AUTH = -102
const NOT_READ_ONLY = -119
const THROTTLED = -127

class Stage {
  readonly world = new VirtualWorld()
  readonly server: FakeServer = this.world.server('a:2181')
  readonly client: ZooKeeper

  private constructor(options: ClientOptions) {
    this.client = this.world.client('a:2181/root', options)
  }

  static async connected(options: ClientOptions = {}): Promise<Stage> {
    const stage = new Stage(options)
    await Promise.all([stage.client.connect(), stage.world.run(10)])
    return stage
  }

  /** The opcodes that the present connection has received. */
  async ops(): Promise<number[]> {
    await this.world.settle()
    return this.server.last.received.map(({ op }) => op)
  }

  async request(index: number): Promise<ReceivedRequest> {
    await this.world.settle()
    const request = this.server.last.received[index]
    if (request === undefined) throw new Error(`no request number ${index}`)
    return request
  }

  async reply(index: number, body?: ReturnType<typeof nodeBody>, err = 0): Promise<void> {
    this.server.last.reply(await this.request(index), 5n, body, err)
    await this.world.settle()
  }

  answerSync(index: number, path: string): Promise<void> {
    return this.reply(index, (out) => out.writeString(path))
  }

  answerCheck(index: number, err = 0): Promise<void> {
    return this.reply(index, (out) => {
      out.writeInt(err === 0 ? Op.check : Op.error)
      out.writeBoolean(false)
      out.writeInt(err)
      if (err !== 0) out.writeInt(err)
      out.writeInt(-1)
      out.writeBoolean(true)
      out.writeInt(-1)
    })
  }
}

test('on a server that confirms syncs, a linearizable read follows a sync and writes nothing', async () => {
  const on = await Stage.connected()
  const read = outcomeOf(on.client.get('/a', LINEARIZABLE))
  expect((await on.request(0)).body.readString()).toBe(LINEARIZABLE_SYNC_PATH)
  await on.answerSync(0, CONFIRMED_SYNC_PATH)
  expect(await on.ops()).toEqual([Op.sync, Op.sync, Op.getData])
  await on.answerSync(1, CONFIRMED_SYNC_PATH)
  await on.reply(2, nodeBody('new'))
  expect(read.value?.text()).toBe('new')
})

test.each([0, NO_AUTH])(
  "if the server does not confirm syncs, a linearizable read is fenced by a check of the server's root (check result %i)",
  async (err) => {
    const on = await Stage.connected()
    const read = outcomeOf(on.client.get('/a', LINEARIZABLE))
    await on.answerSync(0, LINEARIZABLE_SYNC_PATH)
    expect(await on.ops()).toEqual([Op.sync, Op.multi, Op.getData])
    const { body } = await on.request(1)
    expect([body.readInt(), body.readBoolean(), body.readInt(), body.readString()]).toEqual([Op.check, false, -1, '/'])
    await on.answerCheck(1, err)
    await on.reply(2, nodeBody('new'))
    expect(read.value?.text()).toBe('new')
  },
)

test('every read accepts linearizable, and reads sent together share a fence', async () => {
  const on = await Stage.connected({ retry: retries.bounded() })
  const { client } = on
  const reads = [
    () => client.get('/a', LINEARIZABLE),
    () => client.getOrNull('/a', LINEARIZABLE),
    () => client.exists('/a', LINEARIZABLE),
    () => client.children('/a', LINEARIZABLE),
    () => client.childrenWithStat('/a', LINEARIZABLE),
    () => client.getAcl('/a', LINEARIZABLE),
    () => client.getEphemerals('/a', LINEARIZABLE),
    () => client.getAllChildrenNumber('/a', LINEARIZABLE),
    () => client.getConfig(LINEARIZABLE),
    () => client.multiRead([{ type: 'get', path: '/a' }], LINEARIZABLE),
    () => client.sync('/a', LINEARIZABLE),
    () => client.whoAmI(LINEARIZABLE),
    () => client.at('/b').get('/a', LINEARIZABLE),
  ]
  const fenceCount = async (): Promise<number> => (await on.ops()).filter((op) => op === Op.multi).length
  for (const read of reads) outcomeOf<unknown>(read())
  await on.answerSync(0, LINEARIZABLE_SYNC_PATH)
  expect(await fenceCount()).toBe(1)
  // The earlier fences are still unanswered, but they were sent before these calls.
  for (const [index, read] of reads.entries()) {
    outcomeOf<unknown>(read())
    expect(await fenceCount()).toBe(index + 2)
  }
})

test('later requests and the end of the session do not overtake a read that waits for the probe', async () => {
  const on = await Stage.connected()
  on.server.last.answersClose = false
  outcomeOf(on.client.get('/a', LINEARIZABLE))
  outcomeOf(on.client.set('/a', 'later'))
  void on.client.close()
  expect(await on.ops()).toEqual([Op.sync])
  await on.answerSync(0, CONFIRMED_SYNC_PATH)
  expect(await on.ops()).toEqual([Op.sync, Op.sync, Op.getData, Op.setData])
  await on.answerSync(1, CONFIRMED_SYNC_PATH)
  for (const index of [2, 3]) await on.reply(index, undefined, ErrorCode.NO_NODE)
  expect(await on.ops()).toEqual([Op.sync, Op.sync, Op.getData, Op.setData, Op.closeSession])
})

test.each([
  [NOT_READ_ONLY, 'NOT_READ_ONLY'],
  [THROTTLED, 'THROTTLED_OP'],
])('if a fence fails with %i, its read rejects and sets no watch, even though the server answers the read', async (err, code) => {
  const on = await Stage.connected()
  const events: unknown[] = []
  const read = outcomeOf(on.client.get('/a', { ...LINEARIZABLE, watch: (event) => void events.push(event) }))
  await on.reply(0, undefined, err)
  await on.reply(1, undefined, err)
  await on.reply(2, nodeBody('stale'))
  on.server.last.event(3, '/root/a')
  await on.world.settle()
  expect([read.error, events]).toEqual([expect.objectContaining({ code, path: '/a', mayHaveBeenApplied: false }), []])
})

test('a linearizable read that is retried on a new connection probes that server again', async () => {
  const on = await Stage.connected()
  const read = outcomeOf(on.client.get('/a', { ...LINEARIZABLE, retry: retries.forever }))
  await on.answerSync(0, CONFIRMED_SYNC_PATH)
  await on.answerSync(1, CONFIRMED_SYNC_PATH)
  on.server.last.breakOff()
  await on.world.run(2_000)
  await on.answerSync(0, LINEARIZABLE_SYNC_PATH)
  expect([await on.ops(), read.isSettled]).toEqual([[Op.sync, Op.multi, Op.getData], false])
})

test('a read that waits for the probe obeys its deadline and signal, and survives a lost connection', async () => {
  const on = await Stage.connected()
  const stop = new AbortController()
  const late = outcomeOf(on.client.get('/a', { ...LINEARIZABLE, deadlineMs: 50 }))
  const aborted = outcomeOf(on.client.get('/a', { ...LINEARIZABLE, signal: stop.signal }))
  outcomeOf(on.client.exists('/a', LINEARIZABLE))
  stop.abort()
  await on.world.run(100)
  expect([late.error, aborted.error]).toMatchObject([{ code: 'TIMEOUT' }, { code: 'ABORTED' }])
  on.server.last.breakOff()
  await on.world.run(2_000)
  await on.answerSync(0, CONFIRMED_SYNC_PATH)
  expect(await on.ops()).toEqual([Op.sync, Op.sync, Op.exists])
})

test('a non-boolean value for linearizable is refused', async () => {
  const on = await Stage.connected()
  await expect(on.client.get('/a', { linearizable: 'yes' as unknown as boolean })).rejects.toMatchObject({
    code: 'BAD_ARGUMENTS',
    message: expect.stringContaining('must be true or false and not the string yes'),
  })
})
