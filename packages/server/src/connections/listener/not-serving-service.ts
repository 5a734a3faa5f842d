// Handles connections while the server has no role, or no file descriptor for another client. It answers four-letter words and
// closes all other connections, so that their clients try another server.

import type { Runtime } from '../../runtime/runtime.ts'
import type { ServerMetrics } from '../../telemetry/metrics/server-metrics.ts'
import type { ClientConnection, ConnectionService } from './client-connection.ts'
import { type FourLetterWordService, handleFourLetterWord } from './four-letter-word-service.ts'
import { NOT_SERVING_FRAME_LENGTH_MAX } from './input-buffer.ts'
import { ReplyFlusher } from './reply-flusher.ts'

export interface NotServingServiceDeps {
  readonly metrics: ServerMetrics
  readonly runtime: Pick<Runtime, 'clock' | 'timers'>
  readonly words: FourLetterWordService
  /** Called when a connect request is refused. */
  readonly onRefused: () => void
  readonly onEnding: (connection: ClientConnection) => void
  readonly onClosed: (connection: ClientConnection) => void
}

export class NotServingService implements ConnectionService {
  readonly isInLongTransaction = false
  readonly flusher: ReplyFlusher
  private readonly deps: NotServingServiceDeps

  constructor(deps: NotServingServiceDeps) {
    this.deps = deps
    this.flusher = new ReplyFlusher(deps.metrics, deps.runtime, null)
  }

  received(connection: ClientConnection, bytes: Uint8Array, _view: DataView, length: number): void {
    if (!connection.isOpen) return
    connection.lastHeardMs = this.deps.runtime.clock.monotonicMs()
    connection.input.append(bytes, 0, length)
    this.handleInput(connection, false)
  }

  /** `isCut` means that the input has ended, so a word is answered even if its argument is incomplete. */
  private handleInput(connection: ClientConnection, isCut: boolean): void {
    const { metrics, words } = this.deps
    const { bytes, view, start, size, limit } = connection.input
    if (size < 4) return
    const first = view.getInt32(start)
    const wordBytes = words.bytesOf(first)
    if (wordBytes >= 0) {
      if (!isCut && size - 4 < wordBytes) return
      handleFourLetterWord(words, metrics, connection, first, bytes.slice(start + 4, limit))
      this.flusher.flushAll()
    } else if (first < 0 || first > NOT_SERVING_FRAME_LENGTH_MAX) {
      connection.destroy()
    } else if (size - 4 >= first) {
      this.deps.onRefused()
      connection.destroy()
    }
  }

  inputEnded(connection: ClientConnection): void {
    this.handleInput(connection, true)
    connection.end()
  }

  continueInput(): void {}

  recordThreadReads(): void {}

  writeAnswered(): void {}

  blocked(): void {}

  drained(): void {}

  endIfDone(): void {}

  refuse(connection: ClientConnection): void {
    connection.destroy()
  }

  ending(connection: ClientConnection): void {
    this.deps.onEnding(connection)
  }

  closed(connection: ClientConnection): void {
    this.deps.onClosed(connection)
  }

  mayRead(): boolean {
    return false
  }
}
