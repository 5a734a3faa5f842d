import { truncateMiddle } from '@tskeeper/history/truncate-text'
import type { LogFields, Logger } from '@tskeeper/protocol/basics'
import type { Clock } from '../runtime/runtime.ts'

export interface LogLine {
  readonly timeMs: number
  readonly level: 'info' | 'warn' | 'error'
  readonly text: string
}

const LINES_MAX = 200

/** Forwards to another logger, and keeps the last lines for the console's log page. */
export class RecentLogBuffer implements Logger {
  readonly target: Logger
  /** A ring buffer. Once it is full, the oldest line is at `next`. */
  private readonly ring: LogLine[] = []
  private next = 0
  private readonly clock: Clock

  constructor(target: Logger, clock: Clock) {
    this.target = target
    this.clock = clock
  }

  /** The kept lines, newest first. */
  lines(): LogLine[] {
    return [...this.ring.slice(this.next), ...this.ring.slice(0, this.next)].reverse()
  }

  trace(message: string, fields?: LogFields): void {
    this.target.trace(message, fields)
  }

  debug(message: string, fields?: LogFields): void {
    this.target.debug(message, fields)
  }

  info(message: string, fields?: LogFields): void {
    this.keep('info', message, fields)
    this.target.info(message, fields)
  }

  warn(message: string, fields?: LogFields): void {
    this.keep('warn', message, fields)
    this.target.warn(message, fields)
  }

  error(message: string, fields?: LogFields): void {
    this.keep('error', message, fields)
    this.target.error(message, fields)
  }

  private keep(level: LogLine['level'], message: string, fields: LogFields | undefined): void {
    // Keep only the text. The other fields could keep large objects from being garbage collected.
    const cause = fields?.['error']
    const text = truncateMiddle(cause instanceof Error ? `${message}: ${cause.message}` : message)
    this.ring[this.next] = { timeMs: this.clock.nowMs(), level, text }
    this.next = (this.next + 1) % LINES_MAX
  }
}
