import { nodeRuntime } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { reportServerFailures } from '../../src/shell/server-failures.ts'

/** Whether the server counts as failed after one failure of each of its addresses. */
function isReported(failures: readonly string[], isOnlyServer = true): boolean {
  const reports: string[] = []
  const real = nodeRuntime()
  const addresses = failures.map((_, index) => `10.0.0.${index}`)
  const { logger, runtime } = reportServerFailures((failure) => reports.push(failure), isOnlyServer, {
    ...real,
    resolver: { ...real.resolver, resolve: (_host, done) => done(null, addresses) },
  })
  runtime.resolver.resolve('zk', () => {})
  for (const failure of failures) logger.debug('connection closed', { server: 'zk:2181', error: new Error(failure) })
  return reports.length > 0
}

const SHORT = 'no answer within 1000 ms'

test.each(['connect ENETUNREACH', SHORT])('the shell waits for its only server if another address fails with "%s"', (other) => {
  expect([isReported([SHORT, other]), isReported([other, SHORT])]).toEqual([false, false])
  expect(isReported([other, 'no answer within 8000 ms'])).toBe(true)
})

test('a refusal, no route at all, or a timeout of one of several servers counts at once', () => {
  expect(isReported([SHORT, 'connect ECONNREFUSED'])).toBe(true)
  expect(isReported(['connect ENETUNREACH', 'connect EHOSTUNREACH'])).toBe(true)
  expect(isReported([SHORT, SHORT], false)).toBe(true)
})
