// An error that a recipe handles in the background tells the program nothing. So a block on the same client must still report its loss.

import { setTimeout } from 'node:timers/promises'
import type { ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import * as R from '../../src/index.ts'
import { World } from '../support/test-world.ts'

const untilAborted = (signal: AbortSignal) => new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()))

const expectClosed = (error: unknown) => expect(error).toMatchObject({ code: 'CLOSED' })

/** None of these calls rejects when the session is lost. */
const IN_ANY_CLIENT: Record<string, (zk: ZooKeeper) => unknown> = {
  'no recipe': () => {},
  NodeCache: (zk) => new R.NodeCache(zk, '/other'),
  ChildrenCache: (zk) => new R.ChildrenCache(zk, '/other'),
  TreeCache: (zk) => new R.TreeCache(zk, '/other'),
  ServiceRegistry: (zk) => new R.ServiceRegistry(zk, '/other').register('service', { address: 'host', port: 1, payload: null }),
}

const WITH_RENEWAL: typeof IN_ANY_CLIENT = {
  ...IN_ANY_CLIENT,
  Group: (zk) => new R.Group(zk, '/other').join('member', ''),
  LeaderSelector: (zk) => void new R.LeaderSelector(zk, '/other').run((term) => untilAborted(term.signal)).catch(expectClosed),
  Partitioner: (zk) => void new R.Partitioner(zk, '/other', ['a', 'b']).run(() => {}).catch(expectClosed),
  ScheduledJob: (zk) => void new R.ScheduledJob(zk, '/other', { schedule: 50 }).run(() => {}),
  'a worker whose jobs fail': async (zk) => {
    const queue = new R.FifoQueue(zk, '/other')
    await queue.put('job')
    void queue.process(async (_data, { signal }) => {
      await untilAborted(signal)
      throw new Error('failed')
    })
  },
}

test.each([
  ...Object.entries(IN_ANY_CLIENT).map(([name, start]) => ({ name, start, renewSession: false })),
  ...Object.entries(WITH_RENEWAL).map(([name, start]) => ({ name, start, renewSession: true })),
])('a block reports its loss beside $name, with renewSession $renewSession', async ({ start, renewSession }) => {
  await using world = await World.start()
  const zk = await world.client({ renewSession })
  const block = async () => {
    await using _ = await new R.Lock(zk, '/lock').acquire()
    await start(zk)
    await world.expire(zk)
    // Longer than the recipes' first backoff, after which they ask for a connection.
    await setTimeout(300)
  }
  await expect(block()).rejects.toMatchObject({ code: 'LEASE_LOST' })
})
