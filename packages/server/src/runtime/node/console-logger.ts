// Log lines in the layout that Apache's server prints to its console, because people's log pipelines parse it:
//
//   2026-11-20 18:06:00,123 [myid:1] - INFO  [main:config] - message key=value other="two words"
//
// One line is one write. Text from outside (paths, client data) cannot start a line of its own: line breaks
// inside messages and values are escaped. An error given in the field `error` adds its chain of causes on
// the lines below.
//
// With `log.format=json`, each line is one object instead, and the chain of causes is a string in it:
//
//   {"time":"2026-11-20T18:06:00.123Z","level":"INFO","myid":1,"component":"config","message":"...","fields":{},"error":"..."}

import { truncateMiddle } from '@tskeeper/history/truncate-text'
import { escapeControls, hexText, type LogFields, type Logger, shownLines, shownText } from '@tskeeper/protocol/basics'
import type { WatchdogWarningFormat } from '@tskeeper/storage/disk/stall-detector'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { LogTimestampFormatter } from '../log-timestamp.ts'
import type { Clock } from '../runtime.ts'

/** Ordered from most to least verbose. */
export type LogLevel = 'TRACE' | 'DEBUG' | 'INFO' | 'WARN' | 'ERROR' | 'OFF'

export type LogFormat = 'text' | 'json'

const LEVELS: readonly LogLevel[] = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'OFF']

/** Receives each complete line, including its newline. The logger catches its exceptions. */
export type LogSink = (line: string) => void

export interface ConsoleLoggerOptions {
  readonly level: LogLevel
  /** Defaults to `text`. */
  readonly format?: LogFormat
  readonly clock: Pick<Clock, 'nowMs'>
  readonly write: LogSink
  /** Printed in the second pair of brackets. */
  readonly component?: string
}

/** Writes log lines. It never throws, even if the sink fails. */
export class ConsoleLogger implements Logger {
  private readonly shared: SharedState
  private readonly component: string

  constructor(options: ConsoleLoggerOptions, shared?: SharedState) {
    this.shared = shared ?? {
      threshold: LEVELS.indexOf(options.level),
      clock: options.clock,
      write: options.write,
      format: options.format ?? 'text',
      myId: null,
      time: new LogTimestampFormatter(),
      lostLineCount: 0,
    }
    this.component = options.component ?? 'server'
  }

  /** A logger for the same log with another component name. */
  forComponent(component: string): ConsoleLogger {
    const { clock, write } = this.shared
    return new ConsoleLogger({ level: this.level, clock, write, component }, this.shared)
  }

  /** Sets the server id for all later lines, including those of other components. */
  setMyId(myId: number): void {
    this.shared.myId = myId
  }

  /** The format of all later lines, including those of other components. */
  get format(): LogFormat {
    return this.shared.format
  }

  set format(format: LogFormat) {
    this.shared.format = format
  }

  /** Lines below this level are not written. */
  get level(): LogLevel {
    return LEVELS[this.shared.threshold] ?? 'INFO'
  }

  trace(message: string, fields?: LogFields): void {
    if (this.shared.threshold <= 0) this.line('TRACE', message, fields)
  }

  debug(message: string, fields?: LogFields): void {
    if (this.shared.threshold <= 1) this.line('DEBUG', message, fields)
  }

  info(message: string, fields?: LogFields): void {
    if (this.shared.threshold <= 2) this.line('INFO', message, fields)
  }

  warn(message: string, fields?: LogFields): void {
    if (this.shared.threshold <= 3) this.line('WARN', message, fields)
  }

  error(message: string, fields?: LogFields): void {
    if (this.shared.threshold <= 4) this.line('ERROR', message, fields)
  }

  /** How another thread must format a warning; null if warnings are not written. */
  get warningLayout(): WatchdogWarningFormat | null {
    if (this.shared.threshold > 3) return null
    if (this.format === 'text') return { prefix: this.prefix('WARN') }
    return { members: this.members('WARN') }
  }

  /** Logs that the sink accepted `count` lines but could not write them. This ignores the log level. */
  linesLost(count: number): void {
    this.shared.lostLineCount += count
    this.emit('')
  }

  /**
   * Formats output that is not a log line, such as a launcher's message, but ends up in the log. The text format leaves it as it
   * is. This ignores the log level.
   */
  wrap(level: LogLevel, text: string): string {
    if (this.format === 'text') return text
    return text.trim() === '' ? '' : this.formatLine(level, text.trimEnd(), undefined)
  }

  private prefix(level: LogLevel): string {
    return ` [myid:${this.shared.myId ?? ''}] - ${level.padEnd(5)} [main:${this.component}] - `
  }

  private members(level: LogLevel): object {
    return { level, myid: this.shared.myId ?? undefined, component: this.component }
  }

  private formatLine(level: LogLevel, message: string, fields: LogFields | undefined): string {
    const nowMs = this.shared.clock.nowMs()
    const bounded = truncateMiddle(message)
    if (this.format === 'text')
      return `${this.shared.time.text(nowMs)}${this.prefix(level)}${escapeControls(bounded)}${fieldText(fields ?? {})}\n`
    const line = { time: new Date(nowMs).toISOString(), ...this.members(level), message: bounded, ...jsonFields(fields ?? {}) }
    // JSON leaves some characters unescaped that move a terminal's cursor or count as line breaks.
    return `${shownText(JSON.stringify(line))}\n`
  }

  private line(level: LogLevel, message: string, fields: LogFields | undefined): void {
    this.emit(this.formatLine(level, message, fields))
  }

  private emit(line: string): void {
    const { shared } = this
    const { lostLineCount } = shared
    shared.lostLineCount = 0
    const notice =
      lostLineCount === 0
        ? ''
        : this.forComponent('log').formatLine('WARN', `${lostLineCount} lines of this log could not be written`, undefined)
    try {
      shared.write(notice + line)
    } catch {
      // The server keeps running without its log. If the sink recovers, the next line reports how many were lost.
      shared.lostLineCount = lostLineCount + 1
    }
  }
}

/** The state that the loggers of all components share. */
interface SharedState {
  readonly threshold: number
  readonly clock: Pick<Clock, 'nowMs'>
  readonly write: LogSink
  format: LogFormat
  myId: number | null
  readonly time: LogTimestampFormatter
  lostLineCount: number
}

/** Parses the name of a log level, ignoring case; null if it is unknown. */
export function parseLogLevel(text: string): LogLevel | null {
  const word = text.trim().toUpperCase()
  const level = word === 'WARNING' ? 'WARN' : word === 'ALL' ? 'TRACE' : word === 'FATAL' ? 'ERROR' : word
  return LEVELS.find((candidate) => candidate === level) ?? null
}

/** Numbers, booleans and null keep their type. Other values become strings, so that their length is bounded. */
function jsonFields({ error, ...fields }: LogFields): object {
  const values = Object.entries(fields).flatMap(([key, value]) => {
    if (value === undefined) return []
    if (value === null || typeof value === 'number' || typeof value === 'boolean') return [[key, value]]
    return [[key, truncateMiddle(typeof value === 'string' ? value : value instanceof Error ? value.message : valueText(value))]]
  })
  return { fields: values.length === 0 ? undefined : Object.fromEntries(values), error: errorText(error).slice(1) || undefined }
}

function fieldText(fields: LogFields): string {
  let text = ''
  let tail = ''
  for (const [key, value] of Object.entries(fields)) {
    if (key === 'error') tail = errorText(value)
    else if (value !== undefined) text += ` ${key}=${escapeControls(truncateMiddle(valueText(value)))}`
  }
  return text + tail
}

function valueText(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value)
    case 'bigint':
      // Session ids are conventionally printed as unsigned hexadecimal numbers.
      return hexText(value)
    case 'object':
      return value === null ? 'null' : objectText(value)
    default:
      return String(value)
  }
}

function objectText(value: object): string {
  if (value instanceof Error) return JSON.stringify(value.message)
  try {
    return JSON.stringify(value, (_key, inner: unknown) => (typeof inner === 'bigint' ? valueText(inner) : inner))
  } catch {
    return '"[unprintable]"'
  }
}

/**
 * Formats an error and its causes, one below the other. A `StartupError` is self-explanatory and gets no stack trace. Any other
 * top-level error gets a stack trace, and so does a cause that is a programming error.
 */
function errorText(error: unknown): string {
  const isExplained = error instanceof StartupError
  let text = ''
  let current = error
  for (let depth = 0; current !== undefined && current !== null && depth < CAUSES_MAX; depth++) {
    text += `\n${depth === 0 ? '' : 'Caused by: '}${truncateMiddle(bodyText(current, isExplained))}`
    current = current instanceof Error ? current.cause : undefined
  }
  return text
}

function bodyText(error: unknown, isExplained: boolean): string {
  if (!(error instanceof Error)) return escapeControls(String(error))
  const hasStack = !isExplained || isMistake(error)
  return hasStack ? stackText(error) : escapeControls(error.message)
}

/** A stack begins with the message, which may quote a client. Only the frames after it get lines of their own. */
function stackText({ stack, message }: Error): string {
  const start = stack?.indexOf(message) ?? -1
  if (stack === undefined || start < 0) return shownLines(stack ?? escapeControls(message))
  const end = start + message.length
  return escapeControls(stack.slice(0, end)) + shownLines(stack.slice(end))
}

/** Bounds the chain of causes, which may be circular. */
const CAUSES_MAX = 10

function isMistake(error: Error): boolean {
  return (
    error instanceof TypeError ||
    error instanceof RangeError ||
    error instanceof ReferenceError ||
    error.name === 'AssertionError'
  )
}
