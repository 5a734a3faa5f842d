// A pause or a limit concerns one queue. On a parent of queues it would seem to work, and stop nothing.

import { isZooKeeperError, type Stat, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as layouts from '@tskeeper/protocol/layouts'
import { listDirectory } from '../nodes/directory.ts'
import { retryAcrossSessions } from '../session/retry.ts'

/** The most nodes that are searched for a queue, and the most children of a node that is listed. */
const SEARCHED_MAX = 256
const CHILDREN_MAX = 100_000
const PARTS = [layouts.ENTRIES_DIRECTORY, layouts.CLAIMS_DIRECTORY, layouts.RECEIPTS_DIRECTORY, layouts.WAITING_DIRECTORY]

/** Whether `path` has a directory of a queue. Then it is a queue itself, whatever lies below it. */
export async function hasQueueParts(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<boolean> {
  /** A directory with `entries` of its own is a queue that only has a part's name. */
  const isPart = async (node: string): Promise<boolean> =>
    (await readStat(zk, node, signal)) !== null &&
    [null, 'unreadable'].includes((await readStat(zk, `${node}/${layouts.ENTRIES_DIRECTORY}`, signal)) as never)
  const own = [...PARTS, `${layouts.DEAD_LETTER_DIRECTORY}/reasons`]
  return (await Promise.all(own.map((name) => isPart(`${path}/${name}`)))).includes(true)
}

/** Rejects if `path` is no queue, and a queue lies below it. Passes whatever it may not read. `verb` is `paused` or `limited`. */
export async function refuseParentOfQueues(zk: ZooKeeper, path: string, verb: string, signal: AbortSignal): Promise<void> {
  if (await hasQueueParts(zk, path, signal)) return
  const statOf = (node: string) => readStat(zk, node, signal)
  const childrenOf = async (node: string): Promise<string[]> => {
    const stat = await statOf(node)
    if (stat === null || stat === 'unreadable' || stat.numChildren === 0 || stat.numChildren > CHILDREN_MAX) return []
    const names = await listDirectory(zk, node, signal).catch((error: unknown) =>
      isZooKeeperError(error, 'NO_AUTH') ? [] : Promise.reject(error),
    )
    return names.sort().map((name) => `${node}/${name}`)
  }
  let level = (await childrenOf(path)).filter((node) => node !== `${path}/${layouts.DEAD_LETTER_DIRECTORY}`)
  for (let left = SEARCHED_MAX; level.length > 0 && left > 0;) {
    level = level.slice(0, left)
    const stats = await Promise.all(level.map((node) => statOf(`${node}/${layouts.ENTRIES_DIRECTORY}`)))
    const queue = level.find((_, at) => stats[at] !== null)
    if (queue !== undefined) {
      const remedy = `call it on each queue. If ${path} is an empty queue itself, create ${path}/${layouts.ENTRIES_DIRECTORY} first`
      throw new ZooKeeperError(
        'BAD_ARGUMENTS',
        `${path} is a parent of queues such as ${queue}, which would not be ${verb}: ${remedy}`,
        { path },
      )
    }
    left -= level.length
    level = (await Promise.all(level.map(childrenOf))).flat()
  }
}

function readStat(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<Stat | null | 'unreadable'> {
  return retryAcrossSessions(zk, signal, () => zk.exists(path)).catch((error: unknown) =>
    isZooKeeperError(error, 'NO_AUTH') ? 'unreadable' : Promise.reject(error),
  )
}
