import type { Identity } from '@tskeeper/core'

/** The result of processing one SASL token. */
export type SaslStepResult =
  /** `identities` are null until the exchange is complete. Kerberos ends with a null token. */
  { readonly failure: null; readonly token: Uint8Array | null; readonly identities: readonly Identity[] | null } | SaslFailure

export interface SaslFailure {
  /** The reason. It is logged, but not sent to the client. */
  readonly failure: string
  /** True if the same reason has been logged recently. */
  readonly isRepeat?: boolean
  /** True if the server could not check the login. */
  readonly isTemporary?: boolean
}

export interface SaslConnection {
  readonly isOpen: boolean
  /** The client has closed its side. The connection stays open while the server owes it a reply. */
  readonly hasClientLeft?: boolean
}

/** The server side of SASL for clients. */
export interface SaslAuthenticator {
  /** Processes the next token of a connection. The caller waits for the result before it passes another one. */
  step(connection: SaslConnection, token: Uint8Array | null): SaslStepResult | Promise<SaslStepResult>
  /** Verifies a password that was sent directly, as over HTTP. Returns the user's identities, or null if it is wrong. */
  check(user: string, password: string): readonly Identity[] | null
}
