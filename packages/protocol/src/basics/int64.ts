// Reads and writes 64-bit big-endian integers, such as zxids and times, as JavaScript numbers. Exact for safe integers.

const TWO_TO_32 = 4294967296

export function numberAt(view: DataView, at: number): number {
  return view.getInt32(at) * TWO_TO_32 + view.getUint32(at + 4)
}

export function setNumberAt(view: DataView, at: number, value: number): void {
  view.setInt32(at, Math.floor(value / TWO_TO_32))
  view.setUint32(at + 4, value >>> 0)
}
