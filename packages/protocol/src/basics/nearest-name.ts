/**
 * Returns the known name that is closest to a mistyped one, or null if none is close. Ignores case, and counts two swapped
 * letters as one edit.
 */
export function nearestName(name: string, known: Iterable<string>): string | null {
  const wanted = name.toLowerCase()
  let nearest: string | null = null
  let least = Math.max(2, Math.floor(wanted.length / 4)) + 1
  for (const candidate of known) {
    if (Math.abs(candidate.length - wanted.length) >= least) continue
    const distance = editDistance(wanted, candidate.toLowerCase())
    if (distance >= least) continue
    least = distance
    nearest = candidate
  }
  return nearest
}

/** Orders names by their likeness to `name`: one that is a single typo away, and then by the share of common letter pairs. */
export function nearestFirst(name: string, known: Iterable<string>): string[] {
  const wanted = name.toLowerCase()
  const pairs = letterPairs(wanted)
  const likeness = (other: string): number => {
    const distance = editDistance(wanted, other)
    if (distance <= 1) return 2 - distance
    const others = letterPairs(other)
    return others.filter((pair) => pairs.includes(pair)).length / (pairs.length + others.length)
  }
  return [...known].sort((left, right) => likeness(right.toLowerCase()) - likeness(left.toLowerCase()))
}

function letterPairs(word: string): string[] {
  return Array.from({ length: word.length + 1 }, (_, index) => ` ${word} `.slice(index, index + 2))
}

/**
 * Whether `key` is a typo of `name`. Stricter than `nearestName`, because a match can cause an error: `node` must not match `mode`.
 */
export function isMisspelling(key: string, name: string): boolean {
  const from = stemOf(key)
  const to = stemOf(name)
  if (from === to) return true
  if (Math.abs(from.length - to.length) > 2) return false
  const distance = editDistance(from, to)
  const letters = (word: string): string => word.split('').sort().join('')
  if (to.length <= 5) return distance === 1 && (from.length !== to.length ? to.length === 5 : letters(from) === letters(to))
  return distance <= (to.length < 12 ? 1 : 2) && from[0] === to[0]
}

/** Normalizes a key by dropping case, separators, unit and plural, so that `session_timeout` matches `sessionTimeoutMs`. */
function stemOf(key: string): string {
  return key
    .replace(/^is(?=[A-Z_])/, '')
    .toLowerCase()
    .replace(/[-_\s]/g, '')
    .replace(/(?<=...)(?:(?:in)?(?:ms|millis|milliseconds|sec|secs|seconds)|s)$/, '')
}

/** The number of insertions, deletions, substitutions and adjacent transpositions that turn one word into the other. */
export function editDistance(from: string, to: string): number {
  let beforePrevious: number[] = []
  let previous = Array.from({ length: to.length + 1 }, (_, column) => column)
  for (let row = 1; row <= from.length; row++) {
    const current = [row]
    for (let column = 1; column <= to.length; column++) {
      const replaced = at(previous, column - 1) + (from[row - 1] === to[column - 1] ? 0 : 1)
      let least = Math.min(replaced, at(previous, column) + 1, at(current, column - 1) + 1)
      const isExchange = row > 1 && column > 1 && from[row - 1] === to[column - 2] && from[row - 2] === to[column - 1]
      if (isExchange) least = Math.min(least, at(beforePrevious, column - 2) + 1)
      current.push(least)
    }
    beforePrevious = previous
    previous = current
  }
  return at(previous, to.length)
}

function at(row: readonly number[], column: number): number {
  return row[column] ?? Number.POSITIVE_INFINITY
}
