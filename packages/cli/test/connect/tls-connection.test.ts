import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { afterEach, expect, test, vi } from 'vitest'
import { tlsRefusalAdvice } from '../../src/connect/tls-connection.ts'

const certificate = readFileSync(new URL('../../../server/test/security/tls/golden/client.pem', import.meta.url), 'utf8')
const { validFrom, validTo } = new X509Certificate(certificate)
const [from, to] = [new Date(validFrom), new Date(validTo)]

afterEach(() => vi.useRealTimers())

test.each([
  [to.getTime() + 1000, `expired at ${to.toISOString()}`],
  [from.getTime() - 1000, `is not valid before ${from.toISOString()}`],
  [from.getTime() + 1000, 'It may not trust your certificate'],
])('a refused certificate gets its own cause, and only a missing one the advice to name one (%#)', (nowMs, cause) => {
  vi.setSystemTime(nowMs)
  expect(tlsRefusalAdvice({ certificate })).toContain(cause)
  expect(tlsRefusalAdvice({ certificate })).not.toContain('--cert')
  expect(tlsRefusalAdvice({})).toContain('--cert')
})
