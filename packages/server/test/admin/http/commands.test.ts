import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { COMMANDS } from '../../../src/admin/http/commands.ts'
import { VERSION_TEXT } from '../../../src/config/version.ts'
import { fakeConnection, fakeEnsemble } from '../fake-server-view.ts'
import { FakeAdmin } from './fake-admin.ts'

const NAMES =
  `configuration connection_stat_reset connections diagnosis dirs dump environment get_trace_mask hash initial_configuration
  is_read_only last_snapshot leader monitor move_leader observer_connection_stat_reset observers open_nodes ready restore ruok server_stats set_trace_mask shed_connections snapshot
  stat_reset stats system_properties top voting_view watch_summary watches watches_by_path zabstate`.split(/\s+/)

const ALIASES: Readonly<Record<string, string>> = {
  conf: 'configuration',
  config: 'configuration',
  crst: 'connection_stat_reset',
  cons: 'connections',
  env: 'environment',
  envi: 'environment',
  gtmk: 'get_trace_mask',
  icfg: 'initial_configuration',
  isro: 'is_read_only',
  lsnp: 'last_snapshot',
  lead: 'leader',
  mntr: 'monitor',
  orst: 'observer_connection_stat_reset',
  obsr: 'observers',
  rest: 'restore',
  srvr: 'server_stats',
  stmk: 'set_trace_mask',
  shed: 'shed_connections',
  snap: 'snapshot',
  srst: 'stat_reset',
  stat: 'stats',
  sysp: 'system_properties',
  wchs: 'watch_summary',
  wchc: 'watches',
  wchp: 'watches_by_path',
}

test("the commands and aliases match Apache's, in alphabetical order", () => {
  expect(COMMANDS.map(({ name }) => name)).toEqual(NAMES)
  expect(Object.fromEntries(COMMANDS.flatMap(({ name, aliases }) => aliases.map((alias) => [alias, name])))).toEqual(ALIASES)
})

test('the manual has a row for each command', () => {
  const page = readFileSync(new URL('../../../../../docs/operating/monitoring.md', import.meta.url), 'utf8')
  const rows = COMMANDS.map(
    ({ name, aliases, summary }) => `| \`${name}\` | ${aliases.map((alias) => `\`${alias}\``).join(', ')} | ${summary} |`,
  )
  expect(page).toContain(`|---|---|---|\n${rows.join('\n')}\n\n`)
})

test('the command URL lists links to all commands', async () => {
  const admin = new FakeAdmin()
  const { body } = await admin.ask('/commands')
  expect(body).toBe(NAMES.map((name) => `<a href="/commands/${name}">${name}</a>\n<br/>\n`).join(''))
  expect((await admin.ask('/commands/')).body).toBe(body)
})

test('the command URL is configurable', async () => {
  const admin = new FakeAdmin('admin.commandURL=/zk/ops\n')
  expect((await admin.ask('/zk/ops/ruok')).status).toBe(200)
  expect((await admin.ask('/zk/ops')).body).toContain('<a href="/zk/ops/ruok">')
  expect((await admin.ask('/commands/ruok')).status).toBe(404)
})

test('a reply has the primary name of the command, even if an alias was requested', async () => {
  const { status, headers, body } = await new FakeAdmin().ask('/commands/crst')
  expect([status, headers['Content-Type'], body]).toEqual([
    200,
    'application/json',
    '{\n  "command" : "connection_stat_reset",\n  "error" : null\n}',
  ])
})

test.each(['nosuch', 'ruok/', 'RUOK', '/ruok'])('%s is reported as an unknown command, with status 200', async (name) => {
  const { status, body } = await new FakeAdmin().ask(`/commands/${name}`)
  expect([status, body]).toEqual([200, `{\n  "command" : "${name}",\n  "error" : "Unknown command: ${name}"\n}`])
})

test('methods other than GET are refused, except for restore', async () => {
  const admin = new FakeAdmin()
  const statuses = ['POST', 'PUT', 'DELETE', 'TRACE'].map(
    async (method) => (await admin.ask('/commands/ruok', { method })).status,
  )
  expect(await Promise.all(statuses)).toEqual([405, 405, 405, 403])
  expect((await admin.ask('/commands/restore', { method: 'POST' })).status).toBe(401)
})

test('while the server is not serving, most commands return an error that has the requested command name', async () => {
  const admin = new FakeAdmin()
  admin.view.servingState = 'not serving'
  const errors = await Promise.all(
    COMMANDS.map(async ({ name }) => [name, JSON.parse((await admin.ask(`/commands/${name}`)).body).error ?? null]),
  )
  const answering = errors.filter(([, error]) => error === null || !error.includes('not currently serving')).map(([name]) => name)
  expect(answering).toEqual(['diagnosis', 'environment', 'get_trace_mask', 'set_trace_mask', 'system_properties', 'zabstate'])
  expect((await admin.ask('/commands/srvr')).body).toBe(
    '{\n  "command" : "srvr",\n  "error" : "This ZooKeeper instance is not currently serving requests"\n}',
  )
})

test('the ready command reports readiness in its status and the reason in its error', async () => {
  const admin = new FakeAdmin()
  const served = await admin.ask('/commands/ready')
  expect([served.status, JSON.parse(served.body)]).toEqual([
    200,
    { ready: true, server_state: 'standalone', command: 'ready', error: null },
  ])
  admin.view.servingState = 'not serving'
  admin.view.ensemble = fakeEnsemble({ leaderId: null, phase: 'election' })
  const refused = await admin.ask('/commands/ready')
  expect([refused.status, JSON.parse(refused.body)]).toEqual([
    503,
    { ready: false, server_state: null, error: expect.stringMatching(/^Server 1 looks for a leader/), command: 'ready' },
  ])
})

test('connections shows session ids and zxids without loss of precision', async () => {
  const admin = new FakeAdmin()
  admin.view.connectionList = [fakeConnection({ id: 72057660874555393n, lastZxid: 2 ** 53 - 1, lastCxid: -1 })]
  expect((await admin.ask('/commands/connections')).body).toBe(`{
  "connections" : [ {
    "remote_socket_address" : "127.0.0.1:41680",
    "interest_ops" : 1,
    "outstanding_requests" : 0,
    "packets_received" : 8,
    "packets_sent" : 8,
    "session_id" : 72057660874555393,
    "last_operation" : "ADDW",
    "established" : 1795190099470,
    "session_timeout" : 30000,
    "last_cxid" : -1,
    "last_zxid" : 9007199254740991,
    "last_response_time" : 1110519,
    "last_latency" : 0,
    "min_latency" : 0,
    "avg_latency" : 0,
    "max_latency" : 2
  } ],
  "secure_connections" : [ ],
  "command" : "connections",
  "error" : null
}`)
})

test('the trace mask is set by a parameter, and an invalid value is named in the error', async () => {
  const admin = new FakeAdmin()
  const error = async (query: string): Promise<string> => JSON.parse((await admin.ask(`/commands/stmk${query}`)).body).error
  expect(await error('')).toBe('setTraceMask requires long traceMask argument')
  expect(await error('?traceMask=z')).toBe('setTraceMask requires long traceMask argument, got z')
  expect(await error('?traceMask=9223372036854775808')).toContain('got 9223372036854775808')
  expect((await admin.ask('/commands/stmk?traceMask=z')).body).toBe(
    '{\n  "error" : "setTraceMask requires long traceMask argument, got z",\n  "command" : "set_trace_mask"\n}',
  )
  expect(await error('?traceMask=-9223372036854775808&traceMask=1')).toBeNull()
  expect((await admin.ask('/commands/gtmk')).body).toContain('"tracemask" : -9223372036854775808,')
})

test('monitor has the entries of mntr, with numbers as JSON numbers', async () => {
  const admin = new FakeAdmin()
  admin.view.mode = 'observer'
  admin.view.peerState = 'observing - broadcast'
  admin.view.observerMasterId = '2'
  const { body } = await admin.ask('/commands/monitor')
  expect(body).toContain(
    `{\n  "version" : "${VERSION_TEXT}",\n  "server_state" : "observer",\n  "peer_state" : "observing - broadcast",\n  "observer_master_id" : 2,\n`,
  )
  expect(body).toContain('"avg_latency" : 0.0,\n')
  expect(body).toContain('"znode_count" : 5,\n')
})

test("last_snapshot returns the zxid as text, and Apache's values if there is no snapshot", async () => {
  const admin = new FakeAdmin()
  expect(JSON.parse((await admin.ask('/commands/lsnp')).body)).toMatchObject({ zxid: '70', timestamp: 1795190100 })
  admin.view.snapshot = null
  expect(JSON.parse((await admin.ask('/commands/lsnp')).body)).toMatchObject({ zxid: 'ffffffffffffffff', timestamp: -1 })
})

test('sessions and watches are listed under ids and paths', async () => {
  const admin = new FakeAdmin()
  admin.view.expiry = {
    kind: 'tracker',
    global: [
      { expiresAtMs: 34000, members: [5n] },
      { expiresAtMs: 36000, members: [] },
    ],
    local: null,
  }
  admin.view.ephemerals.set(5n, ['/a', '/b'])
  admin.view.watchedPaths.set(5n, ['/h1'])
  admin.view.watchers.set('/h1', [5n, -1n])
  expect((await admin.ask('/commands/dump')).body).toBe(
    '{\n  "expiry_time_to_session_ids" : {\n    "34000" : [ 5 ],\n    "36000" : [ ]\n  },\n' +
      '  "session_id_to_ephemeral_paths" : {\n    "5" : [ "/a", "/b" ]\n  },\n  "command" : "dump",\n  "error" : null\n}',
  )
  expect((await admin.ask('/commands/wchc')).body).toContain('"session_id_to_watched_paths" : {\n    "5" : [ "/h1" ]\n  }')
  expect((await admin.ask('/commands/wchp')).body).toContain('"path_to_session_ids" : {\n    "/h1" : [ 5, -1 ]\n  }')
})

test('commands never show secrets', async () => {
  const admin = new FakeAdmin('DigestAuthenticationProvider.superDigest=super:secret\n')
  for (const name of ['icfg', 'sysp', 'conf']) expect((await admin.ask(`/commands/${name}`)).body).not.toContain('secret')
  expect((await admin.ask('/commands/icfg')).body).toContain('dataDir=/var/lib/zk\\nclientPort=2181\\n')
})

test('a standalone server has no leader, no voters and no phase', async () => {
  const admin = new FakeAdmin()
  expect((await admin.ask('/commands/lead')).body).toBe('{\n  "error" : "server is not initialized",\n  "command" : "leader"\n}')
  expect((await admin.ask('/commands/voting_view')).body).toContain('"current_config" : { }')
  expect((await admin.ask('/commands/zabstate')).body).toContain('"voting" : false,\n  "zabstate" : ""')
  expect((await admin.ask('/commands/observers')).body).toContain('"synced_observers" : 0,\n  "observers" : [ ]')
})

test('an administrator can shed a percentage of the connections', async () => {
  const admin = new FakeAdmin()
  admin.view.connectionList = Array.from({ length: 10 }, () => fakeConnection())
  const headers = { authorization: 'digest root:pw' }
  const shed = async (body: string): Promise<unknown[]> => {
    const answer = await admin.ask('/commands/shed', { method: 'POST', headers, body })
    return [answer.status, JSON.parse(answer.body)]
  }
  expect(await shed('{"percentage": 30}')).toEqual([
    200,
    { connections_shed: 3, percentage_requested: 30, command: 'shed_connections', error: null },
  ])
  for (const [body, error] of [
    ['', 'Request body is required: {"percentage": 30}'],
    ['{}', 'Missing required field: percentage'],
    ['7', 'Missing required field: percentage'],
    ['{"percentage": 101}', 'percentage must be a whole number from 0 to 100'],
    ['{"percentage": "all"}', 'percentage must be a whole number from 0 to 100'],
    ['{', expect.stringMatching(/^The body is not valid JSON: /)],
  ] as const) {
    expect(await shed(body)).toEqual([400, { command: 'shed_connections', error }])
  }
  expect((await admin.ask('/commands/shed', { headers })).status).toBe(405)
  expect((await admin.ask('/commands/shed', { method: 'POST', body: '{"percentage": 100}' })).status).toBe(401)
  expect(admin.view.connectionList).toHaveLength(7)
})
