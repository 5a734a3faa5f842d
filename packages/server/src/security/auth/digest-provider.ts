import { type AclScheme, digestScheme, type Identity, superIdentity } from '@tskeeper/core'
import { utf8Bytes, utf8Read } from '@tskeeper/protocol/server'
import type { AuthConnection, AuthProvider } from './auth-provider.ts'
import { hashBase64 } from './hash.ts'

/**
 * The `digest` scheme. A client sends "user:password" in clear text and gets the identity "user:hash". The hash includes the user
 * name, so equal passwords have different hashes. `superDigest` is the superuser's "user:hash", or null.
 */
export class DigestProvider implements AuthProvider {
  readonly scheme: string = digestScheme.name
  readonly aclScheme: AclScheme = digestScheme
  private readonly algorithm: string
  private readonly superDigest: string | null

  constructor(options: { readonly algorithm: string; readonly superDigest: string | null }) {
    this.algorithm = options.algorithm
    this.superDigest = options.superDigest
  }

  authenticate(data: Uint8Array | null, _connection: AuthConnection): readonly Identity[] | null {
    if (data === null) return null
    // Decode first, as Apache's server does, so invalid UTF-8 is hashed as U+FFFD.
    const text = utf8Read(data, 0, data.length)
    const id = generateDigest(text, this.algorithm)
    // Without a password, the "user name" is really a secret token. It may end with a colon.
    const hasPassword = /^[^:]*:./s.test(text)
    const identity: Identity = { scheme: digestScheme.name, id, ...(hasPassword ? {} : { isNameSecret: true }) }
    return id === this.superDigest ? [superIdentity, identity] : [identity]
  }
}

/** Blanks user names that are secret tokens, for logs and the journal. */
export function redactSecretUserNames(identities: readonly Identity[]): Identity[] {
  return identities.map((identity) => (identity.isNameSecret ? { ...identity, id: '' } : identity))
}

/**
 * Computes the ACL id or `superDigest` for "user:password": the user, a colon, and the base64 hash of the whole text in UTF-8.
 * Without a colon, the whole text is the user.
 */
export function generateDigest(userAndPassword: string, algorithm = 'SHA1'): string {
  const colon = userAndPassword.indexOf(':')
  const user = colon < 0 ? userAndPassword : userAndPassword.slice(0, colon)
  return `${user}:${hashBase64(algorithm, utf8Bytes(userAndPassword))}`
}
