import { type AclScheme, type Identity, superIdentity, x509Scheme } from '@tskeeper/core'
import { formatCertificateSubject } from '../../runtime/certificates/subject-name.ts'
import type { AuthConnection, AuthProvider } from './auth-provider.ts'

/** The `x509` scheme: a client's identity is the subject of its TLS certificate. `superUser` is the superuser's subject. */
export class X509Provider implements AuthProvider {
  readonly scheme: string = x509Scheme.name
  readonly aclScheme: AclScheme = x509Scheme
  private readonly superUser: string | null

  constructor(superUser: string | null) {
    this.superUser = superUser
  }

  /** Uses only the certificate. The data of the auth packet is ignored. */
  authenticate(_data: Uint8Array | null, connection: AuthConnection): readonly Identity[] | null {
    const certificate = connection.encryption?.peerCertificate ?? null
    if (certificate === null) return null
    const id = formatCertificateSubject(certificate)
    const identity: Identity = { scheme: x509Scheme.name, id }
    return id === this.superUser ? [superIdentity, identity] : [identity]
  }
}
