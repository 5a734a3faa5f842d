import { expect, test } from 'vitest'
import { ManualClock } from '../../../../../tests/support/manual-runtime.ts'
import { COMMAND_ACCESS_RULES } from '../../../src/admin/http/commands.ts'
import { ACCESS_RULES, HttpAuthorizer } from '../../../src/admin/http/http-authorizer.ts'
import type { HttpRequest } from '../../../src/runtime/http.ts'
import { FakeAdmin } from './fake-admin.ts'

const ROOT = { authorization: 'digest root:pw' }
const ALIAS = { host: 'keeper.example.org:8080' }
const BROWSER = { 'accept-language': 'en' }

const targets = (admin: FakeAdmin) => [
  ...admin.table.routes.map(({ prefix, rule }) => ({ path: prefix, rule })),
  ...Array.from(COMMAND_ACCESS_RULES, ([{ name }, rule]) => ({ path: `/commands/${name}`, rule })),
]

test('each route and command declares a rule, and the router enforces it', async () => {
  const admin = new FakeAdmin()
  for (const { path, rule } of targets(admin)) {
    expect(ACCESS_RULES, path).toContain(rule)
    const needsLogin = rule === 'reader' || rule === 'administrator'
    expect((await admin.ask(path)).status === 401, path).toBe(needsLogin)
  }
})

test('cross-origin requests are always refused, and browsers with an unknown host name are refused except at public routes', async () => {
  const admin = new FakeAdmin()
  for (const { path, rule } of targets(admin)) {
    const isRefused = async (headers: Record<string, string>): Promise<boolean> =>
      (await admin.ask(path, { headers: { ...ROOT, host: '127.0.0.1:8080', ...headers } })).status === 403
    expect(await isRefused({ origin: 'http://elsewhere.example.org' }), path).toBe(true)
    expect(await isRefused({ 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'no-cors' }), path).toBe(true)
    expect(await isRefused({ 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate' }), path).toBe(rule !== 'public')
    expect(await isRefused({ ...ALIAS, ...BROWSER }), path).toBe(rule !== 'public')
    expect(await isRefused(BROWSER), path).toBe(false)
    // curl, Prometheus, the commands, and Node's fetch.
    expect(await isRefused(ALIAS), path).toBe(false)
    expect(await isRefused({ ...ALIAS, 'accept-language': '*', 'sec-fetch-mode': 'cors' }), path).toBe(false)
  }
  const named = new FakeAdmin('console.hosts=keeper.example.org')
  expect((await named.ask('/commands/dump', { headers: { ...ALIAS, ...BROWSER } })).status).toBe(200)
})

test.each(['/commands/snapshot', '/history'])(
  'after wrong passwords at %s, that address must wait at routes that require a login',
  async (path) => {
    const clock = new ManualClock()
    const admin = new FakeAdmin('', { clock })
    const status = async (at: string, authorization: string): Promise<number> =>
      (await admin.ask(at, { headers: { authorization } })).status
    for (const guess of ['root:a', 'super:b']) await status(path, `digest ${guess}`)
    // A right password does not clear the count.
    expect(await status('/commands/restore?forecast=true', ROOT.authorization)).toBe(200)
    await status(path, 'digest root:c')
    expect(await status('/commands/snapshot', ROOT.authorization)).toBe(429)
    expect(await status('/commands/dump', 'ip')).toBe(200)
    expect(await status('/metrics', ROOT.authorization)).toBe(200)
    clock.advance(1000)
    expect(await status('/commands/snapshot', ROOT.authorization)).toBe(200)
  },
)

test('an unknown user or a proxy with its own credentials may call the open commands without limit', async () => {
  const admin = new FakeAdmin()
  for (const authorization of ['digest guest:pw', 'Basic Z3Vlc3Q6cHc='])
    for (let count = 0; count < 5; count++)
      expect((await admin.ask('/commands/dump', { headers: { authorization } })).status).toBe(200)
})

test.each(['digest root:stale', 'digest u:two words', 'digest  root:pw', 'sasl nobody:pw'])(
  'a monitor that sends "%s" gets its answers, and does not block a backup from its address',
  async (authorization) => {
    const admin = new FakeAdmin('', { clock: new ManualClock() })
    for (const name of ['dump', 'watches', 'watches_by_path', 'dump', 'watches'])
      expect((await admin.ask(`/commands/${name}`, { headers: { authorization } })).status).toBe(200)
    expect((await admin.ask('/commands/snapshot', { headers: ROOT })).status).toBe(200)
  },
)

test('at a route with an optional login, a rate-limited address gets the same reply for a right and a wrong password', () => {
  const clock = new ManualClock()
  const admission = new HttpAuthorizer(new FakeAdmin('', { clock }).context)
  const isSuper = (password: string): boolean => {
    const header = (name: string): string | null => (name === 'authorization' ? `digest super:${password}` : null)
    const access = admission.admit({ method: 'GET', remoteAddress: '127.0.0.1', header } as HttpRequest, 'filtered')
    return !('error' in access) && access.isUnrestricted
  }
  expect(['a', 'b', 'pw', 'c', 'pw'].map(isSuper)).toEqual([false, false, true, false, false])
  clock.advance(1000)
  expect(isSuper('pw')).toBe(true)
})
