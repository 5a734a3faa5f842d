// The shell's input and output. On a terminal, watch events are printed above the line being typed, which stays intact.

import { clearScreenDown, createInterface, cursorTo, type Interface, moveCursor } from 'node:readline'
import { childPath } from '@tskeeper/protocol'
import { shownLines, shownText } from '@tskeeper/protocol/basics'
import { type TextLine, textLines } from '@tskeeper/storage/disk/text-file'
import type { Environment } from '../command/environment.ts'

/** Returns the completions for a line, and the part of the line that they complete. */
export type CompleterFn = (line: string) => Promise<[string[], string]>

/** Adds colours to text whose control characters are already escaped. Only the interactive terminal applies it. */
export type ColourizeFn = (text: string) => string

export interface Terminal {
  /** True after a terminal I/O error, which may have lost output. Undefined for terminals that print through `Environment`. */
  readonly isLost?: boolean
  /** Prints whole lines on stdout. */
  out(text: string, paint?: ColourizeFn): void
  /** Prints whole lines on stderr. */
  error(text: string, paint?: ColourizeFn): void
  /** The next line that is entered; null at the end of the input. */
  nextLine(): Promise<string | null>
  /** Redraws the prompt after it has changed. */
  refreshPrompt(): void
  close(): void
}

/** The shell's callbacks for a terminal. */
export interface TerminalOptions {
  readonly environment: Environment
  readonly prompt: () => string
  readonly complete: CompleterFn
  /** Called on Ctrl-C while a command runs. */
  readonly onInterrupt: () => void
}

/** The streams of an interactive terminal. */
export interface TerminalStreams {
  readonly input: NodeJS.ReadableStream
  readonly output: NodeJS.WritableStream
  /** Whether stderr is a terminal, too. */
  readonly isErrorHere: boolean
}

/** Reads lines from a pipe or file, without editing. The prompt is optional. */
export class PlainTerminal implements Terminal {
  private readonly options: TerminalOptions
  private readonly hasPrompt: boolean
  private lines: AsyncGenerator<TextLine> | null = null

  constructor(options: TerminalOptions, hasPrompt: boolean) {
    this.options = options
    this.hasPrompt = hasPrompt
  }

  out(text: string): void {
    this.options.environment.out(text)
  }

  error(text: string): void {
    this.options.environment.error(text)
  }

  async nextLine(): Promise<string | null> {
    // Open standard input lazily, so that a single command leaves it unread. Decode it leniently, because comments may be in any
    // encoding; commands reject garbled arguments themselves.
    this.lines ??= textLines(process.stdin, 'the input', true)
    if (this.hasPrompt) this.out(this.options.prompt())
    const next = await this.lines.next()
    return next.done === true ? null : next.value.line
  }

  refreshPrompt(): void {}

  close(): void {
    if (this.lines !== null) process.stdin.destroy()
  }
}

const HINT = 'To exit, press Ctrl-C again or Ctrl-D, or type quit\n'

/** A terminal with line editing, history and tab completion. */
export class InteractiveTerminal implements Terminal {
  isLost = false
  private readonly options: TerminalOptions
  private readonly editor: Interface
  private readonly streams: TerminalStreams
  private readonly lines: LineQueue = new LineQueue()
  /** Whether the prompt is on the screen. */
  private isAsking = false
  private wasInterrupted = false
  private isClosed = false

  constructor(options: TerminalOptions, streams: TerminalStreams) {
    this.options = options
    this.streams = streams
    // A lost terminal fails writes, reads and changes of its mode. Without a listener, that would end the process in the middle of a
    // command.
    for (const stream of [streams.input, streams.output]) stream.on('error', () => (this.isLost = true))
    this.editor = createInterface({
      input: streams.input,
      output: streams.output,
      terminal: true,
      historySize: 500,
      prompt: '',
      completer: (line: string, done: (error: null, result: [string[], string]) => void) => {
        options.complete(line).then(
          (result) => done(null, result),
          () => done(null, [[], line]),
        )
      },
    })
    this.editor.on('line', (line) => {
      this.wasInterrupted = false
      this.isAsking = false
      this.editor.setPrompt('')
      this.lines.push(line)
    })
    this.editor.on('close', () => this.leave())
    // Close the editor on the first error, and ignore later ones: closing resets the terminal mode, which may fail, too.
    this.editor.once('error', () => this.editor.on('error', () => undefined).close())
    this.editor.on('SIGINT', () => this.interrupt())
  }

  out(text: string, paint: ColourizeFn = (escaped) => escaped): void {
    this.above(paint(shownLines(text)))
  }

  error(text: string, paint?: ColourizeFn): void {
    if (this.streams.isErrorHere) this.out(text, paint)
    else this.options.environment.error(text)
  }

  nextLine(): Promise<string | null> {
    if (this.lines.isEmpty && !this.isClosed) {
      this.isAsking = true
      this.editor.setPrompt(this.options.prompt())
      this.editor.prompt(true)
    }
    return this.lines.next()
  }

  refreshPrompt(): void {
    if (!this.isAsking) return
    this.editor.setPrompt(this.options.prompt())
    this.editor.prompt(true)
  }

  close(): void {
    this.editor.close()
  }

  /** Erases the line being typed, prints the text, and redraws the line. */
  private above(text: string): void {
    const { output } = this.streams
    const isLineShown = !this.isClosed && (this.isAsking || this.editor.line !== '')
    if (isLineShown) {
      moveCursor(output, 0, -this.editor.getCursorPos().rows)
      cursorTo(output, 0)
      clearScreenDown(output)
    }
    output.write(text)
    if (!isLineShown) return
    // Readline would move up `prevRows` rows before redrawing. Reset it, so that it draws at the cursor.
    Reflect.set(this.editor, 'prevRows', 0)
    this.editor.prompt(true)
  }

  /** Handles the end of the input, and moves the cursor below the prompt. */
  private leave(): void {
    this.isClosed = true
    if (this.isAsking) this.streams.output.write('\n')
    this.isAsking = false
    this.lines.end()
  }

  private interrupt(): void {
    if (!this.isAsking) return this.options.onInterrupt()
    if (this.editor.line !== '') {
      this.editor.write(null, { ctrl: true, name: 'e' })
      this.editor.write(null, { ctrl: true, name: 'u' })
      return
    }
    if (this.wasInterrupted) return this.close()
    this.wasInterrupted = true
    this.above(HINT)
  }
}

/** Lines that were entered but have not run yet. */
class LineQueue {
  private readonly lines: string[] = []
  private waiting: ((line: string | null) => void) | null = null
  private isOver = false

  get isEmpty(): boolean {
    return this.lines.length === 0
  }

  push(line: string): void {
    const waiting = this.waiting
    this.waiting = null
    if (waiting === null) this.lines.push(line)
    else waiting(line)
  }

  end(): void {
    this.isOver = true
    this.waiting?.(null)
    this.waiting = null
  }

  next(): Promise<string | null> {
    const line = this.lines.shift()
    if (line !== undefined) return Promise.resolve(line)
    if (this.isOver) return Promise.resolve(null)
    return new Promise((resolve) => {
      this.waiting = resolve
    })
  }
}

/** The names that tab completion can offer. */
export interface CompletionSource {
  readonly commandNames: readonly string[]
  /** The names of a node's children; empty if there is no session. */
  children(path: string): Promise<readonly string[]>
}

/** Completes the last word of a line: a path when it begins with `/`, else the name of a command. */
export async function completeLine(line: string, source: CompletionSource): Promise<[string[], string]> {
  const word = /\S*$/.exec(line)?.[0] ?? ''
  if (!word.startsWith('/')) return [source.commandNames.filter((name) => name.startsWith(word)).sort(), word]
  const slash = word.lastIndexOf('/')
  const directory = slash === 0 ? '/' : word.slice(0, slash)
  const names = await source.children(directory)
  return [
    names
      .map((name) => childPath(directory, name))
      // Omit names with control characters, because the line editor would print them unescaped.
      .filter((path) => path.startsWith(word) && shownText(path) === path)
      .sort(),
    word,
  ]
}
