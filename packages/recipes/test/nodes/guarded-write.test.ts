import { type ClientOptions, OPEN_ACL, Perm, retries, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { describe, expect, test, vi } from 'vitest'
import { AtomicCounter, Barrier, Configuration, FifoQueue, NameRegistry, textCodec } from '../../src/index.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const CLIENTS: [string, ClientOptions][] = [
  ['no retries', {}],
  ['retryWrites', { retryWrites: true }],
  ['a policy that repeats writes', { retry: retries.bounded({ repeatsAmbiguousWrites: true }) }],
]

const open = (zk: ZooKeeper) => new Barrier(zk, '/node').open()
const publish = (zk: ZooKeeper) => new Configuration(zk, '/node', textCodec).publish('mine', { version: 0 })
const codeOf = ({ code }: { code: string }) => code
const textOf = (zk: ZooKeeper) => zk.get('/node').then((node) => node.text(), codeOf)

/** Runs `meanwhile` between the loss and the reconnect, and waits for the call. */
async function interrupt<T>(world: World, loss: Promise<void>, call: Promise<unknown>, meanwhile: () => Promise<T>): Promise<T> {
  await loss
  world.proxy.block()
  const result = await meanwhile()
  world.proxy.unblock()
  await call
  return result
}

describe.each(CLIENTS)('with %s', (_, options) => {
  test("a repeated release leaves the next consumer's claim", async () => {
    await using world = await World.start()
    const other = new FifoQueue(await world.client(), '/jobs')
    await other.put('job')
    const first = await new FifoQueue(await world.proxied(options), '/jobs').take()
    // A claim that the leader has granted is deleted in a transaction, with its check.
    const loss = Promise.race([world.proxy.loseReplyTo(Opcode.multi), world.proxy.loseReplyTo(Opcode.delete)])
    await interrupt(world, loss, first.release(), () => other.take())
    expect(await other.poll()).toBeNull()
  })

  test('a lost acknowledgement is not repeated after an operator has deleted the claim', async () => {
    await using world = await World.start()
    const zk = await world.client()
    const other = new FifoQueue(zk, '/jobs')
    await other.put('job')
    const first = await new FifoQueue(await world.proxied(options), '/jobs').take()
    const interrupted = interrupt(world, world.proxy.loseRequest(Opcode.multi), first.acknowledge(), async () => {
      await zk.delete(first.path.replace('/entries/', '/taken/'))
      await other.take()
    })
    await expect(interrupted).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
    await first.release()
    expect(await zk.children('/jobs/taken')).toHaveLength(1)
  })

  test("a repeated close leaves the name's next owner, even if its node cannot be read", async () => {
    await using world = await World.start()
    const zk = await world.client()
    const binding = await new NameRegistry(await world.proxied(options), '/names').bind('a', 'first')
    await interrupt(world, world.proxy.loseReplyTo(Opcode.delete), binding.close(), () =>
      zk.create('/names/a', '', { mode: 'ephemeral', acl: [{ perms: Perm.write, scheme: 'world', id: 'anyone' }] }),
    )
    expect(await zk.children('/names')).toEqual(['a'])
  })

  test('a repeated open leaves a gate that was shut again, and opens the same gate', async () => {
    await using world = await World.start()
    const zk = await world.client()
    const barrier = new Barrier(await world.proxied(options), '/gate')
    await barrier.shut()
    await interrupt(world, world.proxy.loseReplyTo(Opcode.delete), barrier.open(), () => zk.create('/gate'))
    expect(await zk.exists('/gate')).not.toBeNull()
    await Promise.all([world.proxy.loseRequest(Opcode.delete), barrier.open()])
    expect(await zk.exists('/gate')).toBeNull()
  })

  describe.each([
    ['open', Opcode.delete, open, 'NO_NODE', undefined],
    ['publish', Opcode.setData, publish, 'mine', 'BAD_VERSION'],
  ])('%s of a busy client', (_name, opcode, call, written, refusal) => {
    test('survives the loss of its read and of its write', async () => {
      await using world = await World.start()
      const zk = await world.proxied(options)
      await zk.children('/')
      await (await world.client()).create('/node')
      const losses = [world.proxy.loseRequest(Opcode.exists), world.proxy.loseRequest(opcode)]
      await Promise.all([call(zk), zk.children('/').catch(codeOf), ...losses])
      expect(await textOf(zk)).toBe(written)
    })

    test("does not send a lost request again to a successor's node", async () => {
      await using world = await World.start()
      const zk = await world.proxied(options)
      const other = await world.client()
      await zk.create('/node')
      const loss = world.proxy.loseRequest(opcode)
      const calls = Promise.all([call(zk).catch(codeOf), zk.children('/').catch(codeOf)])
      await interrupt(world, loss, calls, () => other.transaction().delete('/node').create('/node', 'theirs').commit())
      expect([(await calls)[0], await textOf(zk)]).toEqual([refusal, 'theirs'])
    })
  })
})

test('open needs no permission to read, and a later shut does not overtake it', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const barrier = new Barrier(zk, '/gate', { acl: [{ perms: Perm.write, scheme: 'world', id: 'anyone' }] })
  await barrier.shut()
  await Promise.all([barrier.open(), barrier.shut()])
  expect(await zk.children('/')).toContain('gate')
  await barrier.open()
  expect(await zk.children('/')).not.toContain('gate')
})

test('a call that is aborted during its check sends no write', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/node', 'old')
  const controller = new AbortController()
  const { signal } = controller
  const calls = [
    new Configuration(zk, '/node', textCodec).publish('mine', { version: 0, signal }).catch(codeOf),
    new Barrier(zk, '/node').open({ signal }).catch(codeOf),
  ]
  controller.abort()
  expect([...(await Promise.all(calls)), await textOf(zk)]).toEqual(['ABORTED', 'ABORTED', 'old'])
})

test('a refused release is repeated in the background', async () => {
  await using world = await World.start()
  const zk = await world.client({ logger: silentLogger })
  const queue = new FifoQueue(zk, '/jobs')
  await queue.put('job')
  const entry = await queue.take()
  await zk.setAcl('/jobs/taken', [{ perms: Perm.all & ~Perm.delete, scheme: 'world', id: 'anyone' }])
  await expect(entry.release()).rejects.toMatchObject({ code: 'NO_AUTH' })
  await zk.setAcl('/jobs/taken', OPEN_ACL)
  expect((await queue.take()).attempt).toBe(2)
})

test('an increment is not repeated on a new counter at the same path', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const counter = new AtomicCounter(await world.proxied(), '/count')
  const interrupted = interrupt(world, world.proxy.loseReplyTo(Opcode.multi), counter.increment(), async () => {
    await zk.delete('/count', { recursive: true })
    await zk.create('/count', '70')
  })
  await expect(interrupted).rejects.toMatchObject({ code: 'NO_NODE', mayHaveBeenApplied: true })
  expect(await counter.get()).toBe(70n)
})

test('open keeps its position among the calls of its client', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const barrier = new Barrier(zk, '/gate')
  await Promise.all([barrier.open(), barrier.shut(), barrier.open()])
  expect(await zk.exists('/gate')).toBeNull()
  await barrier.shut()
  await Promise.all([barrier.open(), zk.create('/gate')])
  await Promise.all([barrier.open(), zk.close()])
  expect(await other.exists('/gate')).toBeNull()
})

test('a repeated open deletes a gate that has become unreadable', async () => {
  await using world = await World.start()
  const barrier = new Barrier(await world.proxied(), '/gate')
  const zk = await world.client()
  await zk.create('/gate')
  await interrupt(world, world.proxy.loseRequest(Opcode.delete), barrier.open(), () =>
    zk.setAcl('/gate', [{ perms: Perm.write, scheme: 'world', id: 'anyone' }]),
  )
  expect(await zk.children('/')).not.toContain('gate')
})

test('with retryWrites, later requests do not overtake a repeated open', async () => {
  // The settings select our server, because the client sends no write again to Apache's.
  await using world = await World.start({})
  const zk = await world.proxied({ retryWrites: true })
  await zk.create('/gate')
  await Promise.all([world.proxy.loseRequest(Opcode.delete), new Barrier(zk, '/gate').open(), zk.create('/gate', 'next')])
  expect((await zk.get('/gate')).text()).toBe('next')
})

test('during an outage, calls that time out queue no request, and the others keep their order', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const barrier = new Barrier(zk, '/gate')
  world.proxy.block()
  await until(() => zk.state === 'suspended')
  const reads = [vi.spyOn(zk, 'exists'), vi.spyOn(zk, 'get')]
  await expect(barrier.open({ deadlineMs: 1 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  await expect(new AtomicCounter(zk, '/count').get({ deadlineMs: 1 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  const calls = [barrier.shut(), zk.set('/gate', 'shut'), barrier.open(), barrier.shut(), barrier.open()]
  for (const read of reads) expect(read).not.toHaveBeenCalled()
  world.proxy.unblock()
  await Promise.all(calls)
  expect(await zk.exists('/gate')).toBeNull()
})
