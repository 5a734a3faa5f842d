// MD5 (RFC 1321) in plain JavaScript. Browsers do not provide it, and an authentication hashes only a few hundred bytes.

import { bytesAsHex } from '../basics/hex.ts'

const BLOCK_SIZE = 64
/** The minimum padding: the byte 0x80 and the 8-byte message length. */
const PADDING_MIN = 9

/** The rotation amounts, four for each round. */
const SHIFTS: readonly number[] = [7, 12, 17, 22, 5, 9, 14, 20, 4, 11, 16, 23, 6, 10, 15, 21]
const SINES: Int32Array = Int32Array.from({ length: 64 }, (_, step) => Math.floor(Math.abs(Math.sin(step + 1)) * 2 ** 32))

/** The 16 bytes of the hash of `data`. */
export function md5(data: Uint8Array): Uint8Array {
  const padded = new Uint8Array(Math.ceil((data.length + PADDING_MIN) / BLOCK_SIZE) * BLOCK_SIZE)
  const view = new DataView(padded.buffer)
  padded.set(data)
  padded[data.length] = 0x80
  view.setUint32(padded.length - 8, data.length * 8, true)
  view.setUint32(padded.length - 4, Math.floor(data.length / 2 ** 29), true)
  const state = Int32Array.of(0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476)
  for (let start = 0; start < padded.length; start += BLOCK_SIZE) addBlock(state, view, start)
  const hash = new Uint8Array(16)
  const words = new DataView(hash.buffer)
  state.forEach((word, index) => words.setInt32(index * 4, word, true))
  return hash
}

/** The hash as 32 hex digits. */
export function md5Hex(data: Uint8Array): string {
  return bytesAsHex(md5(data))
}

function addBlock(state: Int32Array, view: DataView, start: number): void {
  let [a, b, c, d] = state as unknown as [number, number, number, number]
  for (let step = 0; step < 64; step++) {
    const round = step >> 4
    const sum = (a + mixed(round, b, c, d) + (SINES[step] as number) + view.getInt32(start + 4 * wordOf(round, step), true)) | 0
    const shift = SHIFTS[4 * round + (step & 3)] as number
    const turned = (sum << shift) | (sum >>> (32 - shift))
    a = d
    d = c
    c = b
    b = (b + turned) | 0
  }
  state[0] = (state[0] as number) + a
  state[1] = (state[1] as number) + b
  state[2] = (state[2] as number) + c
  state[3] = (state[3] as number) + d
}

function mixed(round: number, b: number, c: number, d: number): number {
  if (round === 0) return (b & c) | (~b & d)
  if (round === 1) return (b & d) | (c & ~d)
  return round === 2 ? b ^ c ^ d : c ^ (b | ~d)
}

/** Which of the block's 16 words a step takes. */
function wordOf(round: number, step: number): number {
  if (round === 0) return step
  if (round === 1) return (5 * step + 1) & 15
  return round === 2 ? (3 * step + 5) & 15 : (7 * step) & 15
}
