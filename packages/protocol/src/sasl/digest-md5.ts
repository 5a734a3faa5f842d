// DIGEST-MD5 (RFC 2831): both sides prove that they know a password which neither of them sends.
//
//     server -> client   realm, nonce                       a fresh challenge
//     client -> server   username, cnonce, response, ...    the client's proof, and a challenge of its own
//     server -> client   rspauth                            the server's proof
//
// It only authenticates: later traffic is neither signed nor encrypted. The tokens match Java's implementation, which Apache's
// servers and clients use. This module does no I/O.

import { bytesAsHex } from '../basics/hex.ts'
import { utf8Bytes, utf8Read } from '../utf8.ts'
import {
  type DigestDirectives,
  optionalDirective,
  parseDirectives,
  quoteDirectiveValue,
  requiredDirective,
} from './digest-directives.ts'
import { md5, md5Hex } from './md5.ts'
import { SaslError } from './sasl-error.ts'

/** The service to authenticate for. Both sides must use the same one. */
export interface DigestService {
  readonly protocol: string
  readonly serverName: string
}

/** The service for client connections. */
export const CLIENT_SERVICE: DigestService = { protocol: 'zookeeper', serverName: 'zk-sasl-md5' }
/** The service for connections between servers. */
export const QUORUM_SERVICE: DigestService = { protocol: 'zookeeper-quorum', serverName: 'zk-quorum-sasl-md5' }

/** Formats random bytes as a nonce. */
export function nonceOf(random: Uint8Array): string {
  return bytesAsHex(random)
}

/** The size of a nonce. RFC 2831 requires at least 64 bits of entropy. */
export const NONCE_BYTES = 16

/** Always 1, because each exchange has its own nonce. */
const NONCE_COUNT = '00000001'
/** The RFC's limit for the size of a token. */
const TOKEN_BYTES_MAX = 4096

/** The client side of the exchange. */
export class DigestMd5Client {
  /** Whether both sides are authenticated. */
  isComplete = false
  private readonly username: string
  private readonly password: string
  private readonly service: DigestService
  private readonly cnonce: string
  private expectedProof: string | null = null

  constructor(username: string, password: string, service: DigestService, cnonce: string) {
    this.username = username
    this.password = password
    this.service = service
    this.cnonce = cnonce
  }

  /**
   * Returns the response to a server's token, or null when the exchange is complete. Throws a `SaslError` if the server cannot be
   * trusted.
   */
  step(token: Uint8Array | null): Uint8Array | null {
    if (token === null)
      throw new SaslError('the server ended the exchange before it was complete: it may have no SASL configuration')
    const directives = parseToken(token)
    if (this.expectedProof === null) return this.respond(directives)
    if (requiredDirective(directives, 'rspauth') !== this.expectedProof)
      throw new SaslError('the server does not know the password')
    this.isComplete = true
    return null
  }

  private respond(challenge: DigestDirectives): Uint8Array {
    const qualities = (optionalDirective(challenge, 'qop') ?? 'auth').split(',').map((quality) => quality.trim())
    if (!qualities.includes('auth'))
      throw new SaslError(`the server wants one of ${qualities.join(', ')}; only auth is supported`)
    if (requiredDirective(challenge, 'algorithm') !== 'md5-sess')
      throw new SaslError('the server requires an algorithm other than md5-sess')
    const { username, password, service, cnonce } = this
    const realm = challenge.get('realm')?.[0] ?? null
    const nonce = requiredDirective(challenge, 'nonce')
    const digestUri = `${service.protocol}/${service.serverName}`
    const inputs: DigestInputs = {
      username,
      realm: realm ?? '',
      password,
      nonce,
      cnonce,
      nonceCount: NONCE_COUNT,
      digestUri,
      authorizationId: null,
    }
    this.expectedProof = digestResponse(inputs, 'server')
    const parts = [
      'charset=utf-8',
      `username=${quoteDirectiveValue(username)}`,
      ...(realm === null ? [] : [`realm=${quoteDirectiveValue(realm)}`]),
      `nonce=${quoteDirectiveValue(nonce)}`,
      `nc=${NONCE_COUNT}`,
      `cnonce=${quoteDirectiveValue(cnonce)}`,
      `digest-uri=${quoteDirectiveValue(digestUri)}`,
      `response=${digestResponse(inputs, 'client')}`,
      'qop=auth',
    ]
    return utf8Bytes(parts.join(','))
  }
}

/** The server side of the exchange. */
export class DigestMd5Server {
  /** The authenticated user, or null until the exchange is complete. */
  username: string | null = null
  private readonly service: DigestService
  private readonly nonce: string
  private readonly passwordOf: (username: string) => string | null
  private isChallenged = false

  /** `nonce` must be unpredictable. */
  constructor(service: DigestService, nonce: string, passwordOf: (username: string) => string | null) {
    this.service = service
    this.nonce = nonce
    this.passwordOf = passwordOf
  }

  /**
   * Returns the response to a client's token. The exchange is complete when `username` is set. Throws a `SaslError` if
   * authentication fails.
   */
  step(token: Uint8Array | null): Uint8Array {
    if (!this.isChallenged) {
      if (token !== null && token.length > 0) throw new SaslError('the client sent a token before the challenge')
      this.isChallenged = true
      return utf8Bytes(
        `realm=${quoteDirectiveValue(this.service.serverName)},nonce="${this.nonce}",charset=utf-8,algorithm=md5-sess`,
      )
    }
    if (this.username !== null) throw new SaslError('the exchange is complete already')
    const directives = parseToken(token ?? new Uint8Array(0))
    const inputs = this.inputsOf(directives)
    if (!isSame(digestResponse(inputs, 'client'), requiredDirective(directives, 'response')))
      throw new SaslError(`the password of the user ${inputs.username} is wrong`)
    this.username = inputs.username
    return utf8Bytes(`rspauth=${digestResponse(inputs, 'server')}`)
  }

  private inputsOf(directives: DigestDirectives): DigestInputs {
    const { protocol, serverName } = this.service
    const username = requiredDirective(directives, 'username')
    expectValue(directives, 'nonce', this.nonce)
    expectValue(directives, 'nc', NONCE_COUNT)
    expectValue(directives, 'realm', serverName)
    expectValue(directives, 'digest-uri', `${protocol}/${serverName}`)
    if ((optionalDirective(directives, 'qop') ?? 'auth') !== 'auth')
      throw new SaslError('the client requires a quality of protection other than auth')
    const authorizationId = optionalDirective(directives, 'authzid')
    if (authorizationId !== null && authorizationId !== username)
      throw new SaslError(`the user ${username} wants to act as ${authorizationId}, which is not supported`)
    const password = this.passwordOf(username)
    if (password === null) throw new SaslError(`there is no user ${username}`)
    return {
      username,
      realm: serverName,
      password,
      nonce: this.nonce,
      cnonce: requiredDirective(directives, 'cnonce'),
      nonceCount: NONCE_COUNT,
      digestUri: `${protocol}/${serverName}`,
      authorizationId,
    }
  }
}

function parseToken(token: Uint8Array): DigestDirectives {
  if (token.length > TOKEN_BYTES_MAX) throw new SaslError(`a token of ${token.length} bytes is too long`)
  const directives = parseDirectives(utf8Read(token, 0, token.length))
  // Without a charset directive the token is ISO 8859-1, one character per byte.
  return directives.has('charset') ? directives : parseDirectives(String.fromCharCode(...token))
}

function expectValue(directives: DigestDirectives, name: string, expected: string): void {
  const value = requiredDirective(directives, name)
  if (value !== expected) throw new SaslError(`the token has ${name}=${value}, and ${expected} was expected`)
}

/** A constant-time comparison. */
function isSame(one: string, other: string): boolean {
  let difference = one.length ^ other.length
  for (let i = 0; i < one.length; i++) difference |= one.charCodeAt(i) ^ other.charCodeAt(i)
  return difference === 0
}

/** The inputs of the client's and the server's proof. */
interface DigestInputs {
  readonly username: string
  readonly realm: string
  readonly password: string
  readonly nonce: string
  readonly cnonce: string
  readonly nonceCount: string
  readonly digestUri: string
  /** The identity that the client wants to act as, or null. */
  readonly authorizationId: string | null
}

/** Computes the proof that the client or the server knows the password, as 32 hex digits. */
function digestResponse(inputs: DigestInputs, prover: 'client' | 'server'): string {
  const { username, realm, password, nonce, cnonce, nonceCount, digestUri, authorizationId } = inputs
  const colon = utf8Bytes(':')
  const secret = md5(join([narrowBytes(username), colon, narrowBytes(realm), colon, narrowBytes(password)]))
  const authorization = authorizationId === null ? '' : `:${authorizationId}`
  const session = md5Hex(join([secret, utf8Bytes(`:${nonce}:${cnonce}${authorization}`)]))
  const purpose = md5Hex(utf8Bytes(`${prover === 'client' ? 'AUTHENTICATE' : ''}:${digestUri}`))
  return md5Hex(utf8Bytes(`${session}:${nonce}:${nonceCount}:${cnonce}:auth:${purpose}`))
}

/** Encodes text as ISO 8859-1 if possible and as UTF-8 otherwise, for compatibility with stored hashes (RFC 2831, 2.1.2.1). */
function narrowBytes(text: string): Uint8Array {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 0xff) return utf8Bytes(text)
  return Uint8Array.from(text, (character) => character.charCodeAt(0))
}

function join(parts: readonly Uint8Array[]): Uint8Array {
  const joined = new Uint8Array(parts.reduce((length, part) => length + part.length, 0))
  let at = 0
  for (const part of parts) {
    joined.set(part, at)
    at += part.length
  }
  return joined
}
