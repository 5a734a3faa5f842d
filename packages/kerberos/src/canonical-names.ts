// The host names in the servers' principals, from reverse lookups. A client that has a ticket must be able to reconnect while DNS
// is down, so the last good name of an address serves if a lookup fails or is slow.

import dns from 'node:dns/promises'

/** How long an answer is used without a new lookup. If it comes too late for one login, the next login can use it. */
const NAME_LIFE_MS = 60_000
/** After this time, the last good name is used instead of waiting for the lookup. */
const LOOKUP_TIMEOUT_MS = 200
/** The most addresses whose names are kept. Servers in containers get a new address at each start. */
const ADDRESSES_MAX = 256

export class CanonicalNames {
  /** Pending lookups, and answers younger than `NAME_LIFE_MS`. */
  private readonly lookups = new Map<string, Promise<string | null>>()
  /** The last good answers, oldest first. */
  private readonly known = new Map<string, string | null>()

  /** Returns null if the address has no name that resolves to it, or if DNS fails and has never given one. */
  async of(address: string, port: number): Promise<string | null> {
    const lookup = this.lookups.get(address) ?? this.lookUp(address, port)
    this.lookups.set(address, lookup)
    const last = this.known.get(address)
    if (last === undefined) return lookup
    let timer: NodeJS.Timeout | undefined
    const fallback = new Promise<string | null>((resolve) => {
      timer = setTimeout(resolve, LOOKUP_TIMEOUT_MS, last)
    })
    return Promise.race([lookup, fallback]).finally(() => clearTimeout(timer))
  }

  private async lookUp(address: string, port: number): Promise<string | null> {
    let name = this.known.get(address) ?? null
    try {
      name = await confirmedName(address, port)
      setTimeout(() => this.lookups.delete(address), NAME_LIFE_MS).unref()
    } catch {
      this.lookups.delete(address)
    }
    // Also keep the null of an address whose lookups have always failed. Otherwise each login would wait for DNS again.
    this.known.delete(address)
    this.known.set(address, name)
    for (const oldest of [...this.known.keys()].slice(0, -ADDRESSES_MAX)) this.known.delete(oldest)
    return name
  }
}

/** Returns the name of an address, or null if it has none or the name does not resolve to that address. Rejects if DNS fails. */
async function confirmedName(target: string, port: number): Promise<string | null> {
  try {
    const { address } = await dns.lookup(target)
    const { hostname } = await dns.lookupService(address, port)
    return (await dns.lookup(hostname, { all: true })).some((found) => found.address === address) ? hostname : null
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOTFOUND') return null
    throw error
  }
}
