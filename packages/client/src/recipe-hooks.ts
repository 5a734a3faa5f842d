// Calls that only the recipes need. They are not methods of the client, where they could collide with those of a subclass.

import type { WatchFn } from './watch/watch-event.ts'

export interface RecipeHooks {
  /** Runs `call` before the session's next request or `close`, or when a suspension ends. Returns a function that withdraws it. */
  defer(call: () => void): () => void
  /** Removes one callback of a one-shot watch. Also removes the server's watch, unless the session needs any watch on that path. */
  forgetWatch(path: string, watch: WatchFn): void
  /** How many more nodes the hard count quota allows below a path. Quotas are stored outside the client's chroot. */
  quotaRoom(path: string): Promise<number>
}

/** A registered symbol, because the recipes may have loaded another copy of this module than the program. */
export const HOOKS: symbol = Symbol.for('tskeeper.client.hooks')

/** Undefined for a program's stand-in for a client. */
export function hooksOf(client: object): RecipeHooks | undefined {
  return (client as Record<symbol, RecipeHooks | undefined>)[HOOKS]
}
