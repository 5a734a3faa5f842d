// The real ClickHouse on three members with `keeper.extensions`. ClickHouse's stand-in for Keeper shows the right results.

import { Perm } from '@tskeeper/protocol/server'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { until } from '../../support/waiting.ts'
import { Chdb, nodesAt, QueryError, STAND_IN } from './chdb.ts'

const KILL_COUNT = 2
/** Rounds of work before and after each kill. */
const ROUND_COUNT = 3
const PATIENCE_MS = 120_000
const LOST_CONNECTION = /Connection loss|Session expired|All connection tries failed|^COMMIT: .* was rolled back/

let ensemble: ProcessEnsemble

beforeAll(async () => {
  const config = { 'keeper.extensions': 'true', maxSessionTimeout: 60_000 }
  ensemble = await ProcessEnsemble.start([{ target: 'ours' }, { target: 'ours' }, { target: 'ours' }], { config })
  // ClickHouse may not create nodes directly below the root, as in an ensemble that `tskeeper init` has set up.
  const admin = await ensemble.connect(1)
  for (const path of ['/clickhouse', '/leader', '/follower', '/batches']) await admin.create(path)
  await admin.setAcl('/', [{ perms: Perm.read, scheme: 'world', id: 'anyone' }])
  await admin.close()
  await ensemble.checkTrees()
}, PATIENCE_MS)

afterAll(() => ensemble?.[Symbol.asyncDispose]())

/** Starts a ClickHouse that logs in, and tries these members in their order. */
function startClickHouse(ids: readonly number[], chroot = ''): Chdb {
  return new Chdb(`${nodesAt(ids.map((id) => ensemble.portsOf(id).client))}
    <root>${chroot}</root>
    <identity>clickhouse:secret</identity>
    <zookeeper_load_balancing>in_order</zookeeper_load_balancing>
    <operation_timeout_ms>30000</operation_timeout_ms>`)
}

const TABLES = [
  'SET async_insert = 0',
  'CREATE DATABASE d',
  'CREATE TABLE d.orders (k UInt64) ENGINE = MergeTree ORDER BY k',
  "CREATE TABLE d.map (k UInt64, v String) ENGINE = KeeperMap('/a/b') PRIMARY KEY k",
]
const ORDERS = 'SELECT arraySort(groupArray(k)) FROM d.orders'
const MAP = 'SELECT k, v FROM d.map ORDER BY k'
const SERIAL = "SELECT generateSerialID('orders')"

const SCRIPT = [
  ...TABLES,
  ...['BEGIN TRANSACTION', 'INSERT INTO d.orders VALUES (1), (2)', 'INSERT INTO d.orders VALUES (3)', 'COMMIT'],
  ...['BEGIN TRANSACTION', 'INSERT INTO d.orders VALUES (4)', ORDERS, 'ROLLBACK', ORDERS],
  ...['BEGIN TRANSACTION', 'ALTER TABLE d.orders DELETE WHERE k = 2', 'COMMIT', ORDERS],
  ...['BEGIN TRANSACTION', 'TRUNCATE TABLE d.orders', ORDERS, 'ROLLBACK', ORDERS],
  'INSERT INTO d.map SELECT number, toString(number) FROM numbers(20)',
  "INSERT INTO d.map VALUES (1, 'replaced'), (20, '')",
  "INSERT INTO d.map SETTINGS keeper_map_strict_mode = 1 VALUES (21, 'new'), (2, 'refused')",
  "ALTER TABLE d.map UPDATE v = 'updated' WHERE k % 5 = 0",
  'DELETE FROM d.map WHERE k > 10 AND k % 2 = 1',
  // The missing key makes one part of a multi-read fail.
  'SELECT k, v FROM d.map WHERE k IN (1, 2, 999) ORDER BY k',
  MAP,
  "CREATE TABLE d.same (k UInt64, v String) ENGINE = KeeperMap('/a/b') PRIMARY KEY k",
  ...['DROP TABLE d.map SYNC', 'SELECT count() FROM d.same', 'TRUNCATE TABLE d.same', 'SELECT count() FROM d.same'],
  'DROP TABLE d.same SYNC',
  ...[SERIAL, `${SERIAL} FROM numbers(3)`, "SELECT generateSerialID('other')", SERIAL],
]

/** Each query with its rows, or with the name of its error. */
async function transcriptOf(clickHouse: Chdb, queries: readonly string[]): Promise<string[]> {
  const lines: string[] = []
  for (const sql of queries) lines.push(`${sql} => ${await clickHouse.query(sql).catch(describeFailure)}`)
  return lines
}

function describeFailure(error: unknown): string {
  if (!(error instanceof QueryError)) throw error
  return `failed with ${/\(([A-Z_]+)\)/.exec(error.message)?.[1] ?? error.message}`
}

test.for(['leader', 'follower'])('transactions, KeeperMap and serial ids work on a %s as with the stand-in', async (role) => {
  const leader = await ensemble.whenServing()
  await using standIn = new Chdb(STAND_IN)
  await using clickHouse = startClickHouse([role === 'leader' ? leader : (leader % 3) + 1], `/${role}`)

  const [expected, actual] = await Promise.all([transcriptOf(standIn, SCRIPT), transcriptOf(clickHouse, SCRIPT)])

  expect(actual).toEqual(expected)
  expect(actual.filter((line) => line.includes('=> failed'))).toEqual([expect.stringMatching(/strict_mode.*KEEPER_EXCEPTION/)])
  const flags = [...clickHouse.log().matchAll(/feature flag (\w+): enabled/g)].map(([, name]) => name)
  expect([...new Set(flags)].sort().join(' ')).toBe(
    'CHECK_NOT_EXISTS CHECK_STAT CREATE_IF_NOT_EXISTS FILTERED_LIST LIST_WITH_STAT_AND_DATA MULTI_READ TRY_REMOVE',
  )
})

test('writing and reading 3,000 rows takes fewer than 200 requests', async () => {
  const follower = ((await ensemble.whenServing()) % 3) + 1
  await using clickHouse = startClickHouse([follower], '/batches')
  const before = await ensemble.metric(follower, 'packets_received')

  for (const sql of [...TABLES, "INSERT INTO d.map SELECT number, 'x' FROM numbers(3000)"]) await clickHouse.query(sql)
  expect(await clickHouse.query("SELECT countIf(v = 'x') FROM d.map")).toBe('3000')

  const requests = (await ensemble.metric(follower, 'packets_received')) - before
  console.log(`3,000 rows took ${requests} requests`)
  expect(requests).toBeGreaterThan(10)
  expect(requests).toBeLessThan(200)
})

test('ClickHouse keeps every row and repeats no serial id while leaders are killed', async () => {
  await using standIn = new Chdb(STAND_IN)
  // The first kill therefore also ends ClickHouse's connection and session.
  const first = await ensemble.whenServing()
  await using clickHouse = startClickHouse([first, ...ensemble.ids.filter((id) => id !== first)])
  for (const sql of TABLES) await Promise.all([standIn.query(sql), clickHouse.query(sql)])
  const serials: number[] = []
  let isKilling = true
  const work = async (): Promise<void> => {
    while (isKilling) serials.push(await runRound(clickHouse, serials.length))
  }
  const progress = (): Promise<void> => {
    const goal = serials.length + ROUND_COUNT
    return until(
      () => serials.length >= goal,
      () => `ClickHouse works\n${clickHouse.log().slice(-3000)}`,
      PATIENCE_MS,
    )
  }
  const killLeaders = async (): Promise<void> => {
    for (let i = 0; i < KILL_COUNT; i++) {
      const leader = await ensemble.whenServing()
      await progress()
      await ensemble.kill(leader)
      await progress()
      await ensemble.launch(leader)
    }
  }

  await Promise.all([work(), killLeaders().finally(() => (isKilling = false))])

  expect(clickHouse.log().match(/Connected to ZooKeeper at/g)?.length).toBeGreaterThan(1)
  // A failed query may have used up an id, so there can be gaps.
  expect(serials).toEqual([...new Set(serials)].sort((a, b) => a - b))
  for (const key of serials.keys()) await runRound(standIn, key)
  const expected = await transcriptOf(standIn, [ORDERS, MAP])
  expect(expected[0]).toContain(`[${[...serials.keys()].join(',')}]`)
  expect(await transcriptOf(clickHouse, [ORDERS, MAP])).toEqual(expected)
  // A new process loads the log of transactions from the ensemble.
  await clickHouse.restart()
  expect(await transcriptOf(clickHouse, [ORDERS, MAP])).toEqual(expected)
  await ensemble.whenServing()
  await ensemble.checkTrees()
  console.log(`ClickHouse has all of ${serials.length} rounds`)
})

/** Commits one row, rolls another back, and writes to the map. Returns a new serial id. */
async function runRound(clickHouse: Chdb, key: number): Promise<number> {
  // ClickHouse finds out whether an interrupted commit has happened, so a repetition must not add the row twice.
  await runStep(clickHouse, ['BEGIN TRANSACTION', `INSERT INTO d.orders VALUES (${key})`, 'COMMIT'])
  await runStep(clickHouse, ['BEGIN TRANSACTION', `INSERT INTO d.orders VALUES (${1_000_000 + key})`, 'ROLLBACK'])
  await runStep(clickHouse, [`INSERT INTO d.map VALUES (${key}, 'row ${key}')`])
  return Number(await runStep(clickHouse, [SERIAL]))
}

/** Returns the rows of the last query. Begins again after a lost connection; any other error fails the test. */
async function runStep(clickHouse: Chdb, queries: readonly string[]): Promise<string> {
  for (;;) {
    try {
      let rows = ''
      for (const sql of queries) rows = await clickHouse.query(sql)
      return rows
    } catch (error) {
      if (!(error instanceof QueryError && LOST_CONNECTION.test(error.message))) throw error
      // This fails if no transaction is open.
      await clickHouse.query('ROLLBACK').catch(describeFailure)
    }
  }
}
