import type { ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { AtomicCounter, Barrier, Configuration, textCodec, UniqueIds } from '../../src/index.ts'
import { Opcode, World } from '../support/test-world.ts'

type Call = (zk: ZooKeeper, signal: AbortSignal) => Promise<unknown>

const CALLS: [string, number, Call][] = [
  ['publish', Opcode.setData, (zk, signal) => new Configuration(zk, '/node', textCodec).publish('2', { signal })],
  ['the first publish', Opcode.create2, (zk, signal) => new Configuration(zk, '/new', textCodec).publish('2', { signal })],
  ['increment', Opcode.multi, (zk, signal) => new AtomicCounter(zk, '/node').increment({ signal })],
  ['shut', Opcode.create2, (zk, signal) => new Barrier(zk, '/new').shut('', { signal })],
  ['open', Opcode.delete, (zk, signal) => new Barrier(zk, '/node').open({ signal })],
  ['nextName', Opcode.create2, (zk, signal) => new UniqueIds(zk, '/node').nextName('n-', '', { signal })],
]

test.each(CALLS)('%s says whether it was cancelled before or after its write', async (_, opcode, call) => {
  await using world = await World.start()
  const zk = await world.proxied()
  await zk.create('/node', '1')
  await expect(call(zk, AbortSignal.abort())).rejects.toMatchObject({ code: 'ABORTED', mayHaveBeenApplied: false })
  const stop = new AbortController()
  void world.proxy.loseReplyTo(opcode).then(() => stop.abort())
  await expect(call(zk, stop.signal)).rejects.toMatchObject({ code: 'ABORTED', mayHaveBeenApplied: true })
})

test('a versioned publish that fails with BAD_VERSION says whether its own write may have been applied', async () => {
  await using world = await World.start()
  const configuration = new Configuration(await world.proxied(), '/node', textCodec)
  await configuration.publish('one')
  void world.proxy.loseReplyTo(Opcode.setData)
  await expect(configuration.publish('two', { version: 0 })).rejects.toMatchObject({
    code: 'BAD_VERSION',
    mayHaveBeenApplied: true,
  })
  await expect(configuration.publish('two', { version: 0 })).rejects.toMatchObject({
    code: 'BAD_VERSION',
    mayHaveBeenApplied: false,
  })
})
