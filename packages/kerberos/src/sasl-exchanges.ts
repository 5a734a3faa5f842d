// Both sides of the SASL mechanism GSSAPI (RFC 4752), without a security layer:
//
//     client: its ticket
//     server: its proof, only if the client asked for mutual authentication; the client answers with an empty token
//     server: the security layers that it offers, wrapped
//     client: its choice and the authorization id, wrapped

import type { HelperProcess } from './helper-process.ts'
import type { Credentials, EstablishedGssContext, ServiceKey } from './helper-protocol.ts'
import { KerberosError } from './kerberos-error.ts'

type Helper = Pick<HelperProcess, 'call'>

const NO_SECURITY_LAYER = 1
/** The bit mask of layers, and three bytes for the largest wrapped message, which must be 0 without a layer. */
const LAYER_HEADER = Uint8Array.of(NO_SECURITY_LAYER, 0, 0, 0)
/** The size limit of a SASL token. Active Directory's tickets have at most 48,000 bytes by default. */
const TOKEN_BYTES_MAX = 64 * 1024
/** The first byte of an initial context token (RFC 2743, section 3.1). */
const INITIAL_TOKEN_TAG = 0x60

/** The server's side of one login. It needs no cleanup. */
export interface ServerExchange {
  /** The client's proven principal. It is null until the exchange is complete. */
  readonly principal: string | null
  /** Returns the next token for the client, or null when the exchange is complete. Rejects with a `KerberosError`. */
  step(token: Uint8Array | null): Promise<Uint8Array | null>
}

/** The client's side of one login. It needs no cleanup. */
export interface ClientExchange {
  /** The time since the ticket was obtained from a keytab. Null with a ticket cache, and until `start` has succeeded. */
  readonly credentialAgeMs: number | null
  /** Returns the first token. Rejects with a `KerberosError`, as `step` does. */
  start(): Promise<Uint8Array>
  /** Returns the response to the server's token, or null when the server has confirmed the login. */
  step(token: Uint8Array | null): Promise<Uint8Array | null>
}

export class GssapiServer implements ServerExchange {
  principal: string | null = null
  private readonly helper: Helper
  private readonly key: ServiceKey
  private accepted: EstablishedGssContext | null = null
  /** The offer of security layers, held until the client has replied to the mutual authentication token. */
  private heldOffer: Uint8Array | null = null

  constructor(helper: Helper, key: ServiceKey) {
    this.helper = helper
    this.key = key
  }

  async step(received: Uint8Array | null): Promise<Uint8Array | null> {
    const token = checked(received)
    if (this.accepted === null) return this.accept(token)
    const offer = this.heldOffer
    if (offer !== null) {
      if (token.length > 0) throw new KerberosError("the client's answer to the server's proof is not empty")
      this.heldOffer = null
      return offer
    }
    const { context, principal } = this.accepted
    const choice = await this.helper.call('unwrap', context, token)
    if (choice.length < LAYER_HEADER.length || choice[0] !== NO_SECURITY_LAYER)
      throw new KerberosError(`${principal} asks for a SASL security layer, which ZooKeeper's protocol lacks: use TLS instead`)
    const wanted = new TextDecoder().decode(choice.subarray(LAYER_HEADER.length))
    if (wanted !== '' && wanted !== principal)
      throw new KerberosError(`${principal} asks to act as ${wanted}: the authorization id must be empty or the principal itself`)
    this.principal = principal
    return null
  }

  private async accept(token: Uint8Array): Promise<Uint8Array> {
    if (token[0] !== INITIAL_TOKEN_TAG)
      throw new KerberosError('the first token is not a Kerberos ticket: the other side must use Kerberos too, not a password')
    const accepted = await this.helper.call('accept', this.key, token, LAYER_HEADER)
    this.accepted = accepted
    if (accepted.token.length === 0) return accepted.offer
    this.heldOffer = accepted.offer
    return accepted.token
  }
}

/** The GSSAPI client. Like Java's, it requests no mutual authentication: only the holder of the service's key can wrap the offer. */
export class GssapiClient implements ClientExchange {
  private readonly helper: Helper
  private readonly credentials: Credentials
  private readonly service: string
  private initiated: EstablishedGssContext | null = null
  private hasChosen = false
  private ticketObtainedAt: number | null = null

  constructor(helper: Helper, credentials: Credentials, service: string) {
    this.helper = helper
    this.credentials = credentials
    this.service = service
  }

  get credentialAgeMs(): number | null {
    return this.ticketObtainedAt === null ? null : performance.now() - this.ticketObtainedAt
  }

  async start(): Promise<Uint8Array> {
    const login = await this.helper.call('initiate', this.credentials, this.service)
    this.initiated = login
    this.ticketObtainedAt = login.ticketAgeMs === null ? null : performance.now() - login.ticketAgeMs
    this.hasChosen = false
    return this.initiated.token
  }

  async step(received: Uint8Array | null): Promise<Uint8Array | null> {
    if (this.initiated === null) throw new KerberosError('the exchange has not been started')
    const token = checked(received)
    if (this.hasChosen) {
      if (token.length > 0) throw new KerberosError('the server sent a token after the end of the exchange')
      return null
    }
    if (token.length === 0)
      throw new KerberosError(`the server did not accept the ticket for ${this.service}, or has no Kerberos login: see its log`)
    const { context, principal } = this.initiated
    const offer = await this.helper.call('unwrap', context, token)
    if (offer.length !== LAYER_HEADER.length || ((offer[0] ?? 0) & NO_SECURITY_LAYER) === 0)
      throw new KerberosError('the server requires a SASL security layer, which is not supported')
    // Apache's server requires the authorization id to equal the principal.
    const choice = await this.helper.call('wrap', context, Buffer.concat([LAYER_HEADER, Buffer.from(principal)]))
    this.hasChosen = true
    return choice
  }
}

function checked(token: Uint8Array | null): Uint8Array {
  if (token === null) return new Uint8Array(0)
  if (token.length <= TOKEN_BYTES_MAX) return token
  throw new KerberosError(`the token has ${token.length} bytes, and the limit is ${TOKEN_BYTES_MAX}`)
}
