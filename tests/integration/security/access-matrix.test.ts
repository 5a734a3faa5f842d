// Crosses every way to read or change data with every kind of caller, and looks for planted names and values in all output.

import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { digestMd5, ZooKeeper } from '@tskeeper/client'
import { hexText } from '@tskeeper/protocol/basics'
import { nodeRuntime } from '@tskeeper/server'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { Console } from '../../../packages/server/src/admin/console/console.ts'
import { WORDS } from '../../../packages/server/src/admin/four-letter-words.ts'
import { COMMAND_ACCESS_RULES } from '../../../packages/server/src/admin/http/commands.ts'
import { generateDigest } from '../../../packages/server/src/security/auth/digest-provider.ts'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { inlineHistory } from '../../support/inline-history.ts'
import { ADMIN } from '../admin-properties.ts'
import { ask } from '../ask.ts'
import { ServerFixture } from '../server-fixture.ts'

const OWNER = 'owner-name:pw'
const LEAVER = 'leaver:pw'
const SUPER = 'super:pw'
const only = (...logins: string[]) => logins.map((login) => ({ perms: 31, scheme: 'digest', id: generateDigest(login) }))
const WORLD_READS = { perms: 1, scheme: 'world', id: 'anyone' }

/** Secrets that only the owner and the super user may see. */
const CLOSED = [
  ...['value-closed', 'value-closed-later', 'value-withdrawn', 'value-deleted', 'value-reborn', 'value-orphan'],
  ...['name-open-child', 'name-ephemeral', 'name-watched', 'name-orphan', 'name-in-deleted'],
]
/** Values that every client admitted to the client port may see. */
const OPEN = ['value-open', 'name-in-open']
/** The user of a session that changed only protected nodes. */
const AUTHOR = 'hidden-author'
const TOKEN = 'bare-token'
const PASSWORDS = [TOKEN, 'sasl-password']
/** The paths that a caller is assumed to know. */
const PATHS = ['/closed', '/later', '/team', '/deleted', '/reborn', '/closed/gone', '/open']

interface Stage {
  readonly server: ServerFixture
  /** A zxid at which no ACL had been tightened and no node deleted yet. */
  readonly zxid: number
  /** The first version of each path. */
  readonly created: ReadonlyMap<string, number>
  readonly sessions: readonly string[]
  /** Reads protected nodes, as a user whose name is secret, too. */
  readClosed(): Promise<unknown>
  close(): Promise<void>
}

async function plant(requiresSasl: boolean): Promise<Stage> {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-access-'))
  const loginFile = 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="sasl-password"; };'
  writeFileSync(join(directory, 'jaas.conf'), loginFile)
  const properties = {
    ...ADMIN,
    'DigestAuthenticationProvider.superDigest': generateDigest(SUPER),
    'IPAuthenticationProvider.usexforwardedfor': true,
    'authProvider.1': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
    ...(requiresSasl ? { 'java.security.auth.login.config': 'jaas.conf', sessionRequireClientSASLAuth: true } : {}),
    maxSessionTimeout: 600_000,
    ioThreads: 0,
  }
  const server = await ServerFixture.start(properties, { directory, runtime: { threads: inlineHistory } })
  const clients: ZooKeeper[] = []
  const connect = async (...logins: string[]): Promise<ZooKeeper> => {
    const sasl = requiresSasl ? { sasl: digestMd5('bob', 'sasl-password') } : {}
    const client = new ZooKeeper(`127.0.0.1:${server.port}`, { sessionTimeoutMs: 600_000, ...sasl })
    clients.push(client)
    for (const login of logins) await client.addAuth('digest', login)
    return client
  }
  const owner = await connect(OWNER, TOKEN)
  const author = await connect(OWNER, `${AUTHOR}:pw`)
  const created = new Map<string, number>()
  const create = async (path: string, data: string, acl = [WORLD_READS, ...only(OWNER)], by = owner): Promise<void> => {
    await by.create(path, data, { acl })
    created.set(path, Number((await by.exists(path))?.czxid))
  }
  await owner.setAcl('/', [WORLD_READS, ...only('admin:pw'), ...only(OWNER).map((entry) => ({ ...entry, perms: 15 }))])
  await create('/closed', 'value-closed', only(OWNER), author)
  await create('/closed/name-open-child', '')
  await create('/closed/gone', 'value-orphan')
  await create('/closed/name-orphan', '')
  await create('/later', 'value-closed-later')
  await create('/team', 'value-withdrawn', only(OWNER, LEAVER))
  await create('/deleted', 'value-deleted')
  await create('/deleted/name-in-deleted', '')
  await create('/reborn', 'value-reborn')
  await create('/open', 'value-open')
  await create('/open/name-in-open', '')
  const zxid = created.get('/open/name-in-open') ?? 0
  for (const path of ['/later', '/team', '/deleted', '/reborn']) await owner.setAcl(path, only(OWNER))
  for (const path of ['/closed/gone', '/closed/name-orphan', '/deleted/name-in-deleted', '/deleted', '/reborn'])
    await owner.delete(path)
  await owner.create('/reborn', '')
  await owner.create('/closed/name-ephemeral', '', { mode: 'ephemeral' })
  await owner.addWatch('/closed/name-watched', 'persistent', () => {})
  const close = async (): Promise<void> => {
    await Promise.all(clients.map((client) => client.close()))
    await server[Symbol.asyncDispose]()
  }
  const readClosed = (): Promise<unknown> =>
    Promise.all(['/closed/name-open-child', '/deleted/name-in-deleted', '/open/name-in-open'].map((path) => author.exists(path)))
  return { server, zxid, created, sessions: clients.map(({ sessionId }) => hexText(sessionId ?? 0n)), readClosed, close }
}

let addressCount = 0

/** Each request uses its own source address, so that the delay after wrong passwords cannot hide an answer. */
async function get(
  { server }: Stage,
  path: string,
  authorization: string,
  init: RequestInit = {},
): Promise<[status: number, text: string]> {
  addressCount++
  const headers = { authorization, 'x-forwarded-for': `10.0.${addressCount >> 8}.${addressCount & 0xff}` }
  const response = await fetch(`${server.adminUrl}${path}`, { headers, ...init })
  return [response.status, await response.text()]
}

async function readAdminPort(stage: Stage, authorization: string): Promise<string[]> {
  const at = { zxid: stage.zxid }
  const questions = [
    { ask: 'changes', path: '/', isRecursive: true },
    { ask: 'tree', path: '/', isDeep: true, at },
    { ask: 'tree', path: '/', isDeep: true },
    { ask: 'difference', path: '/', from: at },
    { ask: 'difference', path: '/', from: { zxid: 1 }, to: at },
    { ask: 'journal', sessions: stage.sessions },
    ...PATHS.flatMap((path) => [
      { ask: 'story', path, until: at },
      { ask: 'tree', path, at },
    ]),
  ]
  const paths = [
    ...questions.map((question) => `/history?question=${encodeURIComponent(JSON.stringify(question))}`),
    ...[...COMMAND_ACCESS_RULES.keys()].flatMap(({ name }) => (name === 'top' ? [] : `/commands/${name}`)),
    ...['/commands/restore?forecast=true', '/health/ready', '/console/', '/console/api/export'],
  ]
  const texts: string[] = []
  for (const path of paths) texts.push((await get(stage, path, authorization))[1])
  return texts
}

/** The console calls that reveal nothing about nodes, and the streams and `top`, which have their own tests. */
const OTHER_CALLS = ['visit', 'pass', 'configuration', 'log', 'members/log', 'members/samples', 'live', 'changes', 'members/top']

function consoleReads({ sessions, created }: Stage): [name: string, query: Record<string, string>][] {
  const each = (names: string[], queries: Record<string, string>[]) =>
    names.flatMap((name) => queries.map((query): [string, Record<string, string>] => [name, query]))
  const places = PATHS.map((path) => ({ path, zxid: String(created.get(path)), part: '0' }))
  return [
    ...each(['children', 'node', 'recipe', 'recipes', 'export', 'deletion', 'members/watches', 'version'], places),
    ...each(['story', 'restoration'], places.slice(1, 5)),
    ...each(['history', 'export'], [{ path: '/', scope: 'subtree' }]),
    ...each(['search'], [{ text: 'name-' }, { text: 'value-' }]),
    ...each(
      ['session', 'members/session'],
      sessions.map((id) => ({ id })),
    ),
    ...each(['members/restorable', 'members/addresses'], [{ ids: sessions.join(' ') }]),
    ...each(['sessions', 'members/sessions', 'timeline'], [{ spanMs: '3600000' }]),
  ]
}

async function visit({ server }: Stage, logins: readonly string[]): Promise<ConsoleVisitor> {
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  for (const login of logins) {
    const [user, password] = login.split(':')
    await visitor.post('identity', { user, password })
  }
  return visitor
}

/** Returns the planted words that appear in the output, as text or as base64. */
function foundIn(texts: readonly string[], words: readonly string[]): string[] {
  return words.filter((word) => texts.some((text) => text.includes(word) || text.includes(btoa(word))))
}

const EDITS = ['create', 'set-data', 'set-acl', 'delete', 'restore', 'move-leader']
const BOB = 'bob:sasl-password'
const ALL = [...CLOSED, ...OPEN]

describe.each([
  {
    requiresSasl: false,
    callers: [
      { name: 'the super user', digest: SUPER, sees: ALL },
      { name: 'the owner', digest: OWNER, sees: ALL },
      { name: 'an anonymous caller', sees: OPEN },
      { name: 'a user whose right was withdrawn', digest: LEAVER, sees: OPEN },
      { name: 'the owner with a wrong password', digest: 'owner-name:guess', sees: OPEN },
    ],
  },
  {
    requiresSasl: true,
    callers: [
      { name: 'the owner with a SASL login', digest: OWNER, sasl: BOB, sees: ALL },
      { name: 'another user with a SASL login', sasl: BOB, sees: OPEN },
      { name: 'an anonymous caller', sees: [] },
      { name: 'the owner without a SASL login', digest: OWNER, sees: [] },
      { name: 'a wrong SASL password', sasl: 'bob:guess', sees: [] },
    ],
  },
])('a locked-down server (SASL required: $requiresSasl)', ({ requiresSasl, callers }) => {
  let stage: Stage
  beforeAll(async () => {
    stage = await plant(requiresSasl)
  }, 60_000)
  afterAll(() => stage.close())

  test.each(callers as { name: string; digest?: string; sasl?: string; sees: string[] }[])(
    '$name learns and changes only what the client port allows',
    async ({ digest, sasl, sees }) => {
      const authorization = [sasl && `sasl ${sasl}`, digest && `digest ${digest}`].filter(Boolean).join(' ') || 'ip'
      const visitor = await visit(
        stage,
        [sasl, digest].filter((login) => login !== undefined),
      )
      const inConsole: string[] = []
      for (const [name, query] of consoleReads(stage))
        inConsole.push((await visitor.ask(`api/${name}?${new URLSearchParams(query).toString()}`)).text)
      const atPort = await readAdminPort(stage, authorization)
      for (const texts of [atPort, inConsole])
        expect(foundIn(texts, [...ALL, AUTHOR, ...PASSWORDS])).toEqual(sees === ALL ? [...ALL, AUTHOR] : sees)
      if (sees === ALL) return
      for (const command of ['restore', 'shed_connections', 'move_leader'])
        expect([401, 403]).toContain(
          (await get(stage, `/commands/${command}`, authorization, { method: 'POST', body: '{"percentage":0}' }))[0],
        )
      const change = { path: '/team', data: '', version: -1, count: 1, zxid: stage.created.get('/team'), part: 0, mzxid: null }
      const acl = [{ scheme: 'world', id: 'anyone', permissions: 'r' }]
      for (const name of EDITS) {
        const { status } = await visitor.post(name, { ...change, acl, ...(name === 'create' ? { path: '/team/new' } : {}) })
        expect(status, name).toBe(403)
      }
    },
    60_000,
  )

  // A measurement takes two seconds, so all callers share one.
  test('top names only the paths and users that each caller may see', async () => {
    const asked = (callers as { digest?: string; sasl?: string; sees: string[] }[]).map(async ({ digest, sasl, sees }) => {
      const authorization = [sasl && `sasl ${sasl}`, digest && `digest ${digest}`].filter(Boolean).join(' ') || 'ip'
      const visitor = await visit(
        stage,
        [sasl, digest].filter((login) => login !== undefined),
      )
      const [[, atPort], inConsole] = await Promise.all([
        get(stage, '/commands/top', authorization),
        visitor.ask('api/members/top'),
      ])
      // The tree is so small that every node is among the largest. The path of a missing node is never shown.
      const names = sees.filter((word) => ['name-open-child', 'name-ephemeral', 'name-in-open'].includes(word))
      for (const text of [atPort, inConsole.text])
        expect(foundIn([text], [...ALL, AUTHOR, ...PASSWORDS])).toEqual(sees === ALL ? [...names, AUTHOR] : names)
    })
    let isOver = false
    const load = async (): Promise<void> => {
      while (!isOver) await stage.readClosed()
    }
    await Promise.all([Promise.all(asked).finally(() => (isOver = true)), load()])
  })

  test('no four-letter word reveals a protected node, even if the word is whitelisted', async () => {
    const texts: string[] = []
    for (const { name, argumentByteCount } of WORDS)
      if (name.length === 4 && argumentByteCount === 0) texts.push(await ask(stage.server.port, name))
    expect(texts.join()).toContain('Sessions with Ephemerals (1)')
    expect(foundIn(texts, [...CLOSED, AUTHOR, ...PASSWORDS])).toEqual([])
  })

  test('the matrix covers every console call', () => {
    const parts = { config: { consolePassword: null }, runtime: nodeRuntime(), view: { environment: () => ({}) } }
    const reads = [...consoleReads(stage).map(([name]) => name), ...OTHER_CALLS].map((name) => `GET ${name}`)
    const posts = [...EDITS, 'identity', 'forget-identities'].map((name) => `POST ${name}`)
    expect(new Set([...reads, ...posts])).toEqual(new Set(Object.keys(new Console(parts as never).calls)))
  })
})

test('commands report which login is missing, and accept one', async () => {
  const stage = await plant(true)
  onTestFinished(() => stage.close())
  const run = async (...auth: string[]): Promise<string> => {
    const environment = new FakeEnvironment()
    await runCommand(['get', '/open', '--admin', stage.server.adminUrl, ...auth], environment)
    return environment.stdout + environment.stderr
  }
  expect(await run()).toContain("must log in with sasl. Send 'sasl USER:PASSWORD'")
  expect(await run('--auth', `sasl ${BOB}`)).toBe('value-open\n')
  const shell = new FakeEnvironment({ TSKEEPER_AUTH: `sasl ${BOB}` })
  expect(await runCommand(['shell', '-server', `127.0.0.1:${stage.server.port}`, 'get', '/open'], shell)).toBe(0)
  expect(shell.stdout).toContain('value-open\n')
})
