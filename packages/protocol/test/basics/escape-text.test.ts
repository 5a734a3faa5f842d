import { expect, test } from 'vitest'
import { escapeControls, shownLines, shownText } from '../../src/basics/escape-text.ts'

test.each(['001b', '007f', '0085', '009b', '2028', '2029', '202e', '2066', '200f', '061c', 'feff'])(
  'U+%s is escaped in every form of output',
  (code) => {
    const text = `a${String.fromCharCode(Number.parseInt(code, 16))}b`
    for (const format of [shownText, shownLines, escapeControls]) expect(format(text)).toBe(`a\\u${code}b`)
  },
)

test('multi-line text keeps line ends and tabs but not a lone carriage return, and other forms escape all of them', () => {
  const text = 'a\tb\r\nc\rd\n'
  expect(shownText(text)).toBe('a\\u0009b\\u000d\\u000ac\\u000dd\\u000a')
  expect(escapeControls(text)).toBe('a\\tb\\r\\nc\\rd\\n')
  expect(shownLines(text)).toBe('a\tb\r\nc\\u000dd\n')
})

test('escaped JSON has the same value, also outside the basic plane', () => {
  const value = 'é\u2028\u{e0041}😀\\\u009b'
  const json = shownText(JSON.stringify(value))
  expect(json).toBe('"é\\u2028\\udb40\\udc41😀\\\\\\u009b"')
  expect(JSON.parse(json)).toBe(value)
})
