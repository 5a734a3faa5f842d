import { expect, test } from 'vitest'
import { parseProperties } from '../../src/config/properties-file.ts'

function parse(text: string): Record<string, string> {
  return Object.fromEntries(parseProperties(Buffer.from(text, 'latin1')))
}

// The expected values come from Java's parser (OpenJDK 17), after trimming.
test.each<[string, Record<string, string>]>([
  ['a=b', { a: 'b' }],
  ['a = b', { a: 'b' }],
  ['a : b', { a: 'b' }],
  ['a b', { a: 'b' }],
  ['  a=b', { a: 'b' }],
  ['a\t=\tb', { a: 'b' }],
  ['#c\n!d\n e=f', { e: 'f' }],
  ['a=b # x', { a: 'b # x' }],
  ['a=b \\\n   c', { a: 'b c' }],
  ['a=b\\\n#c\nd=e', { a: 'b#c', d: 'e' }],
  ['#x\\\na=1', { a: '1' }],
  ['a=\\\n\n b=1', { a: '', b: '1' }],
  ['a=b\\', { a: 'b' }],
  ['dir=C:\\\\data', { dir: 'C:\\data' }],
  ['dir=C:\\data', { dir: 'C:data' }],
  ['a\\:b\\=c=d', { 'a:b=c': 'd' }],
  ['a=\\u0041\\t\\n.', { a: 'A\t\n.' }],
  ['a=\\q', { a: 'q' }],
  ['a=1\na=2', { a: '2' }],
  ['a', { a: '' }],
  ['a=', { a: '' }],
  ['=b', { '': 'b' }],
  ['a==b', { a: '=b' }],
  ['a:=b', { a: '=b' }],
  ['a=b\r\nc=d\re=f', { a: 'b', c: 'd', e: 'f' }],
  ['a=1  ', { a: '1' }],
  ['a=\xe9', { a: '\u00e9' }],
])('reads %j as Java does', (text, expected) => {
  expect(parse(text)).toEqual(expected)
})

test.each([
  ['UTF-8, which Java would take for something else', Buffer.from('a=\u00e9\u6f22')],
  ['UTF-8 with a mark', Buffer.from('\ufeffa=\u00e9\u6f22')],
  ['UTF-16 with a mark', Buffer.from('\ufeffa=\u00e9\u6f22', 'utf16le')],
  ['UTF-16 with a mark, the high byte first', Buffer.from('\ufeffa=\u00e9\u6f22', 'utf16le').swap16()],
  ['UTF-16 without a mark', Buffer.from('a=\u00e9\u6f22', 'utf16le')],
  ['UTF-16 without a mark, the high byte first', Buffer.from('a=\u00e9\u6f22', 'utf16le').swap16()],
])('a file is read in the encoding in which it was saved: %s', (_, bytes) => {
  expect(Object.fromEntries(parseProperties(bytes))).toEqual({ a: '\u00e9\u6f22' })
})

test('a file in UTF-16 that lacks a byte is refused', () => {
  expect(() => parseProperties(Buffer.from('\ufeffa=b', 'utf16le').subarray(0, 7))).toThrow('the file is cut short')
})

test('a file with comments at the start of lines is read', () => {
  expect(parse('# The number of milliseconds of each tick\ntickTime=2000\n#maxClientCnxns=60\n#\n')).toEqual({ tickTime: '2000' })
})

test("an invalid escape is refused with Java's message", () => {
  expect(() => parse('a=\\u00zz')).toThrow('Malformed \\uxxxx encoding.')
})

test('the error for an invalid escape gives its line', () => {
  const bytes = Buffer.from('# C:\\users\r\na=C:\\\\users\r\ndataDir=C:\\users\r\n')
  expect(() => parseProperties(bytes, 'zoo.cfg')).toThrow('zoo.cfg, line 3: after a backslash')
})
