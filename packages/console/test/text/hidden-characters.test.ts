import { expect, test } from 'vitest'
import { splitAtHiddenCharacters } from '../../src/text/hidden-characters.ts'

/** Returns the displayed text, with code points in brackets. */
function shown(text: string, hasLines = false): string {
  return splitAtHiddenCharacters(text, hasLines)
    .map((piece) => (piece.isNumber ? `[${piece.text}]` : piece.text))
    .join('')
}

test('bidirectional controls are shown as code points', () => {
  expect(shown('invoice\u202Egpj.exe')).toBe('invoice[U+202E]gpj.exe')
  expect(shown('\u2066a\u2069')).toBe('[U+2066]a[U+2069]')
})

test('invisible characters are shown as code points', () => {
  expect(shown('ad\u200Bmin')).toBe('ad[U+200B]min')
  expect(shown('a\u00A0b\u3000c\uFEFF')).toBe('a[U+00A0]b[U+3000]c[U+FEFF]')
  expect(shown('a\tb\u001B\uD800')).toBe('a[U+0009]b[U+001B][U+D800]')
})

test('ordinary text in any script is unchanged, and line breaks can be kept', () => {
  expect(shown('Grüße, 你好, שלום 👍')).toBe('Grüße, 你好, שלום 👍')
  expect(shown('a\n\tb\r\n', true)).toBe('a\n\tb\r\n')
  expect(shown('a\n\u202Eb', true)).toBe('a\n[U+202E]b')
  expect(shown('')).toBe('')
})
