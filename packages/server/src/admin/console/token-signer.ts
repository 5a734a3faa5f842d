// Tokens signed with a key derived from `console.password`. They stay valid after a restart and at other members with
// the same password, so operators sign in only once.

import { utf8Bytes } from '@tskeeper/protocol/server'
import type { Clock, Random } from '../../runtime/runtime.ts'

/**
 * The subject of a `session` token is a console session id. The subject of a `pass` is the host on which the pass is valid for
 * sign-in.
 */
export type SignedTokenKind = 'session' | 'pass'

export interface SignedToken {
  readonly subject: string
  readonly signInId: string
  /** Wall-clock time. */
  readonly writtenMs: number
}

/** A fixed salt, so that all members derive the same key. */
const SALT = 'tskeeper console'
const KEY_BYTES = 32
const CIPHER = 'aes-256-gcm'
const IV_BYTES = 12
const TAG_BYTES = 16

export class TokenSigner {
  private readonly clock: Clock
  /** Derived with scrypt, to slow down offline guessing of the password from a captured token. */
  private readonly key: Promise<Uint8Array>

  constructor(password: string, clock: Clock) {
    this.clock = clock
    const { scrypt } = process.getBuiltinModule('node:crypto')
    this.key = new Promise((resolve, reject) => {
      scrypt(password, SALT, KEY_BYTES, (error, key) => (error === null ? resolve(key) : reject(error)))
    })
  }

  async write(kind: SignedTokenKind, subject: string, signInId: string): Promise<string> {
    const text = `${kind}.${Buffer.from(subject).toString('base64url')}.${this.clock.nowMs()}.${signInId}`
    return `${text}.${await this.sign(text)}`
  }

  /** Verifies a token. Returns null if it is invalid, of another kind, or older than `ageMsMax`. */
  async read(kind: SignedTokenKind, signedToken: string, ageMsMax: number): Promise<SignedToken | null> {
    const end = signedToken.lastIndexOf('.')
    const [written, subject = '', time, signInId] = signedToken.slice(0, Math.max(end, 0)).split('.')
    if (written !== kind || signInId === undefined) return null
    const given = utf8Bytes(signedToken.slice(end + 1))
    const right = utf8Bytes(await this.sign(signedToken.slice(0, end)))
    if (given.length !== right.length || !process.getBuiltinModule('node:crypto').timingSafeEqual(given, right)) return null
    const writtenMs = Number(time)
    // Compare the absolute age, because another member's clock may be slightly ahead.
    if (Math.abs(this.clock.nowMs() - writtenMs) > ageMsMax) return null
    return { subject: Buffer.from(subject, 'base64url').toString(), signInId, writtenMs }
  }

  /** Encrypts and authenticates `text` with a key derived from the password and `purpose`. */
  async seal(purpose: string, text: string, random: Random): Promise<string> {
    const iv = random.secretBytes(IV_BYTES)
    const cipher = process.getBuiltinModule('node:crypto').createCipheriv(CIPHER, await this.keyFor(purpose), iv)
    return Buffer.concat([iv, cipher.update(text), cipher.final(), cipher.getAuthTag()]).toString('base64')
  }

  /** Decrypts the output of `seal`. Returns null if it was not sealed with this password for this purpose. */
  async unseal(purpose: string, sealed: string): Promise<string | null> {
    const bytes = Buffer.from(sealed, 'base64')
    if (bytes.length < IV_BYTES + TAG_BYTES) return null
    const decipher = process
      .getBuiltinModule('node:crypto')
      .createDecipheriv(CIPHER, await this.keyFor(purpose), bytes.subarray(0, IV_BYTES))
    decipher.setAuthTag(bytes.subarray(-TAG_BYTES))
    try {
      return Buffer.concat([decipher.update(bytes.subarray(IV_BYTES, -TAG_BYTES)), decipher.final()]).toString()
    } catch {
      return null
    }
  }

  /**
   * Derives a key by signing a text that starts with `key.`. No token starts that way, so the signatures that browsers receive
   * never reveal a key.
   */
  private async keyFor(purpose: string): Promise<Uint8Array> {
    return Buffer.from(await this.sign(`key.${purpose}`), 'base64url')
  }

  private async sign(text: string): Promise<string> {
    return process
      .getBuiltinModule('node:crypto')
      .createHmac('sha256', await this.key)
      .update(text)
      .digest('base64url')
  }
}
