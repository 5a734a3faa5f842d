import type { SaslAuthenticator } from '../auth/sasl-authenticator.ts'
import type { PeerAuthentication } from './peer-authentication.ts'

/** A server's SASL authenticators. */
export interface SaslAuthenticators {
  /** Null if SASL is off for clients. */
  readonly clients: SaslAuthenticator | null
  /** Null if SASL is off between servers. */
  readonly peers: PeerAuthentication | null
  /** Stops the renewal of Kerberos tickets and the library's process. */
  close(): void
}
