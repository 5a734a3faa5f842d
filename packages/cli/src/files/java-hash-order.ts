// Reproduces the iteration order of Java's hash tables. Apache's tools print nodes and sessions in this order, and users diff the
// output against earlier runs.
//
// The number of buckets is a power of two, and doubles when the table is more than three quarters full. Keys in one bucket keep
// their insertion order. (Java turns a bucket with nine keys into a tree, whose order may differ.)

/** The initial number of buckets of the table that holds a node's children in Apache's server. */
export const JAVA_CHILD_SET_CAPACITY = 8
/** Java's default initial number of buckets. */
export const JAVA_HASH_MAP_CAPACITY = 16

/** Returns the indexes of the keys in iteration order. `hashes` has their hash codes in insertion order. */
export function javaHashOrder(hashes: Int32Array, initialBucketCount: number): Int32Array {
  const count = hashes.length
  let bucketCount = initialBucketCount
  while (count > bucketCount * 0.75) bucketCount *= 2
  /** Linked lists: the first key of each bucket, and the next key after each key. -1 ends a list. */
  const first = new Int32Array(bucketCount).fill(-1)
  const next = new Int32Array(count)
  for (let index = count - 1; index >= 0; index--) {
    const hash = hashes[index] ?? 0
    const bucket = (hash ^ (hash >>> 16)) & (bucketCount - 1)
    next[index] = first[bucket] ?? -1
    first[bucket] = index
  }
  const order = new Int32Array(count)
  let at = 0
  for (const begin of first) for (let index = begin; index >= 0; index = next[index] ?? -1) order[at++] = index
  return order
}

/** Java's `String.hashCode`. */
export function javaStringHashCode(text: string): number {
  let hash = 0
  for (let at = 0; at < text.length; at++) hash = (Math.imul(hash, 31) + text.charCodeAt(at)) | 0
  return hash
}

/** Java's `Long.hashCode`. */
export function javaLongHash(value: bigint): number {
  return Number(BigInt.asIntN(32, value ^ (BigInt.asUintN(64, value) >> 32n)))
}
