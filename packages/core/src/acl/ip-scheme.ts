import type { AclScheme } from './acl-scheme.ts'
import { IPV4_GROUP_COUNT, type ParsedIpAddress, parseIpAddress } from './ip-address.ts'

/**
 * The client's address. An ACL id is an address, or a network written as "address/bits". IPv4 and IPv6 never match each other.
 * Every connection has an `ip` identity without authentication, so it does not count for `auth`.
 */
export const ipScheme: AclScheme = {
  name: 'ip',
  countsForAuth: false,
  isValid(id: string): boolean {
    return parseNetwork(id) !== null
  },
  matches(identityId: string, aclId: string): boolean {
    const address = parseIpAddress(identityId)
    const network = parseNetwork(aclId)
    return address !== null && network !== null && contains(network, address)
  },
  index: indexNetworks,

  displayUser(id: string): string {
    return id
  },
}

interface Network {
  readonly groups: ParsedIpAddress
  /** The prefix length. */
  readonly bits: number
}

function parseNetwork(text: string): Network | null {
  const slash = text.indexOf('/')
  const groups = parseIpAddress(slash < 0 ? text : text.slice(0, slash))
  if (groups === null) return null
  const bitsMax = groups.length === IPV4_GROUP_COUNT ? 32 : 128
  if (slash < 0) return { groups, bits: bitsMax }
  const bitsText = text.slice(slash + 1)
  if (!BITS.test(bitsText)) return null
  const bits = Number(bitsText)
  return bits > bitsMax ? null : { groups, bits }
}

function contains(network: Network, address: ParsedIpAddress): boolean {
  if (address.length !== network.groups.length) return false
  let bits = network.bits
  for (let index = 0; bits > 0; index++, bits -= 16) {
    const difference = (network.groups[index] ?? 0) ^ (address[index] ?? 0)
    if (difference >>> Math.max(16 - bits, 0) !== 0) return false
  }
  return true
}

/** Builds a lookup from a client address to its permissions. The lookup tries each prefix length that occurs in the ACL. */
function indexNetworks(permsById: ReadonlyMap<string, number>): (identityId: string) => number {
  const permsByPrefix = new Map<string, number>()
  const lengths = new Set<number>()
  for (const [id, perms] of permsById) {
    const network = parseNetwork(id)
    if (network === null) continue
    const prefix = prefixOf(network.groups, network.bits)
    permsByPrefix.set(prefix, (permsByPrefix.get(prefix) ?? 0) | perms)
    lengths.add(network.bits)
  }
  return (identityId) => {
    const address = parseIpAddress(identityId)
    let perms = 0
    if (address !== null) for (const bits of lengths) perms |= permsByPrefix.get(prefixOf(address, bits)) ?? 0
    return perms
  }
}

/** A key that is equal for all addresses of one network. */
function prefixOf(groups: ParsedIpAddress, bits: number): string {
  return String.fromCharCode(bits, ...groups.map((group, index) => group >>> Math.min(Math.max(16 * (index + 1) - bits, 0), 16)))
}

const BITS = /^[0-9]{1,3}$/
