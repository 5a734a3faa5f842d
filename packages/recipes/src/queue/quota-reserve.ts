// Lets workers drain a queue at a hard count quota. A claim is a node, so workers need free quota before they can free any.
// Our leader admits a queue's first claim and a job's end anyway (the core's `job-room.ts`). Apache's and those of 0.11.0 do not.
//
// Producers read the quota and leave a few nodes unused, as a reserve for the workers of all queues under that quota. Producers that race
// can use up this reserve. But each producer also has a receipt node, which workers delete as a last resort.
//
// Servers compare each part of a transaction with the usage before that transaction. So a transaction needs one free node, whatever
// it creates and deletes, and a batch of jobs can exceed the quota.

import {
  type Acl,
  isZooKeeperError,
  makeUuid,
  Perm,
  retries,
  type TransactionOperation,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { childPath, createInDirectory, isContainer, listDirectory, parentPathOf } from '../nodes/directory.ts'
import { deleteGuaranteed } from '../nodes/protected-create.ts'
import { unlessAborted } from '../session/cancellation.ts'
import { backOffUntilConnected, isQuotaOrMemoryError, retryAcrossSessions } from '../session/retry.ts'
import { ClientState, QueueHome } from './queue-home.ts'
import { QueuePaths } from './queue-paths.ts'

/** The number of nodes that producers leave free: one each for the claims directory, a claim, and the copy of a moved job. */
const RESERVE = 3
/** With this many free nodes, storing a job or a failure reason leaves the reserve intact, even if it needs new directories. */
const AMPLE_CAPACITY = RESERVE + 5
/** With fewer free nodes than this above the ample ones, other clients' writes may use them up at any time. */
const QUOTA_MARGIN = 256
/** How often a busy client checks that a queue still has no quota. */
export const QUOTA_RECHECK_MS = 1_000
/** The number of nodes that `isEnforced` creates: enough to stay above a nearly full quota while workers delete jobs. */
const PROBE_NODES = 32
/** The most sibling queues in which a worker looks for claims. */
const SIBLINGS_MAX = 256

/** At a count quota, claims come and go in the last free nodes. So `withFreedQuota` makes this many tries, for about a second. */
const REFUSALS_MAX = 7
/** After this many refusals, it no longer expects running jobs to free the quota. */
const IMPATIENT_FROM = 3
/** `take` rejects after this many consecutive quota or memory errors during which no other worker had claimed a job. */
const STANDSTILLS_MAX = 3

/** How many more nodes the hard count quota allows below a path. Null if the quota cannot be read. */
export async function remainingNodeQuota(zk: ZooKeeper, path: string): Promise<number | null> {
  if (ClientState.of(zk).support.enforcesQuotas === false) return Number.POSITIVE_INFINITY
  const reading = hooksOf(zk).quotaRoom(path)
  return await reading.catch(() => null)
}

/** Whether new nodes would use up the workers' reserve. False if the quota is exhausted, which is left to the servers to enforce. */
export function isQuotaNearlyFull(capacity: number | null): boolean {
  return capacity !== null && capacity > 0 && capacity < AMPLE_CAPACITY
}

/** Whether a count quota may explain a rejected write. If not, a byte or memory limit does, and a lower node count would not help. */
export async function mayBeAtCountQuota(zk: ZooKeeper, path: string): Promise<boolean> {
  return nodeQuotaAboveReserve(await remainingNodeQuota(zk, path)) < 0
}

/** Whether a job's failure reason can be stored without using the reserve. Also true for an exceeded quota, which may be unenforced. */
export async function hasQuotaForFailureReason(zk: ZooKeeper, path: string): Promise<boolean> {
  const capacity = await remainingNodeQuota(zk, path)
  return capacity === null || capacity < 0 || capacity >= AMPLE_CAPACITY
}

/** How many nodes can be added without checking the reserve. Negative near the quota, or if the remaining quota is unknown. */
export function nodeQuotaAboveReserve(capacity: number | null): number {
  return (capacity ?? 0) - AMPLE_CAPACITY
}

/** Adds the remedy to a quota or memory error. Returns other errors unchanged. */
function withQuotaAdvice(cause: unknown, path: string, action: string, alternative = 'delete nodes'): unknown {
  if (!isZooKeeperError(cause) || !isQuotaOrMemoryError(cause)) return cause
  const remedy = cause.code === 'QUOTA_EXCEEDED' ? 'raise the hard quota with setquota' : 'give the servers more memory'
  cause.message = `${path} has no space left to ${action}: ${remedy}, or ${alternative} (${cause.message})`
  return cause
}

/**
 * The error for a `put` that would use the reserve, or null. An empty queue reserves just one node, for a claim, so that tiny quotas work.
 */
export async function quotaErrorForPut(zk: ZooKeeper, queue: string, capacity: number, acl: readonly Acl[]): Promise<unknown> {
  const paths = new QueuePaths(queue)
  // Ignore errors, because a `put` must work without permission to read these nodes.
  const stats = await Promise.all([paths.entries, paths.receipts, queue].map((path) => zk.exists(path).catch(() => undefined)))
  const [entries, receipts, root] = stats
  const neededCount = 1 + stats.filter((stat) => stat === null).length
  const leftCount = capacity - neededCount
  const isEmpty = entries === null || entries?.numChildren === 0
  if (leftCount >= (isEmpty ? 1 : RESERVE)) return null
  if (!(await isEnforced(zk, paths.receipts, acl))) return null
  if (isEmpty && leftCount + (await deleteEmpty(zk, [paths.waiting, paths.claims])) >= 1) return null
  // Delete the empty directories that the probe in `isEnforced` may have created.
  if (receipts === null) await deleteEmpty(zk, root === null ? [paths.receipts, queue] : [paths.receipts])
  const error = new ZooKeeperError('QUOTA_EXCEEDED', 'QUOTA_EXCEEDED: consumers need the last nodes', { path: queue })
  return withQuotaAdvice(error, queue, 'add an entry')
}

/** Whether `admitAttachedPuts` has just found the queue without a quota. */
export function isKnownToHaveNoQuota(zk: ZooKeeper, queue: string): boolean {
  return zk.runtime.clock.monotonicMs() < ClientState.of(zk).queueAt(zk.chroot + queue).unlimitedUntilMs
}

/**
 * Rejects if `count` puts that commit with a job of `source` would use the reserve of `target`. Dispose of the result after the commit.
 * Under a quota it calls `makeReceipt`, because clients that race can still use up the reserve.
 */
export async function admitAttachedPuts(
  zk: ZooKeeper,
  source: string,
  target: string,
  count: number,
  acl: readonly Acl[],
  makeReceipt: () => Promise<unknown>,
): Promise<Disposable | null> {
  if (isKnownToHaveNoQuota(zk, target)) return null
  const known = new QueueHome(zk, target).shared
  const nowMs = zk.runtime.clock.monotonicMs()
  // The servers count only applied nodes, so count this client's other acknowledgements, too.
  const othersCount = known.attachedPutCount
  known.attachedPutCount += count
  using admission = new DisposableStack()
  admission.defer(() => {
    known.attachedPutCount -= count
  })
  const capacity = (await remainingNodeQuota(zk, target)) ?? Number.POSITIVE_INFINITY
  if (!Number.isFinite(capacity)) known.unlimitedUntilMs = nowMs + QUOTA_RECHECK_MS
  const freeAfterPuts = capacity - othersCount - count
  if (nodeQuotaAboveReserve(freeAfterPuts) >= QUOTA_MARGIN) return admission.move()
  // Under one quota, a job that becomes one other job needs no room. Refusing it would stop the pipeline that frees the quota.
  const isShared = Number.isFinite(await remainingNodeQuota(zk, commonAncestorOf(source, target)))
  if (isShared && count === 1) return admission.move()
  if (!isShared) await makeReceipt()
  // The acknowledgement frees the nodes of its job and its claim.
  const room = isShared ? freeAfterPuts + 2 : freeAfterPuts
  const refusal = nodeQuotaAboveReserve(room) < 0 ? await quotaErrorForPut(zk, target, room, acl) : null
  if (refusal !== null) throw refusal
  return admission.move()
}

function commonAncestorOf(path: string, other: string): string {
  if (`${other}/`.startsWith(`${path}/`)) return path || '/'
  return commonAncestorOf(parentPathOf(path), other)
}

/** Whether the servers enforce hard quotas (`enforceQuota`). No request reports that, so each client briefly exceeds a quota once. */
async function isEnforced(zk: ZooKeeper, receipts: string, acl: readonly Acl[]): Promise<boolean> {
  const { support } = ClientState.of(zk)
  if (support.enforcesQuotas !== null) return support.enforcesQuotas
  const last = childPath(receipts, makeUuid(zk.runtime.random))
  const paths = Array.from({ length: PROBE_NODES }, (_, index) => `${last}-${index}`)
  const creationOf = (path: string): TransactionOperation => ({ type: 'create', path, data: '', mode: 'ephemeral', acl })
  const deletionOf = (path: string): TransactionOperation => ({ type: 'delete', path })
  const once = { retry: retries.none }
  try {
    // Create and delete one node first, so that a client without the delete permission fails without leaving nodes behind.
    const trial: TransactionOperation[] = [creationOf(last), deletionOf(last)]
    await createInDirectory(zk, receipts, acl, null, () => zk.multi([...trial, ...paths.map(creationOf)], once))
    await zk.multi([...trial, ...paths.map(deletionOf)], once)
    support.enforcesQuotas = false
  } catch (error) {
    // NO_NODE also proves enforcement: a worker hit the quota and deleted the probe nodes.
    if (isZooKeeperError(error, 'QUOTA_EXCEEDED') || isZooKeeperError(error, 'NO_NODE')) support.enforcesQuotas = true
    if (isZooKeeperError(error, 'NO_AUTH')) return false
    await Promise.allSettled(paths.map((path) => deleteGuaranteed(zk, path)))
  }
  return support.enforcesQuotas ?? false
}

/** A queue and its dead-letter queue, given either. */
function familyOf(queue: string): [main: QueuePaths, failed: QueuePaths] {
  const main = new QueuePaths(queue.replace(/(?<=.)\/failed$/, ''))
  return [main, main.failed]
}

/** Whether the queue, or a sibling below the same quota, has claims whose release would free quota. `zxids` changes with the claims. */
async function claimsSharingQuota(zk: ZooKeeper, queue: string): Promise<{ exist: boolean; zxids: string }> {
  const family = familyOf(queue)
  const parent = parentPathOf(family[0].queue) || '/'
  const isParentLimited = Number.isFinite(await remainingNodeQuota(zk, parent))
  const names = isParentLimited ? await zk.children(parent).catch(() => []) : []
  const queues = [...family, ...names.slice(0, SIBLINGS_MAX).map((name) => new QueuePaths(childPath(parent, name)))]
  const stats = await Promise.all(
    queues.map(({ claims }) => retryAcrossSessions(zk, null, () => zk.exists(claims)).catch(() => null)),
  )
  const used = stats.filter((stat) => stat !== null).filter(({ cversion }) => cversion !== 0)
  return { exist: used.some(({ numChildren }) => numChildren > 0), zxids: used.map(({ pzxid }) => pzxid).join() }
}

/** Tells a worker whose claims are refused when to give up: if no other worker holds, creates or deletes a claim for several tries. */
export class QuotaStandstill {
  readonly #zk: ZooKeeper
  readonly #queue: string
  #count = 0
  #zxids = ''

  constructor(zk: ZooKeeper, queue: string) {
    this.#zk = zk
    this.#queue = queue
  }

  /** Call it after each refusal. */
  async isReached(): Promise<boolean> {
    const { exist, zxids } = await claimsSharingQuota(this.#zk, this.#queue)
    this.#count = exist || zxids !== this.#zxids ? 0 : this.#count + 1
    this.#zxids = zxids
    return this.#count === STANDSTILLS_MAX
  }
}

/**
 * The last resort: deletes the producers' receipts, which they create again, and empty containers, which the servers would delete
 * later. Does nothing and returns false if the queue has other claims than the caller's, because their release frees quota.
 */
async function reclaimQuota(zk: ZooKeeper, queue: string, ownClaims: number): Promise<boolean> {
  const list = (path: string): Promise<string[]> => listDirectory(zk, path, null).catch(() => [])
  if ((await list(new QueuePaths(queue).claims)).length > ownClaims) return false
  const family = familyOf(queue)
  const { receipts, replies, groups } = family[0]
  await Promise.allSettled(
    (await list(receipts)).map(async (name) => {
      const path = childPath(receipts, name)
      if ((await zk.exists(path))?.ephemeralOwner) await deleteGuaranteed(zk, path)
    }),
  )
  await deleteEmpty(zk, [receipts, replies, groups, ...family.flatMap(({ waiting, claims }) => [waiting, claims])])
  return true
}

/** Who writes. A worker never waits, and has its own claims counted. An operator's call waits, until `signal` ends it. */
export type Writer = { readonly ownClaims: 0 | 1 } | { readonly signal: AbortSignal }

/** Runs `write`, and frees quota for it if it is refused. `action` describes it in an error, which names the remedy. */
export async function withFreedQuota<T>(
  zk: ZooKeeper,
  queue: string,
  action: string,
  writer: Writer,
  write: () => Promise<T>,
): Promise<T> {
  for (let refusals = 1; ; refusals += 1) {
    try {
      return await write()
    } catch (error) {
      if (!isQuotaOrMemoryError(error)) throw error
      if (refusals < REFUSALS_MAX && (await makeRoom(zk, queue, writer, error, refusals))) continue
      const mayPass = 'signal' in writer && (await unlessAborted(writer.signal, claimsSharingQuota(zk, queue))).exist
      throw withQuotaAdvice(error, queue, action, mayPass ? 'try again when running jobs have finished' : undefined)
    }
  }
}

/** Returns whether a refused write is worth another try. */
async function makeRoom(zk: ZooKeeper, queue: string, writer: Writer, refusal: unknown, refusals: number): Promise<boolean> {
  const isQuota = isZooKeeperError(refusal, 'QUOTA_EXCEEDED')
  if ('signal' in writer) {
    if (!isQuota) return false
    await backOffUntilConnected(zk, writer.signal, refusals)
    const ignoredClaims = refusals < IMPATIENT_FROM ? 0 : Number.POSITIVE_INFINITY
    await unlessAborted(writer.signal, reclaimQuota(zk, queue, ignoredClaims))
    return true
  }
  // At first, another worker may be freeing quota for its own claim.
  if (writer.ownClaims === 0) return refusals < IMPATIENT_FROM || (await reclaimQuota(zk, queue, 0))
  // A job that cannot move does not stop the queue. So it costs the producers their receipts only once, and only if nodes are short.
  if (refusals > 1 || !isQuota) return false
  return (await mayBeAtCountQuota(zk, queue)) && (await reclaimQuota(zk, queue, 1))
}

/** Deletes those of the nodes that are empty containers, if it can, and returns their number. */
async function deleteEmpty(zk: ZooKeeper, paths: readonly string[]): Promise<number> {
  const isOpen = async (path: string): Promise<boolean> =>
    (await zk.getAcl(path)).acl.some(({ scheme, perms }) => scheme === 'world' && perms === Perm.all)
  const isOpenWithParent = async (path: string): Promise<boolean> =>
    (await isOpen(path)) && (await isOpen(parentPathOf(path) || '/'))
  const remove = async (path: string): Promise<number> => {
    const stat = await zk.exists(path)
    if (stat?.numChildren !== 0 || stat.dataLength !== 0) return 0
    // Apache's servers do not report node types. There, require open ACLs on the node and its parent, so anybody can recreate it.
    const isReplaceable = (await isContainer(zk, path, null)) ?? (await isOpenWithParent(path))
    if (!isReplaceable) return 0
    await zk.delete(path)
    return 1
  }
  let count = 0
  for (const path of paths) count += await remove(path).catch(() => 0)
  return count
}
