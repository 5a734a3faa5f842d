// Tests the history commands against real servers.

import { join } from 'node:path'
import { expect, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { copyLiveDirectory } from '../../support/live-copy.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { until } from '../../support/waiting.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { outcome } from '../outcomes.ts'
import { ServerFixture } from '../server-fixture.ts'

/** super:test */
const SUPER_DIGEST = 'super:D/InIHSb7yEEbrWz8b9l71RjZJU='

async function run(...argv: string[]): Promise<string> {
  const environment = new FakeEnvironment()
  const exitCode = await runCommand(argv, environment)
  expect([exitCode, environment.stderr]).toEqual([0, ''])
  return environment.stdout
}

test("servers record each session's client and how the session ended", async () => {
  await using server = await ServerFixture.start({ tickTime: 100 })
  const data = join(server.directory, 'data')
  const client = await server.connect({ timeoutMs: 300 })
  await client.auth('digest', 'app:secret')
  await client.create('/lock', 'mine', RawCreateMode.ephemeral)
  client.destroy()
  const watcher = await server.connect()
  await until(async () => (await watcher.exists('/lock')) === null, 'the end of the session')
  const story = await run('why', '/lock', '--data', data)
  expect(story).toMatch(
    /^\/lock was deleted at .* of 127\.0\.0\.1:\d+ \(digest:app\), which expired after a time-out of 300 ms: the last/,
  )
  expect(story).toContain('Then its connection ended, and it did not come back.')
  expect(story).toContain('Its data were "mine", created at ')
  expect(await run('history', '/lock', '--data', data)).toMatch(/^ +127\.0\.0\.1:\d+ \(digest:app\) since .*, last heard of /m)
})

test('the history includes a write refused by a quota, and a restore', async () => {
  await using server = await ServerFixture.start({ ...ADMIN, enforceQuota: true })
  const data = join(server.directory, 'data')
  const client = await server.connect()
  await client.create('/app')
  await client.create('/zookeeper/quota/app')
  await client.create('/zookeeper/quota/app/zookeeper_limits', 'count=-1,bytes=-1,byteHardLimit=-1,countHardLimit=2')
  await client.create('/zookeeper/quota/app/zookeeper_stats', 'count=1,bytes=0')
  await client.create('/app/one')
  expect(await outcome(client.create('/app/two'))).toBe('QUOTAEXCEEDED')
  await until(async () => (await run('why', '/app/two', '--data', data)).includes('over the quota of /app'), 'the note')
  const backup = await (await fetch(`${server.adminUrl}/commands/snapshot`, { headers: { authorization: 'ip' } })).arrayBuffer()
  await client.create('/later')
  const headers = { authorization: 'ip', 'content-type': 'application/octet-stream' }
  const { status } = await fetch(`${server.adminUrl}/commands/restore`, { method: 'POST', headers, body: backup })
  expect(status).toBe(200)
  expect(await run('why', '/later', '--data', data)).toMatch(
    /^There is no \/later\..*\nIt existed until a restored backup replaced all data at .*\. What was before: --data .*\/set-aside\/.*-restore$/m,
  )
  const history = await run('history', '/later', '--data', data)
  const [, folder = ''] = /What was before: --data (.*)$/m.exec(history) ?? []
  expect(await run('history', '/later', '--data', folder)).toContain('created: no data')
})

test('a running server gives the same history as its directory, limited to what the caller may read', async () => {
  await using server = await ServerFixture.start({
    ...ADMIN,
    snapCount: 10,
    'DigestAuthenticationProvider.superDigest': SUPER_DIGEST,
  })
  const data = ['--data', join(server.directory, 'data')]
  const admin = ['--admin', server.adminUrl, '--auth']
  const client = await server.connect()
  await client.auth('digest', 'app:secret')
  await client.create('/app', 'open')
  await client.create('/app/closed', 'open once')
  const own = [{ perms: 31, scheme: 'auth', id: '' }]
  await client.setAcl('/app/closed', own)
  const { mzxid } = await client.setData('/app/closed', 'closed')
  for (let count = 0; count < 40; count++) await client.setData('/app', String(count))
  const commands = [
    ['history', '/app', '-R', '-n', '5'],
    ['why', '/app/closed'],
    ['get', '/app/closed', '-s'],
    ['tree', '/app', '--at', `0x${mzxid.toString(16)}`],
    ['export', '-a', '/app'],
    ['history', '/app/closed', '--json'],
  ]
  for (const command of commands)
    expect(await run(...command, ...admin, 'digest super:test')).toBe(await run(...command, ...data))
  expect(await run('get', '/app/closed', ...admin, 'digest app:secret')).toBe('closed\n')

  const stranger = async (...argv: string[]): Promise<[stdout: string, stderr: string]> => {
    const environment = new FakeEnvironment()
    await runCommand([...argv, ...admin, 'ip'], environment)
    return [environment.stdout, environment.stderr]
  }
  expect(await stranger('get', '/app/closed')).toEqual(['', 'Insufficient permission : /app/closed\n'])
  expect(await stranger('get', '/app/closed', '--at', `0x${(mzxid - 2).toString(16)}`)).toEqual([
    '',
    'Insufficient permission : /app/closed\n',
  ])
  expect(await stranger('history', '/app/closed')).toEqual(['', 'You may not read /app/closed\n'])
  const [changes] = await stranger('history', '/app', '-R', '--json')
  expect(changes).toContain('"data":"open"')
  expect(changes).not.toContain('/app/closed')
  expect(await stranger('why', '/app/closed')).toEqual(['', 'You may not read /app/closed\n'])
  expect(await stranger('diff', '/app', '--from', '2001-01-01')).toEqual([
    '',
    expect.stringMatching(/^That time is no longer known: /),
  ])
})

test('why names the deletion of an earlier node only to callers who could read that node', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const client = await server.connect()
  await client.auth('digest', 'app:secret')
  await client.create('/app')
  await client.setAcl('/app', [{ perms: 31, scheme: 'auth', id: '' }])
  await client.delete('/app')
  await client.create('/app')
  const why = (login: string) => run('why', '/app', '--admin', server.adminUrl, '--auth', login)
  expect(await why('digest app:secret')).toMatch(/^An earlier node at this path was deleted at .* by .*session 0x/m)
  expect(await why('digest other:secret')).toMatch(/^\/app exists: .*\n$/)
})

test('the journals of other members identify their clients', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: { tickTime: 200 } })
  const leader = await ensemble.whenServing()
  const follower = leader === 1 ? 2 : 1
  const client = await ensemble.connect(follower, { timeoutMs: 1000 })
  await client.create('/lock', 'mine', RawCreateMode.ephemeral)
  await ensemble.stopServer(follower)
  const watcher = await ensemble.connect(leader)
  await until(async () => (await watcher.exists('/lock')) === null, 'the end of the session')
  const data = ensemble.dataDirectory(leader)
  expect(await run('why', '/lock', '--data', data)).toContain(
    `(if there is a journal of server ${follower}, it names the client)`,
  )
  const copy = join(ensemble.directory, 'copy')
  copyLiveDirectory(ensemble.dataDirectory(follower), copy)
  const story = await run('why', '/lock', '--data', data, '--journal', copy)
  expect(story).toMatch(/ of 127\.0\.0\.1:\d+, which expired after a time-out of /)
  expect(story).toMatch(new RegExp(`^At .* server ${follower} was stopped\\. Its journal does not tell for how long\\.$`, 'm'))
})

test('each of several running servers identifies its own clients', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: { ...ADMIN, tickTime: 200 } })
  const leader = await ensemble.whenServing()
  const follower = leader === 1 ? 2 : 1
  const client = await ensemble.connect(follower)
  await client.create('/app', 'data')
  await (await ensemble.connect(leader)).sync('/')
  const servers = [leader, follower].map((id) => ensemble.adminUrl(id))
  const auth = ['--auth', 'ip']
  expect(await run('why', '/app', '--admin', servers[0] ?? '', ...auth)).toContain(`if there is a journal of server ${follower}`)
  expect(await run('why', '/app', '--admin', servers.join(','), ...auth)).toMatch(/ by 127\.0\.0\.1:\d+, with session /)
  expect(await run('history', '/app', '--admin', servers.join(','), ...auth)).toMatch(
    new RegExp(`^ +127\\.0\\.0\\.1:\\d+ at server ${follower} since `, 'm'),
  )
})
