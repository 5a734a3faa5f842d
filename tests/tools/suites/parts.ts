// Splits a nightly suite into parts that together do all of its work. Each function returns the commands of the parts.

/** The nightly workflow multiplies its run number by this, so that no two nights share a seed. */
export const SEEDS_PER_NIGHT = 1_000_000

/** For commands that select the I-th of N parts themselves. */
export function byShard(count: number, commandOf: (shard: string) => string): string[] {
  return Array.from({ length: count }, (_, index) => commandOf(`${index + 1}/${count}`))
}

/** Divides `total` seeds or rounds. Each part gets its first seed as text for bash, and its share. */
export function bySeed(count: number, total: number, commandOf: (seed: string, share: number) => string): string[] {
  const startOf = (index: number): number => Math.floor((total * index) / count)
  return Array.from({ length: count }, (_, index) =>
    commandOf(`$((TSKEEPER_SEED + ${startOf(index)}))`, startOf(index + 1) - startOf(index)),
  )
}
