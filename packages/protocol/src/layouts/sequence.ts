// The number that a server appends to the name of a sequential node, and the order of such numbers.
//
// The number is the parent's counter of children ever created: a signed 32-bit integer, printed with at least ten characters.
// After 2147483647 comes -2147483648 ("-2147483648", eleven characters), and then "-2147483647" and so on up to "-000000001" and
// "0000000000". Names must therefore not be sorted as text, nor the numbers as numbers: they are compared modulo 2^32. That order
// is well defined while the oldest living node is less than 2^31 creations behind the newest.
//
// Servers mostly refuse to go past 2147483647: the counter stays there, and all further names end in the same number.
// `compareSequence` then returns 0, and the caller must decide by the nodes' creation zxids (see `breakTies`).

export const SEQUENCE_DIGITS = 10
const ZERO = 0x30
const SUFFIX = /^(?:\d{10}|-\d{9,10})$/

/** The largest sequence number. Once it is reached, all further nodes get the same number. */
export const SEQUENCE_MAX: number = 2 ** 31 - 1

/** The parts of a sequential node's name. */
export interface SequentialName {
  /** The node's own name, without its parent's path. */
  readonly name: string
  /** The marker before the number, for example `lock-`. */
  readonly kind: string
  /** The number, in the range of a signed 32-bit integer. */
  readonly sequence: number
}

/** The number that follows `kind` at the end of `name`, or null if there is none. */
export function parseSequence(name: string, kind: string): number | null {
  const start = name.lastIndexOf(kind)
  if (start < 0) return null
  const suffix = name.slice(start + kind.length)
  if (!SUFFIX.test(suffix)) return null
  const sequence = Number(suffix)
  return sequence === (sequence | 0) ? sequence : null
}

/** The number if `name` ends with `kind` and ten digits, or else -1. Allocates nothing, because it runs for each node of a wait queue. */
function usualSequence(name: string, kind: string): number {
  const start = name.length - SEQUENCE_DIGITS
  if (start < 0 || !name.endsWith(kind, start)) return -1
  let sequence = 0
  for (let index = start; index < name.length; index++) {
    const digit = name.charCodeAt(index) - ZERO
    if (digit < 0 || digit > 9) return -1
    sequence = sequence * 10 + digit
  }
  return sequence <= SEQUENCE_MAX ? sequence : -1
}

/** Negative if `left` was assigned before `right`. */
export function compareSequence(left: number, right: number): number {
  return (left - right) | 0
}

/** Parses `name` with the one of `kinds` that matches. Returns null if none does. */
export function parseSequentialName(name: string, kinds: readonly string[]): SequentialName | null {
  for (const kind of kinds) {
    const sequence = usualSequence(name, kind)
    if (sequence >= 0) return { name, kind, sequence }
  }
  for (const kind of kinds) {
    const sequence = parseSequence(name, kind)
    if (sequence !== null) return { name, kind, sequence }
  }
  return null
}
