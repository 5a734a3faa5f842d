// Replays the requests that ClickHouse sends with the flags of `keeper.extensions`, for features that need a whole ClickHouse
// server. The sequences were read from its source, not recorded. Two replicas use different members of an ensemble.

import { afterAll, beforeAll, expect, test } from 'vitest'
import { type KeeperPart, type KeeperResult, keeperOps as op, RawKeeper } from '../../support/raw-keeper.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'

const NO_NODE = -101
const BAD_VERSION = -103
const NODE_EXISTS = -110
const SKIPPED = -2
const { ephemeral, ephemeralSequential, persistentSequential } = RawCreateMode
let ensemble: EnsembleFixture

beforeAll(async () => {
  ensemble = await EnsembleFixture.start(3, { properties: { 'keeper.extensions': true } })
}, 60_000)
afterAll(() => ensemble[Symbol.asyncDispose]())

async function replica(id: number): Promise<RawKeeper> {
  const keeper = new RawKeeper(await ensemble.connect(id))
  expect(await keeper.flags()).toBe('f260')
  // Any other error would end ClickHouse's connection.
  expect(await keeper.ask(op.get('/keeper/max_request_size'))).toEqual({ code: NO_NODE })
  return keeper
}

/** ClickHouse needs the results of the parts, so an error of the whole request would be a fault. */
async function parts(asking: Promise<KeeperResult[] | number>): Promise<KeeperResult[]> {
  const results = await asking
  if (typeof results === 'number') throw new Error(`the whole request failed with ${results}`)
  return results
}

const codes = async (asking: Promise<KeeperResult[] | number>): Promise<number[]> => (await parts(asking)).map(({ code }) => code)

/** Creates the path and its ancestors, from the root on. */
function ancestors(path: string): KeeperPart[] {
  return path
    .split('/')
    .slice(1)
    .map((_, index, names) => op.createIfNotExists(`/${names.slice(0, index + 1).join('/')}`))
}

test('a replicated table: concurrent inserts of one block, the queue, and the cleanup', async () => {
  const table = '/clickhouse/tables/01/t'
  const replicas = await Promise.all([replica(1), replica(2)])
  const [one, two] = replicas
  const folders = ['log', 'blocks', 'block_numbers/all', 'replicas/two/queue'].flatMap((name) => ancestors(`${table}/${name}`))
  for (const result of await Promise.all(replicas.map((each) => codes(each.multi(...folders)))))
    expect(new Set(result)).toEqual(new Set([0]))

  const block = `${table}/blocks/all_123`
  const allocate = (keeper: RawKeeper) =>
    keeper.multi(op.checkNotExists(block), op.create(`${table}/block_numbers/all/block-`, '', ephemeralSequential))
  const commit = (keeper: RawKeeper, lock = '') =>
    codes(
      keeper.multi(op.create(`${table}/log/log-`, 'get', persistentSequential), op.delete(lock), op.create(block, 'all_0_0_0')),
    )
  const locks = (await Promise.all(replicas.map((each) => parts(allocate(each))))).map((results) => results[1]?.path)
  expect(new Set(locks).size).toBe(2)
  expect(await commit(one, locks[0])).toEqual([0, 0, 0])
  expect(await commit(two, locks[1])).toEqual([0, 0, NODE_EXISTS])
  expect(await codes(allocate(two))).toEqual([NODE_EXISTS, SKIPPED])
  expect(await two.multiRead([op.get(block), op.get(`${block}4`)])).toMatchObject([
    { text: 'all_0_0_0' },
    { type: 4, code: NO_NODE },
  ])

  const { names = [] } = await two.ask(op.list(`${table}/log`, { watch: true }))
  expect(await two.multiRead(names.map((name) => op.get(`${table}/log/${name}`)))).toMatchObject([{ text: 'get' }])
  const queued = await two.multi(
    op.create(`${table}/replicas/two/queue/queue-`, 'get', persistentSequential),
    op.set(`${table}/replicas/two`, '1'),
  )
  expect(queued).toMatchObject([{ type: 1, path: `${table}/replicas/two/queue/queue-0000000000` }, { type: 5 }])
  await one.ask(op.create(`${table}/log/log-`, 'merge', persistentSequential))
  expect(await two.client.nextEvent()).toMatchObject({ type: 4, path: `${table}/log` })

  expect(await one.multiRead([op.exists(`${block}4`), op.exists(block)])).toMatchObject([
    { type: 3, code: NO_NODE },
    { stat: { version: 0 } },
  ])
})

test('a refreshable view: one replica wins each refresh, and another takes over after a crash', async () => {
  const view = '/clickhouse/views/v'
  const running = `${view}/running`
  const [one, two] = await Promise.all([replica(2), replica(3)])
  const join = (keeper: RawKeeper, name: string) =>
    codes(
      keeper.multi(
        op.createIfNotExists(view, name),
        op.createIfNotExists(`${view}/replicas`),
        op.create(`${view}/replicas/${name}`),
      ),
    )
  const read = (keeper: RawKeeper) => keeper.multiRead([view, running, `${view}/paused`].map(op.get))
  const begin = (keeper: RawKeeper, name: string, version: number) =>
    codes(keeper.multi(op.set(view, `${name} runs`, version), op.createIfNotExists(running, name, ephemeral)))
  await one.multi(...ancestors('/clickhouse/views'))
  expect([await join(one, 'one'), await join(two, 'two')].flat()).toEqual([0, 0, 0, 0, 0, 0])
  expect(await read(two)).toMatchObject([{ text: 'one', stat: { version: 0 } }, { code: NO_NODE }, { code: NO_NODE }])

  expect(await begin(one, 'one', 0)).toEqual([0, 0])
  expect(await begin(two, 'two', 0)).toEqual([BAD_VERSION, SKIPPED])
  expect(await read(two)).toMatchObject([
    { text: 'one runs' },
    { text: 'one', stat: { ephemeralOwner: one.client.sessionId } },
    { code: NO_NODE },
  ])
  // After a doubt, the winner makes sure of its node again.
  expect(await codes(one.multi(op.check(view, 1), op.createIfNotExists(running, 'one', ephemeral)))).toEqual([0, 0])

  await two.ask(op.list(view, { watch: true }))
  await one.client.close()
  expect(await two.client.nextEvent()).toMatchObject({ type: 4, path: view })
  expect(await begin(two, 'two', 1)).toEqual([0, 0])
  expect(await codes(two.multi(op.set(view, 'idle', 2), op.delete(running)))).toEqual([0, 0])
})

test("the transaction log: only the holder of the lease cleans up, and knows the lease by its reply's zxid", async () => {
  const top = '/clickhouse/txn'
  const lease = `${top}/cleanup_lock`
  const [one, two] = await Promise.all([replica(1), replica(3)])
  await one.multi(...ancestors(`${top}/log`), op.create(`${top}/log/csn-1`, 'first'), op.create(`${top}/log/csn-2`, 'second'))
  await one.multi(op.create(lease, '', ephemeral))
  const cleanUp = (name: string, czxid: number) =>
    codes(one.multi(op.checkStat(lease, { czxid }), op.delete(`${top}/log/${name}`)))
  const { zxid } = one
  expect(await codes(two.multi(op.create(lease, '', ephemeral)))).toEqual([NODE_EXISTS])
  expect(await cleanUp('csn-1', zxid)).toEqual([0, 0])
  await two.multi(op.delete(lease), op.create(lease, '', ephemeral))
  expect(await cleanUp('csn-2', zxid)).toEqual([BAD_VERSION, SKIPPED])
  const [, entries] = await Promise.all([two.client.sync(`${top}/log`), two.ask(op.listWithData(`${top}/log`, { stats: false }))])
  expect(entries).toMatchObject({ names: ['csn-2'], stats: [], texts: ['second'] })
  expect(
    await codes(two.multi(op.tryRemove(`${top}/tables/stamp_csn/1`), op.tryRemove(`${top}/tables/processed_csn/1`))),
  ).toEqual([0, 0])
})
