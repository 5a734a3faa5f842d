// Deletes jobs that no consumer has claimed. The transaction that deletes an entry also creates and deletes its claim, so it fails
// if a consumer has the entry, and no consumer can get it afterwards.

import { type Acl, isZooKeeperError, retries, TransactionError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { expectingErrors, layouts } from '../argument-rules.ts'
import { ensureDirectory, nodeNameOf, parentPathOf } from '../nodes/directory.ts'
import { unlessAborted } from '../session/cancellation.ts'
import { retryAcrossSessions } from '../session/retry.ts'
import { WriteOutcomeTracker } from '../session/write-outcome-tracker.ts'
import { type QueueBacklog } from './backlog.ts'
import { readBacklog } from './backlog-cache.ts'
import { deduplicationKeyPrefix, parseEntryName } from './entry-name.ts'
import { EntryWriter } from './entry-writer.ts'
import { withQuotaAdvice } from './quota-reserve.ts'

/** Selects jobs to cancel: one by the path that `put` returned, or all with a deduplication key. */
export type JobSelector = string | null | { readonly deduplicationKey: string }

interface Queue {
  readonly zk: ZooKeeper
  readonly path: string
  readonly acl: readonly Acl[]
}

export async function cancelJobs(queue: Queue, jobs: JobSelector, signal: AbortSignal): Promise<boolean> {
  if (jobs === null) return false
  const { zk } = queue
  const entries = `${queue.path}/${layouts.ENTRIES_DIRECTORY}`
  const named = typeof jobs === 'string' && parentPathOf(jobs) === entries ? parseEntryName(nodeNameOf(jobs)) : null
  if (typeof jobs === 'string' && named === null) {
    const forms = `the path that put has returned, below ${entries}, or { deduplicationKey }`
    throw new ZooKeeperError('BAD_ARGUMENTS', `cancel needs ${forms}, and got ${JSON.stringify(jobs)}`)
  }
  const read = async (): Promise<QueueBacklog> => {
    await retryAcrossSessions(zk, signal, () => zk.sync(entries))
    return await readBacklog(zk, entries, signal)
  }
  const key = typeof jobs === 'string' ? '' : deduplicationKeyPrefix(jobs.deduplicationKey)
  if (named === null) await unlessAborted(signal, EntryWriter.of(zk, queue.path).settled(key))
  // Try the given name without reading the queue, because most jobs have not been renamed.
  const wanted = named === null ? (await read()).withKey(key) : [named.name]
  // Track the jobs by their original names, so that a later job with the same key is not cancelled.
  const firstNames = wanted.flatMap((name) => parseEntryName(name)?.firstName ?? [])
  const findAgain = (): Promise<string[]> =>
    read().then((backlog) => firstNames.flatMap((name) => backlog.currentName(name) ?? []))
  return await WriteOutcomeTracker.reported(entries, async (changes) => {
    for (let names = wanted; ; names = await findAgain()) {
      const outcomes = []
      for (const name of names) outcomes.push(await remove(queue, name, changes, signal))
      // Search again for a missing entry, which may have been renamed. If the delete's reply was lost, count it as cancelled.
      if (!outcomes.includes('missing')) return changes.count > 0 && !outcomes.includes('claimed')
    }
  })
}

async function remove(
  { zk, path, acl }: Queue,
  name: string,
  changes: WriteOutcomeTracker,
  signal: AbortSignal,
): Promise<'deleted' | 'claimed' | 'missing'> {
  const claim = `${path}/${layouts.CLAIMS_DIRECTORY}/${name}`
  const commit = (): Promise<unknown> => {
    const transaction = zk.transaction().delete(`${path}/${layouts.ENTRIES_DIRECTORY}/${name}`)
    // Create and delete the claim node twice. If it were done once, idle consumers would mistake a cancel plus a put for a finished job:
    // see `EntryQueue`.
    for (let count = 0; count < 2; count++) transaction.create(claim, '', { acl }).delete(claim)
    return changes.track(expectingErrors(() => transaction.commit({ retry: retries.none, signal })))
  }
  for (;;) {
    try {
      await retryAcrossSessions(zk, signal, commit)
      return 'deleted'
    } catch (error) {
      if (isZooKeeperError(error, 'NODE_EXISTS')) return 'claimed'
      if (!(error instanceof TransactionError && error.code === 'NO_NODE')) throw withQuotaAdvice(error, path, 'cancel a job')
      if (error.failedIndex === 0) return 'missing'
      await ensureDirectory(zk, parentPathOf(claim), acl, signal)
    }
  }
}
