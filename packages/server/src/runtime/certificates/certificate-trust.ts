// Validates certificates against a trust store by Java's rules, which are more lenient than OpenSSL's.
//
// OpenSSL, which performs the handshake, tries only one CA with the issuer's name, treats a certificate whose issuer equals its
// subject as self-signed, and checks the dates of trust anchors. Java tries every CA with that name, accepts any certificate that
// is itself in the trust store, and ignores the dates of trust anchors. Existing trust stores rely on this, so a certificate that
// OpenSSL rejects is checked again here. The tests compare the results with Java's, which are recorded in `trust-cases.json`.

import type { KeyObject, X509Certificate } from 'node:crypto'
import { type CertificateFields, readCertificateFields } from './certificate-fields.ts'
import { RevocationLists } from './revocation-lists.ts'

/** The side of the connection that presents the certificate. */
export type CertificateRole = 'client' | 'server'

/** The most certificates of a peer's chain that are examined. Real chains are shorter, and each certificate costs time. */
const PRESENTED_MAX = 10

/**
 * Extensions that this file or Node checks: basicConstraints, keyUsage, extendedKeyUsage, subjectAltName, certificatePolicies.
 */
const KNOWN_EXTENSIONS: ReadonlySet<string> = new Set(['2.5.29.19', '2.5.29.15', '2.5.29.37', '2.5.29.17', '2.5.29.32'])
const NAME_CONSTRAINTS = '2.5.29.30'
/** The OID of `anyExtendedKeyUsage`. A certificate that does not list it must list the OID for its role: see `USES`. */
const ANY_USE = '2.5.29.37.0'
const USES: Readonly<Record<CertificateRole, string>> = { client: '1.3.6.1.5.5.7.3.2', server: '1.3.6.1.5.5.7.3.1' }
const DIGITAL_SIGNATURE_BIT = 0
const SIGN_CERTIFICATES_BIT = 5
/** MD2 and MD5 with RSA, whose signatures can be forged. */
const BROKEN_SIGNATURES: ReadonlySet<string> = new Set(['1.2.840.113549.1.1.2', '1.2.840.113549.1.1.4'])
const RSA_BITS_MIN = 1024
const CURVE_BITS_MIN = 224

interface Certificate {
  readonly x509: X509Certificate
  readonly fields: CertificateFields
}

export class CertificateTrust {
  private readonly anchors: readonly Certificate[]
  private readonly revocationLists: RevocationLists

  /** Both arguments are in PEM. */
  constructor(authorities: readonly string[], revocationLists: readonly string[]) {
    const { X509Certificate } = process.getBuiltinModule('node:crypto')
    this.anchors = authorities.map((pem) => withFields(new X509Certificate(pem)))
    this.revocationLists = new RevocationLists(revocationLists)
  }

  /**
   * Whether the first certificate is trusted in this role. The others are the intermediate CAs that the peer sent, in any order.
   */
  accepts(presented: readonly X509Certificate[], role: CertificateRole, nowMs: number): boolean {
    const [leaf, ...between] = presented.slice(0, PRESENTED_MAX).map(withFields)
    if (leaf === undefined) return false
    if (this.anchors.some(({ x509 }) => x509.raw.equals(leaf.x509.raw)))
      return this.revocationLists.rejectionReason(leaf.fields, nowMs) !== 'the certificate was revoked'
    return isFor(leaf, role) && this.isVouchedFor(leaf, between, nowMs)
  }

  /**
   * Searches breadth-first for a path to a trust anchor. Each certificate is visited once, on its shortest path, so cross-signed
   * cycles cost no extra time.
   */
  private isVouchedFor(leaf: Certificate, between: readonly Certificate[], nowMs: number): boolean {
    let left = between
    let reached = [leaf]
    for (let authoritiesBelow = 0; reached.length > 0; authoritiesBelow++) {
      const good = reached.filter((certificate) => this.isGood(certificate, nowMs))
      if (good.some((certificate) => this.anchors.some((anchor) => mayIssue(anchor) && hasIssued(anchor, certificate))))
        return true
      reached = left.filter(
        (issuer) => mayIssueBelow(issuer, authoritiesBelow) && good.some((certificate) => hasIssued(issuer, certificate)),
      )
      left = left.filter((certificate) => !reached.includes(certificate))
    }
    return false
  }

  /** The checks that do not need the issuer's certificate. */
  private isGood({ x509, fields }: Certificate, nowMs: number): boolean {
    return (
      Date.parse(x509.validFrom) <= nowMs &&
      Date.parse(x509.validTo) >= nowMs &&
      isStrong(x509.publicKey) &&
      !BROKEN_SIGNATURES.has(fields.signatureAlgorithm) &&
      fields.criticalExtensions.every((extension) => KNOWN_EXTENSIONS.has(extension)) &&
      this.revocationLists.rejectionReason(fields, nowMs) === null
    )
  }
}

function withFields(x509: X509Certificate): Certificate {
  return { x509, fields: readCertificateFields(x509.raw) }
}

/** Version 1 certificates have no extensions, so they cannot carry the CA flag. */
function mayIssue({ fields }: Certificate): boolean {
  return fields.version < 3 || (fields.isAuthority && (fields.keyUsage?.[SIGN_CERTIFICATES_BIT] ?? true))
}

/**
 * Whether an intermediate CA may sign with `authoritiesBelow` other CAs below it. Name constraints are not evaluated, so a CA
 * that has any is rejected.
 */
function mayIssueBelow(issuer: Certificate, authoritiesBelow: number): boolean {
  const { version, pathLengthMax, extensions } = issuer.fields
  return version === 3 && mayIssue(issuer) && pathLengthMax >= authoritiesBelow && !extensions.includes(NAME_CONSTRAINTS)
}

function hasIssued(issuer: Certificate, certificate: Certificate): boolean {
  const isNamed = certificate.x509.issuer === issuer.x509.subject || certificate.x509.checkIssued(issuer.x509)
  return isNamed && isStrong(issuer.x509.publicKey) && certificate.x509.verify(issuer.x509.publicKey)
}

function isFor({ x509, fields }: Certificate, role: CertificateRole): boolean {
  // Node's `keyUsage` property holds the extended key usage.
  const uses = (x509.keyUsage as readonly string[] | undefined) ?? [ANY_USE]
  return (
    (uses.includes(ANY_USE) || uses.includes(USES[role])) &&
    (fields.keyUsage === null || fields.keyUsage[DIGITAL_SIGNATURE_BIT] === true)
  )
}

function isStrong(key: KeyObject): boolean {
  const { modulusLength, namedCurve } = key.asymmetricKeyDetails ?? {}
  if (modulusLength !== undefined) return modulusLength >= RSA_BITS_MIN
  const bits = /\d{3}/.exec(namedCurve ?? '')
  return bits === null || Number(bits[0]) >= CURVE_BITS_MIN
}
