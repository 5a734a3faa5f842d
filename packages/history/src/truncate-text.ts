// Clients control the length of paths, user names and schemes. These functions limit such text before the server logs or stores
// it.

/** The maximum number of characters in a logged message or field. */
const LOG_TEXT_LENGTH_MAX = 8192

/**
 * Returns a copy of the text, with the middle cut out if it exceeds `lengthMax`. Both ends are kept, because messages often name
 * the client or the cause last.
 */
export function truncateMiddle(text: string, lengthMax: number = LOG_TEXT_LENGTH_MAX): string {
  if (text.length <= lengthMax) return copyStringUnshared(text)
  const half = lengthMax >> 1
  return copyStringUnshared(`${text.slice(0, half)}[${text.length - 2 * half} characters cut]${text.slice(-half)}`)
}

/** Copies a string, because in V8 a slice keeps its whole parent alive. A lone surrogate becomes U+FFFD. */
export function copyStringUnshared(text: string): string {
  return Buffer.from(text).toString()
}
