// Rate-limits warnings that a peer can cause on every connection. The first of a kind is logged at once. Later ones are counted, and
// logged as one line for each interval.

import type { Logger } from '@tskeeper/protocol/basics'
import type { TimerHandle, Timers } from './runtime.ts'

const INTERVAL_MS = 10_000
/** The most warning kinds counted separately; the rest share one count. A kind may contain a peer's text, such as a certificate's name. */
const KINDS_MAX = 32
/** The most addresses that a line names. */
const ADDRESSES_MAX = 5
/** Operators look for single clients in the log, so this many closed connections of a kind get their own line in each interval. */
const CLOSED_LINES_MAX = 20

type Level = 'info' | 'warn'

/** The warnings of one kind that have not been logged yet. */
interface Tally {
  readonly level: Level
  /** The number of warnings that got their own log line in this interval. */
  lineCount: number
  count: number
  lastMessage: string
  /** Holds at most one more than `ADDRESSES_MAX`. */
  readonly addresses: Set<string>
  readonly timer: TimerHandle
}

export class RateLimitedWarnings {
  private readonly logger: Logger
  private readonly timers: Timers
  private readonly tallies = new Map<string, Tally>()
  private isStopped = false

  constructor(logger: Logger, timers: Timers) {
    this.logger = logger
    this.timers = timers
  }

  warn(kind: string, address: string, message: string): void {
    this.log('warn', kind, address, message, 1)
  }

  /** Logs why a connection is closed. Messages are of one kind if only their words with digits differ. */
  closed(level: Level, { socket }: { readonly socket: { readonly remoteAddress: string } }, message: string): void {
    const kind = message.split(' ').filter((word) => !/\d/.test(word))
    this.log(level, kind.join(' '), socket.remoteAddress, message, CLOSED_LINES_MAX)
  }

  private log(level: Level, kind: string, address: string, message: string, linesMax: number): void {
    if (this.isStopped) return
    const key = this.tallies.has(kind) || this.tallies.size < KINDS_MAX ? kind : level
    const tally = this.tallies.get(key) ?? this.beginInterval(key, level, 0)
    if (tally.lineCount < linesMax) {
      tally.lineCount++
      this.logger[level](message)
      return
    }
    tally.count++
    tally.lastMessage = message
    if (tally.addresses.size <= ADDRESSES_MAX) tally.addresses.add(address)
  }

  /** Logs the pending counts. Later warnings are dropped: they come from the connections that the server closes as it stops. */
  stop(): void {
    this.isStopped = true
    for (const [key, tally] of this.tallies) this.endInterval(key, tally)
  }

  private beginInterval(key: string, level: Level, lineCount: number): Tally {
    const timer = this.timers.after(INTERVAL_MS, () => {
      this.endInterval(key, tally)
      if (tally.count > 0) this.beginInterval(key, level, 1)
    })
    const tally: Tally = { level, lineCount, count: 0, lastMessage: '', addresses: new Set(), timer }
    this.tallies.set(key, tally)
    return tally
  }

  private endInterval(key: string, { level, count, lastMessage, addresses, timer }: Tally): void {
    timer.cancel()
    this.tallies.delete(key)
    if (count === 0) return
    const from = [...addresses].slice(0, ADDRESSES_MAX).join(', ') + (addresses.size > ADDRESSES_MAX ? ' and others' : '')
    this.logger[level](`${lastMessage} (${count} more of this kind in the last ${INTERVAL_MS / 1000} s, from ${from})`)
  }
}
