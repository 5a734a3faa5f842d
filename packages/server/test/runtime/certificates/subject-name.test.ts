import { X509Certificate } from 'node:crypto'
import { expect, test } from 'vitest'
import { formatCertificateSubject } from '../../../src/runtime/certificates/subject-name.ts'
import subjects from '../../security/tls/golden/subjects.json' with { type: 'json' }

test.each(subjects)('the subject is formatted as in Java: $name', ({ name, certificate }) => {
  expect(formatCertificateSubject(new X509Certificate(certificate).raw)).toBe(name)
})
