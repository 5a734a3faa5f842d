import { expect, onTestFinished, test, vi } from 'vitest'
import type { CredentialStore } from '../src/helper/gssapi.ts'
import { TicketCache } from '../src/helper/ticket-cache.ts'
import { KerberosError } from '../src/kerberos-error.ts'

const BOB = { principal: 'bob', keytab: '/bob.keytab' }
const SERVICE = 'zk/host'

/** A fake library whose tickets live for 100 s. A token is the name of the cache that it came from. */
function setUp() {
  const state = {
    nowMs: 0,
    clockStepMs: 0,
    requests: 0,
    caches: new Set<string>(),
    kdc: async (): Promise<void> => {},
    readCache: async (_cache: string): Promise<void> => {},
  }
  const initiate = async (_: string | undefined, store: CredentialStore, serviceOf: (client: string) => string) => {
    const cache = store['ccache'] ?? ''
    if (store['client_keytab'] !== undefined) {
      state.requests++
      state.caches.add(cache)
      await state.kdc()
    } else await state.readCache(cache)
    const token = Buffer.from(cache)
    return { principal: 'bob@HOME', service: serviceOf('bob@HOME'), seconds: 100, token, context: token }
  }
  const krb5 = {
    realmOfHost: async () => null,
    destroyCache: (cache: string) => void state.caches.delete(cache),
    keytabEntries: () => [{ principal: 'bob@HOME', version: 1, encryptionType: 18 }],
  }
  const tickets = new TicketCache(
    { initiate },
    krb5,
    () => state.nowMs,
    () => state.nowMs + state.clockStepMs,
  )
  const logIn = async (): Promise<string> => Buffer.from((await tickets.initiate(BOB, SERVICE)).token).toString()
  return { state, tickets, logIn }
}

test('concurrent logins share one ticket, which is replaced after half of its life', async () => {
  const { state, tickets, logIn } = setUp()
  const [first] = await Promise.all([logIn(), logIn()])
  state.nowMs = 49_000
  expect([await tickets.prepare(BOB, SERVICE, false), state.requests]).toEqual([1000, 1])
  state.nowMs = 50_000
  expect(await tickets.prepare(BOB, SERVICE, false)).toBe(50_000)
  const second = await logIn()
  expect(second).not.toBe(first)
  expect([...state.caches]).toEqual([second])
})

test('a valid ticket serves logins while its renewal waits for the KDC', async () => {
  const { state, logIn } = setUp()
  const first = await logIn()
  state.kdc = () => new Promise(() => {})
  state.nowMs = 90_000
  expect([await logIn(), await logIn(), state.requests]).toEqual([first, first, 2])
})

test('a failed renewal keeps the old ticket until it expires, and leaves no cache behind', async () => {
  const { state, tickets, logIn } = setUp()
  const first = await logIn()
  state.kdc = () => Promise.reject(new Error('no KDC'))
  state.nowMs = 60_000
  await expect(tickets.prepare(BOB, SERVICE, false)).rejects.toThrow('no KDC')
  expect(await logIn()).toBe(first)
  state.nowMs = 100_000
  await expect(logIn()).rejects.toThrow('no KDC')
  expect([...state.caches]).toEqual([first])
})

test('a rejected ticket is replaced, but not before it is two seconds old', async () => {
  const { state, tickets } = setUp()
  await tickets.prepare(BOB, SERVICE, false)
  await tickets.prepare(BOB, SERVICE, true)
  expect(state.requests).toBe(1)
  state.nowMs = 2000
  await tickets.prepare(BOB, SERVICE, true)
  expect(state.requests).toBe(2)
})

test("a principal that the keytab lacks is refused with the keytab's principals", async () => {
  await expect(setUp().tickets.initiate({ ...BOB, principal: 'bo' }, SERVICE)).rejects.toThrow(
    'no key for bo, only for: bob@HOME',
  )
})

test.each([
  ['a keytab', BOB],
  ['a ticket cache', { ticketCache: '/tickets' }],
])('1,000 concurrent logins from %s succeed, and use no more than the 32 threads of the pool', async (_, credentials) => {
  const { state, tickets } = setUp()
  let running = 0
  let peak = 0
  state.readCache = async () => {
    peak = Math.max(peak, ++running)
    await new Promise(setImmediate)
    running--
  }
  expect(await Promise.all(Array.from({ length: 1000 }, () => tickets.initiate(credentials, SERVICE)))).toHaveLength(1000)
  expect(peak).toBeLessThanOrEqual(32)
})

test('a login that waits behind hanging requests fails temporarily, and a kept ticket still works', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const { state, tickets, logIn } = setUp()
  const first = await logIn()
  state.kdc = () => new Promise(() => {})
  for (let host = 0; host < 24; host++) void tickets.initiate(BOB, `zk/${host}`)
  const last = tickets.initiate(BOB, 'zk/last').catch((error) => error)
  expect(await logIn()).toBe(first)
  await vi.advanceTimersByTimeAsync(10_000)
  expect(await last).toMatchObject({ isTemporary: true, message: expect.stringContaining('the KDC has not answered') })
})

test('a failed login does not discard the ticket while the KDC is down', async () => {
  const { state, logIn } = setUp()
  const first = await logIn()
  state.kdc = () => Promise.reject(new KerberosError('no KDC', true))
  state.readCache = () => Promise.reject(new Error('out of memory'))
  await expect(logIn()).rejects.toMatchObject({ isTemporary: true })
  state.readCache = async () => {}
  expect(await logIn()).toBe(first)
})

test('a ticket that the library considers expired is replaced within the same login', async () => {
  const { state, logIn } = setUp()
  const first = await logIn()
  state.readCache = async (cache) => {
    if (cache === first) throw new KerberosError('Ticket expired')
  }
  expect(await logIn()).not.toBe(first)
})

test.each([-3_600_000, 304_000])('a step of the wall clock by %i ms renews the ticket once', async (stepMs) => {
  const { state, tickets } = setUp()
  await tickets.prepare(BOB, SERVICE, false)
  state.clockStepMs = stepMs
  await tickets.prepare(BOB, SERVICE, false)
  expect([await tickets.prepare(BOB, SERVICE, false), state.requests]).toEqual([50_000, 2])
})

test('a rejected ticket is kept while the KDC is down, and dropped if the KDC refuses a new one', async () => {
  const { state, tickets, logIn } = setUp()
  await logIn()
  state.nowMs = 2000
  state.kdc = () => Promise.reject(new KerberosError('no KDC', true))
  await expect(tickets.prepare(BOB, SERVICE, true)).rejects.toThrow('no KDC')
  expect(await tickets.initiate(BOB, SERVICE)).toMatchObject({ ticketAgeMs: 2000 })
  await new Promise(setImmediate)
  state.kdc = () => Promise.reject(new KerberosError('revoked'))
  await expect(tickets.prepare(BOB, SERVICE, true)).rejects.toThrow('revoked')
  await expect(logIn()).rejects.toThrow('revoked')
})
