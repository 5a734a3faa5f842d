import { ZooKeeperError } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { ManualTime } from '../../../../tests/support/manual-time.ts'
import { retryAcrossSessions, retryInSession } from '../../src/session/retry.ts'
import { manualClient, settle } from '../support/manual-client.ts'

/** Returns a function that fails with each of the codes in turn, and then returns 7. */
function failing(...codes: ('CONNECTION_LOSS' | 'SESSION_EXPIRED' | 'NO_NODE' | 'THROTTLED_OP')[]): () => Promise<number> {
  const left = [...codes]
  return () => {
    const code = left.shift()
    return code === undefined ? Promise.resolve(7) : Promise.reject(new ZooKeeperError(code, code))
  }
}

/** Advances the clock until the promise has settled. Returns the elapsed time. */
async function advanceUntilSettled(timers: ManualTime, promise: Promise<unknown>): Promise<number> {
  let isSettled = false
  const settled = (): void => {
    isSettled = true
  }
  promise.then(settled, settled)
  await settle()
  for (let passedMs = 0; ; passedMs += 1) {
    if (isSettled) return passedMs
    timers.advance(1)
    await settle()
  }
}

test('an operation is retried after a connection error, with growing delays', async () => {
  const timers = new ManualTime()
  const run = retryInSession(manualClient(timers), null, failing('CONNECTION_LOSS', 'THROTTLED_OP', 'CONNECTION_LOSS'))
  // Three quarters of 20, 40 and 80 ms, because the random number is always 0.5.
  expect(await advanceUntilSettled(timers, run)).toBe(15 + 30 + 60)
  expect(await run).toBe(7)
})

test('an operation that the server refuses is not retried', async () => {
  const run = retryInSession(manualClient(new ManualTime()), null, failing('NO_NODE'))
  await expect(run).rejects.toMatchObject({ code: 'NO_NODE' })
})

test('session expiry stops retryInSession, but not retryAcrossSessions', async () => {
  const timers = new ManualTime()
  const bound = retryInSession(manualClient(timers), null, failing('SESSION_EXPIRED'))
  await expect(bound).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
  let connects = 0
  const zk = manualClient(timers, { connect: () => Promise.resolve((connects += 1)) })
  expect(await retryAcrossSessions(zk, null, failing('SESSION_EXPIRED', 'SESSION_EXPIRED'))).toBe(7)
  expect(connects).toBe(2)
})

test('retries stop when the client has no further session', async () => {
  const over = new ZooKeeperError('SESSION_EXPIRED', 'for good')
  const zk = manualClient(new ManualTime(), { connect: () => Promise.reject(over) })
  await expect(retryAcrossSessions(zk, null, failing('SESSION_EXPIRED'))).rejects.toBe(over)
})

test('an aborted signal stops the retries at once, during an attempt or a delay', async () => {
  const timers = new ManualTime()
  const first = new AbortController()
  const second = new AbortController()
  const attempting = retryInSession(manualClient(timers), first.signal, () => new Promise(() => undefined))
  first.abort(new RangeError('first'))
  await expect(attempting).rejects.toThrow('first')
  const pausing = retryInSession(manualClient(timers), second.signal, failing('CONNECTION_LOSS'))
  await settle()
  second.abort(new RangeError('second'))
  await expect(pausing).rejects.toThrow('second')
  expect(timers.timerCount).toBe(0)
})
