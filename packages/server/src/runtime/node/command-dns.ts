// Host name lookups for commands, which ask for one name many times in a row. If the first name server is dead, each lookup takes
// 5 s, longer than the timeouts of most probes. So a probe waits for the lookup before its timeout starts, and an outcome is reused
// for a time that grows with its cost. While DNS is healthy, that is a few milliseconds.

import type { LookupAddress } from 'node:dns'
import type { Socket } from 'node:net'
import type { LookUp } from '../network.ts'
import { AddressRace } from './address-race.ts'

/** Longer than two dead name servers take, at the resolver's default of 5 s each. It includes the wait for a thread of the pool. */
const TIMEOUT_MS = 11_000
/** An outcome is reused for this many times the duration of its lookup, up to `REUSE_MAX_MS`. */
const REUSE_FACTOR = 10
const REUSE_MAX_MS = 30_000

const outcomes = new Map<string, Promise<readonly LookupAddress[]>>()

/** Rejects with the resolver's error, or with the code `EAI_AGAIN` after a timeout. `hints` are those of `dns.lookup`. */
export function lookUpForCommand(host: string, hints = 0): Promise<readonly LookupAddress[]> {
  const key = `${hints} ${host}`
  const known = outcomes.get(key)
  if (known !== undefined) return known
  const beganMs = performance.now()
  const lookup = process.getBuiltinModule('node:dns/promises').lookup(host, { all: true, hints })
  const outcome = new Promise<readonly LookupAddress[]>((resolve, reject) => {
    const timer = setTimeout(() => {
      reject(Object.assign(new Error(`DNS gave no answer for ${host} within ${TIMEOUT_MS / 1000} s`), { code: 'EAI_AGAIN' }))
    }, TIMEOUT_MS).unref()
    const conclude = (): void => {
      clearTimeout(timer)
      // An answer that comes after the timeout serves later callers.
      outcomes.set(key, lookup)
      setTimeout(() => outcomes.delete(key), Math.min(REUSE_FACTOR * (performance.now() - beganMs), REUSE_MAX_MS)).unref()
      lookup.then(resolve, reject)
    }
    lookup.then(conclude, conclude)
  })
  outcomes.set(key, outcome)
  return outcome
}

const commandLookup: LookUp = (host, done) => {
  lookUpForSocket(host).then(
    (found) =>
      done(
        null,
        found.map(({ address }) => address),
      ),
    (error: Error) => done(error, []),
  )
}

/** Opens a command's TCP connection. If `signal` aborts first, it rejects with an `AbortError`, as Node's own functions do. */
export function connectForCommand(
  { host, port }: { readonly host: string; readonly port: number },
  signal: AbortSignal,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const race = new AddressRace({ host, port, lookUp: commandLookup }, { connected: resolve, failed: reject })
    const abort = (): void => {
      race.cancel()
      reject(Object.assign(new Error('The operation was aborted', { cause: signal.reason }), { name: 'AbortError' }))
    }
    if (signal.aborted) abort()
    else signal.addEventListener('abort', abort, { once: true })
  })
}

/** Resolves when `connectForCommand` can connect to the host, or fail, without a long wait for DNS. */
export async function awaitLookup(host: string): Promise<void> {
  await lookUpForSocket(host).catch(() => {})
}

/** Like `net.connect`, omits the address families that this machine does not have. */
function lookUpForSocket(host: string): Promise<readonly LookupAddress[]> {
  return lookUpForCommand(host, process.platform === 'win32' ? 0 : process.getBuiltinModule('node:dns').ADDRCONFIG)
}
