// How long a connection attempt waits for its server. A slow server looks like a hung one, so the first round through the list is
// quick, and each further round is more patient. The upper limit is the server's share of the session timeout, which Apache's Java
// client uses from the start.

/** The timeout of an attempt in the first round, if there are several addresses. A handshake of this length counts as slow. */
const FIRST_ATTEMPT_MS = 1_000
export const ATTEMPT_MS_MIN = 50

/** The settings of a search for a server, and what it has seen so far. */
export interface SearchHistory {
  /** The requested session timeout, or the granted one once there is a session. */
  readonly sessionTimeoutMs: number
  /** How long the application waits for the first connection, or null for no limit. */
  readonly deadlineMs: number | null
  /** See `SessionLiveness`. */
  readonly leaseLeftMs: number
  readonly serverCount: number
  /** The number of addresses of the attempt's server. */
  readonly addressCount: number
  /** The number of failed passes through the server list. */
  readonly roundsFailed: number
  /** Whether two servers accepted a connection, but did not answer in time. One is probably paused; two suggest that all are slow. */
  readonly areTwoSilent: boolean
  /** Whether two servers turned the client away. That suggests an election, after which they answer quickly. */
  readonly areTwoTurningAway: boolean
}

/** The point from which an attempt waits. `handshakeMs` is the duration of the TCP and TLS handshakes. */
export type AttemptStage =
  /** The attempt begins its lookup, or dials an address. */
  | { readonly name: 'dialling' }
  /** The attempt takes over a socket that opened after its own attempt had ended. */
  | { readonly name: 'opened late'; readonly handshakeMs: number }
  /** The attempt sends its connect request. It waits at least this long, even if lookup and handshake have used up its time. */
  | { readonly name: 'asking'; readonly handshakeMs: number; readonly isTls: boolean }

export function attemptTimeoutMs(history: SearchHistory, stage: AttemptStage): number {
  const roundMs = roundTimeoutMs(history)
  if (stage.name === 'dialling') return roundMs
  // A late socket delays the regular attempts, so its handshake counts against its timeout.
  if (stage.name === 'opened late') return Math.max(roundMs - stage.handshakeMs, Math.min(roundMs, FIRST_ATTEMPT_MS))
  const shareMs = history.sessionTimeoutMs / history.serverCount
  // Only the handshake counts against the share, as in Apache's client: a slow lookup says nothing about the server.
  const restMs = shareMs - stage.handshakeMs
  if (roundMs >= shareMs) return Math.max(roundMs / 2, restMs)
  const expectedMs = expectedAnswerMs(history, stage.isTls ? stage.handshakeMs : 0)
  return Math.max(roundMs / 2, Math.min(expectedMs, shareMs / history.addressCount, restMs))
}

/** Doubles with each round. A whole round fits into the session timeout, and the first one also into the application's deadline. */
function roundTimeoutMs({ sessionTimeoutMs, deadlineMs, serverCount, addressCount, roundsFailed }: SearchHistory): number {
  const count = serverCount * addressCount
  const longestMs = Math.max(ATTEMPT_MS_MIN, sessionTimeoutMs / count)
  if (count === 1) return longestMs
  const firstMs = Math.max(ATTEMPT_MS_MIN, Math.min(FIRST_ATTEMPT_MS, (deadlineMs ?? Number.POSITIVE_INFINITY) / count))
  return Math.min(longestMs, firstMs * 2 ** Math.min(roundsFailed, 20))
}

/** How long a slow server may need to answer, or 0 if nothing suggests that it is slow. */
function expectedAnswerMs(history: SearchHistory, tlsHandshakeMs: number): number {
  // A slow TLS handshake shows a slow server, whereas a slow TCP handshake only shows lost SYNs. The wait doubles with each round,
  // because repeating one that was too short would use up the session.
  const afterTlsMs = tlsHandshakeMs >= FIRST_ATTEMPT_MS ? 2 * tlsHandshakeMs * 2 ** history.roundsFailed : 0
  // Slow servers get their time from the second round on, because in the first an untried server may answer at once.
  const areAllSlow = history.areTwoSilent && !history.areTwoTurningAway && history.roundsFailed > 0
  // Half of the lease remains for another attempt: a proxy may never answer a connection that it accepted during an outage.
  return Math.max(afterTlsMs, areAllSlow ? history.leaseLeftMs / 2 : 0)
}
