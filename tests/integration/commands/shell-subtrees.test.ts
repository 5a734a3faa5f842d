// Tests copying, moving, exporting and importing subtrees: with access control lists, to other servers, and with existing nodes
// in the way.

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { afterAll, expect, test, vi } from 'vitest'
import { ServerFixture } from '../server-fixture.ts'
import { ShellStage, type ShellStageOptions } from '../shell-stage.ts'

const folder = mkdtempSync(join(tmpdir(), 'tskeeper-subtrees-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const OWNER = 'addauth digest admin:pw'
const NOTHING = { out: '', err: '', exitCode: 0 }

function serversOf(server: ServerFixture): string {
  return `127.0.0.1:${server.port}`
}

/** Opens a shell and enters these lines. */
async function shellOf(
  server: ServerFixture,
  lines: readonly string[] = [],
  options: ShellStageOptions = {},
): Promise<ShellStage> {
  const stage = await ShellStage.connect(serversOf(server), { workingDirectory: folder, ...options })
  for (const line of lines) expect((await stage.enter(line)).exitCode, line).toBe(0)
  return stage
}

function writeLines(name: string, lines: readonly object[]): void {
  writeFileSync(join(folder, name), lines.map((line) => `${JSON.stringify(line)}\n`).join(''))
}

/** ACLs that forbid even the owner to create, delete or write children. */
const PROTECTED = [
  OWNER,
  'create /app root',
  'create /app/one 1 auth::cdrwa',
  'create /app/two 2',
  'create /app/two/deep 3 auth::ra',
  'setAcl /app/two auth::ra',
  'setAcl /app auth::ra,world:anyone:r',
]

test('mv moves a protected subtree to another server with its ACLs, and deletes the source', async () => {
  await using here = await ServerFixture.start()
  await using there = await ServerFixture.start()
  await using stage = await shellOf(here, PROTECTED)
  await using other = await shellOf(there, [OWNER])
  const lists = await stage.ask('export -a /app -')
  expect(await stage.enter(`mv /app zk://${serversOf(there)}/app`)).toEqual({ out: 'Moved 4 nodes\n', err: '', exitCode: 0 })
  expect(await other.ask('export -a /app')).toBe(lists)
  expect(await stage.ask('ls /')).toBe('[zookeeper]\n')
  await using stranger = await shellOf(there)
  expect((await stranger.enter('get /app/one')).err).toBe('Insufficient permission : /app/one\n')
})

test('mv changes nothing while clients use the subtree, or if the target exists', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server, ['create /a', 'create /a/b', 'create -e /a/b/live', 'create /t'])
  expect((await stage.enter('mv /a /c')).err).toMatch(/^\/a is in use: \/a\/b\/live is ephemeral/)
  await stage.enter('delete /a/b/live')
  expect((await stage.enter('mv /a /t')).err).toBe('Node already exists: /t\n')
  expect((await stage.enter('mv /a /a/b/c')).err).toBe('/a/b/c is inside /a: a subtree cannot be moved into itself\n')
  expect((await stage.enter('mv / /c')).exitCode).toBe(1)
  expect(await stage.ask('ls -R /a')).toBe('/a\n/a/b\n')
})

test('mv refuses to move a node onto itself under another name', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server, ['create /leaf precious'])
  await using inside = await ShellStage.connect(`${serversOf(server)}/leaf`, {})
  const source = `zk://${serversOf(server)}/leaf`
  expect(await inside.enter(`mv ${source} /`)).toEqual({ out: '', err: `${source} and / are the same node\n`, exitCode: 1 })
  expect(await stage.ask('get /leaf')).toBe('precious\n')
})

test('cp -c compares both sides afterwards', async () => {
  await using here = await ServerFixture.start()
  await using there = await ServerFixture.start()
  await using stage = await shellOf(here, PROTECTED)
  const target = `zk://${serversOf(there)}/app`
  expect(await stage.ask(`cp -r -a -c /app ${target}`)).toBe('Copied 4 nodes; source and target are equal\n')
  expect(await stage.enter(`diff -a /app ${target}`)).toEqual(NOTHING)
  expect(await stage.ask(`cp -r -a -f -c /app ${target}`)).toBe('Copied 4 nodes; source and target are equal\n')
})

test('an ACL with hidden hashes is not copied, because it would lock out the owner', async () => {
  await using server = await ServerFixture.start()
  await using owner = await shellOf(server, [OWNER, 'create /n secret auth::cdrwa,world:anyone:r', 'export -a /n n.jsonl'])
  await using reader = await shellOf(server)
  const before = readFileSync(join(folder, 'n.jsonl'), 'utf8')
  for (const line of ['export -a /n n.jsonl', 'export -a /n', 'cp -a /n /m', 'mv /n /m']) {
    const { out, err, exitCode } = await reader.enter(line)
    expect([out, exitCode]).toEqual(['', 1])
    expect(err).toMatch(/^Insufficient permission : \/n\nIts access control list shows digest:admin:x/)
  }
  expect(readFileSync(join(folder, 'n.jsonl'), 'utf8')).toBe(before)
  expect(existsSync(join(folder, 'n.jsonl.unfinished'))).toBe(false)
  expect((await reader.enter('diff -a /n /n')).exitCode).toBe(0)
  await owner.enter('delete /n')
  expect(await reader.ask('import n.jsonl /n')).toBe('Imported 1 nodes\n')
  expect(await owner.enter('set /n new')).toEqual(NOTHING)
})

test('import reports conflicting nodes and changes nothing', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server, ['create /t old', 'create /t/b old'])
  writeLines('t.jsonl', [
    { path: '/', data: 'new' },
    { path: '/b', data: 'new' },
    { path: '/a', data: 'new' },
  ])
  const collisions = '2 of 3 nodes exist already, and nothing was changed:\n/t\n/t/b\n'
  expect(await stage.enter('import t.jsonl /t')).toEqual({ out: collisions, err: 'Node already exists: /t\n', exitCode: 1 })
  expect(JSON.parse((await stage.enter('import t.jsonl /t --json')).out)).toMatchObject({ error: { paths: ['/t', '/t/b'] } })
  const forecast = 'exists: /t\nexists: /t/b\n3 nodes in the file, 2 of them exist\n'
  expect(await stage.enter('import -n t.jsonl /t')).toEqual({ out: forecast, err: '', exitCode: 1 })
  expect(await stage.enter('import -n -f t.jsonl /t')).toEqual({ out: forecast, err: '', exitCode: 0 })
  expect(await stage.ask('export /t')).not.toContain('new')
  expect(await stage.ask('import -f t.jsonl /t')).toBe('Imported 3 nodes\n')
  expect(await stage.ask('export /t')).not.toContain('old')
})

test('an import that fails halfway reports what it has created', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  writeLines('large.jsonl', [
    { path: '/', data: null, acl: ['world:anyone:r'] },
    { path: '/a', data: 'x'.repeat(300_000) },
    { path: '/b', data: 'x'.repeat(300_000) },
    { path: '/c', data: 'x'.repeat(1_100_000) },
  ])
  const { err, exitCode } = await stage.enter('import large.jsonl /t')
  expect(exitCode).toBe(1)
  expect(err).toMatch(
    /^create \/t\/c: .*\nWritten before that: 3 of 4 nodes, in the order of their paths, up to \/t\/b\nTo finish, remove the cause and run it again with -f.*\n$/,
  )
  expect(await stage.ask('ls /t')).toBe('[a, b]\n')
  expect(await stage.ask('getAcl /t')).toBe("'world,'anyone\n: r\n")
})

test('import warns once of each unknown field that holds nothing of the node', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  writeLines('notes.jsonl', [
    { path: '/', comment: 'top', date: '2026-01-01' },
    { path: '/a', data: '5', comment: 'workers', value: 5, ephemeral: false },
  ])
  const { err, exitCode } = await stage.enter('import notes.jsonl /app')
  expect(exitCode).toBe(0)
  expect(err.trimEnd().split('\n')).toEqual(
    [
      '1: the unknown field "comment"',
      '1: the unknown field "date"',
      '2: the unknown field "value"',
      '2: the unknown field "ephemeral"',
    ].map((text) => `notes.jsonl, line ${text} is ignored`),
  )
  expect(await stage.ask('get /app/a')).toBe('5\n')
})

test('import -f does not erase data for a line that may have its value in an unknown field', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  await stage.enter('create /n kept')
  writeLines('other.jsonl', [{ path: '/', json: { a: 1 } }])
  expect(await stage.enter('import -f other.jsonl /n')).toMatchObject({
    exitCode: 1,
    err: expect.stringContaining('would erase'),
  })
  expect(await stage.ask('get /n')).toBe('kept\n')
})

test('setAcl pins only the container that it names, and warns if the pin is refused', async () => {
  await using server = await ServerFixture.start()
  const containers = ['/one', '/tree', '/tree/below', '/open', '/source']
  await using stage = await shellOf(server, [
    ...containers.map((path) => `create -c ${path}`),
    'create -c /full x world:anyone:ra',
    'create -c /source/below x world:anyone:ra',
    'setAcl /one world:anyone:ra',
    'setAcl -R /tree world:anyone:ra',
    'setAcl -R /open world:anyone:cdrwa',
    'cp -r -c /source /copy',
  ])
  const client = await server.connect()
  const pinned: string[] = []
  for (const path of [...containers, '/source/below', '/copy', '/copy/below'])
    if ((await client.exists(`${path}/_tskeeper_pin`)) !== null) pinned.push(path)
  expect(pinned).toEqual(['/one', '/tree'])
  for (const flags of ['', '-R']) {
    const err = expect.stringMatching(/^Warning: \/full is a container, and the servers refuse its pin \(NO_AUTH\).*\n$/)
    expect(await stage.enter(`setAcl ${flags} /full world:anyone:rwa`)).toEqual({ out: '', err, exitCode: 0 })
  }
  expect(await client.exists('/full')).toMatchObject({ aversion: 2 })
})

test.each(['deleteall /q', 'export /q', 'cp -r -c /q /copy', 'mv /q /moved', 'setAcl -R /q world:anyone:cdrwa'])(
  'the pin from an earlier ACL does not stop %s',
  async (line) => {
    await using server = await ServerFixture.start()
    await using former = await shellOf(server, [
      'addauth digest former:secret',
      'create -c /q',
      'create /q/job',
      'setAcl /q auth::cdrwa',
      'setAcl /q world:anyone:cdrwa',
    ])
    expect(await former.enter('set /q/_tskeeper_pin x')).toMatchObject({ exitCode: 1 })
    await using stage = await shellOf(server)
    expect(await stage.enter(line)).toMatchObject({ err: '', exitCode: 0 })
  },
)

test('the shell lists no pin and deletes it with its node, but copies it', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  for (const line of [
    'create /a',
    'create -c /a/job value',
    'create /a/job/_tskeeper_pin',
    'cp -r /a /b',
    'cp -r /a /c',
    'mv /c /d',
  ])
    expect(await stage.enter(line), line).toMatchObject({ exitCode: 0 })
  expect([await stage.ask('ls /a/job'), await stage.ask('ls -R /a')]).toEqual(['[]\n', '/a\n/a/job\n'])
  expect(await stage.ask('export /d -')).toContain('"/job/_tskeeper_pin"')
  for (const line of ['delete /a/job', 'delete /a', 'deleteall /b', 'deleteall /d'])
    expect(await stage.enter(line), line).toMatchObject({ exitCode: 0 })
  expect(await stage.ask('ls /')).toBe('[zookeeper]\n')
})

test.each([
  [{ path: '/a/../b', data: '' }, 'Invalid path string "/a/../b" caused by relative paths not allowed @4'],
  [{ path: '/a/b', data: '' }, null],
  [{ path: '/', acls: ['world:anyone:r'] }, 'there is no field "acls". Did you mean acl?'],
  [{ path: '/', value: '5' }, 'there is no field "value". Did you mean data? The fields are path, data, '],
  [{ path: '/', data: 'YQ==', encodng: 'base64' }, 'there is no field "encodng". Did you mean encoding?'],
  [{ path: '/', data: null, value: '5' }, 'there is no field "value". Did you mean data?'],
  [{ path: '/', data: 'YQ==', base64: true }, 'there is no field "base64". Did you mean encoding?'],
  [{ path: '/', ephemeralOwner: '0x12' }, 'there is no field "ephemeralOwner". Did you mean kind?'],
  [{ path: '/', ephemeral: true }, 'there is no field "ephemeral". Did you mean kind?'],
  [{ path: '/', children: [{ path: '/a' }] }, 'there is no field "children". Write each node in a line of its own.'],
  [{ path: '/', data: 5 }, 'data must be text or null, not 5'],
  [{ path: '/', data: '@', encoding: 'base64' }, 'data must be base64 as encoding says, not "@"'],
  [{ path: '/', data: '\ud800' }, 'data must be text that UTF-8 can hold, not "\\ud800"'],
  [{ path: '/', acl: ['world:anyone:q'] }, 'acl must be scheme:id:perms, not "world:anyone:q"'],
  [{ path: '/', acl: ['digest:admin:x:r'] }, 'acl must be the entry with the hash of the password'],
])('import refuses %j', async (line, problem) => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  writeLines('bad.jsonl', [{ path: '/first', data: '' }, line])
  const { err, exitCode } = await stage.enter('import bad.jsonl /')
  expect(exitCode).toBe(1)
  expect(err).toContain(problem === null ? 'Node does not exist: /a, the parent of /a/b' : `bad.jsonl, line 2: ${problem}`)
  expect(await stage.ask('ls /')).toBe('[zookeeper]\n')
})

test('an import that may not change one node leaves the ACLs of the others unchanged', async () => {
  await using server = await ServerFixture.start()
  await using owner = await shellOf(server, [
    OWNER,
    'create /t old world:anyone:cdra,auth::w',
    'create /t/locked old auth::cdrwa',
  ])
  await using stranger = await shellOf(server)
  writeLines('lists.jsonl', [
    { path: '/', data: 'new', acl: ['world:anyone:r'] },
    { path: '/locked', data: 'new', acl: ['world:anyone:r'] },
  ])
  const before = await owner.ask('export -a /t')
  expect((await stranger.enter('import -f lists.jsonl /t')).err).toBe('Insufficient permission : /t/locked\n')
  expect(await owner.ask('export -a /t')).toBe(before)
})

test.each(['cp -r -a -f /from /to', 'import -a -f mixed.jsonl /to'])(
  '%s shows neither the old nor the new data to the readers of the other, even if an answer is lost',
  async (line) => {
    rmSync(join(folder, 'mixed.jsonl'), { force: true })
    await using server = await ServerFixture.start()
    const from = ['create /from public', 'create /from/a secret auth::cdrwa']
    const to = ['create /to secret auth::cdrwa', 'create /to/a public']
    await using stage = await shellOf(server, [OWNER, ...from, ...to, 'export -a /from mixed.jsonl'])
    await using stranger = await shellOf(server)
    const seen = async () => (await stranger.enter('get /to')).out + (await stranger.enter('get /to/a')).out
    const multi = Reflect.get(ZooKeeper.prototype, 'multi')
    for (const isApplied of [false, true]) {
      using _multi = vi.spyOn(ZooKeeper.prototype, 'multi').mockImplementation(async function (this: ZooKeeper, ...args) {
        if (!args[0].some(({ type }) => type === 'set')) return multi.apply(this, args)
        if (isApplied) await multi.apply(this, args)
        throw new ZooKeeperError('CONNECTION_LOSS', 'lost', { mayHaveBeenApplied: true })
      })
      const { err } = await stage.enter(line)
      expect(await seen()).toBe('')
      expect(err).toContain('temporary ACL entry for this session: /to\n')
    }
    await stage.ask(line)
    expect(await seen()).toBe('public\n')
    expect(await stage.ask('export -a /to')).toBe(await stage.ask('export -a /from'))
  },
)

test('importing / overwrites the root of a new server, but not that of a used one', async () => {
  await using here = await ServerFixture.start()
  await using there = await ServerFixture.start()
  await using stage = await shellOf(here, [OWNER, 'create /a', 'set / top', 'setAcl / auth::cdrwa,world:anyone:r'])
  const target = `zk://${serversOf(there)}/`
  expect(await stage.ask(`cp -r -a -c / ${target}`)).toBe('Copied 2 nodes; source and target are equal\n')
  await using other = await shellOf(there, [OWNER, 'deleteall /a', 'set / own'])
  expect(await stage.enter(`cp -r -a / ${target}`)).toEqual({
    out: 'Copied 1 nodes\n',
    err: '/ keeps its own data and access control list: -f replaces them\n',
    exitCode: 0,
  })
  expect(await other.ask('get /')).toBe('own\n')
})

test.each([
  ['data', 'create /app own', 'get /app'],
  ['ACL', 'create /app "" auth::cdrwa', 'getAcl /app'],
])('without -f, the root of a chroot keeps the %s that it was created with', async (_, create, read) => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server, [OWNER, create])
  const before = await stage.ask(read)
  await using inside = await ShellStage.connect(`${serversOf(server)}/app`, { workingDirectory: folder })
  await inside.enter(OWNER)
  writeLines('top.jsonl', [{ path: '/', data: 'new', acl: ['world:anyone:cdrwa'] }, { path: '/child' }])
  const { err } = await inside.enter('import top.jsonl /')
  expect(await stage.ask(read)).toBe(before)
  expect(err).toBe('/ keeps its own data and access control list: -f replaces them\n')
  expect(await stage.ask('ls /app')).toBe('[child]\n')
})

test('import ignores other shell output around the export', async () => {
  await using server = await ServerFixture.start()
  await using stage = await shellOf(server)
  const event = 'WATCHER::\n\nWatchedEvent state:SyncConnected type:None path:null zxid: -1\n'
  const banner = `Connecting to a:1\nWelcome to ZooKeeper!\nJLine support is disabled\n\n${event}`
  writeFileSync(join(folder, 'session.txt'), `${banner}{"path":"/","data":"1"}\n`)
  expect(await stage.ask('import session.txt /t')).toBe('Imported 1 nodes\n')
})
