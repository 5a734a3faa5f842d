import { isIP, type LookupFunction } from 'node:net'
import { nextTick } from 'node:process'
import type { ConnectOptions, LookUp } from '../network.ts'

/** Uses the system's resolver. `node:dns` loads only when a host name must be resolved. */
export const nodeLookUp: LookUp = (name, done) => {
  if (isIP(name) !== 0) {
    done(null, [name])
    return
  }
  process.getBuiltinModule('node:dns').lookup(name, { all: true }, (error, found) => {
    done(error, error === null ? found.map(({ address }) => address) : [])
  })
}

/** Like Java, it trusts the name from a reverse lookup only if that name resolves to the same address. */
export async function canonicalName(host: string): Promise<string | null> {
  const { lookup, lookupService } = process.getBuiltinModule('node:dns').promises
  try {
    const { address } = await lookup(host)
    const { hostname } = await lookupService(address, 0)
    return (await lookup(hostname, { all: true })).some((found) => found.address === address) ? hostname : null
  } catch {
    return null
  }
}

/** The option of `net.connect` that makes it use `addresses` instead of a lookup. */
export function lookupOption({ addresses }: ConnectOptions): { lookup?: LookupFunction } {
  const found = (addresses ?? []).map((address) => ({ address, family: isIP(address) }))
  const [first] = found
  if (first === undefined) return {}
  return {
    lookup: (_name, { all }, done) =>
      nextTick(() => (all === true ? done(null, found) : done(null, first.address, first.family))),
  }
}
