// Lists of children that this server has sent, and that exceed `jute.maxbuffer`. Apache's Java client closes its connection when
// it gets such a reply, and its error does not name the node.

import { type Database, NodeField } from '@tskeeper/core'

const PATHS_MAX = 20
const LOG_INTERVAL_MS = 60_000

export interface OversizedChildList {
  readonly path: string
  readonly childCount: number
  readonly replyBytes: number
  readonly limitBytes: number
}

export class OversizedChildListTracker {
  /** The recorded lists by path, oldest first. None is evicted before `LOG_INTERVAL_MS`, which caps the total rate of warnings. */
  private readonly lists = new Map<string, OversizedChildList & { readonly recordedMs: number }>()

  /** Returns true if the caller should log the list. */
  record(list: OversizedChildList, nowMs: number): boolean {
    const { lists } = this
    const replaced = lists.get(list.path) ?? (lists.size < PATHS_MAX ? undefined : lists.values().next().value)
    if (replaced !== undefined) {
      if (nowMs - replaced.recordedMs < LOG_INTERVAL_MS) return false
      lists.delete(replaced.path)
    }
    lists.set(list.path, { ...list, recordedMs: nowMs })
    return true
  }

  /** The lists that are still too long. Their sizes are estimated from the present numbers of children. */
  current(database: Database): OversizedChildList[] {
    return Array.from(this.lists.values(), (list): OversizedChildList => {
      const node = database.find(list.path)
      const childCount = node === 0 ? 0 : database.tree.nodes.getInt(node, NodeField.CHILD_COUNT)
      return { ...list, childCount, replyBytes: Math.round((list.replyBytes * childCount) / list.childCount) }
    }).filter(({ replyBytes, limitBytes }) => replyBytes > limitBytes)
  }
}

export function oversizedChildListWarning({ path, childCount, replyBytes, limitBytes }: OversizedChildList): string {
  // The path comes last, because the log cuts long messages.
  return `A list of ${childCount} children has ${replyBytes} bytes. Apache's Java client closes its connection if a reply exceeds its jute.maxbuffer, presumably ${limitBytes}. Raise that limit, or reduce the children of ${JSON.stringify(path)}`
}
