import { closeSync, fstatSync, statSync, writeSync } from 'node:fs'
import { asError, shownLines, shownText } from '@tskeeper/protocol/basics'

/** The parts of its process that a command may use. Tests pass their own. */
export interface Environment {
  readonly variables: Readonly<Record<string, string | undefined>>
  readonly workingDirectory: string
  /** Stdout and stderr go to the same terminal or file. */
  readonly hasOneOutput: boolean
  /** Stdout is a terminal. */
  readonly hasTerminal?: boolean
  /** Writes to stdout, without adding a newline. Control characters are escaped on a terminal, but not in a pipe or file. */
  out(text: string): void
  /** Writes bytes to stdout. Absent if stdout is a terminal. */
  readonly outBytes?: ((bytes: Uint8Array) => void) | undefined
  /** Whether `out` has failed. A command that only prints can then stop. */
  isOutClosed?(): boolean
  /** The error that truncated stdout, or null. A closed pipe, as in `tskeeper --help | head -1`, does not count. */
  outFailure?(): Error | null
  /** Like `out`, for stderr. */
  error(text: string): void
  /** If stderr is a terminal, shows a line there until the next output replaces it. The empty text removes it. */
  progress?(text: string): void
  sleep(timeMs: number): Promise<void>
}

/** An environment whose output never throws. */
export type NonThrowingEnvironment = Environment & Required<Pick<Environment, 'outFailure'>>

/** Makes output never throw, so that a lost terminal or a full disk cannot abort a command between two changes. All commands use it. */
export function withNonThrowingOutput(environment: Environment): NonThrowingEnvironment {
  let failure: NodeJS.ErrnoException | null = null
  const { outBytes } = environment
  return {
    ...environment,
    // Stop writing after a failure, because later text would hide that the output is incomplete.
    out: (text) => void (failure ??= failureOf(() => environment.out(text))),
    outBytes: outBytes && ((bytes) => void (failure ??= failureOf(() => outBytes(bytes)))),
    isOutClosed: () => failure !== null,
    outFailure: () => (failure?.code === 'EPIPE' ? null : failure),
    error: (text) => void failureOf(() => environment.error(text)),
    progress: (text) => void failureOf(() => environment.progress?.(text)),
    sleep: (timeMs) => environment.sleep(timeMs),
  }
}

function failureOf(action: () => void): Error | null {
  try {
    action()
    return null
  } catch (error) {
    return asError(error)
  }
}

/** Closes the descriptors of disconnected terminals. Call it just before exit, when Node would abort trying to restore their modes. */
export function closeLostTerminals(): void {
  // Only the main thread closes descriptors, because the process keeps running after a worker thread exits.
  const isLost = (descriptor: number): boolean =>
    !process.getBuiltinModule('node:tty').isatty(descriptor) && process.getBuiltinModule('node:worker_threads').isMainThread
  // A daemon's /dev/null stays open. A thread that is just starting could get its number, and libuv aborts when it closes that.
  const close = (descriptor: number): void => {
    if (fstatSync(descriptor).rdev !== statSync('/dev/null').rdev) closeSync(descriptor)
  }
  for (const descriptor of [0, 1, 2]) if (isTerminal(descriptor) && isLost(descriptor)) failureOf(() => close(descriptor))
}

/** The environment of this process. Output is written synchronously, so that none is lost when the process exits. */
export function processEnvironment(): Environment {
  const progress = progressLine()
  return {
    variables: process.env,
    workingDirectory: process.cwd(),
    hasOneOutput: isSameFile(1, 2),
    hasTerminal: isTerminal(1),
    out: writerTo(1, progress),
    outBytes: isTerminal(1) ? undefined : (bytes) => write(1, bytes),
    error: writerTo(2, progress),
    progress,
    sleep: (timeMs) => new Promise((resolve) => setTimeout(resolve, timeMs)),
  }
}

/** Formats untrusted text within a line. On a terminal it also escapes line breaks, so that the text cannot forge a line. */
export function untrustedTextFormatter({ hasTerminal }: Pick<Environment, 'hasTerminal'>): (text: string) => string {
  return hasTerminal === true ? shownText : (text) => text
}

/** For `--json`: stdout is reserved for the result, so the command's other text goes to stderr. */
export function withTextOnStderr(environment: Environment): Environment {
  return {
    variables: environment.variables,
    workingDirectory: environment.workingDirectory,
    hasOneOutput: true,
    out: (text) => environment.error(text),
    error: (text) => environment.error(text),
    progress: (text) => environment.progress?.(text),
    sleep: (timeMs) => environment.sleep(timeMs),
  }
}

function writerTo(descriptor: number, progress: (text: string) => void): (text: string) => void {
  const format = isTerminal(descriptor) ? shownLines : (text: string) => text
  return (text) => {
    progress('')
    write(descriptor, format(text))
  }
}

/** The progress line is truncated to this length, because a wrapped line could not be erased. */
const PROGRESS_LENGTH_MAX = 79
const ERASE_LINE = '\r\x1b[K'

function progressLine(): (text: string) => void {
  const isShown = isTerminal(2) && process.env['TERM'] !== 'dumb'
  let displayed = ''
  return (text) => {
    if (!isShown || text === displayed) return
    displayed = text
    // Ignore errors: stdout erases the progress line before each write, and may work although stderr has failed.
    failureOf(() => write(2, ERASE_LINE + shownText(text).slice(0, PROGRESS_LENGTH_MAX)))
  }
}

/** Treats any character device as a terminal, so that commands need not load `node:tty`. */
function isTerminal(descriptor: number): boolean {
  try {
    return fstatSync(descriptor).isCharacterDevice()
  } catch {
    // The descriptor is closed.
    return false
  }
}

function isSameFile(one: number, other: number): boolean {
  try {
    const first = fstatSync(one)
    const second = fstatSync(other)
    return first.dev === second.dev && first.ino === second.ino
  } catch {
    // One of the descriptors is closed.
    return false
  }
}

/** Writes the whole text. */
function write(descriptor: number, text: string | Uint8Array): void {
  const bytes = typeof text === 'string' ? Buffer.from(text, 'utf8') : text
  for (let offset = 0; offset < bytes.length;) {
    try {
      offset += writeSync(descriptor, bytes, offset)
    } catch (error) {
      const code = error instanceof Error && 'code' in error ? error.code : ''
      if (code !== 'EAGAIN') throw error
      // The pipe is full and another process has made it non-blocking. Wait for the reader.
      Atomics.wait(PAUSE, 0, 0, FULL_PIPE_PAUSE_MS)
    }
  }
}

const FULL_PIPE_PAUSE_MS = 5
const PAUSE = new Int32Array(new SharedArrayBuffer(4))
