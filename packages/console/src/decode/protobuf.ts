/**
 * A protobuf message decoded without a schema. Maps each field number to its last value; strings and nested messages are bytes.
 */
export type ProtobufMessage = ReadonlyMap<number, number | Uint8Array>

const VARINT = 0
const FIXED_64 = 1
const BYTES = 2
const FIXED_32 = 5

/** Returns null if the bytes are not a valid message. */
export function decodeProtobufMessage(bytes: Uint8Array): ProtobufMessage | null {
  const fields = new Map<number, number | Uint8Array>()
  let at = 0
  /** Returns NaN at the end of the input. Numbers above 2^53 lose precision. */
  const varint = (): number => {
    let value = 0
    for (let scale = 1; ; scale *= 128) {
      const byte = bytes[at++]
      if (byte === undefined) return Number.NaN
      value += (byte & 127) * scale
      if (byte < 128) return value
    }
  }
  while (at < bytes.length) {
    const key = varint()
    const field = Math.floor(key / 8)
    const type = key % 8
    if (type === VARINT) fields.set(field, varint())
    else {
      const length = type === BYTES ? varint() : type === FIXED_64 ? 8 : type === FIXED_32 ? 4 : Number.NaN
      if (!(at + length <= bytes.length)) return null
      fields.set(field, bytes.subarray(at, at + length))
      at += length
    }
  }
  return [...fields.values()].some(Number.isNaN) ? null : fields
}

export function protobufNumberField(message: ProtobufMessage, field: number): number | null {
  const value = message.get(field)
  return typeof value === 'number' ? value : null
}

export function protobufTextField(message: ProtobufMessage, field: number): string | null {
  const value = message.get(field)
  return value instanceof Uint8Array ? new TextDecoder().decode(value) : null
}
