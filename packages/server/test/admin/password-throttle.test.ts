import { expect, test } from 'vitest'
import { ManualClock } from '../../../../tests/support/manual-runtime.ts'
import { PasswordThrottle } from '../../src/admin/password-throttle.ts'

test('each wrong password doubles the delay for its address, up to a minute, without affecting other addresses', () => {
  const clock = new ManualClock()
  const wrong = new PasswordThrottle(clock)
  const fail = (): number => {
    wrong.record('10.0.0.1')
    expect(wrong.refusalOf('10.0.0.2')).toBeNull()
    const seconds = Number(/in (\d+) s/.exec(wrong.refusalOf('10.0.0.1') ?? '')?.[1] ?? 0)
    clock.advance(seconds * 1000)
    expect(wrong.refusalOf('10.0.0.1')).toBeNull()
    return seconds
  }
  expect(Array.from({ length: 11 }, fail)).toEqual([0, 0, 1, 2, 4, 8, 16, 32, 60, 60, 60])
  wrong.forget('10.0.0.1')
  expect(Array.from({ length: 3 }, fail)).toEqual([0, 0, 1])
  clock.advance(16 * 60_000)
  expect(fail()).toBe(0)
})
