// Assigns shards to members. Each member computes the same assignment independently from the member list.
//
// Each shard ranks the members by a hash of both names (rendezvous hashing) and goes to the first member that has room. So a
// membership change moves few shards, and the members' shard counts differ by at most one.

const FNV_OFFSET = 0x811c9dc5
const FNV_PRIME = 0x01000193

/** The shards of one member; none if it is not among the members. */
export function shareOf(member: string, members: Iterable<string>, shards: readonly string[]): ReadonlySet<string> {
  const counts = new Map([...new Set(members)].sort().map((id) => [id, 0]))
  const share = new Set<string>()
  if (counts.size === 0) return share
  const countMin = Math.floor(shards.length / counts.size)
  /** How many members may still get one extra shard. */
  let larger = shards.length % counts.size
  for (const shard of [...shards].sort()) {
    let owner: string | undefined
    let weightMax = -1
    // The members are sorted, so the lowest id wins a tie.
    for (const [id, count] of counts) {
      const rank = count < countMin + (larger > 0 ? 1 : 0) ? weight(shard, id) : -1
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

/** FNV-1a of both names. It is fast and platform-independent. */
function weight(shard: string, member: string): number {
  let hash = FNV_OFFSET
  for (const character of `${shard}/${member}`) hash = Math.imul(hash ^ (character.codePointAt(0) ?? 0), FNV_PRIME)
  // Final mixing. Without it, the last character barely affects the high bits, which determine the order.
  hash = Math.imul(hash ^ (hash >>> 15), FNV_PRIME)
  return (hash ^ (hash >>> 13)) >>> 0
}
