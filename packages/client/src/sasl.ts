/** One side of a SASL exchange, such as `digestMd5`. It starts again for each connection. */
export interface SaslMechanism {
  /** Starts the exchange. Returns the first token, or null if the server sends the first one. */
  start(): Uint8Array | null
  /**
   * Returns the response to a server's token, or null when the exchange is complete. `token` is null if the server sent none.
   * Throws if the server's token is invalid or the server ends the exchange too soon.
   */
  step(token: Uint8Array | null): Uint8Array | null
  /**
   * Returns an independent mechanism. If it exists, the client calls it for each connection, so that several clients can share this one.
   */
  copy?(): SaslMechanism
  /**
   * For a mechanism that waits for another service, such as `kerberos()`. If it exists, the client calls it for each connection,
   * instead of `start` and `step`.
   *
   * If such a login fails, the client ends in the state `auth-failed`, with three exceptions: the error has the property
   * `isTemporary: true`, the credential is older than the client's first attempt, or the client has logged in before.
   * Then the client keeps its session and tries again.
   */
  createAsyncExchange?(server: SaslServer): SaslExchange
}

/** The server of a SASL exchange. */
export interface SaslServer {
  /** The host as written in the connect string. */
  readonly host: string
  /** The address that the client is connected to. */
  readonly address: string
  readonly port: number
}

/** An asynchronous login on one connection. The client waits for each token for at most a quarter of the session timeout. */
export interface SaslExchange {
  /**
   * The age of a cached credential, such as a ticket, that the mechanism replaces after a failure. A credential from before the client's
   * first login attempt may be outdated, so the client retries if the login fails.
   */
  readonly credentialAgeMs?: number | null
  /** Resolves with the first token, or null if the server sends the first one. */
  start(): Promise<Uint8Array | null>
  /** Resolves with the response to a server's token, or null when the exchange is complete. */
  step(token: Uint8Array | null): Promise<Uint8Array | null>
  /** Called once, last. After `interrupted` (a lost connection, a timeout or `close`), `start` or `step` may still be running. */
  end(outcome: 'accepted' | 'failed' | 'interrupted'): void
}
