import { isIP, type LookupFunction } from 'node:net'
import { nextTick } from 'node:process'
import type { ConnectOptions, LookUp } from '../network.ts'

/** Uses the system's resolver. `node:dns` loads only when a host name must be resolved. */
export const nodeDnsLookup: LookUp = (name, done) => {
  if (isIP(name) !== 0) {
    done(null, [name])
    return
  }
  process.getBuiltinModule('node:dns').lookup(name, { all: true }, (error, found) => {
    done(error, error === null ? found.map(({ address }) => address) : [])
  })
}

/** The name of a host's address, from the system's resolver; null if there is none that `leadsTo` the address. */
export async function canonicalName(host: string): Promise<string | null> {
  const { lookup, lookupService } = process.getBuiltinModule('node:dns').promises
  try {
    const { address } = await lookup(host)
    const { hostname } = await lookupService(address, 0)
    return (await leadsTo(hostname, address)) ? hostname : null
  } catch {
    return null
  }
}

/**
 * The names of an address. The system's resolver gives one, as in Java. `reverse` adds further DNS records and the aliases in the
 * hosts file, but omits the first name of a line there.
 */
export async function* namesOfAddress(address: string): AsyncGenerator<string> {
  const canonical = await canonicalName(address)
  if (canonical !== null) yield canonical
  const { reverse } = process.getBuiltinModule('node:dns').promises
  for (const name of await reverse(address).catch(() => [])) {
    if (name !== canonical && (await leadsTo(name, address))) yield name
  }
}

/** The owner of an address can give it any name. So, as in Java, a name counts only if it resolves to that address. */
async function leadsTo(name: string, address: string): Promise<boolean> {
  const { lookup } = process.getBuiltinModule('node:dns').promises
  return (await lookup(name, { all: true }).catch(() => [])).some((found) => found.address === address)
}

/** The option of `net.connect` that makes it use `addresses` instead of a lookup. */
export function preresolvedLookupOption({ addresses }: ConnectOptions): { lookup?: LookupFunction } {
  const found = (addresses ?? []).map((address) => ({ address, family: isIP(address) }))
  const [first] = found
  if (first === undefined) return {}
  return {
    lookup: (_name, { all }, done) =>
      nextTick(() => (all === true ? done(null, found) : done(null, first.address, first.family))),
  }
}
