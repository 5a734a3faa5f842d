// Recognises other protocols by the first four bytes of a connection, so that the log can name them. Read as the length of a
// frame, each of these beginnings is above 200 MB, which no connect request reaches.

export type ForeignProtocol = 'TLS' | 'HTTP' | 'a PROXY header (version 1)' | 'a PROXY header (version 2)' | 'plain text'

const HTTP_STARTS = /^(GET |HEAD|POST|PUT |DELE|OPTI|PATC|TRAC|CONN|PRI )$/

/** `start` is the first four bytes as a big-endian int. A four-letter word counts as plain text. Null for any other data. */
export function detectForeignProtocol(start: number): ForeignProtocol | null {
  // A handshake record, and the major version that all versions of TLS send.
  if (start >>> 16 === 0x1603) return 'TLS'
  if (start === 0x0d0a0d0a) return 'a PROXY header (version 2)'
  if (start < 0x20000000) return null
  const text = formatFirstBytes(start)
  if (text === 'PROX') return 'a PROXY header (version 1)'
  if (HTTP_STARTS.test(text)) return 'HTTP'
  return /^[ -~\t\r\n]+$/.test(text) ? 'plain text' : null
}

export function formatFirstBytes(start: number): string {
  return String.fromCharCode(start >>> 24, (start >>> 16) & 0xff, (start >>> 8) & 0xff, start & 0xff)
}

/** Describes what a peer has sent instead of a TLS handshake; null if it may be one. `bytes` must not be empty. */
export function describeNonTlsInput(bytes: Uint8Array): string | null {
  const [first = 0] = bytes
  // Old clients begin with the hello of SSL 2, whose first bit is set.
  if (first === 0x16 || first >= 0x80) return null
  const start = bytes.length < 4 ? null : new DataView(bytes.buffer, bytes.byteOffset).getInt32(0)
  const protocol = start === null ? null : detectForeignProtocol(start)
  if (protocol === 'HTTP') return 'plain text (HTTP)'
  return protocol ?? (first === 0 ? "plain text (probably ZooKeeper's protocol)" : 'plain text')
}
