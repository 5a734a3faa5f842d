// Hashes paths in place, in the network buffer, without creating strings. The hash is incremental, so one pass over a path also
// yields the hash of its parent. The seed is chosen randomly at startup, so clients cannot construct colliding paths.

/**
 * Continues a hash over the bytes [start, end). The initial state is the seed. Loads four bytes at a time, but hashes them one by
 * one.
 */
export function updatePathHash(state: number, view: DataView, start: number, end: number): number {
  let hash = state
  let i = start
  for (const stop = end - 3; i < stop; i += 4) {
    const word = view.getInt32(i, true)
    hash = mix(hash, word & 0xff)
    hash = mix(hash, (word >>> 8) & 0xff)
    hash = mix(hash, (word >>> 16) & 0xff)
    hash = mix(hash, word >>> 24)
  }
  for (; i < end; i++) hash = mix(hash, view.getUint8(i))
  return hash
}

function mix(hash: number, byte: number): number {
  return Math.imul(hash ^ byte, 0x01000193) ^ (hash >>> 15)
}

/** Finalizes a hash state into a signed 32-bit integer, in which every bit depends on every input byte. */
export function finalizePathHash(state: number): number {
  let hash = state
  hash = Math.imul(hash ^ (hash >>> 16), 0x7feb352d)
  hash = Math.imul(hash ^ (hash >>> 15), 0x846ca68b)
  return hash ^ (hash >>> 16)
}
