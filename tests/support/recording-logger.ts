import type { LogFields, Logger } from '../../packages/protocol/src/basics/index.ts'

/** Records a server's log for assertions. Trace messages are dropped, because there may be very many. */
export class RecordingLogger implements Logger {
  /** "level message", oldest first. */
  readonly lines: string[] = []

  trace(_message: string, _fields?: LogFields): void {}

  debug(message: string, _fields?: LogFields): void {
    this.lines.push(`debug ${message}`)
  }

  info(message: string, _fields?: LogFields): void {
    this.lines.push(`info ${message}`)
  }

  warn(message: string, _fields?: LogFields): void {
    this.lines.push(`warn ${message}`)
  }

  error(message: string, _fields?: LogFields): void {
    this.lines.push(`error ${message}`)
  }

  /** Returns the lines of one level as a single string. */
  text(level: string): string {
    return this.lines.filter((line) => line.startsWith(`${level} `)).join('\n')
  }

  /** The lines that contain `text`. */
  linesWith(text: string): string[] {
    return this.lines.filter((line) => line.includes(text))
  }
}
