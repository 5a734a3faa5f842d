import { expect, test } from 'vitest'
import { LATER_LINES, NON_ASCII, readText, SHELL_COMMENTS, textLines } from '../../src/disk/text-file.ts'

/** Reads the lines of `bytes`, delivered in chunks of `chunkBytes`. */
async function linesOf(bytes: Buffer, chunkBytes = bytes.length, isLenient = false): Promise<string[]> {
  const chunks = async function* (): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes)
  }
  const lines: string[] = []
  for await (const { line, number } of textLines(chunks(), 'a file', isLenient)) {
    lines.push(line)
    expect(number).toBe(lines.length)
  }
  return lines
}

const wide = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le')

test.each([
  ['UTF-8', (text: string) => Buffer.from(text)],
  ['UTF-8 with a mark', (text: string) => Buffer.from(`\uFEFF${text}`)],
  ['UTF-16', wide],
  ['UTF-16 with the high byte first', (text: string) => wide(text).swap16()],
])('%s is read with any line ending, and in chunks of any size', async (_, encode) => {
  // U+2028 is a line break for some readers, but may occur inside a JSON string. U+0A0D has the same bytes as CRLF.
  const lines = ['grün', '', 'a\u2028b\u0a0d😀', 'the\uFEFFlast']
  for (const lineEnd of ['\n', '\r\n', '\r'])
    for (const last of ['', lineEnd]) {
      const bytes = encode(lines.join(lineEnd) + last)
      expect(readText(bytes, 'a file')).toBe(lines.join('\n') + (last === '' ? '' : '\n'))
      for (const chunkBytes of [1, 2, 3, 100]) expect(await linesOf(bytes, chunkBytes)).toEqual(lines)
    }
})

test.each([
  ['', ''],
  ['1', '1'],
  ['\uFEFF', ''],
  ['\uFEFFa\n\uFEFF# joined\n', 'a\n# joined\n'],
])('the text of %j is %j', (saved, text) => {
  expect(readText(Buffer.from(saved), 'a file')).toBe(text)
})

test('a lenient stream replaces invalid bytes, and any stream keeps a replacement character that it contains', async () => {
  expect(await linesOf(Buffer.from('a\ncaf\xe9\n', 'latin1'), 1, true)).toEqual(['a', 'caf\uFFFD'])
  for (const bytes of [Buffer.from('a\uFFFD\n'), wide('a\uFFFD\n')]) expect(await linesOf(bytes, 1)).toEqual(['a\uFFFD'])
})

test.each([
  ['ISO-8859-1', Buffer.from('a\nsecret\xe9\nb\n', 'latin1'), 'line 2: it has an invalid character'],
  ['UTF-8 that is cut short', Buffer.from('a\nsecreté').subarray(0, -1), 'line 2: it has an invalid character'],
  ['UTF-16 without a mark', wide('secret\r\n').subarray(2), 'line 1: it has a zero byte'],
  ['UTF-16 after UTF-8', Buffer.concat([Buffer.from('a\n'), wide('secret\r\n')]), 'line 2: it has a zero byte'],
  ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), 'line 1: it has a zero byte'],
  ['zeros after a power failure', Buffer.from('a\nsecret\n\0\0\0'), 'line 3: it has a zero byte'],
  ['half a code unit', wide('a\nsecret').subarray(0, -1), 'line 2: it has an invalid character'],
  ['half a surrogate pair', wide('a\nsecret\ud800\n'), 'line 2: it has an invalid character'],
])('%s is refused with an error that names the file and line, but does not quote the line', async (_, bytes, message) => {
  expect(() => readText(bytes, 'a file')).toThrow(new RegExp(`^(?!.*secret)a file, ${message}`))
  for (const chunkBytes of [1, 100]) await expect(linesOf(bytes, chunkBytes)).rejects.toThrow(`a file, ${message}`)
})

test.each([
  [SHELL_COMMENTS, '# ge\xe4ndert\nA=1 # \xe4\n', 'B=a#\xe4'],
  [SHELL_COMMENTS, "# it's \xe4\n\n", 'B="a #\xe4"'],
  [NON_ASCII, 'friendlyName: J\xf6rg\n\n', 'a\0'],
])('the parts that match %s may be in any encoding', (ignored, accepted, refused) => {
  expect(readText(Buffer.from(accepted, 'latin1'), 'a file', ignored)).toBe(accepted.replace(/[\xe4\xf6]/g, '\uFFFD'))
  expect(() => readText(Buffer.from(accepted + refused, 'latin1'), 'a file', ignored)).toThrow('a file, line 3: ')
})

test.each([wide, (text: string) => wide(text).swap16()])('UTF-8 that was appended to a UTF-16 file is refused', (encode) => {
  for (const saved of ['a=1', 'a=1\r\n', '# a comment', '# a comment\n'])
    for (const appended of ['secret\n', 'secret1\n', '\nclient.secure=true', '\r\n# more\r\nA=1\r\n', '-----END KEY-----\n'])
      for (const ignored of [SHELL_COMMENTS, NON_ASCII])
        expect(() => readText(Buffer.concat([encode(saved), Buffer.from(appended)]), 'a file', ignored)).toThrow(
          /^a file, line \d: the file starts in UTF-16/,
        )
  const chinese = '# 服务器的数据目录和日志\n名=值'
  expect(readText(encode(chinese), 'a file')).toBe(chinese)
})

test('a file of which only the first line counts may end with the zero of a C string', () => {
  expect(readText(Buffer.from('1\n\0'), 'myid', LATER_LINES)).toMatch(/^1\n/)
  expect(() => readText(Buffer.from('12\n', 'utf16le'), 'myid', LATER_LINES)).toThrow('myid, line 1: it has a zero byte')
})
