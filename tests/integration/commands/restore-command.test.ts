// Tests `tskeeper restore` with ensembles in this process: its output, its refusals and its comparison of the members.

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { connect, retries, type ZooKeeper } from '@tskeeper/client'
import { beginSnapshot } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/protocol/basics'
import { openBackup } from '@tskeeper/server/internal/offline/backup-reader'
import { generateDigest } from '@tskeeper/server/internal/tools'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { PreparerFixture } from '../../../packages/core/test/txn/preparer-fixture.ts'
import { NodeDisk } from '../../../packages/storage/src/disk/node-disk.ts'
import { writeSnapshotNow } from '../../../packages/storage/src/snapshot/snapshot-writer.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { copyLiveDirectory } from '../../support/live-copy.ts'
import { ManualClock } from '../../support/manual-runtime.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

const FOLDER = mkdtempSync(join(tmpdir(), 'tskeeper-restore-command-'))
const OPTIONS = { properties: ADMIN, tellsClientPorts: true }

afterAll(() => rmSync(FOLDER, { recursive: true, force: true }))

interface Outcome {
  readonly exitCode: number
  readonly stdout: string
  readonly stderr: string
}

async function restore(backup: string, servers: readonly string[], ...more: string[]): Promise<Outcome> {
  const environment = new FakeEnvironment({ TSKEEPER_AUTH: 'digest root:secret' }, FOLDER)
  environment.sleep = (timeMs) => new Promise((resolve) => setTimeout(resolve, timeMs))
  const exitCode = await runCommand(['restore', backup, '--admin', servers.join(','), '--yes', ...more], environment)
  return { exitCode, stdout: environment.stdout, stderr: environment.stderr }
}

async function saveBackup(ensemble: EnsembleFixture, id: number, name: string): Promise<void> {
  const response = await fetch(`${ensemble.adminUrl(id)}/commands/snapshot`, { headers: { authorization: 'ip' } })
  writeFileSync(join(FOLDER, name), new Uint8Array(await response.arrayBuffer()))
}

test('restores a backup on all members through any one of them, and compares the members', async () => {
  await using ensemble = await EnsembleFixture.start(3, OPTIONS)
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(leader)
  await client.create('/kept')
  await saveBackup(ensemble, leader, 'backup')
  await client.create('/later')
  await client.create('/mine', '', RawCreateMode.ephemeral)
  const follower = leader === 1 ? 2 : 1
  const { exitCode, stdout, stderr } = await restore('backup', [ensemble.adminUrl(follower)])
  expect([exitCode, stderr]).toEqual([0, ''])
  expect(stdout).toMatch(/^Backup: +6 nodes and 1 session of zxid 0x1[0-9a-f]{8}; its last change was just now/)
  expect(stdout).toMatch(/^Replaces: +8 nodes and 1 session of zxid .*; 1 session will end/m)
  expect(stdout).toContain(`server ${leader} at 127.0.0.1:${ensemble.clientPort(leader)} leads, 8 nodes`)
  expect(stdout).toMatch(/^Restored\. 3 members of 3 have 6 nodes\.$/m)

  const all = ensemble.ids.map((id) => ensemble.adminUrl(id))
  const again = await restore('backup', all)
  expect(again.stdout).toMatch(/^Restored\. 3 members of 3 have 6 nodes and the same digest on the 3 that report one\.$/m)
})

test('repeated restores use each named member once, and then say how long to wait', async () => {
  const properties = { ...ADMIN, 'admin.rateLimiterIntervalInMS': 300_000 }
  await using ensemble = await EnsembleFixture.start(3, { ...OPTIONS, properties })
  await saveBackup(ensemble, await ensemble.whenServing(), 'repeated')
  const all = ensemble.ids.map((id) => ensemble.adminUrl(id))
  for (const _ of all) expect(await restore('repeated', all)).toMatchObject({ exitCode: 0 })
  expect((await restore('repeated', all)).stderr).toMatch(/on each member: wait \d+ s\n$/)
})

test('a restore that closes the root to its caller is reported as done', async () => {
  await using old = await ServerFixture.start()
  await (await old.connect()).setAcl('/', [{ scheme: 'world', id: 'anyone', perms: 1 }])
  await using server = await ServerFixture.start(ADMIN)
  expect(await restore(old.dataFolder, [server.adminUrl])).toEqual({
    exitCode: 0,
    stdout: expect.stringContaining('Restored. The data was replaced'),
    stderr: expect.stringMatching(/after the restore, .* Not authorized/),
  })
})

test('a large backup goes only to a server that has restores enabled', async () => {
  await using server = await ServerFixture.start({ ...ADMIN, 'admin.restore.enabled': false })
  const client = await server.connect()
  for (let index = 0; index < 12; index++) await client.create(`/${index}`, 'x'.repeat(1_000_000))
  expect((await restore(server.dataFolder, [server.adminUrl])).stderr).toContain('not restored: admin.restore.enabled=false')
  await using enabled = await ServerFixture.start(ADMIN)
  expect(await restore(server.dataFolder, [server.adminUrl, enabled.adminUrl])).toMatchObject({ exitCode: 0 })
})

test('members that cannot ask each other are compared if they are named', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN })
  await saveBackup(ensemble, await ensemble.whenServing(), 'unasked')
  const all = ensemble.ids.map((id) => ensemble.adminUrl(id))
  expect((await restore('unasked', all)).stdout).toContain('Restored. 3 members of 3 have 5 nodes')
  expect((await restore('unasked', all.slice(0, 1))).stdout).toContain('Not compared: server 2, 3.')
})

test('a data directory leads to its dataLogDir, but a copy of it does not', async () => {
  const dataLogDir = join(FOLDER, 'apart-logs')
  const copy = join(FOLDER, 'apart-copy')
  await using server = await ServerFixture.start({ dataLogDir })
  const dataDir = join(server.directory, 'data')
  copyLiveDirectory(dataDir, copy)
  await (await server.connect()).create('/logged')
  expect(await openBackup(dataDir, null, server.directory)).toMatchObject({ nodeCount: 6, isWithoutLogs: false })
  expect(await openBackup(copy, null, server.directory)).toMatchObject({ nodeCount: 5, isWithoutLogs: true })
})

test('replays a directory to its last transaction without modifying it', async () => {
  await using ensemble = await EnsembleFixture.start(3, OPTIONS)
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(leader)
  for (let i = 0; i < 20; i++) await client.create(`/n${i}`)
  await client.sync('/')
  // A copy of the files while the server runs.
  const copy = join(FOLDER, 'copy')
  copyLiveDirectory(ensemble.dataDirectory(leader), copy)
  const names = readdirSync(join(copy, 'version-2'))
  for (let i = 0; i < 20; i++) await client.delete(`/n${i}`)
  const { exitCode, stdout } = await restore('copy', [ensemble.adminUrl(leader)])
  expect(exitCode).toBe(0)
  expect(stdout).toMatch(/with 21 transactions replayed from its logs/)
  expect(readdirSync(join(copy, 'version-2'))).toEqual(names)
  const reader = await ensemble.connect(leader === 1 ? 2 : 1)
  expect((await reader.getChildren('/')).sort()).toEqual([...Array.from({ length: 20 }, (_, i) => `n${i}`), 'zookeeper'].sort())
})

test('restores a directory as of a given time or zxid', async () => {
  await using ensemble = await EnsembleFixture.start(3, OPTIONS)
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(leader)
  const { stat } = await client.create2('/before')
  await client.create('/after')
  const data = ensemble.dataDirectory(leader)
  const { exitCode, stdout } = await restore(data, [ensemble.adminUrl(leader)], '--at', `0x${stat.czxid.toString(16)}`)
  expect(exitCode).toBe(0)
  expect(stdout).toMatch(new RegExp(`^Backup: .* of zxid 0x${stat.czxid.toString(16)}, with `))
  const reader = await ensemble.connect(leader === 1 ? 2 : 1)
  expect((await reader.getChildren('/')).sort()).toEqual(['before', 'zookeeper'])
  const past = await restore(data, [ensemble.adminUrl(leader)], '--at', '2001-01-01')
  expect([past.exitCode, past.stderr]).toEqual([1, expect.stringContaining('That is no longer known')])
  expect(past.stderr).toMatch(/before the last restore is in .*set-aside.*-restore$/m)
})

test('restores a backup on a standalone server', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const client = await server.connect()
  await client.create('/kept')
  const response = await fetch(`${server.adminUrl}/commands/snapshot`, { headers: { authorization: 'ip' } })
  writeFileSync(join(FOLDER, 'alone'), new Uint8Array(await response.arrayBuffer()))
  await client.create('/later')
  const { exitCode, stdout } = await restore('alone', [server.adminUrl])
  expect(exitCode).toBe(0)
  expect(stdout).toMatch(/^Members: +none, the server is standalone$/m)
  expect(stdout).toMatch(/^Restored\. The server has 6 nodes\.$/m)
})

test('refuses a directory without logs, as when --logs was forgotten', async () => {
  await using ensemble = await EnsembleFixture.start(3, OPTIONS)
  const leader = await ensemble.whenServing()
  await (await ensemble.connect(leader)).create('/logged')
  const logs = join(FOLDER, 'only-logs')
  const snapshots = join(FOLDER, 'only-snapshots')
  copyLiveDirectory(ensemble.dataDirectory(leader), logs, (path) => !/snapshot\.\w+$/.test(path))
  copyLiveDirectory(ensemble.dataDirectory(leader), snapshots, (path) => !/log\.\w+$/.test(path))
  const forgotten = await restore(snapshots, [ensemble.adminUrl(leader)])
  expect([forgotten.exitCode, forgotten.stderr]).toEqual([
    1,
    expect.stringMatching(/only-snapshots has no transaction logs, .* --logs$/m),
  ])
  const whole = await restore(snapshots, [ensemble.adminUrl(await ensemble.whenServing())], '--logs', logs)
  expect([whole.exitCode, whole.stderr]).toEqual([0, expect.not.stringContaining('transaction logs')])
  expect(await (await ensemble.connect(leader)).getChildren('/')).toContain('logged')
})

/** A directory with a snapshot that Apache's server wrote while the ACL of /late changed. The log with that change is missing. */
function writeFuzzyDirectory(directory: string): string {
  const bench = new PreparerFixture()
  for (const path of ['/late', '/open']) bench.run(bench.create(path))
  const { lastZxid: zxid } = bench.database
  bench.run(bench.setAcl('/late', [{ perms: 31, scheme: 'ip', id: '127.0.0.1' }]))
  const source = beginSnapshot(bench.database)
  mkdirSync(directory)
  const sections = { format: 'plain', isDigestWritten: true, isLastZxidWritten: true } as const
  return writeSnapshotNow({
    ...sections,
    disk: new NodeDisk(),
    directory,
    source: { ...source, zxid, aclLists: source.aclLists.slice(0, 1) },
    clock: new ManualClock(),
    logger: silentLogger,
  })
}

test('reports nodes whose ACL is missing from the backup, and missing logs', async () => {
  const properties = { ...ADMIN, 'DigestAuthenticationProvider.superDigest': generateDigest('super:pw') }
  await using ensemble = await EnsembleFixture.start(3, { ...OPTIONS, properties })
  const leader = await ensemble.whenServing()
  const file = writeFuzzyDirectory(join(FOLDER, 'fuzzy'))
  const named = /^The backup lacks the ACL of 1 node, .*: "\/late"$/m
  expect(await restore(file, [ensemble.adminUrl(leader)])).toMatchObject({ exitCode: 1, stderr: expect.stringMatching(named) })
  const ofFile = await restore(file, [ensemble.adminUrl(leader)], '--accept-loss')
  expect([ofFile.exitCode, ofFile.stderr]).toEqual([0, expect.stringMatching(named)])
  // A node without an ACL is closed to all but the super user.
  expect(await restore(file, [ensemble.adminUrl(leader)], '--accept-loss')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('Log in as the super user'),
  })
  const ofDirectory = await restore('fuzzy', [ensemble.adminUrl(leader)], '--auth', 'digest super:pw')
  expect(ofDirectory.stderr).toMatch(named)
  expect(ofDirectory.stderr).toContain('The logs end before the snapshot was finished')
  for (const id of [leader, leader === 1 ? 2 : 1]) {
    const request = { method: 'POST', headers: { authorization: 'digest super:pw' }, body: readFileSync(file) }
    const response = await fetch(`${ensemble.adminUrl(id)}/commands/restore?anew=true`, request)
    expect(await response.json()).toMatchObject({ nodes_without_acl: ['/late'], error: null })
    await ensemble.whenServing()
  }
})

test('rejects invalid input before sending anything', async () => {
  await using ensemble = await EnsembleFixture.start(3, OPTIONS)
  const leader = await ensemble.whenServing()
  await saveBackup(ensemble, leader, 'good')
  writeFileSync(join(FOLDER, 'letter'), 'Dear Sir or Madam')
  writeFileSync(join(FOLDER, 'packed-letter'), gzipSync('Dear Sir or Madam'))
  const admin = ensemble.adminUrl(leader)
  const refusals: readonly (readonly [string, string, RegExp])[] = [
    ['nothing', admin, /^There is nothing at .*nothing$/],
    ['letter', admin, /letter cannot be restored: this is no snapshot/],
    ['packed-letter', admin, /packed-letter cannot be restored: this is no snapshot/],
    ['.', admin, /has neither snapshots nor a version-2 directory/],
    ['good', 'localhost', /--admin must be the host and the admin port of a member.*not localhost$/],
    ['good', `127.0.0.1:${ensemble.quorumPort(leader)}`, /There is no admin server at 127\.0\.0\.1:/],
  ]
  for (const [backup, server, message] of refusals) {
    const { exitCode, stderr } = await restore(backup, [server])
    expect([exitCode, stderr.trim()], backup).toEqual([1, expect.stringMatching(message)])
  }
  const others = ensemble.ids.filter((id) => id !== leader)
  await Promise.all(others.map((id) => ensemble.stopServer(id)))
  await vi.waitFor(async () => expect((await fetch(`${admin}/commands/restore?forecast=true`)).status).toBe(503), 30_000)
  const { exitCode, stderr } = await restore('good', [admin])
  expect([exitCode, stderr]).toEqual([1, expect.stringMatching(/cannot restore anything/)])
})

test('refuses if a follower has no space for the uncompressed backup, although only the leader is named', async () => {
  await using ensemble = await EnsembleFixture.start(3, OPTIONS)
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(leader)
  await client.create('/large', 'x'.repeat(500_000))
  await saveBackup(ensemble, leader, 'large')
  writeFileSync(join(FOLDER, 'large.gz'), gzipSync(readFileSync(join(FOLDER, 'large'))))
  const follower = leader === 1 ? 2 : 1
  const answer = await fetch(`${ensemble.adminUrl(follower)}/commands/diagnosis`)
  const [disk] = ((await answer.json()) as { disks: [{ path: string; reserve_bytes: number }] }).disks
  using freeBytes = vi.spyOn(NodeDisk.prototype, 'freeBytes')
  freeBytes.mockImplementation((path) => disk.reserve_bytes + (path === disk.path ? 400_000 : 600_000))
  const { exitCode, stderr } = await restore('large.gz', [ensemble.adminUrl(leader)])
  expect([exitCode, stderr.match(/Server \d needs/g)]).toEqual([1, [`Server ${follower} needs`]])
})

/** Makes a backup between the first and the second step of each session. Returns the names of the sessions that outlive its restore. */
async function survivorsOf(
  fixture: { port: number; admin: string },
  restoreWith: (file: string) => Promise<unknown>,
): Promise<string[]> {
  const take = (zk: ZooKeeper, path: string) => zk.create(path, '', { mode: 'ephemeral' })
  const steps: Record<string, readonly [before: boolean, after: (zk: ZooKeeper, path: string) => Promise<unknown>]> = {
    idle: [false, (zk, path) => take(zk, path).then(() => zk.delete(path))],
    holding: [true, (zk, path) => zk.set(path, 'other data')],
    released: [true, (zk, path) => zk.delete(path)],
    acquired: [false, take],
    again: [true, (zk, path) => zk.delete(path).then(() => take(zk, path))],
  }
  const clients = new Map<string, ZooKeeper>()
  for (const [name, [holds]] of Object.entries(steps)) {
    const zk = await connect(`127.0.0.1:${fixture.port}`, { logger: silentLogger, sessionTimeoutMs: 30_000 })
    onTestFinished(() => zk.close({ deadlineMs: 0 }))
    clients.set(name, zk)
    if (holds) await take(zk, `/${name}`)
  }
  const response = await fetch(`${fixture.admin}/commands/snapshot`, { headers: { authorization: 'ip' } })
  writeFileSync(join(FOLDER, 'locks'), new Uint8Array(await response.arrayBuffer()))
  for (const [name, zk] of clients) await steps[name]?.[1](zk, `/${name}`)
  await restoreWith('locks')
  for (const zk of clients.values()) await zk.sync('/', { retry: retries.bounded({ attemptsMax: 50 }) }).catch(() => undefined)
  const survivors = [...clients].filter(([, zk]) => zk.state !== 'expired').map(([name]) => name)
  await using reader = await connect(`127.0.0.1:${fixture.port}`)
  const nodes = (await reader.children('/')).filter((name) => name !== 'zookeeper')
  expect(nodes.sort()).toEqual(survivors.filter((name) => steps[name]?.[0]).sort())
  return survivors
}

test.each([
  { flags: [], text: '3 sessions will end', warning: /^$/, survivors: ['idle', 'holding'] },
  { flags: ['--end-sessions'], text: '5 sessions will end', warning: /^$/, survivors: [] },
  {
    flags: ['--keep-sessions'],
    text: '0 sessions will end',
    warning: /nodes of 3 sessions have changed/,
    survivors: ['idle', 'holding', 'released', 'acquired', 'again'],
  },
])(
  'through a follower, a restore ends the sessions that it has announced: $flags',
  async ({ flags, text, warning, survivors }) => {
    await using ensemble = await EnsembleFixture.start(3, OPTIONS)
    const follower = (await ensemble.whenServing()) === 1 ? 2 : 1
    const place = { port: ensemble.clientPort(follower), admin: ensemble.adminUrl(follower) }
    const restoreWith = async (file: string): Promise<void> => {
      const outcome = await restore(file, [place.admin], ...flags)
      expect(outcome).toEqual({ exitCode: 0, stdout: expect.stringContaining(text), stderr: expect.stringMatching(warning) })
    }
    expect(await survivorsOf(place, restoreWith)).toEqual(survivors)
  },
)

test('over HTTP, a standalone server ends the sessions whose nodes have changed, and its files agree', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const post = (file: string, query = '') =>
    fetch(`${server.adminUrl}/commands/restore${query}`, {
      method: 'POST',
      headers: { authorization: 'ip' },
      body: readFileSync(join(FOLDER, file)),
    })
  const restoreWith = async (file: string): Promise<void> => {
    expect([(await post(file, '?end_sessions=some')).status, (await post(file)).status]).toEqual([400, 200])
    expect((await openBackup(server.dataFolder, null, FOLDER)).sessionIds.size).toBe(2)
  }
  expect(await survivorsOf({ port: server.port, admin: server.adminUrl }, restoreWith)).toEqual(['idle', 'holding'])
})

test('the server that made a backup keeps a session closed that has ended since, without a warning', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const holder = await connect(`127.0.0.1:${server.port}`)
  await holder.create('/locks', '', { mode: 'container' })
  await holder.create('/locks/one', '', { mode: 'ephemeral' })
  const response = await fetch(`${server.adminUrl}/commands/snapshot`, { headers: { authorization: 'ip' } })
  writeFileSync(join(FOLDER, 'own'), new Uint8Array(await response.arrayBuffer()))
  await holder.close()

  const { stderr } = await restore('own', [server.adminUrl])
  await using zk = await connect(`127.0.0.1:${server.port}`)
  expect([stderr, await zk.children('/locks')]).toEqual(['', []])
})

test('a new ensemble keeps the sessions of a backup with a warning, and ends them on request', async () => {
  await using old = await ServerFixture.start(ADMIN)
  await (await old.connect()).create('/lock', '', RawCreateMode.ephemeral)
  const response = await fetch(`${old.adminUrl}/commands/snapshot`, { headers: { authorization: 'ip' } })
  writeFileSync(join(FOLDER, 'old'), new Uint8Array(await response.arrayBuffer()))
  for (const flags of [[], ['--end-sessions']]) {
    await using server = await ServerFixture.start(ADMIN)
    const { stderr } = await restore('old', [server.adminUrl], ...flags)
    await using zk = await connect(`127.0.0.1:${server.port}`)
    const isKept = flags.length === 0
    expect([stderr.includes('1 session that these servers do not know'), (await zk.exists('/lock')) !== null]).toEqual([
      isKept,
      isKept,
    ])
  }
})
