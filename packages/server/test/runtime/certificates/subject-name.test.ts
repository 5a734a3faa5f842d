import { X509Certificate } from 'node:crypto'
import { expect, test } from 'vitest'
import subjects from '../../../../../tests/support/golden/tls/subjects.json' with { type: 'json' }
import { formatCertificateSubject } from '../../../src/runtime/certificates/subject-name.ts'

test.each(subjects)('the subject is formatted as in Java: $name', ({ name, certificate }) => {
  expect(formatCertificateSubject(new X509Certificate(certificate).raw)).toBe(name)
})
