// `tskeeper backup`: no failure may change or remove a good backup.

import fs, { readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { connect } from '@tskeeper/client'
import { Database } from '@tskeeper/core'
import { Perm } from '@tskeeper/protocol/server'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { generateDigest } from '../../../packages/server/src/security/auth/digest-provider.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { createServerDirectory, removeServerDirectory } from '../../support/server-process.ts'
import { standIn } from '../../support/stand-in.ts'
import { isPosix } from '../../support/system.ts'
import { WatchedFiles } from '../../support/watched-files.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

const UNLIMITED = { ...ADMIN, 'admin.rateLimiterIntervalInMS': 0 }
const OLD = 'backup-20200101T000000.000Z.snap'
/** It starts like a snapshot, so the command may replace it. */
const CONTENT = 'ZKSN good'
let directory = ''

beforeEach(() => {
  directory = createServerDirectory('backup')
  writeFileSync(join(directory, OLD), CONTENT)
})
afterEach(() => removeServerDirectory(directory))

async function backUp(port: number, ...words: string[]): Promise<{ code: number; out: string; error: string }> {
  const environment = new FakeEnvironment({ TSKEEPER_SERVER: `127.0.0.1:${port}` }, directory)
  const code = await runCommand(['backup', ...words], environment)
  return { code, out: environment.stdout, error: environment.stderr }
}

/** Both forms of the command fail with this message, and leave the directory as it was. */
async function expectFailure(port: number, message: string): Promise<void> {
  for (const words of [[OLD], ['.', '--keep', '1']])
    expect(await backUp(port, ...words)).toEqual({ code: 1, out: '', error: expect.stringContaining(message) })
  expect([readdirSync(directory), readFileSync(join(directory, OLD), 'utf8')]).toEqual([[OLD], CONTENT])
}

test('followers come first, and another member takes over from one that has just made a backup', async () => {
  const properties = { ...ADMIN, 'admin.rateLimiterIntervalInMS': 300_000 }
  await using ensemble = await EnsembleFixture.start(3, { properties, tellsClientPorts: true })
  const leader = await ensemble.whenServing()
  await (await ensemble.connect(leader)).create('/written')
  await runCommand(['status', '--wait', `127.0.0.1:${ensemble.clientPort(1)}`], new FakeEnvironment())
  const sources = []
  for (const name of ['a', 'b', 'c']) {
    const result = JSON.parse((await backUp(ensemble.clientPort(leader), name, '--json')).out)
    expect(result).toMatchObject({ path: join(directory, name), nodeCount: 6, sizeBytes: statSync(join(directory, name)).size })
    sources.push(result.serverId)
  }
  expect(sources).toEqual([...ensemble.ids.filter((id) => id !== leader), leader])
  expect((await backUp(ensemble.clientPort(1), 'd')).error).toMatch(
    /^No backup was taken\.\n(.*only one call is allowed.*\n){3}$/,
  )
})

test('without a quorum, the message says how to copy the data directory', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: UNLIMITED, tellsClientPorts: true })
  const leader = await ensemble.whenServing()
  const [follower = 0, other = 0] = ensemble.ids.filter((id) => id !== leader)
  for (const id of [other, leader]) await ensemble.stopServer(id)
  await ensemble.eventually('the follower stops serving', async () => (await ensemble.mode(follower)) === null || null)
  await expectFailure(ensemble.clientPort(follower), 'in this order: diskRecord, snapshot.*, and log.*')
})

test('--keep removes only older backups and abandoned downloads, and never a newer backup', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  const future = 'backup-29990101T000000.000Z.snap'
  const abandoned = `.${OLD}.7.part`
  const running = `.${OLD}.8.part`
  for (const name of [future, abandoned, running, 'backup-by-hand.snap']) writeFileSync(join(directory, name), '')
  utimesSync(join(directory, abandoned), 0, 0)
  const first = JSON.parse((await backUp(server.port, '.', '--keep', '2', '--json')).out)
  expect(first.removed).toEqual([])
  if (process.platform !== 'win32') expect(statSync(first.path).mode & 0o777).toBe(0o600)
  const second = JSON.parse((await backUp(server.port, '.', '--keep', '1', '--json')).out)
  expect(
    readdirSync(directory)
      .map((name) => join(directory, name))
      .toSorted(),
  ).toEqual([join(directory, running), join(directory, future), second.path, join(directory, 'backup-by-hand.snap')].toSorted())
})

test('--keep removes nothing while the members differ without a majority', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: UNLIMITED, tellsClientPorts: true })
  await ensemble.whenServing()
  let digest = 0n
  const differing = vi.spyOn(Database.prototype, 'presentDigests').mockImplementation(() => [{ zxid: 1, digest: digest++ }])
  onTestFinished(() => differing.mockRestore())
  const outcome = await backUp(ensemble.clientPort(1), '.', '--keep', '1')
  expect(outcome).toMatchObject({ code: 0, error: expect.stringContaining('The older backups stay') })
  expect(readdirSync(directory)).toContain(OLD)
  await (await ensemble.connect(1)).create('/app')
  await backUp(ensemble.clientPort(1), 'file')
  expect((await backUp(ensemble.clientPort(1), 'file')).error).toContain('is kept as')
})

test('a missing login names the variable', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  await using client = await connect(`127.0.0.1:${server.port}`)
  await client.setAcl('/', [{ scheme: 'digest', id: generateDigest('root:secret'), perms: Perm.all }])
  await expectFailure(server.port, "A backup requires all permissions on the node /: set TSKEEPER_AUTH='digest user:password'")
  expect((await backUp(server.port, 'new', '--auth', 'digest root:secret')).out).toMatch(
    /^Saved and checked .*new: 5 nodes of zxid 0x/,
  )
})

test('a restore warns before it opens a closed root', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  await backUp(server.port, 'open')
  await using client = await connect(`127.0.0.1:${server.port}`)
  await client.setAcl('/', [{ scheme: 'digest', id: generateDigest('root:secret'), perms: Perm.all }])
  await backUp(server.port, 'closed', '--auth', 'digest root:secret')
  const warnings = []
  for (const name of ['closed', 'open', 'open']) {
    const environment = new FakeEnvironment({ TSKEEPER_AUTH: 'digest root:secret' }, directory)
    expect(await runCommand(['restore', name, `127.0.0.1:${server.port}`, '--yes'], environment)).toBe(0)
    warnings.push(environment.stderr)
  }
  expect(warnings).toEqual(['', expect.stringContaining('everybody has all permissions on /'), ''])
})

test.runIf(isPosix)('a backup is private, survives short writes, and is durable before older ones are removed', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  using files = new WatchedFiles(directory)
  files.bytesMax = 100
  expect([(await backUp(server.port, 'new/')).code, files.unsynced()]).toEqual([0, []])
  expect(statSync(join(directory, 'new')).mode & 0o777).toBe(0o700)
  // The first sync is that of the file, and the second that of its name.
  for (const skipCount of [0, 1]) {
    files.fail('sync', 'EIO', skipCount)
    expect(await backUp(server.port, '.', '--keep', '1')).toMatchObject({ code: 1, error: expect.stringContaining('EIO') })
    expect(readdirSync(directory)).toContain(OLD)
  }
  const created = [...files.firstModes].filter(([name]) => name.endsWith('.part'))
  expect([new Set(created.map(([, mode]) => mode)), files.renamedEarly]).toEqual([new Set([0o600]), []])
})

test('a full disk', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  const { openSync, writeSync } = fs
  const partial = new Set<number>()
  vi.spyOn(fs, 'openSync').mockImplementation((path, ...more) => {
    const descriptor = openSync(path, ...more)
    partial[String(path).startsWith(directory) ? 'add' : 'delete'](descriptor)
    return descriptor
  })
  vi.spyOn(fs, 'writeSync').mockImplementation((...args) => {
    if (partial.delete(args[0])) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })
    return writeSync(...args)
  })
  syncBuiltinESMExports()
  onTestFinished(() => {
    vi.restoreAllMocks()
    syncBuiltinESMExports()
  })
  await expectFailure(server.port, 'the disk is full. Earlier backups are unchanged')
})

test('a download that is cut, corrupted, outdated or no snapshot at all', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  await server.connect()
  const good = Buffer.from(
    await (await fetch(`${server.adminUrl}/commands/snapshot`, { headers: { authorization: 'ip' } })).arrayBuffer(),
  )
  const damaged = good.map((byte, index) => (index === 20 ? byte ^ 1 : byte))
  const headers = { 'content-type': 'application/octet-stream', 'content-length': good.length }

  await using cut = await standIn(
    () => ({}),
    (response) => response.writeHead(200, headers).write(good.subarray(0, 9), () => response.destroy()),
  )
  await expectFailure(cut.clientPort, 'did not send the whole backup')
  await using flipping = await standIn(
    () => ({}),
    (response) => response.writeHead(200, headers).end(damaged),
  )
  await expectFailure(flipping.clientPort, 'is corrupt')
  await using outdated = await standIn(
    () => ({ server_state: 'leader', last_zxid: 4 }),
    (response) => response.writeHead(200, headers).end(good),
  )
  await expectFailure(outdated.clientPort, 'is 3 transactions behind the leader')
  await using starting = await standIn(
    () => ({}),
    (response) => response.end('{"error":"not serving"}'),
  )
  await expectFailure(starting.clientPort, 'refuses: not serving')
})

test.each([
  [['.', '--keep', '0'], '--keep must be a number of backups above 0, as in --keep 24, not 0'],
  [[OLD, '--keep', '3'], '--keep needs a directory, but'],
  [['absent/file'], 'absent does not exist'],
  [['zk1:2181'], 'FILE is missing'],
  [[''], 'it needs a file or a directory, not ""'],
  [['-', '--keep', '3'], '--keep needs a directory, not -'],
  [['one', 'two'], 'Expected one file and at most an address such as zk1:2181, but also got two'],
])('%j is refused', async (words, message) => {
  expect(await backUp(1, ...words)).toEqual({ code: 1, out: '', error: expect.stringContaining(message) })
})

test.each([0, 1, 30])('after a loss of all data and %i new nodes, the last good backup leaves the rotation', async (writes) => {
  const rotate = async (server: ServerFixture) => {
    const { out, error } = await backUp(server.port, '.', '--keep', '1', '--json')
    return { path: JSON.parse(out).path, error }
  }
  await using lost = await ServerFixture.start(UNLIMITED)
  const client = await lost.connect()
  await client.create('/app')
  await rotate(lost)
  await client.create('/other')
  await client.delete('/other')
  const good = await rotate(lost)
  await using fresh = await ServerFixture.start(UNLIMITED)
  const writer = await fresh.connect()
  for (let count = 0; count < writes; count++) await writer.create(count === 0 ? '/app' : `/app/${count}`)
  // The zxid and the root's counter pass those of the old history.
  for (let count = 1; count < writes; count++) await writer.create('/probe').then(() => writer.delete('/probe'))
  const first = await rotate(fresh)
  await rotate(fresh)
  const last = await rotate(fresh)
  expect([good.error, first.error, last.error]).toEqual(['', expect.stringContaining('does not continue the history'), ''])
  expect(readdirSync(directory).map((name) => join(directory, name))).toEqual([good.path, `${good.path}.keep`, last.path])
  // Scripts take the newest file for the last backup.
  expect(statSync(`${good.path}.keep`).mtimeMs).toBeLessThan(statSync(good.path).mtimeMs)
})

/** Backs up to the file `nightly`, and returns the name under which its old content was kept. */
async function nightly({ port }: ServerFixture): Promise<string | undefined> {
  const { code, out, error } = await backUp(port, 'nightly', '--json')
  expect(code, error).toBe(0)
  return JSON.parse(out).kept
}

const nightlyFiles = () => readdirSync(directory).filter((name) => name.includes('nightly'))

test('a file is replaced only by a backup that continues it, and no series of losses destroys the last good one', async () => {
  await using lost = await ServerFixture.start(UNLIMITED)
  const client = await lost.connect()
  writeFileSync(join(directory, 'nightly'), '')
  writeFileSync(join(directory, '.nightly.7.part'), '')
  utimesSync(join(directory, '.nightly.7.part'), 0, 0)
  for (const path of ['/app', '/app/only-copy']) expect(await client.create(path).then(() => nightly(lost))).toBeUndefined()
  expect(nightlyFiles()).toEqual(['nightly'])
  await using fresh = await ServerFixture.start(UNLIMITED)
  const good = (await nightly(fresh)) ?? ''
  expect(await nightly(fresh)).toBeUndefined()
  const writer = await fresh.connect()
  await writer.create('/again')
  expect(await nightly(fresh)).toBeUndefined()
  const lose = () => writer.delete('/again').then(() => writer.create('/again'))
  for (let count = 1; count < 10; count++) expect(await lose().then(() => nightly(fresh))).toContain('nightly.before-')
  await lose()
  expect(await backUp(fresh.port, 'nightly')).toMatchObject({ code: 1, error: expect.stringContaining('Delete those') })
  expect([nightlyFiles().length, readFileSync(good).includes('only-copy')]).toEqual([11, true])
})

test('no series of restores deletes an earlier content of a file', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  await (await server.connect()).create('/app')
  await nightly(server)
  const kept = []
  for (let count = 0; count < 5; count++) {
    const environment = new FakeEnvironment({}, directory)
    expect(await runCommand(['restore', 'nightly', `127.0.0.1:${server.port}`, '--yes'], environment)).toBe(0)
    kept.push(await nightly(server))
    expect(await nightly(server)).toBeUndefined()
  }
  expect(nightlyFiles().map((name) => join(directory, name))).toEqual([join(directory, 'nightly'), ...kept])
})

test('a file that is no backup is refused, and a corrupt backup is kept', async () => {
  await using server = await ServerFixture.start(UNLIMITED)
  for (const content of [Buffer.from('TSKEEPER_AUTH=x'), gzipSync('a letter'), Buffer.from('ZKLG')]) {
    writeFileSync(join(directory, 'nightly'), content)
    expect(await backUp(server.port, 'nightly')).toMatchObject({ code: 1, error: expect.stringContaining('is no backup') })
    expect(readFileSync(join(directory, 'nightly'))).toEqual(content)
  }
  writeFileSync(join(directory, 'nightly'), CONTENT)
  expect(readFileSync((await nightly(server)) ?? '', 'utf8')).toBe(CONTENT)
})

test.each([['backup'], ['export', '/']])('%s keeps a file that it may not read, or names the remedy', async (...words) => {
  await using server = await ServerFixture.start(UNLIMITED)
  const path = join(fs.realpathSync(directory), 'nightly')
  writeFileSync(path, 'unknown content')
  // Modes do not bind root, who may run the tests.
  const { openSync, renameSync } = fs
  const failure = (code: string) => Object.assign(new Error(code), { code, syscall: 'open' })
  let isSticky = true
  vi.spyOn(fs, 'openSync').mockImplementation((file, ...rest) => {
    if (file === path) throw failure('EACCES')
    return openSync(file, ...rest)
  })
  vi.spyOn(fs, 'renameSync').mockImplementation((from, to) => {
    if (isSticky && from === path) throw failure('EPERM')
    renameSync(from, to)
  })
  const unmock = () => {
    vi.restoreAllMocks()
    syncBuiltinESMExports()
  }
  onTestFinished(unmock)
  syncBuiltinESMExports()
  const run = async () => {
    const environment = new FakeEnvironment({ TSKEEPER_SERVER: `127.0.0.1:${server.port}` }, directory)
    return { code: await runCommand([...words, path], environment), error: environment.stderr }
  }
  expect(await run()).toEqual({ code: 1, error: expect.stringMatching(/nightly is not replaced.*Its owner is .*chown/) })
  expect(readdirSync(directory).toSorted()).toEqual([OLD, 'nightly'])
  isSticky = false
  expect(await run()).toEqual({ code: 0, error: expect.stringContaining(`kept as ${path}.before-`) })
  unmock()
  const isOld = nightlyFiles().map((name) => readFileSync(join(directory, name), 'utf8') === 'unknown content')
  expect(isOld).toEqual([false, true])
})

test('after an older backup was restored into a new ensemble, the newest one leaves the rotation', async () => {
  await using old = await EnsembleFixture.start(3, { properties: UNLIMITED, tellsClientPorts: true })
  await fetch(`${old.adminUrl(await old.whenServing())}/commands/move_leader`, {
    method: 'POST',
    headers: { authorization: 'ip' },
  })
  const leader = await old.whenServing()
  const client = await old.connect(leader)
  await client.create('/app')
  await backUp(old.clientPort(leader), 'older')
  await client.create('/app/later')
  const { path } = JSON.parse((await backUp(old.clientPort(leader), '.', '--keep', '1', '--json')).out)
  await using fresh = await EnsembleFixture.start(3, { properties: UNLIMITED, tellsClientPorts: true })
  const admin = fresh.adminUrl(await fresh.whenServing())
  await fetch(`${admin}/commands/restore`, {
    method: 'POST',
    headers: { authorization: 'ip' },
    body: readFileSync(join(directory, 'older')),
  })
  const { out } = await backUp(fresh.clientPort(await fresh.whenServing()), '.', '--keep', '1', '--json')
  expect(JSON.parse(out)).toMatchObject({ kept: path, removed: [] })
})

test('with a closed node, backup and restore refuse a caller that the root names, and admit the super user', async () => {
  const superDigest = { 'DigestAuthenticationProvider.superDigest': generateDigest('super:pw') }
  await using server = await ServerFixture.start({ ...UNLIMITED, ...superDigest })
  const run = async (...args: string[]): Promise<[number, string]> => {
    const environment = new FakeEnvironment({ TSKEEPER_SERVER: `127.0.0.1:${server.port}` }, directory)
    return [await runCommand(args, environment), environment.stderr]
  }
  expect(await run('create', '/app', 'secret', `digest:${generateDigest('app:secret')}:cdrwa`)).toEqual([0, expect.any(String)])
  expect(await run('shell', 'setAcl', '/', 'world:anyone:cdrwa,ip:127.0.0.1:cdrwa')).toEqual([0, ''])
  for (const words of [
    ['backup', 'closed-node'],
    ['restore', 'closed-node', '--yes'],
  ]) {
    expect(await run(...words)).toEqual([1, expect.stringMatching(/Log in as the super user .*superDigest defines\n$/)])
    expect((await run(...words, '--auth', 'digest super:pw'))[0]).toBe(0)
  }

  await using fresh = await ServerFixture.start(UNLIMITED)
  expect(await run('restore', 'closed-node', `127.0.0.1:${fresh.port}`, '--yes')).toEqual([0, ''])
})
