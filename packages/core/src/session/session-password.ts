// A session's password is a function of its id, so every member of an ensemble, ours or Apache's, can check it without
// communication. It prevents a client from resuming another session by mistake. It is not secret: anyone who knows the id can
// compute it.
//
// The function is the linear congruential generator of java.util.Random, with 48 bits of state:
// state' = (state * 0x5DEECE66D + 0xB) mod 2^48
// Each step outputs the upper 32 bits. The product does not fit into a double's 53 bits, so state and multiplier are split into
// 24-bit halves.

export const SESSION_PASSWORD_LENGTH = 16

/** The id is XORed with Apache's constant 0xB3415C00, and with the 0x5DEECE66D that java.util.Random applies to every seed. */
const SEED_MASK = 0xb3415c00n ^ 0x5deece66dn
const MULTIPLIER_HIGH = 0x5de
const MULTIPLIER_LOW = 0xece66d
const INCREMENT = 0xb
const HALF = 0x1000000

/** Writes the 16 bytes of the password of session `id` into `out[offset...]`. */
export function writeSessionPassword(id: bigint, out: Uint8Array, offset = 0): void {
  const seed = Number(BigInt.asUintN(48, id ^ SEED_MASK))
  let high = Math.floor(seed / HALF)
  let low = seed % HALF
  for (let at = offset; at < offset + SESSION_PASSWORD_LENGTH; at += 4) {
    const lowProduct = low * MULTIPLIER_LOW + INCREMENT
    const carry = Math.floor(lowProduct / HALF)
    const highSum = high * MULTIPLIER_LOW + low * MULTIPLIER_HIGH + carry
    // Computes the remainder by subtraction, because % is a slow library call for numbers beyond 32 bits.
    high = highSum - Math.floor(highSum / HALF) * HALF
    low = lowProduct - carry * HALF
    // The upper 32 bits of the state, the least significant byte first.
    out[at] = low >>> 16
    out[at + 1] = high
    out[at + 2] = high >>> 8
    out[at + 3] = high >>> 16
  }
}

/** Checks the password of session `id` in constant time. Id 0 means "no session yet" and has no password. */
export function passwordMatches(id: bigint, bytes: Uint8Array | null): boolean {
  if (id === 0n || bytes === null || bytes.length !== SESSION_PASSWORD_LENGTH) return false
  writeSessionPassword(id, expected)
  let difference = 0
  for (let index = 0; index < SESSION_PASSWORD_LENGTH; index++) difference |= (bytes[index] ?? 0) ^ (expected[index] ?? 0)
  return difference === 0
}

const expected: Uint8Array = new Uint8Array(SESSION_PASSWORD_LENGTH)
