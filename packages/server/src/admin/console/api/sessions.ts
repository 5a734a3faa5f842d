// The sessions of clients, as one server knows them.

export type SessionOrder = 'latency' | 'outstanding' | 'ephemerals' | 'watches' | 'age'

export interface SessionsReply {
  /** The number of global and local sessions, ignoring the filter. */
  readonly total: number
  /** The number of local sessions, which only this server knows. */
  readonly localCount: number
  /** The number of watches of all clients of this server. */
  readonly watchCount: number
  /** The number of sessions connected to this server. */
  readonly hereCount: number
  /** The number of sessions that match the filter. */
  readonly foundCount: number
  readonly sessions: readonly SessionView[]
  readonly outstandingCount: number
  /** The oldest outstanding requests. */
  readonly requests: readonly RequestView[]
}

export interface SessionView {
  readonly id: string
  readonly timeoutMs: number
  readonly ephemeralCount: number
  /** The session's connection to this server; null if the client is connected to another server, or disconnected. */
  readonly connection: SessionConnectionView | null
}

export interface SessionConnectionView {
  readonly address: string
  readonly sinceMs: number
  /** Abbreviated as in `cons`; null before the first operation. */
  readonly lastOperation: string | null
  readonly lastAnswerMs: number | null
  readonly latencyMs: { readonly last: number; readonly average: number; readonly max: number }
  readonly outstanding: number
  readonly received: number
  readonly sent: number
  readonly watchCount: number
}

/** The client address of each requested session; null without a connection to this server. Sessions that have ended are missing. */
export type SessionAddresses = Readonly<Record<string, string | null>>

export interface RequestView {
  readonly session: string
  readonly operation: string
  readonly path: string | null
  readonly zxid: number | null
  readonly ageMs: number
}

/** A session with its ephemeral nodes and watches. Paths that the operator may not see are only counted. */
export interface SessionReply {
  readonly session: SessionView
  readonly ephemerals: PathsView
  readonly watches: PathsView
}

export interface PathsView {
  readonly total: number
  /** The first paths in sort order. */
  readonly paths: readonly string[]
  readonly hiddenCount: number
}
