// Requeues or discards all failed jobs of a queue, with many jobs in each transaction.
//
// A consumer of the queue `failed` may hold a job, which must then stay. Instead of claiming each job, a transaction creates and deletes the
// claims' directory, so it succeeds only while nobody has a claim. Whatever is refused here is left to the recipe, which claims single
// jobs, and knows what to do at quotas and with masked ACLs.

import { isZooKeeperError, type TransactionOperation, type ZooKeeper } from '@tskeeper/client'
import { hasMaskedPasswordHash, withoutTemporaryEntries } from '@tskeeper/protocol'
import {
  CLAIMS_DIRECTORY,
  compareEntries,
  DEAD_LETTER_DIRECTORY,
  ENTRIES_DIRECTORY,
  type EntryName,
  jobIdOf,
  nameBeforeFailure,
  parseEntryName,
  retryName,
} from '@tskeeper/protocol/layouts'
import { inheritedAcl } from '../subtree/inherited-acl.ts'
import { ignoreErrorCodes } from '../subtree/tree-walk.ts'

/** How many jobs are read at once. Each can have a megabyte of data. */
const PAGE_JOBS = 128
/** The size limit of a transaction with several jobs, far below the servers' request size limit. */
const TRANSACTION_BYTES_MAX = 64 * 1024
/** An operation's bytes in a transaction, apart from its path, data and ACL. */
const OPERATION_BYTES = 32

/** The operations for one job. */
interface JobChange {
  readonly path: string
  readonly operations: readonly TransactionOperation[]
  readonly byteCount: number
}

/** Adds the ids of the changed jobs to `done`, even if it throws. Returns the paths of the other jobs. */
export async function changeAllFailedJobs(
  client: ZooKeeper,
  queue: string,
  action: 'requeue' | 'discard',
  done: string[],
): Promise<Set<string>> {
  const failed = `${queue}/${DEAD_LETTER_DIRECTORY}`
  const [entries, claims] = [`${failed}/${ENTRIES_DIRECTORY}`, `${failed}/${CLAIMS_DIRECTORY}`]
  // A reason is created together with its job, so the reasons must be listed second.
  const [names, reasonNames, hasClaims] = await Promise.all([
    client.children(entries).catch(ignoreErrorCodes('NO_NODE')),
    client.children(`${failed}/reasons`).catch(ignoreErrorCodes('NO_NODE', 'NO_AUTH')),
    client.exists(claims).then((stat) => stat !== null, ignoreErrorCodes('NO_AUTH')),
  ])
  const jobs = (names || []).flatMap((name) => parseEntryName(name) ?? []).sort(compareEntries)
  const [left, reasons] = [new Set(jobs.map(({ name }) => `${entries}/${name}`)), new Set(reasonNames || [])]
  if (hasClaims !== false || jobs.length === 0) return left
  const target = `${queue}/${ENTRIES_DIRECTORY}`
  const hasTarget = action === 'discard' || (await ensureDirectoryLike(client, target, entries))

  const changeOf = async (job: EntryName): Promise<JobChange | null> => {
    const [path, firstName] = [`${entries}/${job.name}`, nameBeforeFailure(job)]
    if (firstName === null) return null
    const reason: TransactionOperation[] = reasons.has(firstName)
      ? [{ type: 'delete', path: `${failed}/reasons/${firstName}` }]
      : []
    const byteCount = 3 * (OPERATION_BYTES + Buffer.byteLength(client.chroot + path))
    if (action === 'discard') return { path, operations: [{ type: 'delete', path }, ...reason], byteCount }
    const read = await Promise.all([client.get(path), client.getAcl(path)]).catch(ignoreErrorCodes('NO_NODE', 'NO_AUTH'))
    if (!read || read[1].acl.some(hasMaskedPasswordHash)) return null
    const [{ data, isNull, stat }, acl] = [read[0], withoutTemporaryEntries(read[1].acl)]
    const name = retryName({ firstName, attempts: 0, retryAtMs: 0 }, 0, 0)
    const operations: TransactionOperation[] = [
      { type: 'delete', path, version: stat.version },
      { type: 'create', path: `${target}/${name}`, data: isNull ? null : data, acl },
      ...reason,
    ]
    return { path, operations, byteCount: byteCount + data.length + JSON.stringify(acl).length }
  }

  const commit = async (batch: readonly JobChange[]): Promise<void> => {
    const finish = ({ path }: JobChange): void => void (left.delete(path) && done.push(jobIdOf(path)))
    try {
      await client.multi([
        { type: 'create', path: claims },
        { type: 'delete', path: claims },
        ...batch.flatMap(({ operations }) => operations),
      ])
      batch.forEach(finish)
    } catch (error) {
      if (!isZooKeeperError(error)) throw error
      if (!error.mayHaveBeenApplied) return
      await client.sync(entries)
      await Promise.all(batch.map(async (job) => (await client.exists(job.path)) === null && finish(job)))
    }
  }

  for (let start = 0; hasTarget && start < jobs.length; start += PAGE_JOBS) {
    const changes = (await Promise.all(jobs.slice(start, start + PAGE_JOBS).map(changeOf))).filter((change) => change !== null)
    const doneCount = done.length
    for (const outcome of await Promise.allSettled(batchesOf(changes).map(commit)))
      if (outcome.status === 'rejected') throw outcome.reason
    // The cause of a whole page's refusal, such as a missing permission or a consumer, would refuse the next page too.
    if (done.length === doneCount) break
  }
  return left
}

function batchesOf(changes: readonly JobChange[]): JobChange[][] {
  const batches: JobChange[][] = []
  let byteCount = Number.POSITIVE_INFINITY
  for (const change of changes) {
    byteCount += change.byteCount
    if (byteCount > TRANSACTION_BYTES_MAX) {
      batches.push([])
      byteCount = change.byteCount
    }
    batches.at(-1)?.push(change)
  }
  return batches
}

/** The servers delete the directory of an empty queue. Creates it with the ACL of `model`, and returns whether it exists. */
async function ensureDirectoryLike(client: ZooKeeper, path: string, model: string): Promise<boolean> {
  try {
    if ((await client.exists(path)) !== null) return true
    const { acl } = await inheritedAcl(client, model, {})
    if (acl !== undefined) await client.create(path, '', { mode: 'container', acl })
    return acl !== undefined
  } catch (error) {
    if (!isZooKeeperError(error)) throw error
    return error.code === 'NODE_EXISTS'
  }
}
