// Assigns shards to members. Each member computes the same assignment independently from the member list.
//
// Each shard ranks the members by a hash of both names (rendezvous hashing) and goes to the first member that is below its share. So a
// membership change moves few shards, and the members' shard counts differ by at most one.
//
// During a deploy, members may name different shards, so each stores its list in its node. Shards that the same members name form
// a class, which is divided among those members. Equal lists give one class, and so the assignment of releases without lists.

import { decodeText } from '@tskeeper/client'

const FNV_OFFSET = 0x811c9dc5
const FNV_PRIME = 0x01000193

/** A list of shards, and the members that have stored it. */
export interface ShardList {
  readonly shards: ReadonlySet<unknown>
  readonly members: string[]
}

/** Encodes a member's shard list as the data of its node. */
export function formatShardList(shards: readonly string[]): string {
  return JSON.stringify({ shards: [...shards].sort() })
}

/** The distinct lists in the members' nodes, or null if a member has stored none. */
export function parseShardLists(members: ReadonlyMap<string, Uint8Array>): readonly ShardList[] | null {
  const lists = new Map<string, ShardList>()
  for (const [id, data] of members) {
    const text = decodeText(data)
    const list = lists.get(text) ?? parseList(text)
    if (list === null) return null
    list.members.push(id)
    lists.set(text, list)
  }
  return [...lists.values()]
}

function parseList(text: string): ShardList | null {
  try {
    const { shards } = JSON.parse(text)
    return Array.isArray(shards) ? { shards: new Set(shards), members: [] } : null
  } catch {
    return null
  }
}

/** Returns the shards assigned to `member`. Each of `shards` goes to one of the members whose list contains it. */
export function assignShardsByLists(member: string, lists: readonly ShardList[], shards: readonly string[]): ReadonlySet<string> {
  const classes = new Map<string, { readonly members: string[]; readonly shards: string[] }>()
  for (const shard of shards) {
    const isNamed = lists.map((list) => list.shards.has(shard))
    const key = isNamed.join()
    const found = classes.get(key) ?? {
      members: lists.flatMap((list, index) => (isNamed[index] ? list.members : [])),
      shards: [],
    }
    found.shards.push(shard)
    classes.set(key, found)
  }
  return new Set([...classes.values()].flatMap((each) => [...assignedShards(member, each.members, each.shards)]))
}

/** The shards of one member; none if it is not among the members. */
export function assignedShards(member: string, members: Iterable<string>, shards: readonly string[]): ReadonlySet<string> {
  const counts = new Map([...new Set(members)].sort().map((id) => [id, 0]))
  const share = new Set<string>()
  if (counts.size === 0) return share
  const countMin = Math.floor(shards.length / counts.size)
  /** How many members may still get one extra shard. */
  let larger = shards.length % counts.size
  for (const shard of [...shards].sort()) {
    let owner: string | undefined
    let weightMax = -1
    const shardHash = hashOf(`${shard}/`, FNV_OFFSET)
    // The members are sorted, so the lowest id wins a tie.
    for (const [id, count] of counts) {
      const rank = count < countMin + (larger > 0 ? 1 : 0) ? weight(shardHash, id) : -1
      if (rank > weightMax) [owner, weightMax] = [id, rank]
    }
    if (owner === undefined) continue
    const count = (counts.get(owner) ?? 0) + 1
    counts.set(owner, count)
    if (count > countMin) larger -= 1
    if (owner === member) share.add(shard)
  }
  return share
}

/** Continues an FNV-1a hash over the code points of `text`. It is fast and platform-independent. */
function hashOf(text: string, start: number): number {
  let hash = start
  for (let index = 0; index < text.length; index++) {
    const codePoint = text.codePointAt(index) ?? 0
    if (codePoint > 0xffff) index++
    hash = Math.imul(hash ^ codePoint, FNV_PRIME)
  }
  return hash
}

/** The hash of `<shard>/<member>`. */
function weight(shardHash: number, member: string): number {
  let hash = hashOf(member, shardHash)
  // Final mixing. Without it, the last character barely affects the high bits, which determine the order.
  hash = Math.imul(hash ^ (hash >>> 15), FNV_PRIME)
  return (hash ^ (hash >>> 13)) >>> 0
}
