import type { AclScheme } from '@tskeeper/core'
import type { AuthProvider } from './auth-provider.ts'

const NAME = 'sasl'
/** This id matches every `sasl` entry of an ACL. */
const SUPER_ID = 'super'

/**
 * The `sasl` scheme in ACLs. An auth packet for it always fails, because SASL uses its own operation. `anyUserId` is the ACL id
 * that matches every SASL user, or null.
 */
export function saslProvider(anyUserId: string | null): AuthProvider {
  const aclScheme: AclScheme = {
    name: NAME,
    countsForAuth: true,
    isValid: (id) => !id.includes('@') || PRINCIPAL.test(id),
    matches: (identityId, aclId) => identityId === aclId || identityId === SUPER_ID || aclId === anyUserId,
    index: (permsById) => {
      const ofSuper = [...permsById.values()].reduce((all, perms) => all | perms, 0)
      const ofAny = anyUserId === null ? 0 : (permsById.get(anyUserId) ?? 0)
      return (identityId) => (identityId === SUPER_ID ? ofSuper : ofAny | (permsById.get(identityId) ?? 0))
    },
    displayUser: (id) => id,
  }
  return { scheme: NAME, aclScheme, authenticate: () => null }
}

/** `name@REALM` or `name/host@REALM`. */
const PRINCIPAL = /^[^/@]*(?:\/[^/@]*)?@[^/@]*$/
