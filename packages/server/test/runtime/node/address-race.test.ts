// The sockets never reach the network: each address behaves as the test says, on a simulated clock.

import { Socket, type TcpNetConnectOpts } from 'node:net'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { AddressRace } from '../../../src/runtime/node/address-race.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'], now: 0 }))
afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

/** The event that ends an attempt, and its delay. */
type Behaviour = readonly ['connect' | 'ENETUNREACH' | 'EHOSTUNREACH' | 'ECONNREFUSED', number] | 'silent'

function start(behaviours: Readonly<Record<string, Behaviour>>) {
  const sockets = new Map<Socket, string>()
  const outcomes: string[] = []
  vi.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket, options: unknown) {
    const { host = '' } = options as TcpNetConnectOpts
    const behaviour = behaviours[host] ?? expect.unreachable()
    sockets.set(this, host)
    if (behaviour === 'silent') return this
    const [code, delayMs] = behaviour
    setTimeout(() => {
      if (this.destroyed) return
      if (code === 'connect') this.emit('connect')
      else this.destroy().emit('error', Object.assign(new Error(`${code} ${host}`), { code }))
    }, delayMs)
    return this
  })
  const race = new AddressRace(
    { host: 'zk', port: 2888, lookUp: (_name, done) => done(null, Object.keys(behaviours)) },
    {
      connected: (socket) => outcomes.push(`${sockets.get(socket)} at ${Date.now()}`),
      failed: ({ code, message }: NodeJS.ErrnoException) => outcomes.push(`${code} at ${Date.now()}: ${message}`),
    },
  )
  const open = (): string[] => [...sockets].flatMap(([socket, address]) => (socket.destroyed ? [] : [address]))
  return { race, outcomes, open }
}

function run(behaviours: Readonly<Record<string, Behaviour>>): { outcomes: string[]; open: string[] } {
  vi.setSystemTime(0)
  const { outcomes, open } = start(behaviours)
  vi.runAllTimers()
  return { outcomes, open: open() }
}

const UNUSABLE: readonly Behaviour[] = ['silent', ['ENETUNREACH', 0], ['EHOSTUNREACH', 3000], ['ECONNREFUSED', 1]]

test.each([1, 249, 251, 600, 2000])('a host that is %d ms away is reached, whatever its IPv6 addresses do', (tripMs) => {
  const working = { '10.0.0.1': ['connect', tripMs] } as const
  for (const one of UNUSABLE)
    for (const other of UNUSABLE) {
      const unusable = { 'fd00::1': one, 'fd00::2': other }
      expect(run({ ...working, ...unusable })).toEqual({ outcomes: [`10.0.0.1 at ${tripMs}`], open: ['10.0.0.1'] })
      const waitMs = one === 'silent' ? 250 : Math.min(one[1], 250)
      expect(run({ ...unusable, ...working })).toEqual({ outcomes: [`10.0.0.1 at ${waitMs + tripMs}`], open: ['10.0.0.1'] })
    }
})

test('a far host is reached over IPv6 if IPv4 has no route', () => {
  expect(run({ 'fd00::1': ['connect', 900], '10.0.0.1': ['ENETUNREACH', 0] }).outcomes).toEqual(['fd00::1 at 900'])
})

test('of two working addresses, only the faster stays connected', () => {
  expect(run({ 'fd00::1': ['connect', 400], '10.0.0.1': ['connect', 100] })).toEqual({
    outcomes: ['10.0.0.1 at 350'],
    open: ['10.0.0.1'],
  })
})

test.each(['fd00::1', '10.0.0.2'])('a silent first address %s does not delay the news that a server is down', (silent) => {
  expect(run({ [silent]: 'silent', '10.0.0.1': ['ECONNREFUSED', 1] })).toEqual({
    outcomes: ['ECONNREFUSED at 251: ECONNREFUSED 10.0.0.1'],
    open: [],
  })
})

test('a failure names each address, and has the code of the one that answered', () => {
  expect(run({ 'fd00::1': ['ENETUNREACH', 0], '10.0.0.1': ['ECONNREFUSED', 5] }).outcomes).toEqual([
    'ECONNREFUSED at 5: ENETUNREACH fd00::1; ECONNREFUSED 10.0.0.1',
  ])
})

test('a cancelled race closes its attempts, begins no other, and reports nothing', () => {
  const { race, outcomes, open } = start({ '10.0.0.1': ['connect', 400], '10.0.0.2': 'silent', '10.0.0.3': ['connect', 1] })
  vi.advanceTimersByTime(300)
  expect(open()).toEqual(['10.0.0.1', '10.0.0.2'])
  race.cancel()
  vi.runAllTimers()
  expect([outcomes, open()]).toEqual([[], []])
})
