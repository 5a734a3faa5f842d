// Escapes users' text for logs and terminals, so that it cannot start a line, move the cursor, or hide or reorder its neighbours.

/** C0 and C1 controls, Unicode line breaks, bidi controls and other invisible characters, except the two joiners that some scripts need. */
const INVISIBLE = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu

const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/** Writes invisible characters as `\u001b`. Applied to the result of `JSON.stringify`, it gives JSON with the same value. */
export function shownText(text: string): string {
  return text.replace(INVISIBLE, unicodeEscape)
}

/** Like `shownText`, but writes `\n`, `\r` and `\t` in their short forms, for log lines. */
export function escapeControls(text: string): string {
  return text.replace(INVISIBLE, (character) => SHORT_ESCAPES[character] ?? unicodeEscape(character))
}

/**
 * Quotes a word for a POSIX shell, if necessary. `printf` writes its invisible characters, so that the command is safe to show and
 * still has the same word. A shell would drop a line feed from that output, so line feeds stay.
 */
export function shellQuote(word: string): string {
  if (/^[\w./:,@-]+$/.test(word)) return word
  const printed = (character: string): string => {
    const bytes = encodeURIComponent(character.replace(/\p{Cs}/u, '\ufffd'))
      .split('%')
      .slice(1)
    return `'"$(printf '${bytes.map((byte) => `\\${Number.parseInt(byte, 16).toString(8)}`).join('')}')"'`
  }
  return `'${word.replaceAll("'", "'\\''").replace(INVISIBLE, (character) => (character === '\n' ? character : printed(character)))}'`
}

/** Like `shownText`, for multi-line text: keeps tabs, LF and CRLF. */
export function shownLines(text: string): string {
  return text.replace(INVISIBLE, (character, at: number) =>
    character === '\n' || character === '\t' || text.startsWith('\r\n', at) ? character : unicodeEscape(character),
  )
}

/** One escape for each UTF-16 code unit, as in JSON. */
function unicodeEscape(character: string): string {
  return character.replace(/./gs, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
