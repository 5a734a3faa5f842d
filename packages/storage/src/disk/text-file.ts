// Decodes text that users write: configuration, passwords, JAAS files, PEM, imports and scripts. Accepts UTF-8, UTF-16 with a
// byte-order mark, and the line endings LF, CRLF and CR.

import { getBOMEncoding, legacyHookDecode } from '@exodus/bytes/encoding-lite.js'

export { getBOMEncoding as markedEncoding }

/**
 * The input is not valid text. The message names the file and line but quotes nothing, because the line may contain a password.
 */
export class TextError extends Error {
  override readonly name: string = 'TextError'
  readonly code: string = 'BAD_ENCODING'

  constructor(file: string, line: number, problem: string) {
    super(`${file}, line ${line}: ${problem}. Save the text as UTF-8`)
  }
}

/** A line with its number, counted from 1. */
export interface TextLine {
  readonly line: string
  readonly number: number
}

const ZERO_BYTE = 'it has a zero byte, so the file is binary, corrupt, or in UTF-16 without a byte-order mark'
const INVALID_BYTES = 'it has an invalid character, so the file is corrupt or in another encoding'
const LINE_END = /\r\n?|\n/
/** Concatenated files may have a byte-order mark on any line. */
const MARK = /^\uFEFF/
/** The bytes of a line, a key or a comment that `echo >>` has appended. In a UTF-16 file they are valid too, as Chinese characters. */
const APPENDED_ASCII = /[^\0]{5}\n$|[\w.]{6} ?=[^\0]|\n#[^\0]/

/** For `readText`, if only the first line of the file counts. */
export const LATER_LINES: RegExp = /\n.*/gs
/** For `readText`, if only the ASCII in the file counts, as in PEM. */
export const NON_ASCII: RegExp = /[\x80-\uffff]/g
/** For `readText`: the comments of a shell script. A `#` before a quote may be inside a string. */
export const SHELL_COMMENTS: RegExp = /^[ \t]*#.*|(?<!\S)#[^\n"']*$/gm

/** Decodes a whole file, with LF for each line ending and U+FFFD for invalid bytes. */
export function decodeFile(bytes: Uint8Array): string {
  return legacyHookDecode(bytes, 'utf-8')
    .split(LINE_END)
    .map((line) => line.replace(MARK, ''))
    .join('\n')
}

/**
 * Like `decodeFile`, but throws `TextError` for a character that shows a wrong encoding, which could hide a setting, or change a
 * path or a password. The parts that match `ignored`, such as comments, may be in any encoding.
 */
export function readText(bytes: Uint8Array, name: string, ignored?: RegExp): string {
  const text = decodeFile(bytes)
  if (getBOMEncoding(bytes)?.startsWith('utf-16') && APPENDED_ASCII.test(Buffer.from(bytes).toString('latin1')))
    throw new TextError(name, text.split('\n').length, 'the file starts in UTF-16 and continues in another encoding')
  const checked = ignored === undefined ? text : text.replace(ignored, (part) => part.replace(/[^\n]/g, ''))
  for (const [index, line] of checked.split('\n').entries()) checkLine({ line, number: index + 1 }, name, true)
  return text
}

function checkLine({ line, number }: TextLine, name: string, isReplacementInvalid: boolean): void {
  if (line.includes('\0')) throw new TextError(name, number, ZERO_BYTE)
  if (isReplacementInvalid && line.includes('\uFFFD')) throw new TextError(name, number, INVALID_BYTES)
}

/**
 * Yields the lines of a stream. Invalid bytes throw `TextError`, or become U+FFFD with `isLenient`. A U+FFFD that the stream
 * itself contains is kept, because an export must carry any text.
 */
export async function* textLines(input: AsyncIterable<Uint8Array>, name: string, isLenient = false): AsyncGenerator<TextLine> {
  let rest = ''
  let number = 0
  let isAfterReturn = false
  let isCorrupt = false
  const finish = (end: string): TextLine => {
    const finished = { line: (rest + end).replace(MARK, ''), number: ++number }
    rest = ''
    checkLine(finished, name, isCorrupt && !isLenient)
    return finished
  }
  for await (const piece of decodePieces(input)) {
    isCorrupt ||= !piece.isValid
    if (piece.text === '') continue
    const lines = piece.text.slice(Number(isAfterReturn && piece.text.startsWith('\n'))).split(LINE_END)
    isAfterReturn = piece.text.endsWith('\r')
    const open = lines.pop() ?? ''
    for (const line of lines) yield finish(line)
    rest += open
  }
  if (rest !== '') yield finish('')
}

/** A fatal decoder does not say where it failed, so it only checks, and a second one supplies the text. */
async function* decodePieces(input: AsyncIterable<Uint8Array>): AsyncGenerator<{ text: string; isValid: boolean }> {
  let decoders: Record<'lenient' | 'fatal', InstanceType<typeof TextDecoder>> | undefined
  const decode = (bytes: Uint8Array, stream: boolean): { text: string; isValid: boolean } => {
    const encoding = getBOMEncoding(bytes) ?? 'utf-8'
    decoders ??= { lenient: new TextDecoder(encoding), fatal: new TextDecoder(encoding, { fatal: true }) }
    const text = decoders.lenient.decode(bytes, { stream })
    try {
      decoders.fatal.decode(bytes, { stream })
      return { text, isValid: true }
    } catch {
      return { text, isValid: false }
    }
  }
  let held: Uint8Array = new Uint8Array(0)
  for await (const chunk of input) {
    const bytes = held.length === 0 ? chunk : Buffer.concat([held, chunk])
    // The mark of UTF-16 has two bytes.
    const isTooShort = decoders === undefined && bytes.length < 2
    held = isTooShort ? bytes : new Uint8Array(0)
    if (!isTooShort) yield decode(bytes, true)
  }
  yield decode(held, false)
}
