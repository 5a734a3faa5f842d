import { addIdentity, type Identity } from '@tskeeper/core'
import { copyStringUnshared } from '@tskeeper/history/truncate-text'
import { NO_BYTES } from '@tskeeper/protocol/basics'
import { type ByteReader, DecodeError, ErrorCode, readAuthPacket, readGetSaslRequest } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { Authentication } from '../security/auth/authentication.ts'
import type { SaslFailure, SaslStepResult } from '../security/auth/sasl-authenticator.ts'
import type { ServingContext } from '../sessions/serving-context.ts'

/** Limits on the number and total id length of a connection's identities, because every ACL check scans them. */
const IDENTITIES_MAX = 1000
const IDENTITIES_LENGTH_MAX = 64 * 1024
const TOO_MANY_IDENTITIES = `a connection may have at most ${IDENTITIES_MAX} identities, with at most ${IDENTITIES_LENGTH_MAX} characters in total`

/** Handles auth and SASL requests, and closes unauthenticated connections if authentication is mandatory. */
export class ClientAuthentication {
  private readonly context: ServingContext
  private readonly authentication: Authentication

  constructor(context: ServingContext) {
    this.context = context
    this.authentication = context.endpoints.authentication
  }

  /** Returns false, and closes the connection, if authentication is mandatory and the client has not authenticated. */
  isAdmitted(connection: ClientConnection, xid: number): boolean {
    const { mandatory } = this.authentication
    if (mandatory.isSatisfied(connection.identities)) return true
    this.context.logger.warn(
      `Closing ${connection.name}: clients must authenticate with ${mandatory.schemes.join(' or ')}, and this one did not`,
    )
    this.writeHeader(connection, xid, 0, ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH)
    connection.end()
    return false
  }

  /** Handles an auth packet. */
  authenticate(connection: ClientConnection, { xid, record }: RequestCursor): void {
    const { authentication } = this
    const { logger, metrics } = this.context
    let added: readonly Identity[] | null = null
    let scheme: string | null = null
    try {
      const packet = readAuthPacket(record)
      scheme = packet.scheme
      added = authentication.authenticate(packet.scheme, packet.auth, connection.socket)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
    }
    if (added === null || !this.addIdentities(connection, added)) {
      metrics.security.authFailures++
      const reason = added === null ? '' : `: ${TOO_MANY_IDENTITIES}`
      logger.warn(`Authentication failed for scheme: ${scheme} from ${connection.name}${reason}`)
      if (!authentication.refusesSilently(scheme)) this.writeHeader(connection, xid, 0, ErrorCode.AUTH_FAILED)
      connection.end()
      return
    }
    logger.info(`Authentication success for scheme ${scheme} from ${connection.name}`)
    this.writeHeader(connection, xid, 0, ErrorCode.OK)
  }

  /** Handles one token of a SASL exchange. */
  exchangeSasl(connection: ClientConnection, { xid, record }: RequestCursor): void {
    const { authentication } = this
    if (authentication.sasl === null) {
      // Without a SASL configuration, Apache's server also answers with a null token.
      this.writeHeader(connection, xid, 0, ErrorCode.OK, NULL_TOKEN)
      return
    }
    const step = authentication.sasl.step(connection, readToken(record))
    if (!(step instanceof Promise)) {
      if (!this.answerSasl(connection, xid, step)) connection.end()
      return
    }
    // Reserve an output slot to block the connection's later requests, which may need the identity from this SASL step.
    const slot = connection.reserveSlot()
    void step.then((result) => {
      if (!connection.isOpen) return
      const staysOpen = this.answerSasl(connection, xid, result)
      if (!staysOpen) connection.dropInput()
      slot.close()
      if (!staysOpen) connection.end()
    })
  }

  /** Returns false if the connection must end. */
  private answerSasl(connection: ClientConnection, xid: number, step: SaslStepResult): boolean {
    if (step.failure !== null) return this.refuseSasl(connection, xid, step)
    const { token, identities } = step
    if (identities !== null) {
      if (!this.addIdentities(connection, identities)) return this.refuseSasl(connection, xid, { failure: TOO_MANY_IDENTITIES })
      this.context.logger.info(`Authentication success for scheme sasl from ${connection.name}: ${identities[0]?.id}`)
    }
    this.writeHeader(connection, xid, 0, ErrorCode.OK, token?.length ?? NULL_TOKEN, token ?? NO_BYTES)
    return true
  }

  private refuseSasl(connection: ClientConnection, xid: number, { failure, isRepeat, isTemporary }: SaslFailure): boolean {
    const { authentication } = this
    const { logger, metrics } = this.context
    metrics.security.authFailures++
    logger[isRepeat === true ? 'debug' : 'warn'](`Authentication failed for scheme: sasl from ${connection.name}: ${failure}`)
    // After a temporary failure, close without a reply: clients give up after a refusal, but reconnect after a close.
    if (isTemporary === true) return false
    if (authentication.keepsSaslFailedClients) {
      this.writeHeader(connection, xid, 0, ErrorCode.OK, NULL_TOKEN)
      return true
    }
    const isMandatory = authentication.mandatory.schemes.includes('sasl')
    const code = isMandatory ? ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH : ErrorCode.AUTH_FAILED
    this.writeHeader(connection, xid, 0, code, NULL_TOKEN)
    return false
  }

  /** Returns false, and adds nothing, if the connection would exceed its limits. */
  private addIdentities(connection: ClientConnection, added: readonly Identity[]): boolean {
    const before = connection.identities
    const identities = [...before]
    // A digest user name is a slice of the string with the password. Copying it lets that string be collected.
    for (const identity of added) addIdentity(identities, { ...identity, id: copyStringUnshared(identity.id) })
    if (identities.length === before.length) return true
    const length = identities.reduce((sum, { id }) => sum + id.length, 0)
    if (identities.length > IDENTITIES_MAX || length > IDENTITIES_LENGTH_MAX) return false
    connection.replaceIdentities(identities)
    this.context.sessionJournal?.loggedIn(connection, before)
    return true
  }

  /** Writes a reply immediately, ahead of queued requests. Its optional body is one int, followed by `bytes`. */
  writeHeader(
    connection: ClientConnection,
    xid: number,
    zxid: number,
    code: number,
    body?: number,
    bytes: Uint8Array = NO_BYTES,
  ): void {
    const out = connection.replies()
    out.writeInt((body === undefined ? 16 : 20) + bytes.length)
    out.writeInt(xid)
    out.writeNumber(zxid)
    out.writeInt(code)
    if (body !== undefined) out.writeInt(body)
    if (bytes.length > 0) out.writeBytes(bytes)
    connection.statistics.sent++
    this.context.metrics.connections.packetsSent++
  }
}

/** The length field of a null buffer. */
const NULL_TOKEN = -1

/** A malformed request yields a token that fails authentication. */
function readToken(input: ByteReader): Uint8Array | null {
  try {
    return readGetSaslRequest(input).token
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return UNREADABLE
  }
}

const UNREADABLE = Uint8Array.of(0)
