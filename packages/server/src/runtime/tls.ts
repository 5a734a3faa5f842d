// The server's interface to TLS. An encrypted network has the same interface as a plain one, so code that uses a `Network` works
// with both.

import type { Network } from './network.ts'

/** Creates encrypted networks. */
export interface TlsRuntime {
  /** Rejects if the options are invalid, for example a malformed key or an unknown cipher. */
  secure(options: TlsOptions, gate: HandshakeGate): Promise<SecureNetwork>
}

export interface SecureNetwork extends Network {
  /** Like this network, but its listeners also accept plain connections. */
  readonly unified: Network
  /** Replaces the keys and certificates for new connections. Throws if they are invalid. */
  renew(options: TlsOptions): void
}

/** The local identity, the trusted CAs and the protocol settings. */
export interface TlsOptions {
  /** Null for a client whose servers do not request a certificate. */
  readonly identity: TlsIdentity | null
  /** The trusted certificates in PEM; null for the platform's default CAs. */
  readonly authorities: readonly string[] | null
  /**
   * Revocation lists in PEM. If there are any, every certificate's issuer must have a list, and that list must not contain the
   * certificate.
   */
  readonly revocationLists: readonly string[]
  readonly versionMin: TlsVersion
  readonly versionMax: TlsVersion
  /** OpenSSL's cipher names; empty for the defaults. */
  readonly ciphers: readonly string[]
  /** Whether a listener requests or requires a client certificate. A certificate that it receives must be valid. */
  readonly clientCertificate: ClientCertificate
  /** A server's certificate must match its host name or address. */
  readonly isServerNameChecked: boolean
  /** Whether a client's certificate must match the address that the client connects from. */
  readonly isClientNameChecked: boolean
  /** If a certificate does not contain the peer's address, the names from a reverse DNS lookup are tried. */
  readonly areNamesLookedUp: boolean
  /** The prefix of the settings behind these options, such as `ssl.quorum.`, for messages. */
  readonly settingPrefix?: string
  readonly handshakeTimeoutMs: number
  /** How long a unified listener waits for the first byte. A client that stays silent is treated as unencrypted. */
  readonly detectionTimeoutMs: number
}

export interface TlsIdentity {
  /** PKCS #8 in PEM. */
  readonly privateKey: string
  /** In PEM: the own certificate, followed by its chain of issuers. */
  readonly certificates: string
}

export type TlsVersion = 'TLSv1' | 'TLSv1.1' | 'TLSv1.2' | 'TLSv1.3'
export type ClientCertificate = 'none' | 'want' | 'need'

/** Limits incoming TLS handshakes, which are expensive, and is told how each one ended. */
export interface HandshakeGate {
  /** Returning false closes the connection before the handshake starts. */
  begin(remoteAddress: string): boolean | Promise<boolean>
  /** Called once for each handshake that has begun. `error` is null if it succeeded. */
  end(remoteAddress: string, error: Error | null): void
}
