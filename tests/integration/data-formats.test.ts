// Checks that this version reads the data of released versions. There is one directory for each release, written by
// its server (`format-1` is from between the first two): `alone` by a standalone server, `member-1` to `member-3` by an ensemble that changed its leader once.

import { cpSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connect, decodeText } from '@tskeeper/client'
import { AtomicCounter, Barrier, Configuration, FifoQueue, textCodec } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { runCommand } from '../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../packages/cli/test/fake-environment.ts'
import type { RawClient } from '../support/raw-client.ts'
import { EnsembleFixture } from './ensemble-fixture.ts'
import { HOST, ServerFixture } from './server-fixture.ts'
import { ShellStage } from './shell-stage.ts'

const GOLDEN = fileURLToPath(new URL('../../packages/storage/test/golden', import.meta.url))
/** These add the journal, `memberId` and `set-aside`. */
const WITH_JOURNAL = ['0.2.0', '0.3.0']
const FORMATS = ['0.1.0', 'format-1', ...WITH_JOURNAL]
const PROPERTIES = { extendedTypesEnabled: true }

async function expectWhole(client: RawClient): Promise<void> {
  const text = async (path: string): Promise<string> => Buffer.from((await client.getData(path)).data ?? []).toString()
  expect((await client.getChildren('/')).sort()).toEqual(
    expect.arrayContaining(['closed', 'lasting', 'more', 'plain', 'zookeeper']),
  )
  expect(await text('/plain')).toBe('four')
  expect((await client.exists('/plain'))?.version).toBe(2)
  expect((await client.getChildren('/plain')).sort()).toEqual(['child', 'queue-0000000001', 'queue-0000000002'])
  expect(await text('/lasting')).toBe('ttl')
  expect(await text('/more')).toBe('3')
  expect(await text('/zookeeper/quota/plain/zookeeper_limits')).toContain('count=100')
  expect(await client.exists('/gone')).toBeNull()
  await expect(client.getData('/closed')).rejects.toThrow()
  await client.auth('digest', 'user:secret')
  expect(await text('/closed')).toBe('private')
}

async function startOn(format: string): Promise<ServerFixture> {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-integration-'))
  cpSync(join(GOLDEN, format, 'alone'), join(directory, 'data'), { recursive: true })
  return await ServerFixture.start(PROPERTIES, { directory })
}

for (const format of FORMATS) {
  test(`a standalone server opens a directory of ${format} and accepts writes`, async () => {
    await using server = await startOn(format)
    const client = await server.connect()
    await expectWhole(client)
    await client.create('/next', 'x')
    await server.restart()
    expect(await (await server.connect()).exists('/next')).not.toBeNull()
  })

  test(`an ensemble opens the directories of ${format} and accepts writes`, async () => {
    await using ensemble = await EnsembleFixture.prepare(3, { properties: PROPERTIES })
    for (const id of ensemble.ids) cpSync(join(GOLDEN, format, `member-${id}`), ensemble.dataDirectory(id), { recursive: true })
    await Promise.all(ensemble.ids.map((id) => ensemble.startServer(id)))
    await ensemble.whenServing()
    for (const id of ensemble.ids) {
      const client = await ensemble.connect(id)
      await expectWhole(client)
      expect(await client.exists('/second-epoch')).not.toBeNull()
    }
    await (await ensemble.connect(1)).create('/next', 'x')
  })
}

async function printed(...words: string[]): Promise<string> {
  const environment = new FakeEnvironment()
  expect(await runCommand(words, environment), environment.stderr).toBe(0)
  return environment.stdout
}

test.each(WITH_JOURNAL)('the journal of %s names the client of a session', async (format) => {
  expect(await printed('why', '/gone', '--data', join(GOLDEN, format, 'alone'))).toMatch(/127\.0\.0\.1/)
})

test.each(WITH_JOURNAL)(
  'data that %s set aside can be read, and a member changes neither that data nor its own id',
  async (format) => {
    await using ensemble = await EnsembleFixture.prepare(3, { properties: PROPERTIES })
    for (const id of ensemble.ids) cpSync(join(GOLDEN, format, `member-${id}`), ensemble.dataDirectory(id), { recursive: true })
    await Promise.all(ensemble.ids.map((id) => ensemble.startServer(id)))
    await ensemble.whenServing()
    const [before, after] = [join(GOLDEN, format, 'member-3'), ensemble.dataDirectory(3)]
    const files = (member: string): string[] =>
      readdirSync(join(member, 'set-aside'), { recursive: true, encoding: 'utf8' }).sort()
    expect(files(after)).toEqual(expect.arrayContaining(files(before)))
    for (const file of ['version-2/memberId', 'version-2/historyId'])
      expect(readFileSync(join(after, file), 'utf8')).toBe(readFileSync(join(before, file), 'utf8'))
    const [folder = ''] = files(before)
    expect(await printed('get', '/plain', '--data', join(after, 'set-aside', folder))).toBe('four\n')
  },
)

test.each(['alone', 'member-2'])('the heartbeat of 0.3.0 says up to which time the directory `%s` is complete', async (name) => {
  const directory = join(GOLDEN, '0.3.0', name)
  const { timeMs } = JSON.parse(readFileSync(join(directory, 'version-2/tskeeper.alive'), 'utf8'))
  const getAt = async (ms: number): Promise<string[]> => {
    const environment = new FakeEnvironment()
    await runCommand(['get', '/plain', '--data', directory, '--at', new Date(ms).toISOString()], environment)
    return [environment.stdout, environment.stderr]
  }
  expect(await getAt(timeMs - 1)).toEqual(['four\n', ''])
  expect(await getAt(timeMs + 5000)).toEqual(['four\n', expect.stringContaining('The answer may be incomplete')])
})

test('the values that the recipes of 0.3.0 pinned are kept, and can be changed and removed', async () => {
  await using server = await startOn('0.3.0')
  await using zk = await connect(`${HOST}:${server.port}`)
  for (const path of ['/limits', '/visits', '/gate']) expect(await zk.exists(`${path}/_tskeeper_pin`)).not.toBeNull()
  const limits = new Configuration(zk, '/limits', textCodec)
  expect((await limits.read())?.value).toBe('ten')
  await limits.publish('twenty')
  expect((await limits.read())?.value).toBe('twenty')
  await using visits = new AtomicCounter(zk, '/visits')
  expect(await visits.increment()).toBe(8n)
  await new Barrier(zk, '/gate').open()
  expect(await zk.exists('/gate')).toBeNull()
})

test('a queue of 0.3.0 keeps its entries, their attempts and its failed entries', async () => {
  await using server = await startOn('0.3.0')
  await using zk = await connect(`${HOST}:${server.port}`)
  const takeFrom = async (queue: FifoQueue): Promise<unknown> => {
    const entry = await queue.take()
    await entry.acknowledge()
    return [decodeText(entry.data), entry.attempt]
  }
  const mails = new FifoQueue(zk, '/mails')
  expect([await takeFrom(mails), await takeFrom(mails), await takeFrom(mails)]).toEqual([
    ['retried', 2],
    ['released', 2],
    ['new', 1],
  ])
  expect(await takeFrom(mails.failed)).toEqual(['failed', 1])
  expect([await mails.size(), await mails.failed.size()]).toEqual([0, 0])
})

test('the import of an export of 0.3.0 continues its sequence counter', async () => {
  await using server = await ServerFixture.start()
  await using shell = await ShellStage.connect(`${HOST}:${server.port}`, { workingDirectory: join(GOLDEN, '0.3.0') })
  await shell.ask('import numbered.jsonl /copy')
  await using zk = await connect(`${HOST}:${server.port}`)
  expect((await zk.get('/copy/job-0000000000')).text()).toBe('open')
  expect(await zk.create('/copy/job-', '', { mode: 'persistent-sequential' })).toBe('/copy/job-0000000003')
})
