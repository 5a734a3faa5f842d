// Converts node data between base64, bytes, text and hex dumps.

export function bytesOfBase64(text: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(atob(text), (character) => character.charCodeAt(0))
}

/** Encodes the text as UTF-8, and that as base64. */
export function base64OfText(text: string): string {
  return btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''))
}

/** Decodes UTF-8, or returns null for binary data. If the data is truncated, an incomplete last character is dropped. */
export function textOfBytes(bytes: Uint8Array, isComplete: boolean): string | null {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, { stream: !isComplete })
    return /[\u0000-\u0008\u000e-\u001f]/.test(text) ? null : text
  } catch {
    return null
  }
}

const LINE_BYTES = 16

/** Formats sixteen bytes per line: the offset, the bytes in hex, and the printable ASCII characters. */
export function hexDump(bytes: Uint8Array): string {
  const lines: string[] = []
  for (let start = 0; start < bytes.length; start += LINE_BYTES) {
    const line = [...bytes.subarray(start, start + LINE_BYTES)]
    const numbers = line.map((byte) => byte.toString(16).padStart(2, '0'))
    const halves = [numbers.slice(0, LINE_BYTES / 2).join(' '), numbers.slice(LINE_BYTES / 2).join(' ')]
    const characters = line.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '·')).join('')
    lines.push(`${start.toString(16).padStart(6, '0')}  ${halves.join('  ').padEnd(LINE_BYTES * 3)}  ${characters}`)
  }
  return lines.join('\n')
}
