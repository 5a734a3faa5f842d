// Lets the writes of one turn of the event loop share a request, without changing the order of a client's calls.

import type { ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'

/**
 * Calls `send` once: at the end of this turn, or before the client's next request or its `close`, whichever comes first. The returned
 * function calls it now. `send` must not throw.
 */
export function sendAtEndOfTurn(zk: ZooKeeper, send: () => void): () => void {
  let isSent = false
  const sendOnce = (): void => {
    if (isSent) return
    isSent = true
    withdraw()
    send()
  }
  const withdraw = hooksOf(zk).defer(sendOnce)
  zk.runtime.timers.soon(sendOnce)
  return sendOnce
}
