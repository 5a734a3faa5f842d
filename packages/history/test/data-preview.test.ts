import { expect, test } from 'vitest'
import { shownData, shownText } from '../src/data-preview.ts'

test('terminal control characters are escaped', () => {
  expect(shownText('/a\u001b[31mb\r\n\u0085\u202ec\u200f')).toBe('/a\\u001b[31mb\\u000d\\u000a\\u0085\\u202ec\\u200f')
  expect(shownText('/\ud800x\u2028')).toBe('/\\ud800x\\u2028')
  expect(shownText('/grün/日本/می\u200cخواهم')).toBe('/grün/日本/می\u200cخواهم')
})

test('data is shown as text, or in hexadecimal if it is not valid UTF-8', () => {
  const bytes = (text: string): Uint8Array => Buffer.from(text)
  expect(shownData(null)).toBe('no data')
  expect(shownData(bytes(''))).toBe('""')
  expect(shownData(bytes('say "no"\n\u202e'))).toBe('"say \\"no\\"\\n\\u202e"')
  expect(shownData(new Uint8Array([0xff, 0]))).toBe('2 bytes, ff00')
  expect(shownData(new Uint8Array(20).fill(0xfe))).toBe(`20 bytes, ${'fe'.repeat(16)}...`)
  expect(shownData(bytes('\u{1f600}'.repeat(60)))).toBe(`"${'\u{1f600}'.repeat(60)}"`)
  expect(shownData(bytes('a'.repeat(61)))).toBe(`"${'a'.repeat(60)}"... (61 bytes)`)
})
