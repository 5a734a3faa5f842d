// Checks that this version reads everything that the released versions have stored.

import { once } from 'node:events'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { nodeRuntime as clientRuntime, connect, decodeText, READ_ACL, type ZooKeeper } from '@tskeeper/client'
import { restoreMarkOf } from '@tskeeper/core'
import { epochOf } from '@tskeeper/protocol/basics'
import {
  AtomicCounter,
  Barrier,
  Configuration,
  FifoQueue,
  Lock,
  Partitioner,
  PriorityQueue,
  ScheduledJob,
  textCodec,
} from '@tskeeper/recipes'
import { nodeRuntime } from '@tskeeper/server'
import { generateDigest, NodeDisk } from '@tskeeper/server/internal/tools'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, onTestFinished, test, vi } from 'vitest'
import { rotateBackups } from '../../../packages/cli/src/backup/backup-files.ts'
import { RunRecord } from '../../../packages/cli/src/lock/once-per.ts'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { openHistory } from '../../../packages/history/src/history-source.ts'
import { readJournals } from '../../../packages/history/src/journal-reader.ts'
import { PastTree } from '../../../packages/history/src/past-tree.ts'
import { isDelayedRetry, parseJobName } from '../../../packages/protocol/src/layouts/queue.ts'
import { idleTake } from '../../../packages/recipes/test/support/queue-routes.ts'
import { SignOuts } from '../../../packages/server/src/admin/console/sign-outs.ts'
import { checkDataLocation } from '../../../packages/server/src/config/data-location.ts'
import { loadConfig } from '../../../packages/server/src/config/load-config.ts'
import { lastDiskUserOf } from '../../../packages/storage/src/directory/disk-owner.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { ProcessEnsemble } from '../../support/process-ensemble.ts'
import { withQueueFallback } from '../../support/queue-fallback.ts'
import { SessionRefusedError } from '../../support/raw-client.ts'
import { frame, RawConnection } from '../../support/raw-connection.ts'
import { RecordingLogger } from '../../support/recording-logger.ts'
import { fourLetterWord } from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { HOST, ServerFixture } from '../server-fixture.ts'
import { ShellStage } from '../shell-stage.ts'
import {
  expectWhole,
  FORMATS,
  GOLDEN,
  PROPERTIES,
  startOn,
  WITH_DELAYS,
  WITH_JOURNAL,
  WITH_LIMITS,
  WITH_MISHAPS,
  WITH_PAUSE,
  WITH_RECIPES,
  WITH_RECORD,
  WITH_SCHEDULES,
  WITH_TIMED_IDS,
} from './released-directories.ts'

/** Rates and timed pauses follow the server's clock, and delays the client's. Both start `laterMs` after the directory was written. */
async function connectWhenWritten(format: string, laterMs = 0): Promise<ZooKeeper> {
  const { timeMs } = JSON.parse(readFileSync(join(GOLDEN, format, 'alone/version-2/tskeeper.alive'), 'utf8'))
  const real = nodeRuntime().clock
  const offsetMs = timeMs + laterMs - real.nowMs()
  const clock = { nowMs: () => real.nowMs() + offsetMs, monotonicMs: () => real.monotonicMs() }
  const server = await startOn(format, {}, 'alone', { clock })
  onTestFinished(() => server[Symbol.asyncDispose]())
  return await connect(`${HOST}:${server.port}`, { runtime: { ...clientRuntime(), clock } })
}

for (const format of FORMATS) {
  test.each(['alone', 'member-1', 'member-2', 'member-3'])(`verify has no finding in %s of ${format}`, async (name) => {
    const environment = new FakeEnvironment()
    const code = await runCommand(['verify', join(GOLDEN, format, name)], environment)
    const hasOnlySnapshot = name === 'member-3' && ['0.1.0', '0.2.0'].includes(format)
    expect([code, environment.stdout]).toEqual([0, expect.stringContaining(hasOnlySnapshot ? ' 0 compared\n' : 'all equal')])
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

/** The clock runs on from this time until the test ends. */
function setClock(timeMs: number): void {
  const { now } = Date
  const offsetMs = timeMs - now()
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + offsetMs)
  onTestFinished(() => clock.mockRestore())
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
    const before = join(GOLDEN, format, 'member-3')
    const after = ensemble.dataDirectory(3)
    const files = (member: string): string[] =>
      readdirSync(join(member, 'set-aside'), { recursive: true, encoding: 'utf8' }).sort()
    expect(files(after)).toEqual(expect.arrayContaining(files(before)))
    for (const file of ['version-2/memberId', 'version-2/historyId'])
      expect(readFileSync(join(after, file), 'utf8')).toBe(readFileSync(join(before, file), 'utf8'))
    const [folder = ''] = files(before)
    expect(await printed('get', '/plain', '--data', join(after, 'set-aside', folder))).toBe('four\n')
  },
)

test.each(WITH_RECIPES.flatMap((format) => [`${format}/alone`, `${format}/member-2`]))(
  'the heartbeat says up to which time the directory `%s` is complete',
  async (name) => {
    const directory = join(GOLDEN, name)
    const { timeMs } = JSON.parse(readFileSync(join(directory, 'version-2/tskeeper.alive'), 'utf8'))
    const getAt = async (ms: number): Promise<string[]> => {
      const environment = new FakeEnvironment()
      await runCommand(['get', '/plain', '--data', directory, '--at', new Date(ms).toISOString()], environment)
      return [environment.stdout, environment.stderr]
    }
    expect(await getAt(timeMs - 1)).toEqual(['four\n', ''])
    expect(await getAt(timeMs + 5000)).toEqual(['four\n', expect.stringContaining('The answer may be incomplete')])
  },
)

test.each(WITH_RECIPES)('the values that the recipes of %s pinned are kept, and can be changed and removed', async (format) => {
  await using server = await startOn(format)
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

test.each(WITH_RECIPES)('a queue of %s keeps its entries, their attempts and its failed entries', async (format) => {
  await using server = await startOn(format)
  await using zk = await connect(`${HOST}:${server.port}`)
  const takeFrom = async (queue: FifoQueue): Promise<unknown> => {
    const entry = await queue.take()
    await entry.acknowledge()
    return [decodeText(entry.data), entry.attempt]
  }
  const mails = new FifoQueue(zk, '/mails')
  const retried = ['retried', 2]
  const others = [
    ['released', 2],
    ['new', 1],
  ]
  // These releases gave a due time even to a retry without a delay, so it has joined the queue at that time.
  const expected = ['0.3.0', '0.4.0', '0.5.0'].includes(format) ? [...others, retried] : [retried, ...others]
  expect([await takeFrom(mails), await takeFrom(mails), await takeFrom(mails)]).toEqual(expected)
  expect(await takeFrom(mails.failed)).toEqual(['failed', 1])
  expect([await mails.size(), await mails.failed.size()]).toEqual([0, 0])
})

test.each(WITH_RECIPES)('the import of an export of %s continues its sequence counter', async (format) => {
  await using server = await ServerFixture.start()
  await using shell = await ShellStage.connect(`${HOST}:${server.port}`, { workingDirectory: join(GOLDEN, format) })
  await shell.ask('import numbered.jsonl /copy')
  await using zk = await connect(`${HOST}:${server.port}`)
  expect((await zk.get('/copy/job-0000000000')).text()).toBe('open')
  expect(await zk.create('/copy/job-', '', { mode: 'persistent-sequential' })).toBe('/copy/job-0000000003')
})

test.each(WITH_SCHEDULES)('a queue of %s keeps its keys, and the reasons of its failed entries', async (format) => {
  await using server = await startOn(format)
  await using zk = await connect(`${HOST}:${server.port}`)
  const orders = new FifoQueue(zk, '/orders')
  await orders.put('again', { deduplicationKey: 'order waiting' })
  expect(await orders.size()).toBe(1)
  const failures = await orders.failures()
  expect(failures.map(({ reason }) => reason)).toEqual(['out of stock'])
  await failures[0]?.requeue()
  const entries = [await orders.take(), await orders.take()]
  expect(entries.map(({ data }) => decodeText(data))).toEqual(['refused', 'waiting'])
})

test.each(WITH_SCHEDULES)('a scheduled job continues after the period that %s has recorded', async (format) => {
  await using server = await startOn(format)
  await using zk = await connect(`${HOST}:${server.port}`)
  const { timeMs } = JSON.parse((await zk.get('/reports/record')).text())
  setClock(timeMs + 10_000)
  const shutdown = new AbortController()
  const job = new ScheduledJob(zk, '/reports', { schedule: 1000, missed: 'make-up' })
  await job.run(({ time }) => shutdown.abort(time), { signal: shutdown.signal })
  expect(shutdown.signal.reason).toEqual(new Date(timeMs + 1000))
})

test.each(WITH_SCHEDULES)('a session whose resumption %s has logged keeps its node, and can be resumed again', async (format) => {
  await using ensemble = await EnsembleFixture.prepare(3, { properties: PROPERTIES })
  for (const id of ensemble.ids) cpSync(join(GOLDEN, format, `member-${id}`), ensemble.dataDirectory(id), { recursive: true })
  await Promise.all(ensemble.ids.map((id) => ensemble.startServer(id)))
  await ensemble.whenServing()
  const reader = await ensemble.connect(3)
  const { data: password, stat } = await reader.getData('/held')
  const owner = await ensemble.connect(3, { sessionId: stat.ephemeralOwner, password })
  await owner.close()
  expect(await reader.exists('/held')).toBeNull()
})

test.each(WITH_SCHEDULES)(
  "the checks that %s has logged for Keeper's writes change nothing, and the history omits them",
  async (format) => {
    const data = join(GOLDEN, format, 'alone')
    const lines = (await printed('history', '/table', '--json', '--data', data)).trim().split('\n')
    expect(lines.flatMap((line) => JSON.parse(line).change?.data ?? [])).toEqual(['second', 'first'])

    const directory = mkdtempSync(join(tmpdir(), 'tskeeper-integration-'))
    // With only the first snapshot, the server replays every log.
    cpSync(data, join(directory, 'data'), { recursive: true, filter: (path) => !/snapshot\.(?!0$)\w+$/.test(path) })
    await using server = await ServerFixture.start(PROPERTIES, { directory })
    const client = await server.connect()
    expect(await client.getText('/table')).toBe('second')
    expect([(await client.exists('/table'))?.version, await client.exists('/absent')]).toEqual([1, null])
  },
)

test.each(WITH_SCHEDULES)('the journal of %s shows whether another server has written a log since the stop', (format) => {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-integration-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  cpSync(join(GOLDEN, format, 'alone/version-2'), directory, { recursive: true })
  const stops = (): boolean[] =>
    readJournals(new NodeDisk(), [directory], new Set())
      .filter(({ event }) => event === 'stop')
      .map(({ isTakenOver = false }) => isTakenOver)
  expect(stops()).toEqual([false])
  writeFileSync(join(directory, 'log.1000'), '')
  expect(stops()).toEqual([true])
})

test.each(WITH_SCHEDULES)('the snapshot from `init` of %s closes the root of a new ensemble', async (format) => {
  await using ensemble = await EnsembleFixture.prepare(3)
  for (const id of ensemble.ids) cpSync(join(GOLDEN, format, 'init'), ensemble.dataDirectory(id), { recursive: true })
  await Promise.all(ensemble.ids.map((id) => ensemble.startServer(id)))
  await ensemble.whenServing()
  for (const id of ensemble.ids)
    expect((await (await ensemble.connect(id)).getAcl('/')).acl).toEqual([{ scheme: 'world', id: 'anyone', perms: 1 }])
})

test.each(WITH_MISHAPS)('the members that %s has stored in membership.json overrule the configuration', async (format) => {
  await using ensemble = await ProcessEnsemble.plan([{ target: 'ours' }, { target: 'ours' }, { target: 'ours' }], {
    config: { reconfigEnabled: 'true', standaloneEnabled: 'false' },
  })
  const data = join(ensemble.serverDirectory(1), 'data')
  cpSync(join(GOLDEN, format, 'shrunk-1'), data, { recursive: true })
  // The recorded ports may be in use.
  const file = join(data, 'membership.json')
  const withFreePorts = (_: string, id: string): string => `server.${id}=${ensemble.memberText(Number(id))}`
  writeFileSync(file, readFileSync(file, 'utf8').replace(/server\.(\d)=[\w.:;]+/g, withFreePorts))
  await ensemble.launch(1)
  expect(await ensemble.whenServing()).toBe(1)
})

test.each(WITH_MISHAPS)('a disk that %s has disowned counts as new until a leader has synchronised it', async (format) => {
  await using ensemble = await EnsembleFixture.prepare(3, { properties: PROPERTIES })
  for (const id of ensemble.ids)
    cpSync(join(GOLDEN, format, id === 1 ? 'disowned-1' : `member-${id}`), ensemble.dataDirectory(id), { recursive: true })
  const directory = join(ensemble.dataDirectory(1), 'version-2')
  const owner = (): unknown => [
    readFileSync(join(directory, 'memberId'), 'utf8'),
    lastDiskUserOf(new NodeDisk(), directory, 1) !== 'whole',
  ]
  expect(owner()).toEqual(['-1\n', true])
  await Promise.all(ensemble.ids.map((id) => ensemble.startServer(id)))
  expect(await ensemble.whenServing()).not.toBe(1)
  await expectWhole(await ensemble.connect(1))
  expect(owner()).toEqual(['1\n', false])
})

test.each(WITH_MISHAPS)('no child inherits the temporary ACL entry that a shell of %s has left', async (format) => {
  await using server = await startOn(format, { 'acl.inherit': '/unfinished' })
  await using zk = await connect(`${HOST}:${server.port}`)
  expect((await zk.getAcl('/unfinished')).acl).toEqual([...READ_ACL, { scheme: 'ip', id: HOST, perms: 0x1_001e }])
  expect((await zk.getAcl(await zk.create('/unfinished/child', ''))).acl).toEqual(READ_ACL)
})

test.each(WITH_MISHAPS)('a run that `lock --once-per` of %s has recorded uses up its period, and no other', async (format) => {
  await using server = await startOn(format)
  await using zk = await connect(`${HOST}:${server.port}`)
  const { timeMs, nextMs } = JSON.parse((await zk.get('/hourly/record')).text())
  await using lease = await new Lock(zk, '/hourly').acquire()
  const lengthMs = 3_600_000
  const claim = (startMs: number) => new RunRecord(zk, '/hourly').claim(startMs, lengthMs, { lease, signal: lease.signal })
  expect([await claim(nextMs - lengthMs), await claim(nextMs)]).toEqual([{ timeMs, nextMs }, null])
})

test.each(WITH_MISHAPS)('an empty claim of %s holds its job until it is gone', async (format) => {
  await using server = await startOn(format)
  await using zk = await connect(`${HOST}:${server.port}`)
  const claim = `/full/taken/${(await zk.children('/full/taken')).join()}`
  expect((await zk.get(claim)).text()).toBe('')
  const queue = new FifoQueue(zk, '/full')
  expect(decodeText((await queue.take()).data)).toBe('free')
  await zk.delete(claim)
  const { data, attempt } = await queue.take()
  expect([decodeText(data), attempt]).toEqual(['claimed', 2])
})

test.each(WITH_MISHAPS)('a backup that %s has marked stays out of the rotation, and can be read', async (format) => {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-integration-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  cpSync(join(GOLDEN, format, 'backups'), directory, { recursive: true })
  const [kept = ''] = readdirSync(directory).sort()
  expect(rotateBackups(join(directory, kept.replace(/\d{4}/, '9999')), 1)).toHaveLength(1)
  expect(readdirSync(directory).sort()).toEqual([kept, `${kept}.keep`])
  expect(await printed('snapshot', join(directory, kept))).toContain('/plain/child')
})

test.each(WITH_RECORD)('only the `diskRecord` of %s shows that a log has lost its end', async (format) => {
  const startWithShortLog = (leftOut: string | null): Promise<ServerFixture> => {
    const directory = mkdtempSync(join(tmpdir(), 'tskeeper-integration-'))
    cpSync(join(GOLDEN, format, 'busy'), join(directory, 'data'), {
      recursive: true,
      filter: (path) => basename(path) !== leftOut,
    })
    truncateSync(join(directory, 'data/version-2/log.1'), 2000)
    return ServerFixture.start({}, { directory })
  }
  await expect(startWithShortLog(null)).rejects.toThrow(/are incomplete: the transactions after 0x\w+ up to 0x\w+ are missing/)
  await using server = await startWithShortLog('diskRecord')
  expect(await (await server.connect()).getChildren('/')).toContain('named')
})

test.each(WITH_RECORD)('a `damaged` folder of %s does not hide the history that was quarantined before it', async (format) => {
  const data = join(GOLDEN, format, 'member-3')
  expect(readdirSync(join(data, 'set-aside')).sort()).toEqual([
    expect.stringMatching(/-leader-snapshot$/),
    expect.stringMatching(/-damaged$/),
  ])
  expect(await printed('history', '/plain', '--data', data)).toContain('created: "one"')
})

test.each(WITH_RECORD)('the mark of a restore by %s expires only a session that has seen lost writes', async (format) => {
  const data = join(GOLDEN, format, 'restored-1')
  const mark = restoreMarkOf((await PastTree.open(openHistory(new NodeDisk(), data, null), null)).database)
  expect({ ...mark, zxid: epochOf(mark.zxid) }).toEqual({ zxid: 1001, backupZxid: 2, endsSessions: true, skipsEpochs: true })

  await using ensemble = await EnsembleFixture.prepare(1, { properties: { standaloneEnabled: false, maxSessionTimeout: 40_000 } })
  cpSync(data, ensemble.dataDirectory(1), { recursive: true })
  await ensemble.startServer(1)
  await ensemble.whenServing()
  const { data: password, stat } = await (await ensemble.connect(1)).getData('/held')
  const resume = (lastZxidSeen: number) => ensemble.connect(1, { sessionId: stat.ephemeralOwner, password, lastZxidSeen })
  expect(await (await resume(2)).exists('/held')).not.toBeNull()
  await expect(resume(3)).rejects.toThrow(SessionRefusedError)
})

test.each(WITH_RECORD)(
  'the members that %s has changed feed their archive, and refuse the machine that was replaced',
  async (format) => {
    const golden = join(GOLDEN, format, 'replaced')
    const list = readdirSync(golden).find((name) => name.startsWith('zoo.cfg.dynamic.')) ?? ''
    const archive = { archive: 'true', 'history.retain': '7d', 'autopurge.purgeInterval': '10m' }
    const voter = { target: 'ours' } as const
    await using ensemble: ProcessEnsemble = await ProcessEnsemble.plan([voter, voter, voter, { ...voter, role: 'observer' }], {
      config: { reconfigEnabled: 'true', ...Object.fromEntries([1, 2, 3, 4].map((id) => [`server.${id}`, null])) },
      memberConfig: (id) => ({ dynamicConfigFile: join(ensemble.serverDirectory(id), list), ...(id === 4 ? archive : {}) }),
    })
    // The recorded ports may be in use. The archive keeps its quorum port 0.
    const lines = readFileSync(join(golden, list), 'utf8')
      .replace(/^server\.([1-3])=.*/gm, (_, id) => `server.${id}=${ensemble.memberText(Number(id))}`)
      .replace(/(?<=:0:)\d+/, `${ensemble.portsOf(4).election}`)
    const dataOf = (id: number): string => join(ensemble.serverDirectory(id), 'data')
    for (const id of ensemble.ids) {
      cpSync(join(golden, `server-${id}`), dataOf(id), { recursive: true })
      writeFileSync(join(ensemble.serverDirectory(id), list), lines)
    }
    await Promise.all(ensemble.ids.map((id) => ensemble.launch(id)))
    const leaderId = await ensemble.whenServing([1, 2])
    const untilLogged = (text: string) =>
      until(
        () => [1, 2].some((id) => ensemble.process(id).log().includes(text)),
        () => ensemble.logTails(),
      )
    await untilLogged('its disk is from before server 3 was replaced')
    await ensemble.kill(3)

    const client = await ensemble.connect(leaderId)
    const [former] = JSON.parse(await client.getText('/zookeeper/replaced-3')).formerAddresses
    const link = await RawConnection.open(HOST, ensemble.portsOf(leaderId).election)
    onTestFinished(() => link.destroy())
    // The handshake of an election link: the protocol's version, the server's id and its address.
    link.sendBytes(Buffer.concat([Buffer.from('ffffffffffff0000' + '0000000000000003', 'hex'), frame(Buffer.from(former))]))
    await untilLogged(`it is the machine at ${former}, which was replaced`)

    await client.create('/next', 'archived')
    const isLogged = (name: string): boolean => readFileSync(join(dataOf(4), 'version-2', name)).includes('archived')
    await until(
      () => readdirSync(join(dataOf(4), 'version-2')).some((name) => name.startsWith('log.') && isLogged(name)),
      () => ensemble.logTails(),
    )
    expect(await fourLetterWord(ensemble.portsOf(leaderId).client, 'mntr')).toContain('archive_lag_time')
    expect(readdirSync(dataOf(4))).not.toContain('set-aside')
  },
)

test.each(WITH_RECORD)('a client of %s holds its lock and leads its election under its name', async (format) => {
  await using server = await startOn(format, {}, 'busy')
  const address = `${HOST}:${server.port}`
  const { locks } = JSON.parse(await printed('locks', '/named', '--json', '--server', address))
  const holders = [{ name: 'billing-7f9c' }]
  expect(locks).toMatchObject([
    { path: '/named/leader', kind: 'election', holders },
    { path: '/named/lock', kind: 'lock', holders },
  ])
  await using zk = await connect(address)
  expect(await new Lock(zk, '/named/lock').tryAcquire()).toBeNull()
})

test.each(WITH_RECORD)('a member of %s gets no shard that its stored list lacks', async (format) => {
  await using server = await startOn(format, {}, 'busy')
  await using zk = await connect(`${HOST}:${server.port}`)
  const shards = ['c', 'd', 'e', 'f']
  const owned: string[] = []
  const shutdown = new AbortController()
  await new Partitioner(zk, '/inboxes', shards, { id: 'new' }).run(
    (shard) => void (owned.push(shard) === shards.length && shutdown.abort()),
    { signal: shutdown.signal },
  )
  expect(owned.sort()).toEqual(shards)
})

// No other release drains.
test('while a consumer of 0.6.0 drains for a last attempt, another runs it concurrently with other jobs', async () => {
  await using server = await startOn('0.6.0', {}, 'busy')
  await using zk = await connect(`${HOST}:${server.port}`)
  const queue = new PriorityQueue(zk, '/risky', { attemptsMax: 2 })
  await queue.put('earlier', { priority: 1 })
  await queue.put('later', { priority: 9 })
  const started: string[] = []
  const shutdown = new AbortController()
  const work = async (data: Uint8Array): Promise<void> => {
    if (started.push(decodeText(data)) === 2) shutdown.abort()
    else await once(shutdown.signal, 'abort')
  }
  await queue.process(work, { concurrency: 2, signal: shutdown.signal })
  expect(started).toEqual(['earlier', expect.not.stringMatching('later')])
  expect(await zk.children('/risky/waiting')).toContainEqual(expect.stringContaining('-draining-'))
})

test.each(WITH_RECORD)('producers with keys pass the place of a stalled producer of %s', async (format) => {
  await using server = await startOn(format, {}, 'busy')
  await using one = await connect(`${HOST}:${server.port}`)
  await using other = await connect(`${HOST}:${server.port}`)
  const [place] = (await one.children('/keyed/receipts')).filter((name) => name.includes('-lock-'))
  // The queue has the keys `first` and `second`.
  const putAll = (zk: ZooKeeper) =>
    Promise.all(['second', 'stalled'].map((deduplicationKey) => new FifoQueue(zk, '/keyed').put('job', { deduplicationKey })))
  await Promise.all([one, other].map(putAll))
  expect(await new FifoQueue(one, '/keyed').size()).toBe(3)
  expect(await one.exists(`/keyed/receipts/${place}`)).not.toBeNull()
})

test.each(WITH_DELAYS)('the delayed jobs of %s keep their times, priorities and keys', async (format) => {
  await using server = await startOn(format)
  await using zk = await connect(`${HOST}:${server.port}`)
  const { timeMs } = JSON.parse((await zk.get('/reports/record')).text())
  setClock(timeMs + 10_000)
  const queues = [
    [new FifoQueue(zk, '/reminders'), ['due']],
    [new PriorityQueue(zk, '/alarms'), ['due', 'plain']],
  ] as const
  for (const [queue, due] of queues) {
    for (const text of due) {
      const entry = await queue.take()
      expect([decodeText(entry.data), entry.attempt]).toEqual([text, 1])
      await entry.acknowledge()
    }
    expect(await queue.poll()).toBeNull()
    expect(await queue.cancel({ deduplicationKey: 'distant' })).toBe(true)
    expect(await queue.size()).toBe(0)
  }
})

test.each(WITH_DELAYS)('an ensemble of %s that awaits its restore admits clients only after it', async (format) => {
  const properties = {
    ...PROPERTIES,
    ...ADMIN,
    awaitRestore: true,
    'DigestAuthenticationProvider.superDigest': generateDigest('super:secret'),
  }
  await using ensemble = await EnsembleFixture.prepare(3, { properties, tellsClientPorts: true })
  for (const id of ensemble.ids)
    cpSync(join(GOLDEN, format, `awaiting/server-${id}`), ensemble.dataDirectory(id), { recursive: true })
  await Promise.all(ensemble.ids.map((id) => ensemble.startServer(id)))
  const admin = ensemble.adminUrl(await ensemble.whenServing())
  for (const id of ensemble.ids) await expect(ensemble.connect(id)).rejects.toThrow()

  await printed('restore', join(GOLDEN, format, 'member-1'), '--yes', '--admin', admin, '--auth', 'digest super:secret')
  await ensemble.whenServing()
  for (const id of ensemble.ids) await expectWhole(await ensemble.connect(id))
})

test.each(WITH_DELAYS)('both trees can be read after the files were replaced under a running server of %s', async (format) => {
  const read = (data: string): Promise<string> => printed('get', '/plain', '--data', data)
  const currentAndAside = async (kind: string): Promise<string[]> => {
    const data = join(GOLDEN, format, kind)
    const folder = readdirSync(join(data, 'set-aside')).find((name) => name.endsWith(`-${kind}`)) ?? ''
    return [await read(data), await read(join(data, 'set-aside', folder))]
  }
  expect(await currentAndAside('saved')).toEqual(['four\n', 'own\n'])
  expect(await currentAndAside('swapped')).toEqual(['own\n', 'four\n'])
})

test.each(WITH_PAUSE)('a queue that %s has paused gives out no job until it is resumed', async (format) => {
  await using server = await startOn(format)
  await using zk = await connect(`${HOST}:${server.port}`)
  const queue = new FifoQueue(zk, '/invoices')
  expect([await queue.isPaused(), await queue.poll()]).toEqual([true, null])
  await queue.resume()
  expect(decodeText((await queue.take()).data)).toBe('held')
})

test.each(WITH_PAUSE)('a claim of %s holds its job, and names its worker', async (format) => {
  await using server = await startOn(format, {}, 'busy')
  await using zk = await connect(`${HOST}:${server.port}`)
  const queue = new FifoQueue(zk, '/renders')
  const running: unknown[] = []
  for await (const { data, worker } of queue.jobs('running')) running.push([data && decodeText(data), worker?.name])
  expect(running).toEqual([['claimed', 'billing-7f9c']])
  expect(decodeText((await queue.take()).data)).toBe('free')
})

test.each(WITH_LIMITS)('a queue of %s keeps its limits, and its earlier claims count toward the rate', async (format) => {
  await using zk = await connectWhenWritten(format)
  const queue = new FifoQueue(zk, '/hooks')
  expect(await queue.limits()).toEqual({ runningMax: 5, rate: { count: 3, windowMs: 3_600_000 } })
  expect(decodeText((await queue.take()).data)).toBe('third')
  expect(await queue.poll()).toBeNull()
  await queue.setLimits({ rate: null })
  expect(decodeText((await queue.take()).data)).toBe('fourth')
})

test.each(WITH_LIMITS)('a claim of %s counts toward the stored maximum of running jobs', async (format) => {
  await using server = await startOn(format, {}, 'busy')
  await using zk = await connect(`${HOST}:${server.port}`)
  const queue = new FifoQueue(zk, '/encodings')
  const second = await queue.take()
  expect([decodeText(second.data), await queue.poll()]).toEqual(['second', null])
  await second.acknowledge()
  expect(decodeText((await queue.take()).data)).toBe('third')
})

test.each(WITH_LIMITS)('a job that a handler of %s has given back keeps its delay and its attempt', async (format) => {
  await using server = await startOn(format)
  await using zk = await connect(`${HOST}:${server.port}`)
  const name = parseJobName((await zk.children('/callbacks/entries')).join())
  expect(name !== null && isDelayedRetry(name)).toBe(true)
  const queue = new FifoQueue(zk, '/callbacks')
  expect(await queue.poll()).toBeNull()
  for await (const { id } of queue.jobs('delayed')) await queue.runNow(id)
  const { data, attempt } = await queue.take()
  expect([decodeText(data), attempt]).toEqual(['postponed', 1])
})

const ON_BOTH_ROUTES = WITH_LIMITS.flatMap((format) => ['leader', 'fallback'].map((route) => [format, route] as const))

test.each(ON_BOTH_ROUTES)('a worker passes a stalled worker of %s: %s route', async (format, route) => {
  await using server = await startOn(format, {}, 'busy')
  await using zk = await connect(`${HOST}:${server.port}`)
  const [place = ''] = await zk.children('/idle/waiting')
  // No other release stores the number of jobs that a worker waits for.
  expect(place).toMatch(format === '0.10.0' ? /-wants-2-lock-/ : /-lock-/)
  const queue = new FifoQueue(route === 'leader' ? zk : withQueueFallback(zk), '/idle')
  const { taking: taken } = await idleTake(zk, queue)
  await queue.put('job')
  expect(decodeText((await taken).data)).toBe('job')
  expect(await zk.exists(`/idle/waiting/${place}`)).not.toBeNull()
})

test.each(WITH_LIMITS)('a container that a client of %s has pinned keeps its value, and can be deleted', async (format) => {
  await using server = await startOn(format, { 'znode.container.checkIntervalMs': '50' })
  await using zk = await connect(`${HOST}:${server.port}`)
  // Once this container is gone, the server has had the chance to delete the pinned one.
  await zk.create('/unpinned', '', { mode: 'container' })
  await zk.delete(await zk.create('/unpinned/child', ''))
  await until(async () => (await zk.exists('/unpinned')) === null)
  expect((await zk.get('/pinned')).text()).toBe('kept')
  expect([await zk.children('/pinned'), await zk.children('/pinned', { withPin: true })]).toEqual([[], ['_tskeeper_pin']])
  await zk.delete('/pinned')
  expect(await zk.exists('/pinned')).toBeNull()
})

test.each(WITH_LIMITS)('a sign-out that the console of %s has recorded revokes that sign-in, and no other', async (format) => {
  const directory = join(GOLDEN, format, 'records')
  const [{ signInId, timeMs }] = JSON.parse(readFileSync(join(directory, 'console-sign-outs.json'), 'utf8')).entries
  const signOuts = new SignOuts(directory, nodeRuntime())
  expect([await signOuts.has(signInId, timeMs - 1), await signOuts.has('other', timeMs - 1)]).toEqual([true, false])
})

test.each(WITH_LIMITS)('the location that %s has recorded for a relative `dataDir` stops a start elsewhere', (format) => {
  const disk = new MemoryDisk()
  for (const path of ['/conf', '/var/lib/tskeeper/data/version-2']) disk.makeDirectory(path)
  disk.writeFile('/conf/zoo.cfg', Buffer.from('dataDir=data'))
  disk.writeFile('/conf/zoo.cfg.location', readFileSync(join(GOLDEN, format, 'records/zoo.cfg.location')))
  disk.writeFile('/var/lib/tskeeper/data/version-2/log.1', new Uint8Array())
  const config = loadConfig('/conf/zoo.cfg', {
    disk,
    logger: new RecordingLogger(),
    workingDirectory: '/',
    properties: new Map(),
  })
  expect(() => checkDataLocation(config, disk)).toThrow('the data of the last start is in /var/lib/tskeeper/data.')
})

/** The length of the timed pause, and of the delays in the queue `/aged`. */
const HOUR_MS = 3_600_000

test.each(WITH_TIMED_IDS)('a timed pause of %s holds the jobs back until it is resumed', async (format) => {
  await using zk = await connectWhenWritten(format)
  const queue = new FifoQueue(zk, '/throttled')
  expect([await queue.isPaused(), await queue.poll()]).toEqual([true, null])
  await queue.resume()
  expect(decodeText((await queue.take()).data)).toBe('held')
})

test.each(WITH_TIMED_IDS)('a timed pause of %s ends by itself', async (format) => {
  await using zk = await connectWhenWritten(format, HOUR_MS)
  expect((await zk.get('/throttled/_tskeeper_paused_for')).text()).toBe(`${HOUR_MS}`)
  expect(decodeText((await new FifoQueue(zk, '/throttled').take()).data)).toBe('held')
})

test.each(WITH_TIMED_IDS)('the retried, delayed and attached jobs of %s keep their keys and states', async (format) => {
  await using zk = await connectWhenWritten(format)
  const queue = new FifoQueue(zk, '/aged')
  const states = { retried: 'delayed', delayed: 'delayed', attached: 'waiting' }
  for (const [deduplicationKey, state] of Object.entries(states)) {
    await queue.put('again', { deduplicationKey })
    expect(await queue.job({ deduplicationKey })).toMatchObject({ state })
  }
  expect([await queue.size(), await new FifoQueue(zk, '/first-stage').size()]).toEqual([3, 0])
})

test.each(WITH_TIMED_IDS)('the jobs of %s run after their delays, with their attempts and first due times', async (format) => {
  await using zk = await connectWhenWritten(format, HOUR_MS)
  const dueTimes = JSON.parse((await zk.get('/aged-times')).text())
  const queue = new FifoQueue(zk, '/aged')
  const taken: Record<string, unknown> = {}
  for (let count = 0; count < 3; count++) {
    const { data, attempt, firstDueMs } = await queue.take()
    taken[decodeText(data)] = { attempt, firstDueMs }
  }
  expect(taken).toEqual({
    retried: { attempt: 2, firstDueMs: dueTimes.retried },
    delayed: { attempt: 1, firstDueMs: dueTimes.delayed },
    attached: { attempt: 1, firstDueMs: dueTimes.attached },
  })
})
