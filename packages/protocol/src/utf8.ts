// UTF-8 encoding and decoding. Short ASCII strings, which is nearly every path and name, take a fast path. Everything else uses
// `TextEncoder` and `TextDecoder`, which are declared here because this package compiles without platform types.

declare class TextEncoder {
  encodeInto(source: string, destination: Uint8Array): { read: number; written: number }
}
declare class TextDecoder {
  decode(bytes: Uint8Array): string
}

const encoder = new TextEncoder()
const decoder = new TextDecoder()

/** Longest ASCII string, in bytes, that is decoded here; beyond it the platform is faster. */
const SHORT_LENGTH_MAX = 128
/** The same for encoding. */
const ENCODED_LENGTH_MAX = 64

/** A reusable array of character codes for each length. Appending characters instead would allocate a rope node for each. */
const codesByLength: (number[] | undefined)[] = Array.from({ length: SHORT_LENGTH_MAX + 1 })

/** Length in bytes of `text` as UTF-8. A lone surrogate counts as U+FFFD, three bytes. */
export function utf8Length(text: string): number {
  let length = 0
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i)
    if (unit < 0x80) length += 1
    else if (unit < 0x800) length += 2
    else if (unit >= 0xd800 && unit < 0xdc00 && isLowSurrogate(text.charCodeAt(i + 1))) {
      length += 4
      i++
    } else length += 3
  }
  return length
}

/** Writes `text` as UTF-8 at `offset`; returns the bytes written. There must be space for `utf8Length(text)`. */
export function utf8Write(text: string, bytes: Uint8Array, offset: number): number {
  const length = text.length
  if (length > ENCODED_LENGTH_MAX) return encoder.encodeInto(text, bytes.subarray(offset)).written
  for (let i = 0; i < length; i++) {
    const unit = text.charCodeAt(i)
    if (unit >= 0x80) return i + encoder.encodeInto(text.slice(i), bytes.subarray(offset + i)).written
    bytes[offset + i] = unit
  }
  return length
}

/**
 * Decodes `bytes[start, end)`. As in Apache's reader, each malformed sequence becomes U+FFFD. A surrogate pair whose halves were
 * encoded separately (CESU-8) is decoded as its character, because Apache's servers write it that way.
 */
export function utf8Read(bytes: Uint8Array, start: number, end: number): string {
  const length = Math.max(0, end - start)
  if (length > SHORT_LENGTH_MAX) return decodeWithPlatform(bytes, start, end)
  codesByLength[length] ??= Array.from({ length }, () => 0)
  const codes = codesByLength[length]
  let bits = 0
  for (let i = 0; i < length; i++) {
    const byte = bytes[start + i] as number
    bits |= byte
    codes[i] = byte
  }
  return bits < 0x80 ? String.fromCharCode.apply(null, codes) : decodeWithPlatform(bytes, start, end)
}

/** `text` as a fresh array of UTF-8 bytes. */
export function utf8Bytes(text: string): Uint8Array {
  const bytes = new Uint8Array(utf8Length(text))
  utf8Write(text, bytes, 0)
  return bytes
}

function decodeWithPlatform(bytes: Uint8Array, start: number, end: number): string {
  // The halves of a CESU-8 pair decode as U+FFFD, so a text without one needs no search for them.
  const whole = decodeSegment(bytes, start, end)
  if (!whole.includes('\ufffd')) return whole
  let text = ''
  let segmentStart = start
  for (let i = start; i + 6 <= end; i++) {
    if (!isSurrogatePair(bytes, i)) continue
    text += decodeSegment(bytes, segmentStart, i)
    text += String.fromCharCode(surrogateAt(bytes, i), surrogateAt(bytes, i + 3))
    segmentStart = i + 6
    i += 5
  }
  return text + decodeSegment(bytes, segmentStart, end)
}

function decodeSegment(bytes: Uint8Array, start: number, end: number): string {
  const text = decoder.decode(bytes.subarray(start, end))
  // The platform's decoder strips a leading byte order mark, which is an ordinary character here.
  const hasMark = end - start >= 3 && bytes[start] === 0xef && bytes[start + 1] === 0xbb && bytes[start + 2] === 0xbf
  return hasMark ? `\ufeff${text}` : text
}

/** Whether the six bytes at `i` are a CESU-8 surrogate pair. 0xed is never a continuation byte, so any offset can be tested. */
function isSurrogatePair(bytes: Uint8Array, i: number): boolean {
  return (
    bytes[i] === 0xed &&
    isWithin(bytes[i + 1], 0xa0, 0xaf) &&
    isWithin(bytes[i + 2], 0x80, 0xbf) &&
    bytes[i + 3] === 0xed &&
    isWithin(bytes[i + 4], 0xb0, 0xbf) &&
    isWithin(bytes[i + 5], 0x80, 0xbf)
  )
}

function isWithin(byte: number | undefined, min: number, max: number): boolean {
  return byte !== undefined && byte >= min && byte <= max
}

function surrogateAt(bytes: Uint8Array, i: number): number {
  return 0xd000 | (((bytes[i + 1] as number) & 0x3f) << 6) | ((bytes[i + 2] as number) & 0x3f)
}

function isLowSurrogate(unit: number): boolean {
  return unit >= 0xdc00 && unit < 0xe000
}
