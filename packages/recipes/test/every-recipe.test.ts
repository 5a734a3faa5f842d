// Runs every recipe in two special environments: below a root that does not exist yet, and on servers without the newer
// operations. `npm run suite 'recipes with 3.4 and 3.5'` runs this file against Apache ZooKeeper 3.4 and 3.5.

import { decodeText, type ZooKeeper } from '@tskeeper/client'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { expectMutualExclusion, RECIPE_TABLE } from '../../../tests/support/recipe-table/recipe-table.ts'
import { PATH } from '../../../tests/support/recipe-table/roles.ts'
import * as recipes from '../src/index.ts'
import { Opcode, until, World } from './support/test-world.ts'

/** The opcodes that each old release does not support. Both support the authentication and session opcodes. */
const UNKNOWN = {
  '3.4': (opcode: number) => opcode > 14 && (opcode < 100 || opcode > 102),
  '3.5': (opcode: number) => opcode > 21 && (opcode < 100 || opcode > 102),
}

const rows = Object.entries(RECIPE_TABLE)

let world: World
let roots = 0

beforeAll(async () => {
  world = await World.start()
})

afterAll(() => world[Symbol.asyncDispose]())

/** A view of a view, neither of whose roots exists. */
function missingRoot(zk: ZooKeeper): ZooKeeper {
  return zk.at(`/root-${roots++}/a`).at('/b/c')
}

/**
 * Like `missingRoot`, below a node that another client has just created. Concurrent tests must not change that node's children, because
 * a write that is lost when an old server disconnects is repeated only if they are unchanged.
 */
async function missingRootApart(zk: ZooKeeper): Promise<ZooKeeper> {
  const parent = `/apart-${roots++}`
  await using other = await world.client()
  await other.create(parent, '')
  return missingRoot(zk.at(parent))
}

test('the table has a row for every recipe', () => {
  const classes = Object.entries(recipes).filter(([, value]) => /^class\b/.test(typeof value === 'function' ? String(value) : ''))
  expect(classes.map(([name]) => name).sort()).toEqual(
    [...Object.keys(RECIPE_TABLE), 'CallError', 'GiveBackError', 'TakenEntry'].sort(),
  )
})

test.concurrent.each(rows)('%s works below a root that does not exist yet', async (_, { use }) => {
  await using zk = await world.client()
  await use(await missingRootApart(zk))
})

test('a publish below a missing root survives the loss of its request', async () => {
  await using zk = await world.proxied({ retryWrites: false })
  const root = await missingRootApart(zk)
  await Promise.all([
    world.proxy.loseRequest(Opcode.setData),
    new recipes.Configuration(root, PATH, recipes.textCodec).publish('one'),
  ])
  expect(decodeText((await root.get(PATH)).data)).toBe('one')
})

test('the call suggested in the error for a missing chroot creates the chroot', async () => {
  await using zk = await world.client({}, '/apps/shop')
  const lock = new recipes.Lock(zk.at('/orders'), '/lock')
  await expect(lock.acquire()).rejects.toThrow("zk.create('/', '', { withParents: true })")
  await zk.create('/', '', { withParents: true })
  await expectMutualExclusion(lock, lock)
})

const iterators = rows.flatMap(([name, { iterate }]) => (iterate === undefined ? [] : [[name, iterate] as const]))

test.each(iterators)('the iterator of %s ends quietly when the client is closed', async (_, iterate) => {
  const zk = await world.client()
  const isDrained = async (iterator: AsyncIterator<unknown>): Promise<boolean> =>
    (await iterator.next()).done === true || isDrained(iterator)
  const begin = (): AsyncIterator<unknown> => iterate(missingRoot(zk))[Symbol.asyncIterator]()
  const waiting = begin()
  await waiting.next()
  const drained = Promise.all([isDrained(waiting), isDrained(begin())])
  await zk.close()
  expect([...(await drained), await isDrained(begin())]).toEqual([true, true, true])
})

test('iterating over a watch that is not set yet ends without an error when the client is closed', async () => {
  const zk = await world.client()
  await zk.close()
  expect(await zk.watch(PATH)[Symbol.asyncIterator]().next()).toMatchObject({ done: true })
})

describe.each(Object.entries(UNKNOWN))('with a server of release %s', (release, isUnknown) => {
  beforeAll(() => {
    world.proxy.isUnknown = isUnknown
  })

  test.concurrent.each(rows)('%s works', async (_, { use }) => {
    await using zk = await world.proxied()
    await use(await missingRootApart(zk))
  })

  test('a lock whose reply is lost has one node', async () => {
    await using zk = await world.proxied()
    const lock = new recipes.Lock(missingRoot(zk), PATH)
    await lock.withLock(() => undefined)
    const isOldest = release === '3.4' || process.env['TSKEEPER_TEST_RELEASE'] === '3.4'
    await Promise.all([world.proxy.loseReplyTo(isOldest ? Opcode.create : Opcode.create2), lock.acquire()])
    expect(await lock.contenders()).toHaveLength(1)
  })

  test('a client tries addWatch only once, even if the refusal overtakes other replies', async () => {
    await using zk = await world.proxied()
    const root = missingRoot(zk)
    const refusals = world.proxy.refusals
    let isBusy = true
    const readers = [1, 2, 3].map(() =>
      until(() =>
        root.exists('/').then(
          () => !isBusy,
          () => false,
        ),
      ),
    )
    for (const path of ['/a', '/b']) {
      await using cache = new recipes.NodeCache(root, path)
      const [{ value }] = await Promise.all([cache.ready(), root.exists('/').catch(() => null)])
      expect(value).toBe(null)
    }
    isBusy = false
    await Promise.all(readers)
    expect(world.proxy.refusals - refusals).toBe(1)
  })

  test('a cache follows a tree through lost connections and an expired session', async () => {
    await using zk = await world.proxied({ renewSession: true })
    await using writer = await world.client()
    const top = `/tree-${roots++}`
    await using cache = new recipes.TreeCache(zk.at(top), '/')
    await cache.ready()
    const shows = (tree: string): Promise<void> =>
      until(
        () =>
          [...cache.nodes]
            .map(([path, { data }]) => path + decodeText(data))
            .sort()
            .join(' ') === tree,
      )
    await writer.create(`${top}/a/b`, '1', { withParents: true })
    await shows('/ /a /a/b1')
    await writer.transaction().delete(`${top}/a/b`).create(`${top}/a/b`, '2').create(`${top}/a/b/c`).commit()
    await shows('/ /a /a/b/c /a/b2')
    world.proxy.block()
    await writer.transaction().delete(`${top}/a/b/c`).set(`${top}/a`, '3').create(`${top}/d`).commit()
    world.proxy.unblock()
    await shows('/ /a/b2 /a3 /d')
    await world.expire(zk)
    await writer.set(`${top}/d`, '4')
    await shows('/ /a/b2 /a3 /d4')
    await writer.delete(top, { recursive: true })
    await shows('')
    await writer.create(top, '5')
    await shows('/5')
  })
})
