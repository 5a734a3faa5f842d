import { nodeRuntime, type TracedRequest, type ZooKeeper } from '@tskeeper/client'
import type { World } from './world.ts'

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

/** A new client, and its round trips. */
export async function traced(world: World): Promise<[ZooKeeper, Trips]> {
  const tracing = new Trips()
  return [await world.client({ runtime: { ...nodeRuntime(), tracing } }), tracing]
}
