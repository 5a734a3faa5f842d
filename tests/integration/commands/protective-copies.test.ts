// Without options, `cp`, `mv`, `export` and `import` open nothing and lose nothing.

import { chmodSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ZooKeeper } from '@tskeeper/client'
import { formatAcl } from '@tskeeper/protocol'
import { expect, test, vi } from 'vitest'
import { describeNode } from '../../../packages/client/src/operations/read-operations.ts'
import { ServerFixture } from '../server-fixture.ts'
import { ShellStage } from '../shell-stage.ts'

async function start(lines: readonly string[], properties = {}) {
  const server = await ServerFixture.start({ extendedTypesEnabled: true, ...properties })
  const address = `127.0.0.1:${server.port}`
  const client = await new ZooKeeper(address).connect()
  const shell = await ShellStage.connect(address, { workingDirectory: server.directory })
  for (const line of lines) expect((await shell.enter(line)).exitCode, line).toBe(0)
  return {
    address,
    client,
    shell,
    file: (name: string) => join(server.directory, name),
    aclOf: async (path: string) => (await client.getAcl(path)).acl.map(formatAcl).join(),
    async [Symbol.asyncDispose]() {
      await Promise.all([client.close(), shell[Symbol.asyncDispose]()])
      await server.close()
    },
  }
}

// The test's clients are at 127.0.0.1, so they may do everything under each of these ACLs.
const OPEN = 'world:anyone:cdrwa'
const CLOSED = 'ip:127.0.0.1:cdrwa'
const SHARED = `${CLOSED},ip:192.0.2.1:r`

test('the ACL of a copy follows from the source, the target and the option', async () => {
  await using stage = await start([])
  const { shell, aclOf } = stage
  /** The target is null if it is missing, and the result is null for a refusal. */
  const table = [
    [CLOSED, null, '', CLOSED],
    [CLOSED, null, '-noacl', OPEN],
    [CLOSED, OPEN, '', CLOSED],
    [OPEN, CLOSED, '', CLOSED],
    [OPEN, CLOSED, '-a', OPEN],
    [SHARED, CLOSED, '', CLOSED],
    [CLOSED, SHARED, '', null],
    [CLOSED, SHARED, '-a', CLOSED],
    [CLOSED, SHARED, '-noacl', SHARED],
  ] as const
  for (const [index, [source, target, option, result]] of table.entries()) {
    for (const line of [`create /${index} new ${source}`, `export /${index} file`]) await shell.enter(line)
    for (const [name, from] of Object.entries({ 'cp -c': `/${index}`, import: 'file' })) {
      const to = `/${name[0]}${index}`
      if (target !== null) await shell.enter(`create ${to} old ${target}`)
      const line = `${name} -f ${option} ${from} ${to}`
      const { err } = await shell.enter(line)
      expect([err, await aclOf(to), await shell.ask(`get ${to}`)], line).toEqual(
        result === null ? [expect.stringMatching(/Add -a .* or -noacl/), target, 'old\n'] : ['', result, 'new\n'],
      )
    }
  }
})

test.each(['cp -r -c /from', 'mv /from', 'import file'])('%s opens no node in a subtree that inherits ACLs', async (command) => {
  const readable = 'world:anyone:ra'
  const source = ['create -p /from/part/open/deep', `setAcl /from/part ${readable}`, 'export /from file']
  await using stage = await start([`create /app '' ${CLOSED}`, ...source], { 'acl.inherit': '/app' })
  expect(await stage.shell.enter(`${command} /app/to`)).toMatchObject({
    exitCode: 0,
    err: expect.stringContaining('stay closed'),
  })
  const acls = await Promise.all(['', '/part', '/part/open', '/part/open/deep'].map((path) => stage.aclOf(`/app/to${path}`)))
  expect(acls).toEqual([CLOSED, readable, readable, readable])
})

test('a user without admin is told how to copy without the ACLs', async () => {
  await using stage = await start(['create /a x digest:owner:hash:cdrwa,world:anyone:r'])
  for (const [name, rest] of Object.entries({ cp: '/a /b', export: '/a file', mv: '/a /c' })) {
    expect(await stage.shell.enter(`${name} ${rest}`)).toMatchObject({ exitCode: 1, err: expect.stringContaining('With -noacl') })
    expect(await stage.shell.enter(`${name} -noacl ${rest}`)).toMatchObject({ exitCode: 0, err: '' })
  }
})

test('export replaces only an export or an empty file', async () => {
  await using stage = await start(['create /a x'])
  const others = ['TSKEEPER_AUTH=digest admin:pw\n', '{"path":"/index.html","status":200}\n', 'ZKSN\0\xff\xfe', '[]']
  for (const text of [...others, '', '{"path":"/","data":"old"}\n']) {
    writeFileSync(stage.file('file'), text, 'latin1')
    const { err } = await stage.shell.enter('export /a file')
    expect([err, readFileSync(stage.file('file'), 'latin1')]).toEqual(
      others.includes(text) ? [expect.stringContaining('is no export'), text] : ['', expect.stringContaining('"data":"x"')],
    )
  }
})

test('repeated exports keep the last good one after a loss, and a bounded number of others', async () => {
  await using stage = await start(['create -p /app/a precious', 'create /app/b precious', 'create /app/c 1', 'export /app file'])
  const { shell } = stage
  const kept = (): string[] =>
    readdirSync(stage.file('.'))
      .filter((name) => name.startsWith('file.'))
      .map((name) => readFileSync(stage.file(name), 'utf8'))
  for (const line of ['set /app/a changed', 'delete /app/c', 'export /app file']) await shell.enter(line)
  expect(kept()).toEqual([])
  const good = readFileSync(stage.file('file'), 'utf8')
  for (const line of ['deleteall /app', 'create -p /app/a', 'create /app/b']) await shell.enter(line)
  expect(await shell.enter('export /app file')).toMatchObject({ exitCode: 0, err: expect.stringContaining('2 of its 3 nodes') })
  for (let round = 0; round < 6; round++)
    for (const line of [`create -p /other${round}/n${round}`, `export /other${round} file`])
      expect((await shell.enter(line)).exitCode).toBe(0)
  expect(kept()).toContain(good)
  expect(kept()).toHaveLength(4)
})

test.runIf(process.platform !== 'win32').each([
  ['/open', 0o644],
  ['/closed', 0o600],
  ['-noacl /closed', 0o600],
])('export %s over a file that everybody may read', async (source, mode) => {
  await using stage = await start(['create /open', 'create /closed', 'create /closed/key x ip:127.0.0.1:cdrwa'])
  writeFileSync(stage.file('file'), '')
  chmodSync(stage.file('file'), 0o644)
  await stage.shell.ask(`export ${source} file`)
  expect(statSync(stage.file('file')).mode & 0o777).toBe(mode)
})

test('cp -c does not call a copy without its children equal', async () => {
  await using stage = await start(['create -p /a/child x'])
  expect(await stage.shell.enter('cp -c /a /b')).toMatchObject({ exitCode: 1, err: expect.stringContaining('Add -r') })
  expect(await stage.client.exists('/b')).toBeNull()
})

test('mv keeps containers, TTLs and quotas', async () => {
  const nodes = ['create /a', 'create -c /a/box', 'create /a/box/child', 'create -t 1h /a/brief', 'setquota -N 7 /a/box']
  await using stage = await start(nodes)
  const { client, shell } = stage
  expect(await shell.ask('mv /a /b')).toBe('Moved 4 nodes\n')
  const modeOf = (path: string) => Promise.all([client.isContainer(path), client.getTtlMs(path)])
  expect(await Promise.all(['/b', '/b/box', '/b/brief'].map(modeOf))).toEqual([
    [false, null],
    [true, null],
    [false, 3_600_000],
  ])
  const quota = JSON.parse(await shell.ask('listquota /b/box --json'))
  expect(quota).toMatchObject({ limits: { countHardLimit: 7 }, usage: { count: 2 } })
  expect(await client.children('/zookeeper/quota')).toEqual(['b'])
})

const TIMED = ['create /a', 'create /a/dir', 'create -t 1h /a/dir/brief x', 'export /a file']
/** Each way to copy `/a` to `/b` on the given servers. */
const COPIES = ['cp -r OPTION /a zk://TARGET/b', 'mv OPTION /a zk://TARGET/b', 'import OPTION FILE /b']

test.each(COPIES.flatMap((line) => [true, false].map((hasTtls) => [line, hasTtls] as const)))(
  '%s keeps a TTL, or changes nothing and names the option that drops it (TTL nodes on the target: %s)',
  async (line, hasTtls) => {
    for (const option of ['', '-nottl']) {
      await using source = await start(TIMED)
      await using target = await start([], { extendedTypesEnabled: hasTtls })
      const { shell } = line.startsWith('import') ? target : source
      const result = await shell.enter(
        line.replace('OPTION', option).replace('TARGET', target.address).replace('FILE', source.file('file')),
      )
      if (hasTtls || option !== '') expect(await target.client.getTtlMs('/b/dir/brief')).toBe(option === '' ? 3_600_000 : null)
      else {
        expect(result).toMatchObject({
          exitCode: 1,
          err: expect.stringMatching(/Nothing was changed: \/b\/dir\/brief .* Add -nottl/),
        })
        expect([await target.client.exists('/b'), await source.client.getTtlMs('/a/dir/brief')]).toEqual([null, 3_600_000])
      }
    }
  },
)

test.each(['cp -r -f -c -nottl /a /b', 'import -f -nottl file /b', 'import -n -f -nottl file /b'])(
  '%s changes nothing if a target node has a TTL, which it could not drop',
  async (line) => {
    await using stage = await start([...TIMED, 'cp -r /a /b', 'set /b kept'])
    expect(await stage.shell.enter(line)).toMatchObject({
      exitCode: 1,
      err: expect.stringMatching(/Nothing was changed: \/b\/dir\/brief has a TTL.* Delete it first/),
    })
    expect((await stage.client.get('/b')).text()).toBe('kept')
    await stage.client.delete('/b/dir/brief')
    expect((await stage.shell.enter(line)).exitCode).toBe(0)
  },
)

test('cp keeps the TTL of a single node, also without its ACL, and import -n foresees a refusal', async () => {
  await using source = await start([...TIMED, 'cp -noacl /a/dir/brief /one'])
  expect(await source.client.getTtlMs('/one')).toBe(3_600_000)
  await using target = await start([], { extendedTypesEnabled: false })
  expect(await target.shell.enter(`import -n ${source.file('file')} /b`)).toMatchObject({
    exitCode: 1,
    err: expect.stringContaining('-nottl'),
  })
})

test.each([
  ...['0', '-1', '1.5', '"1h"', '1099511627776'].map((value) => [
    `"ttlMs":${value}`,
    `ttlMs must be a whole number of milliseconds from 1 to 1099511627775, not ${value}`,
  ]),
  ['"ttlMs":5,"kind":"ephemeral"', 'kind must be persistent for a node with ttlMs'],
])('import refuses %s', async (fields, message) => {
  await using stage = await start([])
  writeFileSync(stage.file('file'), `{"path":"/",${fields}}\n`)
  expect(await stage.shell.enter('import file /b')).toMatchObject({ exitCode: 1, err: expect.stringContaining(message) })
})

test('ClickHouse Keeper is not asked for TTLs, even below a chroot', async () => {
  await using stage = await start(TIMED)
  using asked = vi.spyOn(describeNode, 'encode')
  expect(await stage.shell.ask(`cp -r zk://${stage.address}/a /b`)).toBe('Copied 3 nodes\n')
  expect(asked).toHaveBeenCalledTimes(3)
  await using chrooted = await ShellStage.connect(`${stage.address}/a`)
  using _session = vi.spyOn(ZooKeeper.prototype, 'sessionId', 'get').mockReturnValue(7n)
  expect(await chrooted.ask('export / -')).toContain('/dir/brief')
  expect(asked).toHaveBeenCalledTimes(3)
})

test('mv changes nothing if a quota cannot move', async () => {
  await using stage = await start(['create /a', 'create /b', 'setquota -n 5 /a', 'setquota -n 9 /b'])
  expect((await stage.shell.enter('mv /a /b/a')).err).toMatch(/quotas cannot be nested\n.*remove that with delquota\n/)
  expect([await stage.client.children('/b'), await stage.shell.ask('ls /a')]).toEqual([[], '[]\n'])
})

test.each([
  ['/a', '/b'],
  ['/a', 'zk://HERE/tenant/b'],
  ['zk://HERE/tenant/a', '/b'],
])('through a chroot, mv %s %s keeps the quota', async (source, target) => {
  await using stage = await start(['create -p /tenant/a/box', 'setquota -N 2 /tenant/a/box'], { enforceQuota: true })
  await using inside = await ShellStage.connect(`${stage.address}/tenant`, {})
  expect(await inside.ask(`mv ${source} ${target}`.replace('HERE', stage.address))).toBe('Moved 2 nodes\n')
  expect(await stage.client.children('/zookeeper/quota/tenant')).toEqual(['b'])
  await stage.client.create('/tenant/b/box/first')
  await expect(stage.client.create('/tenant/b/box/second')).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
})

test.each([
  ['setquota -n 9 /tenant/b', /quotas cannot be nested\n.*delquota, in a shell without the chroot \/tenant\n/],
  ['setAcl /zookeeper/quota world:anyone:r', /refuse a node in \/zookeeper\/quota/],
  ['setAcl /zookeeper/quota/tenant/a ip:192.0.2.1:r', /\/zookeeper\/quota\/tenant\/a/],
])('through a chroot, mv changes nothing after %s', async (line, message) => {
  await using stage = await start(['create -p /tenant/a', 'create /tenant/b', 'setquota -N 5 /tenant/a', line])
  await using inside = await ShellStage.connect(`${stage.address}/tenant`, {})
  expect(await inside.enter('mv /a /b/a')).toMatchObject({ exitCode: 1, err: expect.stringMatching(message) })
  expect([await stage.client.children('/tenant/b'), await inside.ask('ls /a')]).toEqual([[], '[]\n'])
})

test('through a chroot, a subtree without a quota needs no permission on the quotas', async () => {
  await using stage = await start(['create -p /tenant/a', 'setAcl /zookeeper/quota ip:192.0.2.1:r'])
  await using inside = await ShellStage.connect(`${stage.address}/tenant`, {})
  expect(await inside.ask('mv /a /b')).toBe('Moved 1 node\n')
})

test('cp -f raises the counter of a node that never had a child', async () => {
  await using stage = await start(['create /a', 'create /a/gone', 'delete /a/gone', 'create /b', 'cp -f /a /b'])
  expect(await stage.client.create('/b/n-', '', { mode: 'persistent-sequential' })).toBe('/b/n-0000000001')
})

test('an ACL with a malformed entry changes nothing', async () => {
  await using stage = await start(['create /a'])
  for (const acl of ['world:anyone:r,ip:127.0.0.1:CDRWA', 'world:anyone:r,owner'])
    for (const line of ['setAcl /a', 'setAcl -R /a', 'create /b x'])
      expect((await stage.shell.enter(`${line} ${acl}`)).exitCode).toBe(1)
  expect([await stage.aclOf('/a'), await stage.client.exists('/b')]).toEqual([OPEN, null])
})
