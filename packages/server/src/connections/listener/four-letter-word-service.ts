import { SlicedText } from '../../runtime/sliced-text.ts'
import type { ServerMetrics } from '../../telemetry/metrics/server-metrics.ts'
import type { ClientConnection } from './client-connection.ts'

/** Answers four-letter words, which operators send instead of a connect request. */
export interface FourLetterWordService {
  /**
   * `word` is the connection's first four bytes as an int. Returns the length of the word's argument, or -1 if the four bytes may be the
   * length prefix of a connect request. Any other four bytes count as an unknown word.
   */
  bytesOf(word: number): number
  /** The answer, or null for an unknown word, whose connection is closed. */
  answer(connection: ClientConnection, word: number, rest: Uint8Array): string | SlicedText | null
  /** Sends a long answer, and ends the connection. */
  send(connection: ClientConnection, text: SlicedText): void
}

/** Answers a word and ends the connection. `rest` is the input after the word. */
export function handleFourLetterWord(
  words: FourLetterWordService,
  { connections }: ServerMetrics,
  connection: ClientConnection,
  word: number,
  rest: Uint8Array,
): void {
  connections.packetsReceived++
  connection.statistics.received++
  connection.statistics.measuredRequests++
  const answer = words.answer(connection, word, rest)
  if (answer === null) {
    connection.destroy()
    return
  }
  connection.isClosedByClient = true
  connections.packetsSent++
  connection.statistics.sent++
  if (answer instanceof SlicedText) {
    words.send(connection, answer)
    return
  }
  connection.replies().writeBytes(new TextEncoder().encode(answer))
  connection.end()
}
