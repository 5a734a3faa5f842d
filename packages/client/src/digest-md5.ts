import { rules } from '@tskeeper/protocol/basics'
import { CLIENT_SERVICE, DigestMd5Client, NONCE_BYTES, nonceOf } from '@tskeeper/protocol/sasl'
import { checkArguments } from './argument-checks.ts'
import type { SaslMechanism } from './sasl.ts'

const word = rules.secret(rules.rule('a string', (value) => typeof value === 'string' || typeof value === 'number'))

/**
 * Authenticates with a name and a password that the servers have in their login section (SASL, DIGEST-MD5). The password is not sent, and
 * the server has to prove that it knows it, too.
 *
 * ```ts
 * const zk = await connect('127.0.0.1:2181', { sasl: digestMd5('bob', 'secret') })
 * ```
 */
export function digestMd5(username: string, password: string): SaslMechanism {
  checkArguments('digestMd5', { username: word, password: word }, [username, password])
  let exchange: DigestMd5Client | null = null
  const mechanism: SaslMechanism = {
    start(): Uint8Array {
      // The nonce must be unpredictable, so it comes from the platform's secure generator and not from the seeded
      // `runtime.random`.
      const cnonce = nonceOf(crypto.getRandomValues(new Uint8Array(NONCE_BYTES)))
      exchange = new DigestMd5Client(username, password, CLIENT_SERVICE, cnonce)
      return new Uint8Array(0)
    },
    step(token: Uint8Array | null): Uint8Array | null {
      return exchange === null ? null : exchange.step(token)
    },
  }
  // `copy` is not enumerable: a wrapper made with `...` would otherwise inherit it, and `copy()` would bypass the wrapper.
  return Object.defineProperty(mechanism, 'copy', { value: () => digestMd5(username, password) })
}
