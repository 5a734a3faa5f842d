import type { ConnectionHandler } from '../../runtime/network.ts'
import type { Scheduler } from '../../runtime/scheduler.ts'
import type { SlicedText } from '../../runtime/sliced-text.ts'
import type { ClientConnection } from './client-connection.ts'

/**
 * Streams a long answer to a four-letter word with backpressure, and then ends the connection. It takes over the socket's events
 * meanwhile.
 */
export class StreamedFourLetterWordReply implements ConnectionHandler {
  private readonly connection: ClientConnection
  private readonly text: SlicedText
  private readonly scheduler: Scheduler
  private readonly encoder = new TextEncoder()
  private isClosed = false
  private readonly send = (): void => this.sendSlice()

  constructor(connection: ClientConnection, text: SlicedText, scheduler: Scheduler) {
    this.connection = connection
    this.text = text
    this.scheduler = scheduler
  }

  start(): void {
    this.connection.socket.handler = this
    this.sendSlice()
  }

  private sendSlice(): void {
    if (this.isClosed) return
    const bytes = this.encoder.encode(this.text.next())
    if (bytes.length === 0 || this.connection.socket.write(bytes, bytes.length)) this.goOn()
  }

  private goOn(): void {
    // A client that reads the answer must not be closed as idle.
    this.connection.lastHeardMs = this.scheduler.clock.monotonicMs()
    if (this.text.isDone) this.connection.end()
    else this.scheduler.adminQueue.add(this.send)
  }

  onDrain(): void {
    this.goOn()
  }

  onClose(): void {
    this.isClosed = true
    this.text.stop()
    this.connection.onClose()
  }

  /** Input after the word is ignored. */
  onData(): void {}

  onEnd(): void {}
}
