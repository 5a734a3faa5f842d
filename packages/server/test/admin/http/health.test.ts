import { expect, test } from 'vitest'
import { fakeEnsemble } from '../fake-server-view.ts'
import { FakeAdmin } from './fake-admin.ts'

async function ask(admin: FakeAdmin, path: string): Promise<readonly [number, unknown]> {
  const { status, body } = await admin.ask(path)
  return [status, JSON.parse(body)]
}

test('a server that serves is alive and ready', async () => {
  const admin = new FakeAdmin()
  expect(await ask(admin, '/health/live')).toEqual([200, { live: true }])
  expect(await ask(admin, '/health/ready')).toEqual([200, { ready: true, server_state: 'standalone', reason: null }])
})

test('a member without a leader is alive but not ready, and reports the reason', async () => {
  const admin = new FakeAdmin()
  admin.view.servingState = 'not serving'
  admin.view.ensemble = fakeEnsemble({ leaderId: null, phase: 'election' })
  expect(await ask(admin, '/health/live')).toEqual([200, { live: true }])
  const reason = expect.stringMatching(/^Server 1 looks for a leader, which takes a quorum/)
  expect(await ask(admin, '/health/ready')).toEqual([503, { ready: false, server_state: null, reason }])
})

test('a member in read-only mode is not ready', async () => {
  const admin = new FakeAdmin()
  admin.view.servingState = 'read-only'
  const reason = 'The server has no leader and serves only clients that allow read-only mode.'
  expect(await ask(admin, '/health/ready')).toEqual([503, { ready: false, server_state: null, reason }])
})

test('/health/member exists only in a pod, and reports the membership and the intent to stop', async () => {
  expect((await new FakeAdmin().ask('/health/member')).status).toBe(404)
  const admin = new FakeAdmin('', { intent: () => 'go' })
  admin.view.ensemble = fakeEnsemble()
  const membership = expect.stringContaining('server.3=c:1:2:participant')
  expect(await ask(admin, '/health/member')).toEqual([200, { server_id: 1, membership, reason: null, intent: 'go', tree: null }])
})

test.each([
  [{ isTreeUsed: true }, 'used'],
  [{ awaitsRestore: true }, 'awaits restore'],
])('/health/member reports the tree of a server with %j as %s', async (state, tree) => {
  const admin = new FakeAdmin('', { intent: () => 'stay' })
  Object.assign(admin.view, state)
  expect(await ask(admin, '/health/member')).toMatchObject([200, { tree }])
})

test('health responses are not cacheable, unknown paths get 404, and POST is refused', async () => {
  const admin = new FakeAdmin()
  expect((await admin.ask('/health/ready')).headers['Cache-Control']).toBe('no-store')
  expect((await admin.ask('/health')).status).toBe(404)
  expect((await admin.ask('/health/ready/now')).status).toBe(404)
  expect((await admin.ask('/health/live', { method: 'POST' })).status).toBe(405)
})

test('a server whose client port is closed is alive, but all readiness checks fail', async () => {
  const admin = new FakeAdmin()
  admin.view.areClientPortsOpen = false
  const reason = 'A client port is not open. If that lasts, the log has the reason.'
  expect(await ask(admin, '/health/live')).toEqual([200, { live: true }])
  expect(await ask(admin, '/health/ready')).toEqual([503, { ready: false, server_state: null, reason }])
  expect(await ask(admin, '/commands/ready')).toMatchObject([503, { ready: false, error: reason }])
  expect(await ask(admin, '/commands/ruok')).toMatchObject([200, { error: reason }])
})

test("OPTIONS, which HAProxy's checks send, gets the status of the health check", async () => {
  const admin = new FakeAdmin()
  const statusOf = async (path: string) => (await admin.ask(path, { method: 'OPTIONS' })).status
  expect(await statusOf('/health/ready')).toBe(200)
  admin.view.servingState = 'not serving'
  expect(await Promise.all(['/health/ready', '/health/live', '/health/redy'].map(statusOf))).toEqual([503, 200, 404])
})

test.each(['/commands', '/commands/ruok', '/commands/snapshot', '/commands/nosuch', '/metrics', '/other'])(
  "OPTIONS %s succeeds without running anything, as on Apache's server",
  async (path) => {
    const { status, headers, body } = await new FakeAdmin().ask(path, { method: 'OPTIONS' })
    expect([status, headers['Allow'], body]).toEqual([200, expect.stringContaining('OPTIONS'), ''])
  },
)
