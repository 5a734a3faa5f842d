// The entry point of an I/O thread.

import { assert, setNativeCopy } from '@tskeeper/core'
import { lazyNodeTls } from '../../runtime/node/lazy-node-tls.ts'
import { NodeNetwork } from '../../runtime/node/node-network.ts'
import { copyWithBuffer, nodeThreadEngine } from '../../runtime/node/node-thread-engine.ts'
import { parentChannel } from '../../runtime/node/node-threads.ts'
import { nodeScheduler, nodeTimers } from '../../runtime/node/node-timers.ts'
import { IoThread, type IoThreadData } from './io-thread.ts'
import type { ToIoThreadMessage } from './thread-messages.ts'

const parent = parentChannel()
assert(parent !== null, 'this module must run in a worker thread')
setNativeCopy(copyWithBuffer)
const thread = new IoThread({
  ...(parent.data as IoThreadData),
  network: new NodeNetwork(),
  tls: lazyNodeTls,
  timers: nodeTimers,
  scheduler: nodeScheduler,
  engine: nodeThreadEngine,
  toMain: parent,
  nextMessage: () => parent.next() as ToIoThreadMessage | null,
})
parent.onMessage((message) => thread.receive(message as ToIoThreadMessage))
