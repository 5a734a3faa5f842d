import { silentLogger } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { ManualTime } from '../../../../tests/support/manual-time.ts'
import { RateLimitedWarnings } from '../../src/runtime/rate-limited-warnings.ts'

function makeWarnings(): { warnings: RateLimitedWarnings; time: ManualTime; lines: string[] } {
  const lines: string[] = []
  const time = new ManualTime()
  return { warnings: new RateLimitedWarnings({ ...silentLogger, warn: (line) => lines.push(line) }, time), time, lines }
}

test('the first warning of a kind is logged at once, and the others as one count for each interval', () => {
  const { warnings, time, lines } = makeWarnings()
  for (let host = 0; host < 100; host++) warnings.warn('full', `h${host}`, `refused h${host}`)
  warnings.warn('other', 'a', 'something else')
  expect(lines.splice(0)).toEqual(['refused h0', 'something else'])
  time.advance(10_000)
  warnings.warn('full', 'a', 'refused a')
  expect(lines.splice(0)).toEqual(['refused h99 (99 more of this kind in the last 10 s, from h1, h2, h3, h4, h5 and others)'])
  time.advance(10_000)
  time.advance(10_000)
  warnings.warn('full', 'b', 'refused b')
  expect(lines).toEqual(['refused a (1 more of this kind in the last 10 s, from a)', 'refused b'])
})

test('ever new kinds do not flood the log, and stopping logs the pending count', () => {
  const { warnings, time, lines } = makeWarnings()
  for (let kind = 0; kind < 1000; kind++) warnings.warn(`name ${kind}`, 'a', 'refused')
  warnings.stop()
  warnings.warn('late', 'a', 'refused')
  time.advance(60_000)
  expect(lines).toHaveLength(34)
  expect(lines.at(-1)).toBe('refused (967 more of this kind in the last 10 s, from a)')
})

test('twenty closed connections get their own lines for each reason, and the others are counted', () => {
  const { warnings, time, lines } = makeWarnings()
  const connection = { socket: { remoteAddress: 'a' } }
  for (let port = 0; port < 100; port++) warnings.closed('warn', connection, `Closing /a:${port}: late`)
  warnings.closed('warn', connection, 'Closing /a:1: malformed')
  time.advance(10_000)
  expect(lines.slice(19)).toEqual([
    'Closing /a:19: late',
    'Closing /a:1: malformed',
    'Closing /a:99: late (80 more of this kind in the last 10 s, from a)',
  ])
})
