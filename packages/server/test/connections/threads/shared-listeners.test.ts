import { expect, test, vi } from 'vitest'
import { SharedListeners } from '../../../src/connections/threads/shared-listeners.ts'
import type { ListenCommand } from '../../../src/connections/threads/thread-messages.ts'
import type { Network } from '../../../src/runtime/network.ts'

const TAKEN = new Error('listen EADDRINUSE: address already in use')

test.each([
  ['a port that the system chose is replaced by another', 0, [null, 40_001]],
  ['a configured port is reported', 40_000, [TAKEN, 0]],
])('if another program takes it after the probe, %s', async (_, port, result) => {
  let nextPort = 40_000
  const listen: Network['listen'] = (options, _accept, bound) => {
    const chosen = options.port || nextPort++
    queueMicrotask(() => bound(null, chosen))
    return { port: chosen, close: (done) => done() }
  }
  const answer = (order: ListenCommand) => listeners.answered(order.listener, order.port, order.port === 40_000 ? TAKEN : null)
  const listeners: SharedListeners = new SharedListeners({ listen } as Network, 2, (message) => {
    for (let thread = 0; thread < 2; thread++)
      queueMicrotask(() => (message.kind === 'listen' ? answer(message.order) : listeners.closed()))
  })
  const ready = vi.fn()
  listeners.listen({ host: '127.0.0.1', port, backlog: 0, keepAlive: false }, () => {}, ready, 'never')
  await new Promise(setImmediate)
  expect(ready.mock.calls).toEqual([result])
})
