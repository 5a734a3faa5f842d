import { utf8Bytes } from '../utf8.ts'
import { md5, md5Hex } from './md5.ts'

/** The inputs of the client's and the server's proof. */
export interface DigestInputs {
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
export function digestResponse(inputs: DigestInputs, prover: 'client' | 'server'): string {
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
