// Decodes text files that users write: configuration, passwords, JAAS files, PEM, imports and scripts. Accepts UTF-8 and UTF-16,
// with or without a byte-order mark, and the line endings LF, CRLF and CR.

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

const strictDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/**
 * Decodes a whole file and normalizes line endings to LF. A line that is neither UTF-16 nor valid UTF-8 is read as ISO-8859-1,
 * like Java's properties files. This is decided per line, so a comment in another encoding cannot change a path or a password.
 * Throws `TextError`.
 */
export function readText(bytes: Uint8Array, name: string): string {
  const text = readTextAsBytes(bytes, name)
  return fromUtf8(text) ?? text.replace(/[^\n]+/g, (line) => fromUtf8(line) ?? line)
}

/**
 * Like `readText`, but returns one character per byte, so that a file can be rewritten without changing its other lines. UTF-16
 * is converted to UTF-8.
 */
export function readTextAsBytes(bytes: Uint8Array, name: string): string {
  const splitter = new LineSplitter(name)
  return [...splitter.push(bytes), splitter.end()].map(({ line }) => line).join('\n')
}

/**
 * Yields the lines of a stream. There is no fallback to ISO-8859-1, because the lines are stored as node data, and a wrongly
 * guessed encoding would corrupt them permanently. Invalid UTF-8 throws `TextError`, or becomes U+FFFD with `isLenient`.
 */
export async function* textLines(input: AsyncIterable<Uint8Array>, name: string, isLenient = false): AsyncGenerator<TextLine> {
  const splitter = new LineSplitter(name)
  const decode = ({ line, number }: TextLine): TextLine => {
    const text = isLenient ? Buffer.from(line, 'latin1').toString() : fromUtf8(line)
    if (text === null) throw new TextError(name, number, 'it is neither UTF-8 nor UTF-16')
    return { line: text, number }
  }
  for await (const chunk of input) for (const line of splitter.push(chunk)) yield decode(line)
  const last = splitter.end()
  if (last.line !== '') yield decode(last)
}

function fromUtf8(byteText: string): string | null {
  try {
    return strictDecoder.decode(Buffer.from(byteText, 'latin1'))
  } catch {
    return null
  }
}

type Encoding = 'bytes' | 'utf16le' | 'utf16be'

/** Without a byte-order mark, UTF-16 is recognized by the zero byte in its first ASCII character. */
function detectEncoding([first, second]: Uint8Array): Encoding {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf16le'
  return (first === 0xfe && second === 0xff) || (first === 0 && second !== 0) ? 'utf16be' : 'bytes'
}

/** Splits chunks into lines, as strings with one character per byte. */
class LineSplitter {
  private readonly name: string
  private encoding: Encoding | null = null
  /** A byte that cannot be decoded without the next one: the first byte of the input, or half a UTF-16 code unit. */
  private held: Uint8Array = new Uint8Array(0)
  /** The incomplete last line. */
  private rest = ''
  private isAfterReturn = false
  private number = 0

  constructor(name: string) {
    this.name = name
  }

  *push(chunk: Uint8Array): Generator<TextLine> {
    const text = this.codeUnits(Buffer.concat([this.held, chunk]))
    if (text === '') return
    const pieces = text.slice(Number(this.isAfterReturn && text.startsWith('\n'))).split(/\r\n|\r|\n/)
    this.isAfterReturn = text.endsWith('\r')
    const open = pieces.pop() ?? ''
    for (const piece of pieces) yield this.finishLine(piece)
    this.rest += open
  }

  /** Returns the text after the last line ending, which may be empty. */
  end(): TextLine {
    if (this.encoding === null) return this.finishLine(String.fromCharCode(...this.held).replace(/[\r\n]/, ''))
    // Detect ASCII appended to a UTF-16 file, as by `echo >>`. It would otherwise decode as valid Chinese characters.
    const lastBytes = Buffer.concat([this.inFileOrder(Buffer.from(this.rest.slice(-3), 'utf16le')), this.held])
    if (this.encoding !== 'bytes' && /[\t\n\r -~]{5}\n$/.test(lastBytes.toString('latin1')))
      throw new TextError(this.name, this.number + 1, 'the file starts in UTF-16 and continues in another encoding')
    if (this.held.length > 0)
      throw new TextError(this.name, this.number + 1, 'the file is cut short in the middle of a character of UTF-16')
    // Some C programs write their string's terminating zero to the file.
    if (this.rest === '\0') this.rest = ''
    return this.finishLine('')
  }

  private codeUnits(bytes: Buffer): string {
    if (bytes.length >= 2) this.encoding ??= detectEncoding(bytes)
    const length = this.encoding === 'bytes' ? bytes.length : bytes.length - (bytes.length % 2)
    this.held = bytes.subarray(length)
    return this.inFileOrder(bytes.subarray(0, length)).toString(this.encoding === 'bytes' ? 'latin1' : 'utf16le')
  }

  private inFileOrder(bytes: Buffer): Buffer {
    return this.encoding === 'utf16be' ? bytes.swap16() : bytes
  }

  private finishLine(piece: string): TextLine {
    const units = this.rest + piece
    const number = ++this.number
    this.rest = ''
    if (units.includes('\0'))
      throw new TextError(
        this.name,
        number,
        'it has a zero byte, so the file is binary, corrupt, in UTF-32 or in mixed encodings',
      )
    if (/\p{Surrogate}/u.test(units)) throw new TextError(this.name, number, 'it has an unpaired UTF-16 surrogate')
    const isWide = this.encoding === 'utf16le' || this.encoding === 'utf16be'
    const line = isWide ? Buffer.from(units).toString('latin1') : units
    // Concatenated files may have a byte-order mark on any line.
    return { line: line.replace(/^\xef\xbb\xbf/, ''), number }
  }
}
