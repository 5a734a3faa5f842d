// Invisible characters and bidirectional controls can make one text look like another. They are shown as code points.

export interface TextSpan {
  readonly text: string
  /** True if `text` is the code point of a hidden character, such as `U+202E`. */
  readonly isNumber: boolean
}

/** Control and format characters (including bidirectional marks), line separators, lone surrogates, and unusual spaces. */
const HIDDEN = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]|(?! )\p{Zs}/gu
/** Like `HIDDEN`, but allows tabs and line breaks. */
const HIDDEN_IN_LINES = /(?![\t\n\r])[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]|(?! )\p{Zs}/gu

/** Splits a text at hidden characters. With `hasLines`, tabs and line breaks are left as they are. */
export function splitAtHiddenCharacters(text: string, hasLines = false): TextSpan[] {
  const textSpans: TextSpan[] = []
  let end = 0
  const keep = (until: number): void => {
    if (until > end) textSpans.push({ text: text.slice(end, until), isNumber: false })
  }
  for (const { 0: character, index } of text.matchAll(hasLines ? HIDDEN_IN_LINES : HIDDEN)) {
    keep(index)
    textSpans.push({ text: numberOf(character), isNumber: true })
    end = index + character.length
  }
  keep(text.length)
  return textSpans
}

function numberOf(character: string): string {
  return `U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`
}
