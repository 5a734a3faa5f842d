import { isIP } from 'node:net'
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
  try {
    const [address] = await addressesOf(host)
    if (address === undefined) return null
    const [name] = await systemNamesOf(address)
    return name !== undefined && (await leadsTo(name, address)) ? name : null
  } catch {
    return null
  }
}

/**
 * The names of an address. The system's resolver gives one, as in Java. `reverse` adds further DNS records and the aliases in the
 * hosts file, but omits the first name of a line there. `failed` is told of each lookup that the name servers did not answer.
 */
export async function* namesOfAddress(address: string, failed: (failure: string) => void): AsyncGenerator<string> {
  const seen = new Set<string>()
  const report = (subject: string, error: Error): null => {
    failed(`the lookup of ${subject} failed (${error.message})`)
    return null
  }
  for (const source of [systemNamesOf, recordedNamesOf]) {
    const names = await source(address).catch((error: Error) => report(address, error))
    // The second source would wait for the same name servers again.
    if (names === null) return
    for (const name of names.filter((each) => !seen.has(each))) {
      seen.add(name)
      if (await leadsTo(name, address).catch((error: Error) => report(name, error))) yield name
    }
  }
}

/** The owner of an address can give it any name. So, as in Java, a name counts only if it resolves to that address. */
async function leadsTo(name: string, address: string): Promise<boolean> {
  return (await addressesOf(name)).includes(address)
}

const resolver = () => process.getBuiltinModule('node:dns').promises
const addressesOf = shared(async (name) => (await resolver().lookup(name, { all: true })).map(({ address }) => address))
const systemNamesOf = shared(async (address) => [(await resolver().lookupService(address, 0)).hostname])
const recordedNamesOf = shared(async (address) => resolver().reverse(address))

/**
 * Lets concurrent callers share one query, and keeps no answer. A query cannot be cancelled, so a peer that reconnects while DNS
 * hangs would otherwise fill the thread pool's queue. The result is empty if there is no such record, and rejects if DNS fails.
 */
function shared(query: (subject: string) => Promise<readonly string[]>): typeof query {
  const pending = new Map<string, Promise<readonly string[]>>()
  return (subject) => {
    const answer =
      pending.get(subject) ??
      query(subject)
        .catch((error: NodeJS.ErrnoException) => {
          if (error.code === 'ENOTFOUND' || error.code === 'ENODATA') return []
          throw error
        })
        .finally(() => pending.delete(subject))
    pending.set(subject, answer)
    return answer
  }
}

/** Uses the `addresses` of a connection's options, if it has any, instead of the resolver. */
export function preresolvedLookup({ addresses = [] }: ConnectOptions): LookUp {
  return addresses.length === 0 ? nodeDnsLookup : (_name, done) => done(null, addresses)
}
