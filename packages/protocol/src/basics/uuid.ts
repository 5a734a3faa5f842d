import type { Random } from './random.ts'

const BYTE_COUNT = 16
const DIGITS = '0123456789abcdef'
const DASH = 0x2d

/** Creates a version 4 UUID from the caller's generator, so that simulations are reproducible. */
export function makeUuid(random: Random): string {
  const codes: number[] = []
  for (let index = 0; index < BYTE_COUNT; index++) {
    let byte = random.below(256)
    if (index === 6) byte = (byte & 0x0f) | 0x40
    if (index === 8) byte = (byte & 0x3f) | 0x80
    if (index === 4 || index === 6 || index === 8 || index === 10) codes.push(DASH)
    codes.push(DIGITS.charCodeAt((byte >> 4) & 0x0f), DIGITS.charCodeAt(byte & 0x0f))
  }
  return String.fromCharCode(...codes)
}

/**
 * Creates version 7 UUIDs, which begin with a time in milliseconds since 1970. A counter follows, so those of the same time sort in the
 * order of their creation (RFC 9562, section 6.2). It starts at a random value, which keeps the ids of different sources apart.
 *
 *   tttttttt-tttt-7ccc-8ccc-ccrrrrrrrrrr    t: time, c: counter, r: random
 */
export class TimeUuids {
  private readonly random: Random
  /** Null before the first id. */
  private counter: number | null = null

  constructor(random: Random) {
    this.random = random
  }

  next(timeMs: number): string {
    const randomId = makeUuid(this.random)
    // Starting in the lower half leaves two billion ids before the counter wraps.
    this.counter = this.counter === null ? Number.parseInt(randomId.slice(0, 8), 16) >>> 1 : (this.counter + 1) >>> 0
    const time = hexOf(Math.min(Math.max(Math.ceil(timeMs), 0), 2 ** 48 - 1), 12)
    const count = hexOf(this.counter, 8)
    return `${time.slice(0, 8)}-${time.slice(8)}-7${count.slice(0, 3)}-8${count.slice(3, 6)}-${count.slice(6)}${randomId.slice(-10)}`
  }
}

function hexOf(value: number, digitCount: number): string {
  return value.toString(16).padStart(digitCount, '0')
}
