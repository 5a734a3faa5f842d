import { nodeRuntime, type TracedRequest, type ZooKeeper } from '@tskeeper/client'
import { UNWATCHED_MS } from '../../src/lock/node-lease.ts'
import type { World } from './world.ts'

const HOUR_MS = 3_600_000

/** Groups a client's requests into round trips. A request that follows a reply begins a new one. */
export class Trips {
  readonly isEnabled = true
  list: string[][] = []
  #hasReply = true

  start({ operation }: TracedRequest): void {
    if (this.#hasReply || this.list.length === 0) this.list.push([])
    this.#hasReply = false
    this.list.at(-1)?.push(operation)
  }

  end(): void {
    this.#hasReply = true
  }

  async of(work: () => Promise<unknown>): Promise<string[]> {
    this.list = []
    await work()
    return this.list.map((trip) => trip.join(' '))
  }
}

/** A new client, and its round trips. Its leases never get old enough to watch their nodes, so that a slow machine adds no request. */
export async function traced(world: World): Promise<[ZooKeeper, Trips]> {
  const tracing = new Trips()
  const runtime = nodeRuntime()
  const timers: typeof runtime.timers = {
    soon: (callback) => runtime.timers.soon(callback),
    after: (delayMs, callback) => runtime.timers.after(delayMs === UNWATCHED_MS ? HOUR_MS : delayMs, callback),
  }
  return [await world.client({ runtime: { ...runtime, timers, tracing } }), tracing]
}
