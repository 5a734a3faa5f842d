import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import golden from '../../../../../tests/support/golden/tls/trust-cases.json' with { type: 'json' }
import { readCertificateFields } from '../../../src/runtime/certificates/certificate-fields.ts'
import { CertificateTrust } from '../../../src/runtime/certificates/certificate-trust.ts'
import { RevocationLists } from '../../../src/runtime/certificates/revocation-lists.ts'

const certificates: Readonly<Record<string, string>> = golden.certificates
const pemOf = (name: string): string => certificates[name] ?? ''
const NOW_MS = Date.parse('2027-01-01')

test.each(golden.cases)('$title: the result matches that of Java', ({ shown, trusted, asClient, asServer }) => {
  const trust = new CertificateTrust(trusted.map(pemOf), [])
  const chain = shown.map((name) => new X509Certificate(pemOf(name)))
  expect([trust.accepts(chain, 'client', NOW_MS), trust.accepts(chain, 'server', NOW_MS)]).toEqual([asClient, asServer])
})

test('a certificate is rejected if it is revoked, or if the revocation list of its CA is missing or expired', () => {
  const read = (name: string): string =>
    readFileSync(new URL(`../../../../../tests/support/golden/tls/${name}.pem`, import.meta.url), 'utf8')
  const list = /-----BEGIN X509 CRL-----[^]+/.exec(read('authority-with-crl'))?.[0] ?? ''
  const accepts = (name: string, trusted: string, nowMs = NOW_MS): boolean =>
    new CertificateTrust([read(trusted)], [list]).accepts([new X509Certificate(read(name))], 'client', nowMs)
  expect(accepts('client', 'authority')).toBe(true)
  expect(accepts('revoked', 'authority')).toBe(false)
  expect(accepts('revoked', 'revoked')).toBe(false)
  expect(accepts('unknown', 'stranger')).toBe(false)
  const { issuerName } = readCertificateFields(new X509Certificate(read('client')).raw)
  const objection = (nowMs: number): string | null =>
    new RevocationLists([list]).rejectionReason({ issuerName, serialNumber: '01' }, nowMs)
  expect([objection(NOW_MS), objection(Date.parse('2200-01-01'))]).toEqual([null, 'the list of revoked certificates has expired'])
})
