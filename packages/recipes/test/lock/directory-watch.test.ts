// A lock and a program's watches on its directory must not disturb each other.
// Apache's servers before 3.9 keep one kind of watch for each path and connection.

import { Perm, type ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { Lock } from '../../src/index.ts'
import { until, World } from '../support/test-world.ts'

const MODES = ['persistent', 'persistent-recursive'] as const
const ORDERS = ['before', 'together with', 'after'] as const

test.each(MODES.flatMap((mode) => ORDERS.map((order) => [mode, order] as const)))(
  'a %s watch that is added %s a lock gets its events, and the holder notices a deletion',
  async (mode, order) => {
    await using world = await World.start()
    const zk = await world.client()
    const other = await world.client()
    await zk.create('/lock')
    let eventCount = 0
    const add = () => zk.addWatch('/lock', mode, () => void eventCount++)
    if (order === 'before') await add()
    const [, lease] = await Promise.all([order === 'together with' && add(), new Lock(zk, '/lock').acquire()])
    if (order === 'after') await add()
    eventCount = 0
    await other.delete(lease.path)
    await until(() => lease.signal.aborted)
    for (const name of ['a', 'b']) await other.create(`/lock/${name}`)
    await other.set('/lock', 'first')
    await other.set('/lock', 'second')
    await zk.sync()
    expect(eventCount).toBe(5)
  },
)

const SILENCERS: Readonly<Record<string, (zk: ZooKeeper, other: ZooKeeper) => Promise<unknown>>> = {
  'a recursive watch has come and gone': async (zk) => (await zk.addWatch('/lock', 'persistent-recursive', () => {})).remove(),
  'the directory has become unreadable': (_, other) =>
    other.setAcl('/lock', [{ perms: Perm.all & ~Perm.read, scheme: 'world', id: 'anyone' }]),
}

test.each(Object.entries(SILENCERS))('the holder notices a deletion after %s', async (_, silence) => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  await zk.create('/lock')
  const lease = await new Lock(zk, '/lock').acquire()
  await silence(zk, other)
  await other.delete(lease.path)
  await until(() => lease.signal.aborted)
  expect(lease.signal.reason).toMatchObject({ code: 'NO_NODE' })
})

test.each(['one-shot', 'persistent'])(
  "a program's %s watch on a lock's directory gets its event after earlier results",
  async (kind) => {
    await using world = await World.start()
    const zk = await world.client()
    await zk.create('/lock')
    const lease = await new Lock(zk, '/lock').acquire()
    const seen: string[] = []
    const watch = (): void => void seen.push('event')
    await (kind === 'persistent' ? zk.addWatch('/lock', 'persistent', watch) : zk.children('/lock', { watch }))
    const write = async (): Promise<void> => {
      await zk.create('/other')
      seen.push('result')
    }
    await Promise.all([write(), lease.release()])
    await until(() => seen.length === 2)
    expect(seen).toEqual(['result', 'event'])
  },
)

test('a recursive watch that is removed during a lease leaves no watch on the server', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/lock')
  await using _ = await new Lock(zk, '/lock').acquire()
  await (await zk.addWatch('/lock', 'persistent-recursive', () => {})).remove()
  await expect(zk.removeWatches('/lock', 'data')).rejects.toMatchObject({ code: 'NO_WATCHER' })
})
