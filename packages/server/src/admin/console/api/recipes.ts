// The state of a recipe: a lock, an election, a semaphore, a partitioner or a queue.

import type { RecipeState } from '@tskeeper/protocol/recipe-state'

export type { Contender, LineState, PartitionerState, QueueState } from '@tskeeper/protocol/recipe-state'

export interface RecipeReply {
  /** Null if the node is not a recipe, or if no client holds it or waits. */
  readonly recipe: RecipeState | null
  /** The server's time, because the browser's clock may differ. */
  readonly nowMs: number
  /** Whether a directory was left out because of its ACL. */
  readonly isPartlyHidden: boolean
  /** The maximum number of children, if a directory was omitted for exceeding it; otherwise null. */
  readonly exceededChildren: number | null
}
