// Previews of node data for terminals.

import { shownText } from '@tskeeper/protocol/basics'

export { shownText }

const PREVIEW_LENGTH = 60
const PREVIEW_BYTES = 16

const strictDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** A short preview of node data: quoted if it is text, otherwise in hexadecimal. */
export function shownData(data: Uint8Array | null): string {
  if (data === null) return 'no data'
  if (data.length === 0) return '""'
  const text = decodeUtf8OrNull(data)
  if (text === null) {
    const hex = Buffer.from(data.subarray(0, PREVIEW_BYTES)).toString('hex')
    return `${data.length} bytes, ${hex}${data.length > PREVIEW_BYTES ? '...' : ''}`
  }
  const characters = Array.from(text.slice(0, 2 * PREVIEW_LENGTH))
  const isWhole = characters.length <= PREVIEW_LENGTH && text.length <= 2 * PREVIEW_LENGTH
  if (isWhole) return shownText(JSON.stringify(text))
  return `${shownText(JSON.stringify(characters.slice(0, PREVIEW_LENGTH).join('')))}... (${data.length} bytes)`
}

/** Decodes node data. Returns null if the data is not valid UTF-8. */
export function decodeUtf8OrNull(data: Uint8Array): string | null {
  try {
    return strictDecoder.decode(data)
  } catch {
    return null
  }
}
