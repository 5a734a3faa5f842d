// Debian's ClickHouse 18.16 has replicated tables, which chdb lacks. It predates Keeper, so it never asks for the extensions.

import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { RawKeeper } from '../../support/raw-keeper.ts'
import { freePort } from '../../support/server-process.ts'
import { nodesAt } from './chdb.ts'
import { Programs } from './programs.ts'

type Query = (sql: string) => Promise<string>

const USERS = `<yandex>
  <profiles><default/></profiles>
  <quotas><default/></quotas>
  <users><default>
    <password/><networks><ip>127.0.0.1</ip></networks><profile>default</profile><quota>default</quota>
  </default></users>
</yandex>`

test('two ClickHouse servers replicate a table with keeper.extensions, also after the leader is killed', async () => {
  const config = { 'keeper.extensions': 'true', maxSessionTimeout: 60_000 }
  await using ensemble = await ProcessEnsemble.start([{ target: 'ours' }, { target: 'ours' }, { target: 'ours' }], { config })
  await using programs = new Programs('SIGKILL')
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(leader)
  expect(await new RawKeeper(client).flags()).toBe('f260')
  await client.close()
  const program = unpackServer(programs.directory)
  const follower = (leader % 3) + 1
  const one = await startServer(programs, program, 'one', ensemble.portsOf(leader).client)
  const two = await startServer(programs, program, 'two', ensemble.portsOf(follower).client)
  const untilBothHave = async (rows: string): Promise<void> => {
    const sql = 'SELECT arraySort(groupArray(k)) FROM orders'
    for (const query of [one, two]) await programs.until(`a replica has ${rows}`, async () => (await query(sql)) === rows)
  }
  for (const query of [one, two])
    await query("CREATE TABLE orders (k UInt64) ENGINE = ReplicatedMergeTree('/clickhouse/orders', '{replica}') ORDER BY k")

  await one('INSERT INTO orders VALUES (1), (2)')
  // The ensemble has the hash of this block, so the second insert is dropped.
  await two('INSERT INTO orders VALUES (1), (2)')
  await two('INSERT INTO orders VALUES (3)')
  await untilBothHave('[1,2,3]')
  await two('ALTER TABLE orders DELETE WHERE k = 2')
  await untilBothHave('[1,3]')

  // The first server loses its session, and fetches the new row when its member has returned.
  await ensemble.kill(leader)
  await programs.until('the second server inserts again', () => succeeds(two('INSERT INTO orders VALUES (4)')))
  await ensemble.launch(leader)
  await programs.until('the first server inserts again', () => succeeds(one('INSERT INTO orders VALUES (5)')))
  await untilBothHave('[1,3,4,5]')

  for (const name of ['one', 'two']) await programs.stop(name, 'SIGTERM')
  await ensemble.checkTrees()
})

/** Installing the package would start a service, so it is only unpacked. Returns the path of the program. */
function unpackServer(directory: string): string {
  if (!existsSync('/usr/share/doc/clickhouse-common')) throw new Error('a library is missing: apt-get install clickhouse-common')
  execFileSync('apt-get', ['download', 'clickhouse-server'], { cwd: directory, stdio: 'pipe' })
  const file = readdirSync(directory).find((name) => name.endsWith('.deb')) ?? ''
  execFileSync('dpkg-deb', ['--extract', file, 'package'], { cwd: directory })
  return join(directory, 'package/usr/sbin/clickhouse-server')
}

async function startServer(programs: Programs, program: string, name: string, memberPort: number): Promise<Query> {
  const directory = join(programs.directory, name)
  const port = await freePort()
  const config = `<yandex>
    <path>${directory}/</path>
    <users_config>${directory}/users.xml</users_config>
    <logger><level>information</level><console>true</console></logger>
    <listen_host>127.0.0.1</listen_host>
    <http_port>${port}</http_port>
    <tcp_port>${await freePort()}</tcp_port>
    <interserver_http_host>127.0.0.1</interserver_http_host>
    <interserver_http_port>${await freePort()}</interserver_http_port>
    <mark_cache_size>10000000</mark_cache_size>
    <macros><replica>${name}</replica></macros>
    <zookeeper>${nodesAt([memberPort])}</zookeeper>
  </yandex>`
  mkdirSync(directory)
  writeFileSync(join(directory, 'users.xml'), USERS)
  writeFileSync(join(directory, 'config.xml'), config)
  programs.start(name, program, [`--config-file=${directory}/config.xml`])
  const query: Query = async (sql) => {
    const response = await fetch(`http://127.0.0.1:${port}/`, { method: 'POST', body: sql })
    const text = await response.text()
    if (!response.ok) throw new Error(`${sql}: ${text}`)
    return text.trim()
  }
  await programs.until(`server ${name} answers`, () => succeeds(query('SELECT 1')))
  return query
}

function succeeds(query: Promise<string>): Promise<boolean> {
  return query.then(
    () => true,
    () => false,
  )
}
