import { truncateMiddle } from '@tskeeper/history/truncate-text'
import type { LogFields, Logger } from '@tskeeper/protocol/basics'
import { namedNodes } from '../runtime/log-node-paths.ts'
import type { Clock } from '../runtime/runtime.ts'
import type { CallerPermissions } from '../security/auth/access-control.ts'

export interface LogLine {
  readonly timeMs: number
  readonly level: 'info' | 'warn' | 'error'
  readonly text: string
}

interface KeptLine extends LogLine {
  /** The text without the paths of nodes. */
  readonly redactedText: string
  /** The nodes in the text, or null if one of their names was protected at the time. */
  readonly publicPaths: readonly string[] | null
}

const LINES_MAX = 200

/** Forwards to another logger, and keeps the last lines for the console's log page. */
export class RecentLogBuffer implements Logger {
  readonly target: Logger
  /** Whether everybody may know a path now. Until the server has a tree, no path is public. */
  isPublic: (path: string) => boolean = () => false
  /** A ring buffer. Once it is full, the oldest line is at `next`. */
  private readonly ring: KeptLine[] = []
  private next = 0
  private readonly clock: Clock

  constructor(target: Logger, clock: Clock) {
    this.target = target
    this.clock = clock
  }

  /**
   * The kept lines, newest first. A path is shown if it was public then and the reader may know it now. The current ACLs alone are
   * not enough, because the node that protected a name may have been deleted.
   */
  lines(reader: Pick<CallerPermissions, 'isUnrestricted' | 'mayKnow'>): LogLine[] {
    const kept = [...this.ring.slice(this.next), ...this.ring.slice(0, this.next)].reverse()
    return kept.map(({ timeMs, level, text, redactedText, publicPaths }) => {
      const isShown = reader.isUnrestricted || publicPaths?.every((path) => reader.mayKnow(path)) === true
      return { timeMs, level, text: isShown ? text : redactedText }
    })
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
    const text = cause instanceof Error ? `${message}: ${cause.message}` : message
    const paths = namedNodes(fields).filter((path) => path !== '/')
    this.ring[this.next] = {
      timeMs: this.clock.nowMs(),
      level,
      text: truncateMiddle(text),
      redactedText: truncateMiddle(withoutPaths(text, paths)),
      publicPaths: paths.every((path) => this.isPublic(path)) ? paths : null,
    }
    this.next = (this.next + 1) % LINES_MAX
  }
}

/** Hides each path, also if it is quoted as JSON. Longer paths go first, because a shorter one may be their prefix. */
function withoutPaths(text: string, paths: readonly string[]): string {
  const spellings = paths.flatMap((path) => [JSON.stringify(path), path]).sort((left, right) => right.length - left.length)
  return spellings.reduce((rest, spelling) => rest.replaceAll(spelling, '(hidden)'), text)
}
