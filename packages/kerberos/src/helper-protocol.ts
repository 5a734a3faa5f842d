// The calls that the helper process answers. A security context travels in its exported form and stays with the caller, so an
// abandoned login leaves no native memory behind.

/** The key with which a service accepts logins. */
export interface ServiceKey {
  /** `service/host@REALM`. Without a realm, the default realm applies. */
  readonly principal: string
  /** The path of the keytab. The default is the system's keytab. */
  readonly keytab?: string | undefined
}

/** The source of a client's tickets: the keytab if one is given, otherwise a ticket cache. */
export interface Credentials {
  /** Required with a keytab. With a ticket cache, the default is the principal of the cache. */
  readonly principal?: string | undefined
  /** The path of a keytab. */
  readonly keytab?: string | undefined
  /** A path, or a name such as `KEYRING:persistent:1000`. The default is the cache that `kinit` fills. */
  readonly ticketCache?: string | undefined
}

export interface KeytabEntry {
  readonly principal: string
  /** The key version number (kvno). */
  readonly version: number
  /** The number of the encryption type, such as 18 for aes256-cts-hmac-sha1-96. */
  readonly encryptionType: number
}

/** The defaults of `krb5.conf` and the environment. */
export interface KerberosDefaults {
  readonly realm: string | null
  /** Such as `FILE:/etc/krb5.keytab`. */
  readonly keytab: string
}

export interface EstablishedGssContext {
  /** The client's principal, with its realm. */
  readonly principal: string
  /** The token for the other side. It is empty if the client did not ask for mutual authentication. */
  readonly token: Uint8Array
  readonly context: Uint8Array
}

export interface KerberosClientLogin extends EstablishedGssContext {
  /** The time since the ticket was obtained from a keytab. Null with a ticket cache. */
  readonly ticketAgeMs: number | null
}

export interface HelperCalls {
  defaults(): KerberosDefaults
  keytabEntries(keytab: string | undefined): KeytabEntry[]
  /** Verifies a client's ticket, and wraps `offer` as the first message of the new context. */
  accept(key: ServiceKey, token: Uint8Array, offer: Uint8Array): EstablishedGssContext & { readonly offer: Uint8Array }
  initiate(credentials: Credentials, service: string): Promise<KerberosClientLogin>
  /** Returns the number of milliseconds until the ticket should be renewed. */
  prepare(credentials: Credentials, service: string, isRejected: boolean): Promise<number>
  wrap(context: Uint8Array, message: Uint8Array): Uint8Array
  unwrap(context: Uint8Array, token: Uint8Array): Uint8Array
}

export interface HelperRequest {
  readonly id: number
  readonly name: keyof HelperCalls
  readonly parameters: readonly unknown[]
}

export type HelperReply =
  | { readonly id: number; readonly failure: null; readonly result: unknown }
  | { readonly id: number; readonly failure: string; readonly isTemporary: boolean }
