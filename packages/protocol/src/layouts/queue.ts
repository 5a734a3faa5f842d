// Queue jobs are named `_c_<uuid>-entry-<rank>-<number>`, with a UUID of version 7 that tells when the job was first due.
// The rank has a fixed width, to distinguish it from the number.
// Jobs are taken in order of rank, and within a rank in order of creation, except for delayed retries: see `isDelayedRetry`.
//
// A job that is delayed or waits for another attempt has `retry-<attempts>-<due time>-` before that name. kazoo does not read
// this prefix, and takes the job like any other. The attempts have a leading zero if a handler has given the job back with a delay.
//
// A deduplication key is part of the name, too: `_c_<uuid>-key=<key>=entry-...`. So it lasts exactly as long as the job is in the
// queue, whichever library renames or deletes the job.
//
// A job of a group, or one whose caller waits for its reply, has `job-` in place of `entry-`: `_c_<uuid>-reply=group=<group>=job-...`.
// Release 0.11.0 takes such a node for no job, and so cannot break the group's order or lose the reply.

import { parseSequence, SEQUENCE_DIGITS, SEQUENCE_MAX } from './sequence.ts'

/** The child nodes of a queue. kazoo's LockingQueue also uses `entries` and `taken`. */
export const ENTRIES_DIRECTORY = 'entries'
export const CLAIMS_DIRECTORY = 'taken'
/** The wait queue in which idle workers take turns. Its nodes are those of a lock. */
export const WAITING_DIRECTORY = 'waiting'
export const RECEIPTS_DIRECTORY = 'receipts'
/** Has an ephemeral node for each group with a claim. Its name is the `groupPrefix`. */
export const GROUPS_DIRECTORY = 'groups'
/** Has an ephemeral node for each call that waits. Its name is the job's id. */
export const REPLIES_DIRECTORY = 'replies'
/** The queue of the failed jobs. */
export const DEAD_LETTER_DIRECTORY = 'failed'
/**
 * While this persistent child exists, workers claim no jobs. kazoo ignores it. The prefix keeps it apart from a
 * program's own flag `paused`.
 */
export const PAUSE_NODE = '_tskeeper_paused'
/** The persistent child of a pause that ends by itself. It holds the duration in milliseconds, which counts from its ctime. */
export const TIMED_PAUSE_NODE = '_tskeeper_paused_for'
/** The persistent child with the queue's limits: see `limitsText`. kazoo ignores it. */
export const LIMITS_NODE = '_tskeeper_limits'
/** The persistent child that workers write with each claim while the queue has limits. */
export const ADMISSIONS_NODE = '_tskeeper_admissions'
/** The child that a claim creates and deletes in its job, whose `cversion` so counts the attempts. */
export const ATTEMPT_NODE = '_tskeeper_attempt'
/** The jobs of kazoo's `Queue` and of Curator's queues, which are children of the queue itself. */
export const FLAT_JOB: RegExp = /^(?:entry-\d{3}-|queue-.*|qn-)\d{10}$/s

/** The parts of a job's name. */
export interface JobName {
  readonly name: string
  /** The priority or the due time. Lower ranks are taken first. */
  readonly rank: number
  readonly sequence: number
  /** The name without the prefix of delays and retries. */
  readonly firstName: string
  /** The number of attempts made before the job was last renamed for a retry. */
  readonly attempts: number
  /** The time of the next attempt, in milliseconds since 1970; 0 without a delay or retry. See also `isDelayed`. */
  readonly retryAtMs: number
  /** See `lastingIdOf`. */
  readonly lastingId: string
  /** The time in the job's id, at which it was first due. 0 if the id is no UUID of version 7. */
  readonly idTimeMs: number
  /** The `groupPrefix` of its group, or null. A failed job belongs to no group while it is in the queue `failed`. */
  readonly group: string | null
  /** Whether a caller may wait for its reply. */
  readonly isCall: boolean
}

/** The parts of a name by which jobs are ordered. */
export type JobPlace = Pick<JobName, 'name' | 'rank' | 'sequence' | 'retryAtMs' | 'idTimeMs'>

/**
 * A node with a longer name is no job. That bounds the work and the reply of each request about a queue. The recipes' longest names, those
 * of failed jobs with long keys and groups, have about 1,700 characters.
 */
export const JOB_NAME_LENGTH_MAX = 2048

/** The width of a rank. It fits a timestamp in milliseconds for thousands of years, and is still a safe integer. */
const RANK_DIGITS = 15
/** Largest rank. */
export const RANK_MAX: number = 10 ** RANK_DIGITS - 1

/** The text before the number in the name of a job with this rank. */
export function entryPrefix(rank: number): string {
  return `entry-${String(rank).padStart(RANK_DIGITS, '0')}-`
}

/** The parts of a new job's name. `key` is a `keyPrefix`, and `group` a `groupPrefix`. A call has no key. */
export interface NewJobName extends Pick<JobName, 'rank' | 'group' | 'isCall'> {
  readonly id: string
  readonly key: string | null
}

/** A new job's name before its number. The group comes last, so that none can look like a key. */
export function jobPrefix({ id, key, isCall, group, rank }: NewJobName): string {
  const options = `${isCall ? REPLY : ''}${group ?? ''}`
  const place = entryPrefix(rank)
  return `_c_${id}-${key ?? ''}${options === '' ? place : options + place.replace(PLAIN_KIND, OTHER_KIND)}`
}

/** The text in the name of a job with this key. Different keys give different texts. */
export function keyPrefix(key: string): string {
  return `key=${escaped(key)}=`
}

export const GROUP_LENGTH_MAX = 100

/** Like `keyPrefix`, for a group. */
export function groupPrefix(group: string): string {
  return `${GROUP}${escaped(group)}=`
}

/** The same as `parseJobName(name).group` for a job's name, but faster. */
export function groupPrefixOf(name: string): string | null {
  const end = otherKindAt(name, name.lastIndexOf(PLAIN_KIND))
  return end < 0 ? null : groupBefore(name, end)
}

/** The group as its producer has named it. A failed job gives the group that it had. */
export function groupOf(job: JobName): string | null {
  const { group } = parseJobName(nameBeforeFailure(job) ?? '') ?? job
  const unescaped = (_: string, code: string): string => String.fromCharCode(Number.parseInt(code, 16))
  return group === null ? null : group.slice(GROUP.length, -1).replace(/%([\da-f]{4})/g, unescaped)
}

/** Whether release 0.11.0 knows such a job. */
export function isPlainJob({ group, isCall }: Pick<JobName, 'group' | 'isCall'>): boolean {
  return group === null && !isCall
}

/** The `keyPrefix` in a name, or null. */
export function keyPrefixOf(name: string): string | null {
  return name.includes('=') ? (/key=[^=]*=/.exec(name)?.[0] ?? null) : null
}

/** The `firstName` that a job of a dead-letter queue had in its own queue. Null if it was put there directly. */
export function nameBeforeFailure({ firstName }: JobName): string | null {
  return /^(.*(?:entry|=job)-\d+--?\d+)-entry-0{15}--?\d+$/.exec(firstName)?.[1] ?? null
}

/**
 * A job's id: the UUID in its job's name, as shown in workers' logs. kazoo's jobs have no UUID, so their whole name is used. Their
 * first name alone would not be unique, because the numbers start again when the servers delete an empty directory.
 */
export function jobIdOf(path: string): string {
  const name = path.slice(path.lastIndexOf('/') + 1)
  const at = name.search(/_c_[\da-f-]{36}-/)
  return at < 0 ? name : name.slice(at + 3, at + 39)
}

/** Like `jobIdOf`, but a name without a UUID loses the prefix of its retries. */
export function lastingIdOf(name: string): string {
  return withoutRetry(jobIdOf(name))
}

/** The time in a job's id. 0 if it is no UUID of version 7. */
export function timeOfId(id: string): number {
  if (id[8] !== '-' || id[13] !== '-' || id[14] !== '7') return 0
  return numberAt(id, 0, 8, 16) * 0x1_0000 + numberAt(id, 9, 4, 16) || 0
}

/** Whether a text can be a result of `jobIdOf`. */
export function isJobId(text: string): boolean {
  return /^[\da-f-]{36}$/.test(text) || (!text.includes('/') && parseJobName(text) !== null)
}

/** A job's `firstName` with another rank. The ranks of kazoo's jobs stay. */
export function withRank(firstName: string, rank: number): string {
  return firstName.replace(/(?<=entry-|=job-)\d{15}(?=--?\d+$)/, String(rank).padStart(RANK_DIGITS, '0'))
}

/** The data of a claim: its unique mark, and the worker's name after a space. A claim without a mark stays empty. */
export function claimText(mark: string, workerName: string): string {
  return mark === '' || workerName === '' ? mark : `${mark} ${workerName}`
}

/** The parts of a claim's data. kazoo's claims have only a mark. */
export function parseClaimText(text: string): { readonly mark: string; readonly workerName: string } {
  const space = text.indexOf(' ')
  return space < 0 ? { mark: text, workerName: '' } : { mark: text.slice(0, space), workerName: text.slice(space + 1) }
}

/** Three-digit ranks come from kazoo's LockingQueue, which uses the same directories. */
const KAZOO_RANK_DIGITS = 3
const PLAIN_KIND = 'entry-'
const OTHER_KIND = 'job-'
const GROUP = 'group='
const REPLY = 'reply='
/** The length of `_c_<uuid>-`. */
const ID_PREFIX_LENGTH = 40
const RETRY = /^retry-(\d{1,15})-(\d{1,16})-/

/** The smallest real due time. Smaller values only make the name unique for a job that was requeued without a delay. */
const DELAYED_FROM_MS = 1_000_000

/**
 * The new name of a requeued job. It differs from all of the job's earlier names, so after a lost reply the client can check
 * whether the requeue succeeded. `atMs` is 0 if there is no delay.
 */
export function retryName(entry: Pick<JobName, 'firstName' | 'attempts' | 'retryAtMs'>, attempts: number, atMs: number): string {
  const leastMs = attempts > entry.attempts ? 1 : entry.retryAtMs + 1
  return `retry-${attempts}-${Math.max(Math.ceil(atMs), leastMs)}-${entry.firstName}`
}

/** How a job is created again. A sequential node's name gets its number from the servers. */
export interface Recreation {
  readonly name: string
  readonly mode: 'persistent' | 'persistent-sequential'
}

/**
 * The node that a failed job gets back in its own queue. Null if it has not failed. A job of a group gets a new number, because later jobs
 * of the group may have run.
 */
export function requeuedNode(failed: JobName): Recreation | null {
  const firstName = nameBeforeFailure(failed)
  if (firstName === null) return null
  const name = retryName({ firstName, attempts: 0, retryAtMs: 0 }, 0, 0)
  const group = parseJobName(firstName)?.group ?? null
  if (group === null) return { name, mode: 'persistent' }
  return { name: name.replace(/(?<==job-\d{15}-)-?\d+$/, ''), mode: 'persistent-sequential' }
}

/** The `retryName` of a job that its handler has given back until `atMs`. */
export function postponedName(entry: JobName, attempts: number, atMs: number): string {
  return retryName(entry, attempts, atMs).replace('retry-', 'retry-0')
}

/** Whether a job was requeued with a delay. In queues that earlier releases stored, all retries are marked as delayed. */
export function isDelayed({ retryAtMs }: Pick<JobName, 'retryAtMs'>): boolean {
  return retryAtMs >= DELAYED_FROM_MS
}

/**
 * Whether the job was retried or given back with a delay. Such a job joins its queue anew when it is due. All others keep their places,
 * also those that were put with a delay.
 */
export function isDelayedRetry(job: Pick<JobName, 'name' | 'attempts' | 'retryAtMs'>): boolean {
  return isDelayed(job) && (job.attempts > 0 || /^retry-0\d/.test(job.name))
}

/** Returns null if `name` is not a job's name. */
export function parseJobName(name: string): JobName | null {
  if (name.length > JOB_NAME_LENGTH_MAX) return null
  const plainAt = name.lastIndexOf(PLAIN_KIND)
  const otherAt = otherKindAt(name, plainAt)
  const rankAt = otherAt < 0 ? plainAt + PLAIN_KIND.length : otherAt + 1 + OTHER_KIND.length
  if (plainAt < 0 && otherAt < 0) return null
  const rankDigits = name[rankAt + KAZOO_RANK_DIGITS] === '-' ? KAZOO_RANK_DIGITS : RANK_DIGITS
  const rank = numberAt(name, rankAt, rankDigits, 10)
  if (Number.isNaN(rank) || name[rankAt + rankDigits] !== '-') return null
  const sequence = sequenceAt(name, rankAt + rankDigits + 1)
  if (sequence === null) return null
  const retry = name.startsWith('retry-') ? RETRY.exec(name) : null
  const firstName = retry === null ? name : name.slice(retry[0].length)
  const group = otherAt < 0 ? null : groupBefore(name, otherAt)
  const isCall = otherAt >= 0 && firstName.startsWith(REPLY, ID_PREFIX_LENGTH)
  if (otherAt >= 0 && (rankDigits !== RANK_DIGITS || isPlainJob({ group, isCall }))) return null
  const lastingId = lastingIdOf(name)
  return {
    name,
    rank,
    sequence,
    firstName,
    attempts: Number(retry?.[1] ?? 0),
    retryAtMs: Number(retry?.[2] ?? 0),
    lastingId,
    idTimeMs: timeOfId(lastingId),
    group,
    isCall,
  }
}

/** How often a job has been claimed since it was created or renamed. Undoing a claim raises its `aversion`. */
export function claimCountOf(stat: { readonly cversion: number; readonly aversion: number }): number {
  return (stat.cversion >> 1) - stat.aversion
}

/** The time from which a job may be taken. With `isRankTime`, as in a delay queue, its rank counts as a time. */
export function dueMs(entry: Pick<JobName, 'rank' | 'retryAtMs'>, isRankTime: boolean): number {
  return Math.max(entry.retryAtMs, isRankTime ? entry.rank : 0)
}

/**
 * When a job was or will be first due, however often it has been put back since. Without a time in its id, only the ctime of its present
 * job can tell. So it does for a job whose delay was ended early.
 */
export function firstDueMs(entry: JobName, ctimeMs: number, isRankTime: boolean): number {
  const hasRun = entry.attempts > 0 || isDelayedRetry(entry)
  const byEntry = Math.max(ctimeMs, hasRun ? 0 : dueMs(entry, isRankTime))
  return entry.idTimeMs === 0 ? byEntry : Math.min(entry.idTimeMs, byEntry)
}

/** The order of the jobs' places in their queue. Id and name break ties once the directory's sequence counter is exhausted. */
export function compareJobs(left: JobPlace, right: JobPlace): number {
  // Unsigned, so that numbers after the counter's overflow come last. Sorted lists need a total order, which a circular one is not.
  const byNumbers = left.rank - right.rank || (left.sequence >>> 0) - (right.sequence >>> 0) || left.idTimeMs - right.idTimeMs
  return byNumbers || compareText(withoutRetry(left.name), withoutRetry(right.name)) || compareText(left.name, right.name)
}

/** The order of the jobs of one group: that of their puts, whatever their ranks. */
export function compareInGroup(left: JobPlace, right: JobPlace): number {
  return (left.sequence >>> 0) - (right.sequence >>> 0) || left.idTimeMs - right.idTimeMs || compareJobs(left, right)
}

/** The order of the times from which jobs may be taken. */
export function compareDueTimes(left: JobPlace, right: JobPlace, isRankTime: boolean): number {
  return dueMs(left, isRankTime) - dueMs(right, isRankTime) || compareJobs(left, right)
}

function escaped(text: string): string {
  return text.replace(/[^\w.:@-]/g, (unit) => `%${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** The position of the last `=job-`, unless the last `entry-` follows it. Otherwise -1. */
function otherKindAt(name: string, plainAt: number): number {
  return name.includes(`=${OTHER_KIND}`, plainAt) ? name.lastIndexOf(`=${OTHER_KIND}`) : -1
}

/** The `groupPrefix` whose last character is at `end`, or null. */
function groupBefore(name: string, end: number): string | null {
  const start = name.lastIndexOf('=', end - 1) + 1 - GROUP.length
  return start >= 0 && name.startsWith(GROUP, start) ? name.slice(start, end + 1) : null
}

/** The number with which a name ends from `start` on. */
function sequenceAt(name: string, start: number): number | null {
  const usual = name.length === start + SEQUENCE_DIGITS ? numberAt(name, start, SEQUENCE_DIGITS, 10) : Number.NaN
  return usual <= SEQUENCE_MAX ? usual : parseSequence(name, name.slice(0, start))
}

/** The value of `count` lower-case digits, or NaN. It cuts out no text, because a new leader may have to read a million names. */
function numberAt(text: string, start: number, count: number, radix: 10 | 16): number {
  let value = 0
  for (let at = start; at < start + count; at++) {
    const code = text.charCodeAt(at)
    if (code >= 0x30 && code <= 0x39) value = value * radix + (code - 0x30)
    else if (radix === 16 && code >= 0x61 && code <= 0x66) value = value * radix + (code - 0x61 + 10)
    else return Number.NaN
  }
  return value
}

function withoutRetry(name: string): string {
  return name.startsWith('retry-') ? name.replace(RETRY, '') : name
}

function compareText(left: string, right: string): number {
  return left === right ? 0 : left < right ? -1 : 1
}
