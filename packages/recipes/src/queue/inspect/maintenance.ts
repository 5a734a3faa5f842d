// Empties a queue, and requeues or discards its failed jobs, for `tskeeper queue`. It keeps only a few pages of names in memory.
//
// Many jobs share the transaction with which `cancel` deletes an unclaimed job. If that is refused, each of them goes to `cancel`,
// `requeue` or `discard`, which know what to do about rivals, renamed jobs and masked ACLs.
// To empty a queue, `QuietClaims` gets the first try.

import {
  encodeText,
  isZooKeeperError,
  OPEN_ACL,
  type TransactionOperation,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { isOpenAcl } from '@tskeeper/protocol'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { createEphemeral } from '../../nodes/create-ephemeral.ts'
import { ensureDirectory, listDirectory, readNode } from '../../nodes/directory.ts'
import { hasHiddenPasswords, lastingAcl } from '../../nodes/existing-acl.ts'
import { retryAcrossSessions } from '../../session/retry.ts'
import { WriteOutcomeTracker } from '../../session/write-outcome-tracker.ts'
import { CANCELLED, replyWriteOf } from '../calls/reply.ts'
import { errorPathsOf, failureReasonPath } from '../failure-reasons.ts'
import { JobQueue } from '../job-queue.ts'
import { QueuePaths } from '../queue-paths.ts'
import { settingAcl } from '../queue-setting.ts'
import { type JobLocation, type Removal, removeUnclaimed } from './cancel-jobs.ts'
import { findFailedJobs, type QueueLocation, refuseCopies } from './find-jobs.ts'
import { readFailedJob } from './job-inspection.ts'
import { NAMES_PAGE, pagesOf, type Steps, statOf, stepsOf } from './job-listing.ts'
import { QuietClaims } from './quiet-claims.ts'

/** How many jobs are read at once to be requeued. Each can have a megabyte of data. */
const COPIED_JOBS = 128
/** How many jobs are changed at once, each in a transaction of its own. */
const SINGLE_JOBS = 32
/** How many pages are emptied at once, so that the servers work while the client prepares the next. */
const PAGES_AT_ONCE = 3
/** For fewer jobs, listing the claims costs more than it saves. */
const QUIET_JOBS_MIN = 64
/** The size limit of a transaction with several jobs, far below the servers' request size limit. */
const TRANSACTION_BYTES_MAX = 96 * 1024
/** An operation's bytes in a transaction, apart from its path, data and ACL. */
const OPERATION_BYTES = 64

type Progress = queues.JobProgress

export function maintenanceOf<T>(queue: JobQueue<T>): queues.QueueMaintenance {
  const step = stepsOf(queue.zk, `maintaining ${queue.path}`, undefined)
  return {
    ask: (query) => step((signal) => queue.extension.ask(query, signal)),
    cancelAll: (progress) => cancelAll(queue, step, progress),
    changeFailed: (action, handles, progress) => changeFailed(queue, action, handles, step, progress),
  }
}

async function cancelAll<T>(queue: JobQueue<T>, step: Steps, progress: Progress): Promise<void> {
  const { zk, paths, extension } = queue
  // A job that runs during the question was not asked about, so it stays even if it is released.
  let running: ReadonlySet<string> = new Set()
  const confirm = async (): Promise<void> => {
    const query = { kind: 'count', nowMs: 0, isRankTime: false } as const
    const [claims, { waiting, delayed }] = await step((signal) =>
      Promise.all([listDirectory(zk, paths.claims, signal), extension.ask(query, signal)]),
    )
    running = new Set(claims)
    if (waiting + delayed > 0) await progress.confirm(waiting + delayed)
  }
  const quietClaims = new QuietClaims(queue.jobs)
  await forEachPage(afterFirst(pagesOf(queue, 'all', null, step, NAMES_PAGE), confirm), async (page) => {
    const jobs = page.filter(({ name }) => !running.has(name))
    const removals = await step((signal) => deletionsOf(queue, jobs, signal))
    const rest = await removeWhileQuiet(queue.jobs, quietClaims, removals, step, progress)
    await forEach(await removeInBatches(queue.jobs, rest, step, progress), async (name) => {
      if (await queue.cancel(queue.paths.job(name), undefined)) progress.onChanged(layouts.jobIdOf(name))
    })
  })
}

async function changeFailed<T>(
  queue: JobQueue<T>,
  action: 'requeue' | 'discard',
  handles: readonly (queues.JobHandle | 'all')[],
  step: Steps,
  progress: Progress,
): Promise<queues.JobHandle[]> {
  const [zk, path] = queue.failed
  const isAll = handles.includes('all')
  // With a known ACL, a discard needs only its claim. At a full quota, a pause may have left no space for the protecting node.
  const acl = action === 'discard' ? await step((signal) => settingAcl(zk, path, OPEN_ACL, signal)) : null
  const failed = new JobQueue(zk, path, acl === null ? {} : { acl })
  let protecting: Promise<void> | undefined
  const changeOne = async (name: string): Promise<void> => {
    const job = await readFailedJob(failed, layouts.parseJobName(name) as layouts.JobName)
    if (job === null) return
    if (acl === null) {
      protecting ??= step((signal) => protectClaimsDirectory(zk, path, signal))
      await protecting
    }
    const isChanged = await job[action]()
    if (isChanged) progress.onChanged(job.id)
    else progress.onTaken?.(job.id)
  }
  const named = new Set<string>()
  const unknown: queues.JobHandle[] = []
  for (const handle of handles.filter((each) => each !== 'all')) {
    const copies = await step((signal) => findFailedJobs(failed, handle, signal))
    // Requeuing the wrong copy loses nothing, so it takes the first.
    if (action === 'discard' && !isAll) refuseCopies(failed, copies)
    if (copies[0] === undefined) unknown.push(handle)
    else named.add(copies[0].name)
  }
  if (!isAll) {
    await forEach([...named], changeOne)
    return unknown
  }
  const confirm = async (): Promise<void> => progress.confirm(await failed.size(undefined))
  const pages = pagesOf(failed, 'all', null, step, action === 'discard' ? NAMES_PAGE : COPIED_JOBS)
  for await (const page of afterFirst(pages, confirm)) {
    // A job that was put into `failed` directly has no name to return to.
    const hasFailed = (job: layouts.JobName): boolean => layouts.nameBeforeFailure(job) !== null
    const deletions = await step((signal) => deletionsOf(failed, page.filter(hasFailed), signal))
    const removals = action === 'discard' ? deletions : await step((signal) => requeuesOf(failed, queue, deletions, signal))
    const refused = await removeInBatches(failed.jobs, removals, step, progress)
    const batched = new Set(removals.map(({ name }) => name))
    const others = page.map(({ name }) => name).filter((name) => !batched.has(name))
    const rest = new Set([...refused, ...others])
    const singles = page.filter(({ name }) => rest.has(name))
    // The jobs of a group return in the order of their requeues.
    for (const job of singles) if (layouts.groupOf(job) !== null) await changeOne(job.name)
    await forEach(
      singles.filter((job) => layouts.groupOf(job) === null),
      ({ name }) => changeOne(name),
    )
  }
  return unknown
}

/** Runs `task` once the first page has fixed which jobs the iteration yields. */
async function* afterFirst(
  pages: AsyncGenerator<layouts.JobName[]>,
  task: () => Promise<void>,
): AsyncGenerator<layouts.JobName[]> {
  const first = await pages.next()
  if (first.done === true) return
  await task()
  yield first.value
  yield* pages
}

/** For each job, what deletes it, and its reason or last error, and what answers its caller. */
async function deletionsOf(queue: QueueLocation, jobs: readonly layouts.JobName[], signal: AbortSignal): Promise<Removal[]> {
  const { zk, path, paths } = queue
  const moreOf = (job: layouts.JobName): TransactionOperation[] => {
    const reply = replyWriteOf(paths, job, CANCELLED)
    const deletions = errorPathsOf(paths, job).map((node) => ({ type: 'delete', path: node }) as const)
    return reply === null ? deletions : [...deletions, reply]
  }
  const removals = jobs.map((job) => ({ job, name: job.name, more: moreOf(job) }))
  if (removals.every(({ more }) => more.length === 0)) return removals
  const childCountOf = async (node: string): Promise<number> => {
    const stat = await statOf(zk, node, signal)
    return stat === null || stat === 'hidden' ? 0 : stat.numChildren
  }
  const [reasonCount, jobCount] = await Promise.all([childCountOf(paths.reasons), childCountOf(paths.entries)])
  const exists = async (job: layouts.JobName, node: string): Promise<boolean> => {
    // Usually all failed jobs have a reason, or none. A wrong guess only fails the batch.
    const isReason = node === failureReasonPath(path, job)
    if (isReason && (reasonCount === 0 || reasonCount >= jobCount)) return reasonCount > 0
    const stat = await statOf(zk, node, signal)
    return stat !== null && stat !== 'hidden'
  }
  const deletionOf = async ({ job, name, more }: (typeof removals)[number]): Promise<Removal> => {
    const verdicts = await Promise.all(more.map((operation) => exists(job, operation.path)))
    return { name, more: more.filter((_, at) => verdicts[at]) }
  }
  return await Promise.all(removals.map(deletionOf))
}

/** Adds to the deletion of each failed job its copy in `queue`. Leaves out the jobs that cannot be copied without a claim. */
async function requeuesOf(
  failed: QueueLocation,
  queue: QueueLocation,
  deletions: readonly Removal[],
  signal: AbortSignal,
): Promise<Removal[]> {
  const { zk } = failed
  if (!(await ensureDirectoryLike(zk, queue.paths.entries, failed.paths.entries, signal))) return []
  const requeueOf = async ({ name, more }: Removal): Promise<Removal | null> => {
    const node = failed.paths.job(name)
    const reading = Promise.all([readNode(zk, node, signal), retryAcrossSessions(zk, signal, () => lastingAcl(zk, node))])
    const [value, acl] = (await unless(['NO_NODE', 'NO_AUTH'], reading)) ?? [null, []]
    if (value === null || hasHiddenPasswords(acl)) return null
    const job = layouts.parseJobName(name) as layouts.JobName
    const { name: requeued, mode } = layouts.requeuedNode(job) as layouts.Recreation
    const path = queue.paths.job(requeued)
    const copy: TransactionOperation = { type: 'create', path, data: value.isNull ? null : value.data, mode, acl }
    return { name, version: value.stat.version, more: [...more, copy], byteCount: value.data.length + JSON.stringify(acl).length }
  }
  const requeues = await Promise.all(deletions.map(requeueOf))
  return requeues.filter((removal) => removal !== null)
}

/** Returns the jobs that are left. */
async function removeWhileQuiet(
  queue: JobLocation,
  quietClaims: QuietClaims,
  removals: readonly Removal[],
  step: Steps,
  progress: Progress,
): Promise<readonly Removal[]> {
  if (!quietClaims.isUsable || removals.length < QUIET_JOBS_MIN) return removals
  const rest: Removal[] = []
  for (const batch of batchesOf(queue, removals, 1)) {
    const changes = new WriteOutcomeTracker()
    await step(async (signal) => {
      const deleted = await quietClaims.remove(batch, changes, signal)
      rest.push(...(await reportDeleted(queue, batch, deleted, changes, progress, signal)))
    })
  }
  return rest
}

/** Returns the names of the jobs whose transaction was refused. */
async function removeInBatches(
  queue: JobLocation,
  removals: readonly Removal[],
  step: Steps,
  progress: Progress,
): Promise<string[]> {
  const refused: string[] = []
  const commit = async (batch: readonly Removal[], signal: AbortSignal): Promise<void> => {
    const changes = new WriteOutcomeTracker()
    const outcome = await removeUnclaimed(queue, batch, changes, signal).catch((error: unknown) => {
      const isRefusal = isZooKeeperError(error) && !error.mayHaveBeenApplied && !signal.aborted
      if (!isRefusal) throw error
      return 'refused'
    })
    const rest = await reportDeleted(queue, batch, outcome === 'deleted' ? batch : [], changes, progress, signal)
    refused.push(...rest.map(({ name }) => name))
  }
  // A job needs its delete, and the create and the delete of its claim. Without their directory, there is no claim.
  const batches = batchesOf(queue, removals, queue.hasClaimsDirectory ? 3 : 1)
  await forEach(batches, (batch) => step((signal) => commit(batch, signal)))
  return refused
}

/** Reports the jobs that one transaction for `batch` has deleted, and returns the others. */
async function reportDeleted(
  { zk, paths }: JobLocation,
  batch: readonly Removal[],
  deleted: readonly Removal[],
  changes: WriteOutcomeTracker,
  progress: Progress,
  signal: AbortSignal,
): Promise<readonly Removal[]> {
  const rest = new Set(batch)
  const report = (removal: Removal): void => {
    rest.delete(removal)
    progress.onChanged(layouts.jobIdOf(removal.name))
  }
  for (const removal of deleted) report(removal)
  // After a lost reply, a job that is gone counts as changed.
  if (deleted.length === 0 && changes.count > 0)
    await forEach(batch, async (removal) => {
      if ((await retryAcrossSessions(zk, signal, () => zk.exists(paths.job(removal.name)))) === null) report(removal)
    })
  return [...rest]
}

/** `operationsPerJob` does not include those of `more`. */
function batchesOf({ zk, paths }: QueueLocation, removals: readonly Removal[], operationsPerJob: number): Removal[][] {
  const operationBytes = OPERATION_BYTES + encodeText(zk.chroot + paths.entries).length
  const batches: Removal[][] = []
  let byteCount = 0
  for (const removal of removals) {
    const operationCount = operationsPerJob + removal.more.length
    const ownBytes = operationCount * (operationBytes + removal.name.length) + (removal.byteCount ?? 0)
    if (batches.length === 0 || byteCount + ownBytes > TRANSACTION_BYTES_MAX) {
      batches.push([])
      byteCount = 0
    }
    batches.at(-1)?.push(removal)
    byteCount += ownBytes
  }
  return batches
}

/** Changes a few pages at once. Like `forEach`, it awaits all running calls before it throws. */
async function forEachPage<T>(pages: AsyncIterable<T>, change: (page: T) => Promise<void>): Promise<void> {
  const running: Promise<void>[] = []
  try {
    for await (const page of pages) {
      const changing = change(page)
      // The failure is thrown below, in the page's turn.
      changing.catch(() => undefined)
      running.push(changing)
      if (running.length === PAGES_AT_ONCE) await running.shift()
    }
    await Promise.all(running)
  } finally {
    await Promise.allSettled(running)
  }
}

/** Awaits all running calls before it throws, so that every job that has changed is reported. */
async function forEach<T>(items: readonly T[], change: (item: T) => Promise<unknown>): Promise<void> {
  for (let start = 0; start < items.length; start += SINGLE_JOBS) {
    const outcomes = await Promise.allSettled(items.slice(start, start + SINGLE_JOBS).map(change))
    const failure = outcomes.find((outcome) => outcome.status === 'rejected')
    if (failure !== undefined) throw failure.reason
  }
}

/** The servers delete the directory of an empty queue. Creates it with the ACL of `model`, and returns whether it exists. */
async function ensureDirectoryLike(zk: ZooKeeper, path: string, model: string, signal: AbortSignal): Promise<boolean> {
  const ensure = async (): Promise<boolean> => {
    if ((await retryAcrossSessions(zk, signal, () => zk.exists(path))) !== null) return true
    const acl = await settingAcl(zk, model, OPEN_ACL, signal)
    if (acl !== null) await ensureDirectory(zk, path, acl, signal)
    return acl !== null
  }
  return (await unless(['NO_AUTH', 'QUOTA_EXCEEDED'], ensure())) === true
}

/**
 * Creates `<queue>/taken` with the queue's ACL, and adds an ephemeral child so that it is not deleted before the session ends. Moving a job
 * first creates a claim node there, which would otherwise create the directory with the open ACL.
 */
async function protectClaimsDirectory(zk: ZooKeeper, queue: string, signal: AbortSignal): Promise<void> {
  const { claims } = new QueuePaths(queue)
  const marker = `${claims}/_tskeeper_command_0x${BigInt.asUintN(64, zk.sessionId).toString(16)}`
  const [acl, stat] = await Promise.all([settingAcl(zk, queue, OPEN_ACL, signal), zk.exists(claims)])
  await createEphemeral(zk, { path: marker, data: '', acl: acl ?? OPEN_ACL }, signal)
  // If masked password hashes prevented copying the queue's ACL and the new directory ended up open to everyone, delete it and fail.
  if (stat !== null || acl !== null || !isOpenAcl((await zk.getAcl(claims)).acl)) return
  // A worker may have put its claim there meanwhile, which must stay.
  await zk.delete(marker)
  await unless(['NOT_EMPTY', 'NO_NODE'], zk.delete(claims))
  throw new ZooKeeperError('NO_AUTH', `copying the ACL of ${queue} needs the permission admin`, { path: queue })
}

function unless<T>(codes: readonly ZooKeeperError['code'][], result: Promise<T>): Promise<T | null> {
  return result.catch((error: unknown) => (isZooKeeperError(error) && codes.includes(error.code) ? null : Promise.reject(error)))
}
