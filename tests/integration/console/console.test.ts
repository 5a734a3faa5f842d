// Tests the web console over HTTP: logins, permissions, and that it changes no data.

import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { programOf } from '@tskeeper/harness/server-setup'
import { hexText } from '@tskeeper/protocol/basics'
import type {
  ChangesEvent,
  ChildrenReply,
  ConfigurationReply,
  NodeReply,
  Overview,
  PassReply,
  Refusal,
  SessionReply,
  SessionsReply,
} from '@tskeeper/server/internal/admin/console/api'
import { expect, test } from 'vitest'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { HeldDisk } from '../held-disk.ts'
import { ServerFixture } from '../server-fixture.ts'

const READS = [
  'changes',
  'visit',
  'pass',
  'children',
  'node',
  'recipe',
  'recipes',
  'search',
  'deletion',
  'export',
  'sessions',
  'session',
  'log',
  'configuration',
  'live',
]
const EDITS = ['create', 'set-data', 'set-acl', 'delete']
const CHANGES = ['sign-out', 'identity', 'forget-identities', ...EDITS]

test('without a password the server generates a token, and without either the console reveals nothing', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const visitor = new ConsoleVisitor(server.consoleUrl)
  expect(server.logger.text('info')).toContain(`The console is at ${server.consoleUrl}`)
  expect(visitor.token).toMatch(/^[\w-]{32}$/)
  for (const name of READS) expect([name, (await visitor.ask(`api/${name}`)).status]).toEqual([name, 401])
  for (const name of CHANGES) expect([name, (await visitor.post(name)).status]).toEqual([name, 401])

  const reply = await visitor.post('sign-in', { password: visitor.token })
  expect(reply.status).toBe(200)
  expect(reply.headers['set-cookie']).toEqual([
    expect.stringMatching(/^tskeeper-console-\d+=[\w-]{32}; Path=\/console; HttpOnly; SameSite=Strict$/),
  ])
  await visitor.signIn()
  expect(await visitor.read('visit')).toMatchObject({ serverId: null, identities: [], isAclSkipped: false })
  expect((await visitor.post('sign-out')).status).toBe(200)
  expect((await visitor.ask('api/visit')).status).toBe(401)
})

test('the root URL redirects to the console, and other URLs are not found', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const ask = (path: string): Promise<Response> => fetch(new URL(path, server.consoleUrl ?? ''), { redirect: 'manual' })
  expect((await ask('/')).headers.get('location')).toBe('/console/')
  expect((await ask('/index.html')).status).toBe(404)
})

test('the configured password appears in no log or reply, and wrong guesses are throttled', async () => {
  await using server = await ServerFixture.start({ ...ADMIN, 'console.password': 'stripes' })
  expect(server.consoleUrl).not.toContain('token')
  const visitor = new ConsoleVisitor(server.consoleUrl)
  const statuses: number[] = []
  for (const password of ['', 'horse', 'Stripes', 'stripes']) statuses.push((await visitor.post('sign-in', { password })).status)
  // The last password is right, but must wait like all others.
  expect(statuses).toEqual([403, 403, 403, 429])

  await server.restart()
  const signedIn = await new ConsoleVisitor(server.consoleUrl).signIn('stripes')
  const { settings } = await signedIn.read<ConfigurationReply>('configuration')
  expect(settings.find(({ key }) => key === 'console.password')).toMatchObject({ value: '(hidden)', isSet: true })
  expect(settings.find(({ key }) => key === 'tickTime')).toMatchObject({ value: '1000 ms', isSet: true })
  expect(settings.find(({ key }) => key === 'snapCount')).toMatchObject({ value: '100000 transactions', isSet: false })
  expect(server.logger.lines.join('\n')).not.toContain('stripes')
  for (const name of ['visit', 'log', 'configuration']) expect((await signedIn.ask(`api/${name}`)).text).not.toContain('stripes')
})

test('a console sign-in survives a restart, and ends with a sign-out or a change of console.password', async () => {
  await using server = await ServerFixture.start({ ...ADMIN, 'console.password': 'stripes' })
  const staying = new ConsoleVisitor(server.consoleUrl)
  const leaving = new ConsoleVisitor(server.consoleUrl)
  for (const visitor of [staying, leaving]) await visitor.signIn('stripes')
  await staying.post('identity', { user: 'ops', password: 'secret' })
  await server.restart()
  for (const visitor of [staying, leaving]) visitor.follow(server.consoleUrl)
  // Other users' passwords are not persisted.
  expect(await staying.read('visit')).toMatchObject({ identities: [] })
  expect((await leaving.post('sign-out')).status).toBe(200)
  expect((await leaving.ask('api/visit')).status).toBe(401)

  await server.restart({ 'console.password': 'other' })
  staying.follow(server.consoleUrl)
  expect((await staying.ask('api/visit')).status).toBe(401)
})

test('an operator signed in at one member can enter the others if they have the same password', async () => {
  const start = (password: string): Promise<ServerFixture> => ServerFixture.start({ ...ADMIN, 'console.password': password })
  await using here = await start('stripes')
  await using there = await start('stripes')
  await using stranger = await start('other')
  const visitor = await new ConsoleVisitor(here.consoleUrl).signIn('stripes')
  const enter = async ({ consoleUrl }: ServerFixture, host = new ConsoleVisitor(consoleUrl).host): Promise<number> => {
    const { pass } = await visitor.read<PassReply>('pass', { host })
    return (await new ConsoleVisitor(consoleUrl).post('sign-in', { password: pass })).status
  }
  expect([await enter(there), await enter(stranger)]).toEqual([200, 403])
  // A pass is valid for one member only.
  expect(await enter(there, new ConsoleVisitor(stranger.consoleUrl).host)).toBe(403)
})

test("foreign pages in an operator's browser get nothing, whatever host name they use", async () => {
  await using server = await ServerFixture.start(ADMIN)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const statusOf = async (headers: Readonly<Record<string, string>>): Promise<number> =>
    (await visitor.ask('api/visit', { headers })).status
  expect(await statusOf({})).toBe(200)
  expect(await statusOf({ Host: 'rebound.example.org' })).toBe(403)
  expect(await statusOf({ Origin: 'http://other.example.org' })).toBe(403)
  expect(await statusOf({ 'Sec-Fetch-Site': 'cross-site' })).toBe(403)
  // Any page can send a form to the server, but not JSON.
  expect((await visitor.post('sign-out', {}, { 'Content-Type': 'text/plain' })).status).toBe(400)
  expect(await statusOf({})).toBe(200)
})

test("without ACL credentials, a visitor's requests change nothing except the visitor's own login", async () => {
  await using server = await ServerFixture.start(ADMIN)
  const client = await server.connect()
  await client.create('/kept', 'as it is')
  const before = await client.exists('/kept')
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const statuses = new Map<string, number[]>()
  for (const method of ['GET', 'POST', 'PUT', 'PATCH', 'DELETE']) {
    for (const name of [
      ...READS.filter((each) => each !== 'live' && each !== 'changes'),
      'identity',
      'forget-identities',
      ...EDITS,
    ]) {
      const body = method === 'GET' ? {} : { body: { user: 'u', password: 'p', path: '/kept', data: 'changed' } }
      const { status } = await visitor.ask(`api/${name}?path=/kept&id=0x1&data=changed`, {
        method,
        headers: { 'Content-Type': 'application/json' },
        ...body,
      })
      statuses.set(method, [...(statuses.get(method) ?? []), status])
    }
  }
  expect([...new Set(statuses.get('GET'))].sort()).toEqual([200, 400, 404])
  for (const method of ['PUT', 'PATCH', 'DELETE']) expect(new Set(statuses.get(method))).toEqual(new Set([400]))
  expect(statuses.get('POST')?.filter((status) => status === 200)).toHaveLength(2)
  expect(await client.exists('/kept')).toEqual(before)
  // The next write follows at once, so there was none in between.
  expect((await client.setData('/kept', 'by its client')).mzxid).toBe((before?.mzxid ?? 0) + 1)
})

test('the tree is read anonymously, or as the users whose credentials the operator has entered', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const client = await server.connect()
  await client.auth('digest', 'ops:secret')
  const acl = [{ perms: 31, scheme: 'auth', id: '' }]
  await client.create('/vault', 'gold', RawCreateMode.persistent, acl)
  await client.create('/vault/key', 'iron', RawCreateMode.ephemeral)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const read = (name: string): Promise<Refusal & NodeReply> => visitor.read(name, { path: '/vault' })
  const session = (): Promise<SessionReply> => visitor.read('session', { id: hexText(client.sessionId) })

  expect(await read('node')).toEqual({ error: 'not allowed', message: 'The ACL of /vault does not let you read it.' })
  expect((await read('children')).error).toBe('not allowed')
  expect((await session()).ephemerals).toEqual({ total: 1, paths: [], hiddenCount: 1 })

  await visitor.post('identity', { user: 'ops', password: 'wrong' })
  expect((await read('node')).error).toBe('not allowed')
  await visitor.post('identity', { user: 'ops', password: 'secret' })
  expect(await visitor.read('visit')).toMatchObject({ identities: [{ scheme: 'digest', user: 'ops' }], usersVersion: 2 })
  expect(Buffer.from((await read('node')).data ?? '', 'base64').toString()).toBe('gold')
  expect((await session()).ephemerals).toEqual({ total: 1, paths: ['/vault/key'], hiddenCount: 0 })

  const other = await new ConsoleVisitor(server.consoleUrl).signIn()
  expect(await other.read('node', { path: '/vault' })).toMatchObject({ error: 'not allowed' })
  await visitor.post('forget-identities')
  expect((await read('node')).error).toBe('not allowed')
  expect(server.logger.lines.join('\n')).not.toContain('secret')
})

test('children are paginated, and each page continues after the last name of the previous one', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const client = await server.connect()
  await client.create('/jobs')
  await Promise.all(Array.from({ length: 250 }, (_, index) => client.create(`/jobs/job-${String(index).padStart(3, '0')}`)))
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const names: string[] = []
  for (let page: ChildrenReply | null = null; page === null || page.hasMore;) {
    page = await visitor.read<ChildrenReply>('children', { path: '/jobs', limit: '100', after: names.at(-1) ?? '' })
    expect(page.total).toBe(250)
    names.push(...page.children.map(({ name }) => name))
  }
  expect(names).toEqual(Array.from({ length: 250 }, (_, index) => `job-${String(index).padStart(3, '0')}`))
})

test('sessions are shown with their nodes and watches, and a write is shown while it waits for the disk', async () => {
  const disk = new HeldDisk()
  await using server = await ServerFixture.start(ADMIN, { runtime: { disk } })
  const client = await server.connect()
  await client.create('/worker', '', RawCreateMode.ephemeral)
  await client.getData('/worker', true)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()

  disk.hold()
  const write = client.create('/slow')
  let waiting = await visitor.read<SessionsReply>('sessions')
  while (waiting.requests.length === 0) waiting = await visitor.read<SessionsReply>('sessions')
  disk.release()
  await write
  const session = hexText(client.sessionId)
  expect(waiting.requests).toEqual([
    { session, operation: 'CREA', path: '/slow', zxid: expect.any(Number), ageMs: expect.any(Number) },
  ])
  expect(waiting).toMatchObject({ total: 1, hereCount: 1, foundCount: 1, outstandingCount: 1 })
  expect(waiting.sessions).toMatchObject([
    { id: session, ephemeralCount: 1, connection: { lastOperation: 'GETD', outstanding: 1, watchCount: 1 } },
  ])
  expect((await visitor.read<SessionsReply>('sessions')).requests).toEqual([])

  const held = await visitor.read<SessionReply>('session', { id: session })
  expect([held.ephemerals.paths, held.watches.paths]).toEqual([['/worker'], ['/worker']])
  expect((await visitor.read<SessionsReply>('sessions', { filter: session.slice(3) })).foundCount).toBe(1)
  expect((await visitor.read<SessionsReply>('sessions', { filter: 'nobody' })).foundCount).toBe(0)
  client.destroy()
  // The session left this server and stays alive until its time-out.
  let after = held
  while (after.session?.connection !== null) after = await visitor.read('session', { id: session })
  expect(after.ephemerals.paths).toEqual(['/worker'])
})

test('sessions are sorted as requested, with those not connected to this server last', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const gone = await server.connect()
  await gone.create('/gone', '', RawCreateMode.ephemeral)
  gone.destroy()
  const older = await server.connect()
  const younger = await server.connect()
  for (const path of ['/a', '/b']) await younger.create(path, '', RawCreateMode.ephemeral)
  await older.exists('/a', true)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const names = new Map(
    [gone, older, younger].map((client, index) => [hexText(client.sessionId), ['gone', 'older', 'younger'][index]]),
  )
  const order = async (by: string): Promise<unknown[]> => {
    const { sessions } = await visitor.read<SessionsReply>('sessions', { order: by })
    return sessions.map(({ id }) => names.get(id))
  }
  while ((await visitor.read<SessionsReply>('sessions')).hereCount === 3);
  expect(await order('ephemerals')).toEqual(['younger', 'gone', 'older'])
  expect(await order('watches')).toEqual(['older', 'younger', 'gone'])
  expect(await order('age')).toEqual(['older', 'younger', 'gone'])
})

test("changes below a node are streamed as ACLs allow, and the stream's session ends with the page", async () => {
  await using server = await ServerFixture.start(ADMIN)
  const client = await server.connect()
  await client.auth('digest', 'ops:secret')
  await client.create('/app')
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const feed = visitor.events<ChangesEvent>('api/changes?path=/app')
  expect((await feed.next()).value).toEqual({ changes: [], missedCount: 0 })
  expect(await visitor.read<SessionsReply>('sessions')).toMatchObject({ total: 2 })

  await client.create('/app/vault', '', RawCreateMode.persistent, [{ perms: 31, scheme: 'auth', id: '' }])
  await client.create('/elsewhere')
  await client.create('/app/a')
  await client.setData('/app/a', 'x')
  await client.delete('/app/a')
  const changes: string[] = []
  while (changes.length < 3) {
    const { value } = (await feed.next()) as { value: ChangesEvent }
    changes.push(...value.changes.map(({ kind, path }) => `${kind} ${path}`))
  }
  expect(changes).toEqual(['created /app/a', 'changed /app/a', 'deleted /app/a'])
  await feed.return(undefined)
  while ((await visitor.read<SessionsReply>('sessions')).total > 1);
  expect((await visitor.ask('api/changes?path=/app/vault')).status).toBe(403)
})

test('all members are shown, including those that are down, along with the effect on the ensemble', async () => {
  await using ensemble = await EnsembleFixture.start(3, { observers: 1, properties: ADMIN, tellsClientPorts: true })
  const leader = await ensemble.whenServing()
  const [follower = 0, other = 0] = [1, 2, 3].filter((id) => id !== leader)
  const visitor = await new ConsoleVisitor(ensemble.consoleUrl(follower)).signIn()
  await (await ensemble.connect(follower)).create('/a')
  const overview = await visitor.event<Overview>('overview')
  const roleOf = (id: number): string => (id === leader ? 'leader' : id === 4 ? 'observer' : 'follower')
  expect(overview.members.map(({ id, state, isSelf, report }) => [id, state, isSelf, report?.mode])).toEqual(
    ensemble.ids.map((id) => [id, 'up', id === follower, roleOf(id)]),
  )
  expect(overview.quorum).toEqual({ voterCount: 3, upCount: 3, unknownCount: 0, hasQuorum: true, spareCount: 1 })
  expect(overview.server).toMatchObject({ id: follower, mode: 'follower', state: 'serving' })

  await ensemble.stopServer(other)
  const fewer = await ensemble.eventually('a member is missed', async () => {
    const next = await visitor.event<Overview>('overview')
    return next.quorum?.upCount === 2 ? next : null
  })
  expect(fewer.quorum).toMatchObject({ hasQuorum: true, spareCount: 0 })
  expect(fewer.members.find(({ id }) => id === other)).toMatchObject({
    state: 'silent',
    problem: 'nobody listens at its client port',
  })

  await ensemble.stopServer(leader)
  const alone = await ensemble.eventually('the last one is alone', async () => {
    const next = await visitor.event<Overview>('overview')
    return next.server.state === 'not serving' ? next : null
  })
  expect(alone.quorum).toMatchObject({ upCount: 0, hasQuorum: false })
  expect(await visitor.read('node', { path: '/a' })).toMatchObject({ error: 'not serving' })
})

const PAGE_FOLDER = join(dirname(programOf()), 'console-page')

/** XML namespaces, which browsers never load. */
const NAMESPACE = /http:\/\/www\.w3\.org\/(2000\/svg|1999\/xhtml|1998\/Math\/MathML|1999\/xlink)/g

test('the server serves the whole page, and forbids it to load anything from elsewhere', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const visitor = new ConsoleVisitor(server.consoleUrl)
  const page = await visitor.ask('')
  expect([page.status, page.headers['content-type'], page.headers['cache-control']]).toEqual([
    200,
    'text/html; charset=utf-8',
    'no-cache',
  ])
  const policy = String(page.headers['content-security-policy'])
  expect(policy.split('; ')).toEqual(
    expect.arrayContaining(["default-src 'none'", "script-src 'self'", "frame-ancestors 'none'"]),
  )
  expect(policy).not.toMatch(/unsafe|http|\*/)
  expect(page.text).not.toMatch(/<script(?![^>]* src=)|<style|\son\w+=|\sstyle=/)

  const named = [...page.text.matchAll(/(?:src|href)="([^"]+)"/g)].map(([, name = '']) => name)
  expect([...named, 'THIRD-PARTY-LICENSES.txt', 'index.html'].sort()).toEqual(readdirSync(PAGE_FOLDER).sort())
  for (const name of named) {
    const reply = await visitor.ask(name)
    expect([name, reply.status, reply.headers['x-content-type-options']]).toEqual([name, 200, 'nosniff'])
    expect(reply.headers['cache-control']).toContain('immutable')
    expect(reply.text).toBe(readFileSync(join(PAGE_FOLDER, name), 'utf8'))
    expect(reply.text.replaceAll(NAMESPACE, '')).not.toMatch(/https?:\/\/|url\(|@import|\beval\(|new Function/)
  }
  for (const name of ['nowhere.js', '../page-files.ts', '%2e%2e/page-files.ts', 'index.html/x'])
    expect([name, (await visitor.ask(name)).status]).toEqual([name, 404])
})

test('there is no console if it or the admin server is disabled', async () => {
  await using server = await ServerFixture.start({ ...ADMIN, 'console.enabled': false })
  expect(server.consoleUrl).toBeNull()
  await server.restart({ 'console.enabled': true, 'admin.enableServer': false })
  expect(server.consoleUrl).toBeNull()
})
