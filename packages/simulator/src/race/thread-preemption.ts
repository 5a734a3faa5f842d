// Suspends an I/O thread in the middle of a read, at any access to shared memory, while main threads, network and clients
// continue.

import { CrossThreadTreeReader, type SeededRandom } from '@tskeeper/core'
import { IoConnection, SharedTreeReader, TreeSeqlockReader } from '@tskeeper/server/internals'
import { patchMethod } from '../probe/patch-method.ts'
import type { World } from '../world/world.ts'

const CHANCE = 0.02
/** The longest suspension of an I/O thread: enough for several transactions to be applied meanwhile. */
const DURATION_MAX_MS = 25
const NODE_ACCESSORS = ['hasPath', 'getInt', 'writeData', 'writeStat', 'writeName']

export class ThreadPreemption {
  /** The number of reads that I/O threads have answered. */
  answeredCount = 0
  private readonly world: World
  private readonly random: SeededRandom
  private readonly removals: (() => void)[]
  /** A thread handles one callback of its connections at a time. The first one is running, and the others wait for it. */
  private readonly socketEvents: (() => void)[] = []
  private isReading = false

  constructor(world: World) {
    this.world = world
    this.random = world.forkRandom()
    const nodeTable = new CrossThreadTreeReader(0).nodes.constructor
    this.removals = [
      ...NODE_ACCESSORS.map((name) => around(nodeTable, name, (access) => this.access(access))),
      ...['current', 'isUnchangedSince'].map((name) => around(TreeSeqlockReader, name, (access) => this.access(access))),
      around(SharedTreeReader, 'answer', (answer) => this.read(answer)),
      ...['onData', 'onDrain', 'onEnd', 'onClose', 'onTurn', 'continueInput'].map((name) =>
        around(IoConnection, name, (event) => this.inTurn(event)),
      ),
    ]
  }

  remove(): void {
    for (const remove of this.removals) remove()
  }

  private read(answer: () => unknown): unknown {
    this.isReading = true
    const isAnswered = answer()
    this.isReading = false
    if (isAnswered === true) this.answeredCount++
    return isAnswered
  }

  private access(access: () => unknown): unknown {
    const { world, random } = this
    if (this.isReading && !world.isInterrupted && random.next() < CHANCE) world.interrupt(random.next() * DURATION_MAX_MS)
    return access()
  }

  private inTurn(event: () => unknown): void {
    const { socketEvents } = this
    if (socketEvents.push(event) > 1) return
    for (const next of socketEvents) next()
    socketEvents.length = 0
  }
}

function around(owner: Parameters<typeof patchMethod>[0], name: string, wrap: (call: () => unknown) => unknown): () => void {
  return patchMethod(
    owner,
    name,
    (original) =>
      function (this: object, ...args: unknown[]): unknown {
        // Copy the bytes, because the call may be delayed until the network has reused its buffer.
        const [bytes] = args
        const copy = bytes instanceof Uint8Array ? bytes.slice() : null
        const kept = copy === null ? args : [copy, new DataView(copy.buffer), ...args.slice(2)]
        return wrap(() => original.apply(this, kept))
      },
  )
}
