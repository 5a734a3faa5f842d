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

/** Creates a version 7 UUID, which begins with a time in milliseconds since 1970. */
export function makeTimeUuid(random: Random, timeMs: number): string {
  const time = Math.min(Math.max(Math.ceil(timeMs), 0), 2 ** 48 - 1)
    .toString(16)
    .padStart(12, '0')
  return `${time.slice(0, 8)}-${time.slice(8)}-7${makeUuid(random).slice(15)}`
}
