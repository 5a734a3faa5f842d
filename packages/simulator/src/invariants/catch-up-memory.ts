// Checks that catching up stays within the memory limit. All servers share one process, so the check looks at their buffers instead of
// measuring it. A learner's window also holds each transaction that it has received but not applied.

import { QuorumPacketType } from '@tskeeper/protocol/server'
import { transactionWindowBytesOf } from '../probe/state-observer.ts'
import type { ServerNode } from '../world/server-node.ts'
import { NO_OP_TAP, type VirtualNetwork } from '../world/virtual-network.ts'
import { Violation } from './violation.ts'

/** The transaction window's share of the memory limit: the documented 10 %, plus 10 % for proposals in flight and the last chunk. */
const WINDOW_SHARE_MAX = 0.2
/** The maximum size of the socket write that carries a DIFF packet, which shows how much the sender has buffered. */
const FIRST_CHUNK_BYTES_MAX = 300_000

/** Gives each server its limit, and checks all of them every millisecond. */
export function enforceCatchUpMemoryLimits(
  network: VirtualNetwork,
  nodes: readonly ServerNode[],
  limits: readonly number[],
): void {
  const { world, tap } = network
  const check = (what: string, bytes: number, bytesMax: number): void => {
    if (bytes > bytesMax)
      world.fail(new Violation('catching up fits into memory', `${what} has ${bytes} bytes, more than ${bytesMax}`))
  }
  for (const [index, node] of nodes.entries()) {
    const { name } = node.machine
    const limitBytes = limits[index] ?? 0
    node.runtimeExtras = {
      memory: { read: () => ({ usedBytes: transactionWindowBytesOf(name), limitBytes, limitedBy: 'memoryLimit' }) },
    }
    const poll = (): void => {
      // Count uncommitted proposals only while the member is not serving. While it serves, the request limits bound them.
      check(`the window of ${name}`, transactionWindowBytesOf(name, node.server?.mode === null), limitBytes * WINDOW_SHARE_MAX)
      world.after(1, poll)
    }
    world.after(1, poll)
  }
  network.tap = (server, ...ports) =>
    tap(server, ...ports) ?? {
      ...NO_OP_TAP,
      serverSent(bytes): void {
        const isDiff = bytes.length >= 4 && new DataView(bytes.buffer, bytes.byteOffset).getInt32(0) === QuorumPacketType.diff
        if (isDiff) check(`one write of ${server.name}`, bytes.length, FIRST_CHUNK_BYTES_MAX)
      },
    }
}
