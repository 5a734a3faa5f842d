// A byte array together with a DataView of it. For short ranges, a word-wise loop over the view is twice as fast as a byte-wise
// loop, and native calls only pay off from a few hundred bytes. `ByteReader` and `ByteWriter` implement this interface.

import type { ByteWriter } from '@tskeeper/protocol/server'

export interface ByteArea {
  readonly bytes: Uint8Array
  /** Covers exactly `bytes`. */
  readonly view: DataView
}

/** From this length on, `TypedArray.set` on a subarray (about 150 ns) is faster than a loop. */
const NATIVE_COPY_BYTES_MIN = 256

/** Copies `source[from, from + length)` to `target` at `to`. Throws a `RangeError` if the target is too short. */
export type NativeCopy = (source: Uint8Array, from: number, target: Uint8Array, to: number, length: number) => void

let nativeCopy: NativeCopy = (source, from, target, to, length) => target.set(source.subarray(from, from + length), to)

/** Makes this thread copy long ranges with a function of the platform instead of `TypedArray.set`. */
export function setNativeCopy(copy: NativeCopy): void {
  nativeCopy = copy
}

export function newByteArea(length: number): ByteArea {
  return byteAreaOf(new Uint8Array(length))
}

/** Pairs the bytes with a new `DataView`. That costs as much as copying a hundred bytes, so callers should reuse the result. */
export function byteAreaOf(bytes: Uint8Array): ByteArea {
  return { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) }
}

/** Copies bytes between ranges that do not overlap, using the fastest method for the length. */
export function copyBytes(source: ByteArea, from: number, target: ByteArea, to: number, length: number): void {
  if (length >= NATIVE_COPY_BYTES_MIN) {
    nativeCopy(source.bytes, from, target.bytes, to, length)
    return
  }
  copyInWords(source.view, from, target.view, to, length)
}

/** Copies a short range with a loop. */
export function copyInWords(input: DataView, from: number, output: DataView, to: number, length: number): void {
  const shift = to - from
  const end = from + length
  let i = from
  // Little-endian access avoids two byte swaps. All loads come first, because V8 checks both views again after a store.
  for (const stop = from + (length & ~15); i < stop; i += 16) {
    const first = input.getInt32(i, true)
    const second = input.getInt32(i + 4, true)
    const third = input.getInt32(i + 8, true)
    const fourth = input.getInt32(i + 12, true)
    output.setInt32(shift + i, first, true)
    output.setInt32(shift + i + 4, second, true)
    output.setInt32(shift + i + 8, third, true)
    output.setInt32(shift + i + 12, fourth, true)
  }
  for (const stop = from + (length & ~3); i < stop; i += 4) output.setInt32(shift + i, input.getInt32(i, true), true)
  for (; i < end; i++) output.setUint8(shift + i, input.getUint8(i))
}

export function hasSameBytes(one: DataView, from: number, other: DataView, otherFrom: number, length: number): boolean {
  let i = 0
  for (const stop = length - 3; i < stop; i += 4) {
    if (one.getInt32(from + i, true) !== other.getInt32(otherFrom + i, true)) return false
  }
  for (; i < length; i++) if (one.getUint8(from + i) !== other.getUint8(otherFrom + i)) return false
  return true
}

/** Whether the range contains a zero byte. */
export function hasNul(view: DataView, start: number, length: number): boolean {
  const end = start + length
  let i = start
  // Subtracting 1 from each byte sets a previously clear top bit only if the word contains a zero byte.
  for (const stop = end - 3; i < stop; i += 4) {
    const word = view.getInt32(i, true)
    if (((word - 0x01010101) & ~word & 0x80808080) !== 0) return true
  }
  for (; i < end; i++) if (view.getUint8(i) === 0) return true
  return false
}

/** Copies a 64-bit field, such as a zxid or a time. */
export function copyInt64(from: DataView, fromAt: number, to: DataView, toAt: number): void {
  // Little-endian access avoids two byte swaps.
  to.setInt32(toAt, from.getInt32(fromAt, true), true)
  to.setInt32(toAt + 4, from.getInt32(fromAt + 4, true), true)
}

/** Appends `source[start, start + length)`. A negative length, which encodes null, appends nothing. */
export function writeSlice(out: ByteWriter, source: ByteArea, start: number, length: number): void {
  if (length <= 0) return
  out.ensure(length)
  copyBytes(source, start, out, out.position, length)
  out.position += length
}
