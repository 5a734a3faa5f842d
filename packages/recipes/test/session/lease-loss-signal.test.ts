import { expect, test } from 'vitest'
import { ManualTime } from '../../../../tests/support/manual-time.ts'
import { JointLease } from '../../src/lock/joint-lease.ts'
import { NodeLease } from '../../src/lock/node-lease.ts'
import { LeaseLossSignal } from '../../src/session/lease-loss-signal.ts'
import { manualClient } from '../support/manual-client.ts'

test('reading the signal checks for a loss and notifies its listeners', () => {
  let isLost = false
  const loss = new LeaseLossSignal(() => isLost && loss.abort(new RangeError('lost')))
  const { signal } = loss
  const heard: unknown[] = []
  signal.addEventListener('abort', () => heard.push(signal.reason))
  expect([signal.aborted, signal.reason]).toEqual([false, undefined])
  signal.throwIfAborted()
  isLost = true
  expect(() => signal.throwIfAborted()).toThrow('lost')
  expect([signal.aborted, heard.length]).toEqual([true, 1])
  loss.abort(new RangeError('again'))
  expect(signal.reason).toMatchObject({ message: 'lost' })
  expect(AbortSignal.any([signal]).aborted).toBe(true)
})

test('a lease is lost immediately after a process pause longer than the session timeout', () => {
  const client = Object.assign(manualClient(new ManualTime()), {
    state: 'connected',
    sessionId: 7n,
    isSuspect: false,
    [Symbol.for('tskeeper.client.hooks')]: { onSessionChange: () => () => undefined },
    get: () => new Promise(() => undefined),
  })
  const options = { directory: '/lock', kind: 'lock-', kinds: ['lock-'], data: '', acl: [] }
  const lease = new NodeLease({ zk: client, path: '/lock/a', name: 'a', options, sessionId: 7n, czxid: 3n })
  const joint = new JointLease('/locks', [lease], client, 'locks')
  expect([lease.signal.aborted, joint.signal.aborted]).toEqual([false, false])
  // No event has fired. Only the clock has moved.
  Object.assign(client, { isSuspect: true })
  expect([joint.signal.aborted, lease.signal.aborted]).toEqual([true, true])
  expect(lease.signal.reason).toMatchObject({ code: 'CONNECTION_LOSS' })
})

test('a signal that is first read after the end has the first reason', () => {
  const loss = new LeaseLossSignal(() => undefined)
  loss.release('/lock/a')
  loss.abort(new RangeError('later'))
  expect([loss.signal.aborted, loss.signal.reason]).toMatchObject([true, { code: 'ABORTED', path: '/lock/a' }])
})
