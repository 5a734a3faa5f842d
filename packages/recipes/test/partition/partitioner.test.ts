import type { ZooKeeper } from '@tskeeper/client'
import { expect, test, vi } from 'vitest'
import { Partitioner, type ShardWork } from '../../src/index.ts'
import { latch, until, World } from '../support/test-world.ts'

const SHARDS = ['a', 'b', 'c', 'd']

/** Records the current owner of each shard. Two owners at once are a violation. */
class Board {
  readonly owners = new Map<string, string>()
  readonly violations: string[] = []

  work(member: string): ShardWork {
    return async (shard, signal) => {
      if (this.owners.has(shard)) this.violations.push(`${shard}: ${this.owners.get(shard)} and ${member}`)
      this.owners.set(shard, member)
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      this.owners.delete(shard)
    }
  }

  countOf(member: string): number {
    return [...this.owners.values()].filter((owner) => owner === member).length
  }
}

function start(zk: ZooKeeper, id: string, work: ShardWork): { readonly run: Promise<void>; stop(): Promise<void> } {
  const shutdown = new AbortController()
  const run = new Partitioner(zk, '/mails', SHARDS, { id }).run(work, { signal: shutdown.signal })
  run.catch(() => undefined)
  return {
    run,
    stop: () => {
      shutdown.abort()
      return run
    },
  }
}

test('shards are divided among the current members, and each has one owner at a time', async () => {
  await using world = await World.start()
  const board = new Board()
  const clients = [await world.client(), await world.client(), await world.client()] as const
  const first = start(clients[0], 'first', board.work('first'))
  await until(() => board.countOf('first') === 4)
  const second = start(clients[1], 'second', board.work('second'))
  await until(() => board.countOf('first') === 2 && board.countOf('second') === 2)
  const third = start(clients[2], 'third', board.work('third'))
  await until(() => ['first', 'second', 'third'].every((member) => board.countOf(member) > 0) && board.owners.size === 4)
  await first.stop()
  expect(board.countOf('first')).toBe(0)
  await until(() => board.countOf('second') === 2 && board.countOf('third') === 2)
  // The shards of a dead member are reassigned, too.
  await clients[1].close()
  await until(() => board.countOf('third') === 4)
  await third.stop()
  await expect(second.run).rejects.toMatchObject({ code: 'CLOSED' })
  expect(board.violations).toEqual([])
})

test('an error in the work ends the run and releases the other shards', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const board = new Board()
  const work = board.work('first')
  const failing = start(zk, 'first', (shard, signal, lease) => {
    if (shard === 'b') throw new RangeError('mistake')
    return work(shard, signal, lease)
  })
  await expect(failing.run).rejects.toThrow('mistake')
  const next = start(other, 'second', board.work('second'))
  await until(() => board.countOf('second') === 4)
  await next.stop()
})

test('shard names must be valid node names and unique', async () => {
  await using world = await World.start()
  const zk = await world.client()
  expect(() => new Partitioner(zk, '/mails', ['a/b'])).toThrow(/"a\/b" is no name for a shard of \/mails/)
  expect(() => new Partitioner(zk, '/mails', ['a', 'a'])).toThrow(/named twice: a, a/)
})

test('at a shutdown, one slow shard does not delay the transfer of the others', async () => {
  await using world = await World.start()
  const board = new Board()
  const work = board.work('first')
  const slow = latch()
  let slowShard: string | undefined
  const first = start(await world.client(), 'first', async (shard, signal, lease) => {
    await work(shard, signal, lease)
    if (shard === slowShard) await slow.opened
  })
  const second = start(await world.client(), 'second', board.work('second'))
  await until(() => board.countOf('first') === 2 && board.countOf('second') === 2)
  slowShard = SHARDS.find((shard) => board.owners.get(shard) === 'first')
  const stopping = first.stop()
  await until(() => board.countOf('second') === 3)
  slow.open()
  await stopping
  await until(() => board.countOf('second') === 4)
  await second.stop()
  expect(board.violations).toEqual([])
})

test('work that throws has its other tasks stopped, because the shard moves on', async () => {
  await using world = await World.start()
  const zk = await world.client()
  let isStopped = false
  const run = new Partitioner(zk, '/mails', ['a']).run((_, signal) => {
    // Reading `aborted` would fire the event by itself.
    signal.addEventListener('abort', () => (isStopped = true))
    throw new RangeError('mistake')
  })
  await expect(run).rejects.toThrow('mistake')
  expect(isStopped).toBe(true)
})

test('a member whose list is too long to store warns, also without a logger, and works', async () => {
  await using world = await World.start()
  const warn = vi.fn()
  const zk = await world.client({ runtime: { ...(await world.client()).runtime, warn }, maxPacketBytes: 4_000 })
  const shards = Array.from({ length: 20 }, (_, index) => `${index}`.padEnd(250, 'x'))
  const shutdown = new AbortController()
  const owned = new Set<string>()
  const work = (shard: string): void => void (owned.add(shard).size === shards.length && shutdown.abort())
  await new Partitioner(zk, '/mails', shards).run(work, { signal: shutdown.signal })
  expect(warn.mock.calls.join()).toContain('has no room for its list of shards')
})

test.each([
  { bytesMax: 1_000, stored: '' },
  { bytesMax: 1_000_000, stored: '{"shards":["a","b","c","d"]}' },
])('the lists of the members leave a quota on bytes to the locks and the program: %o', async ({ bytesMax, stored }) => {
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client()
  await zk.create('/mails')
  const limits = `count=-1,bytes=-1=;byteHardLimit=${bytesMax};countHardLimit=-1`
  await zk.create('/zookeeper/quota/mails/zookeeper_limits', limits, { withParents: true })
  await zk.create('/zookeeper/quota/mails/zookeeper_stats', 'count=0,bytes=0')
  const board = new Board()
  const member = start(zk, 'one', board.work('one'))
  await until(() => board.owners.size === SHARDS.length)
  expect((await zk.get('/mails/members/one')).text()).toBe(stored)
  await member.stop()
})
