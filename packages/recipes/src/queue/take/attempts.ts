// Counts how often a queue job has been claimed. The count comes from the job's Stat: cversion / 2 - aversion.
//
// Each claim creates and deletes a child of the job in one transaction, which adds 2 to `cversion`. This also counts workers
// that crash, and leaves no child that would keep other libraries from deleting the job. To undo a claim that never reached the
// caller, the client writes the job's ACL again, which adds 1 to `aversion`. The data's `version` cannot serve as the counter,
// because workers may save their progress in the data.
//
// If an ACL or a hard quota refuses the child, each client counts its own claims in memory.

import { isZooKeeperError, type Stat, type ZooKeeper } from '@tskeeper/client'
import { WITHOUT_PINS_OPTION } from '@tskeeper/client/internal/recipe-hooks'
import * as layouts from '@tskeeper/protocol/layouts'
import type { UnknownOptionHints } from '../../argument-rules.ts'
import { retryAcrossSessions, retryInSession } from '../../session/retry.ts'
import type { QueueHome } from '../queue-home.ts'

/** Other libraries set these for each job or worker. */
export const QUEUE_OPTION_HINTS: UnknownOptionHints = {
  'attemptsMax maxAttempts attempts retries': "pass { attemptsMax } to the constructor of the consumer's queue",
  'limiter rate rateLimit runningMax': 'call queue.setLimits({ runningMax, rate }), which limits all workers together',
  codec: 'pass it to the constructor',
}

/** The most jobs that a client counts in memory. Beyond that, it forgets the least recently claimed. */
const REMEMBERED_MAX = 1_000

/** One claim of a job. */
export interface JobAttempt {
  /** The claims under the job's present name, including this one. */
  readonly count: number
  /** Subtracts this claim. Rejects with `NO_AUTH` if the servers counted it and the client lacks the permission `admin`. */
  readonly undo: () => Promise<void>
}

/** The number of attempts at a job that ended without a result, for example because the job crashed its process. */
export async function interruptionsOf({ zk, paths }: QueueHome, name: string, signal: AbortSignal): Promise<number> {
  // Ignore NO_AUTH here, because the claim that follows will report it.
  const statOf = (path: string) =>
    retryAcrossSessions(zk, signal, () => zk.exists(path)).catch((error: unknown) =>
      isZooKeeperError(error, 'NO_AUTH') ? null : Promise.reject(error),
    )
  const stat = await statOf(paths.job(name))
  if (stat === null || layouts.claimCountOf(stat) <= 0) return 0
  // Check for a live claim: the counted attempt may be another worker's running one, not an interruption.
  const [claim, entry] = await Promise.all([statOf(paths.claim(name)), statOf(paths.job(name))])
  return claim === null && entry !== null ? layouts.claimCountOf(entry) : 0
}

/** Counts a claim. `stat` is the job's Stat after the claim. `isCounted` says whether the claim created the temporary child. */
export function countJobAttempt({ zk, client }: QueueHome, path: string, stat: Stat, isCounted: boolean): JobAttempt {
  const counts = client.attemptCounts
  // Building the key costs more than the rest, and most clients never count in memory.
  const key = isCounted && counts.size === 0 ? '' : `${stat.czxid}${path}`
  const before = counts.get(key) ?? 0
  // An administrator's change of the ACL also raises `aversion` and so looks like an undone claim. Keep the difference from going
  // negative.
  const count = before + 1 + Math.max(0, layouts.claimCountOf(stat) - (isCounted ? 1 : 0))
  if (isCounted) return { count, undo: () => rewriteAcl(zk, path, stat.aversion) }
  counts.delete(key)
  counts.set(key, before + 1)
  if (counts.size > REMEMBERED_MAX) counts.delete(counts.keys().next().value ?? key)
  return { count, undo: async () => void counts.set(key, before) }
}

async function rewriteAcl(zk: ZooKeeper, path: string, version: number): Promise<void> {
  try {
    const options = { version, [WITHOUT_PINS_OPTION]: true }
    await retryInSession(zk, null, async () => zk.setAcl(path, (await zk.getAcl(path)).acl, options))
  } catch (error) {
    // BAD_VERSION means that an earlier attempt succeeded and its reply was lost.
    if (!isZooKeeperError(error, 'BAD_VERSION')) throw error
  }
}
