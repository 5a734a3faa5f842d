// tskeeper's extension for queues. It adds no type of transaction and no stored data, and other servers refuse or ignore it harmlessly.
//
// A write is a multi that ends with a check of `<queue>/entries` with the version `QUEUE_MARKER`. Our leader rewrites it into ordinary
// operations:
//
//   create <queue>/taken/_tskeeper_claim, with a `ClaimRequest`   the claims that the terms, the pause and the limits allow
//   create <queue>/entries/<name with a key>                      the same, or a check if a job has that key
//
// The marker then fails with BAD_ARGUMENTS while the leader builds its index. It fails with BAD_VERSION if the leader has no memory for
// one, or lacks the extension, or if the multi exceeds `MARKERS_MAX` or `MARKED_OPS_MAX`.
//
// A read is an `exists` of `<queue>/entries` with a suffix. Other servers answer with the Stat alone, or with NO_NODE.
//
//   request   path | false | int QUEUE_MARKER | int bytesMax | string: a `JobQuery` or a `Look` as JSON
//   reply     68 zeros | string: a `QueueReply` as JSON | [long czxid | (buffer data | Stat) ...]
//
// The last part has the czxid and the jobs of the claims that an `Outlook` names.

import type { ByteReader } from '../byte-reader.ts'
import type { Choice, WorkerTerms } from './job-choice.ts'
import type { JobQuery } from './job-queries.ts'

export const QUEUE_MARKER = -505
/** Takes its place in a put of a job with both a key and a group. A leader of 0.11.0 must refuse that, because it sees no such jobs. */
export const GROUPS_MARKER = -506
export const CLAIM_REQUEST_NAME = '_tskeeper_claim'
/** The most markers in one multi, each of which may need an index. The leader leaves a multi with more as it is. */
export const MARKERS_MAX = 16
/** The most operations in a multi with markers. The leader rewrites it in one step, so it leaves a longer one as it is. */
export const MARKED_OPS_MAX = 4096
/** The most jobs that one request claims, and the most ids or keys that one looks up. */
export const BATCH_MAX = 64
/** The most items in a list of `WorkerTerms`. */
export const TERMS_LIST_MAX = 128
/** The most bytes of a request's JSON, and of the names or the data in a reply. */
export const QUEUE_BYTES_MAX: number = 128 * 1024
/** The most bytes of a whole reply. A member refuses a read whose reply would be longer. */
export const QUEUE_REPLY_BYTES_MAX: number = 2 * QUEUE_BYTES_MAX

export interface ClaimRequest {
  readonly terms: WorkerTerms
  /** The data of each claim. */
  readonly text: string
}

/** Asks which jobs a claim would get. */
export interface Look {
  readonly kind: 'look'
  readonly terms: WorkerTerms
  /** The mark of the claims that the session has just asked for, or null. */
  readonly mark: string | null
  /** Whether to join the member's wait queue if the session has got no claim, and would get none. */
  readonly waits: boolean
}

export interface Outlook extends Pick<Choice, 'jobs' | 'deferred'> {
  /** The names of the session's new claims, as far as their jobs fit into the reply. */
  readonly held: readonly string[]
  /** The number of jobs. */
  readonly size: number
  /** Whether the directory of jobs is missing. The look has then joined no wait queue. */
  readonly isMissing: boolean
  readonly hasClaimsDirectory: boolean
  /** Whether the directory of jobs has the open ACL, so that a new one of claims needs no other. Members of 0.11.0 do not say. */
  readonly isOpen?: boolean
  readonly hasInvalidLimits: boolean
}

/**
 * `building`: ask again soon. `refused`: the member has no memory for the index, or the answer is too long. List the queue instead.
 * Members of 0.11.0 leave out `knowsGroups`.
 */
export type QueueReply<Answer> = { readonly answer: Answer; readonly knowsGroups?: true } | 'building' | 'refused'

/**
 * A place in a member's wait queue is a child watch of this path, which has no node. Unlike a data watch's, its event reaches no recursive
 * watch.
 */
export function waitQueuePathOf(entries: string, isRankTime: boolean): string {
  return `${entries}/${isRankTime ? '_tskeeper_line_by_time' : '_tskeeper_line'}`
}

/** Whether a multi may use the extension: its last int before the end's header of 9 bytes is the marker. */
export function endsWithQueueMarker({ view, position, end }: Pick<ByteReader, 'view' | 'position' | 'end'>): boolean {
  return end - position >= 13 && isQueueMarker(view.getInt32(end - 13))
}

export function isQueueMarker(version: number): boolean {
  return version === QUEUE_MARKER || version === GROUPS_MARKER
}

/** Null if the text is malformed, or exceeds a limit. */
export function parseClaimRequest(json: string): ClaimRequest | null {
  const request = parseObject(json)
  return areTerms(request.terms) && isText(request.text) ? request : null
}

/** Null if the text is malformed, or exceeds a limit. */
export function parseQueueRead(json: string): JobQuery | Look | null {
  const read = parseObject(json)
  const isClocked = Number.isFinite(read.nowMs)
  const isPage =
    ['waiting', 'delayed', 'running', 'all'].includes(read.state) && [read.count, read.zxid ?? 0].every(Number.isFinite)
  const isValid =
    read.kind === 'size' ||
    (read.kind === 'count' && isClocked) ||
    (read.kind === 'page' && isClocked && isPage && [read.after ?? '', read.group ?? ''].every(isText) && read.group !== null) ||
    (read.kind === 'find' && isList(read.texts, isText) && read.texts.length <= BATCH_MAX) ||
    (read.kind === 'look' && areTerms(read.terms) && (read.mark === null || isText(read.mark)))
  return isValid ? read : null
}

function parseObject(json: string): ReturnType<typeof JSON.parse> {
  try {
    return Object(json.length > QUEUE_BYTES_MAX ? null : JSON.parse(json))
  } catch {
    return {}
  }
}

function areTerms(value: unknown): boolean {
  const { count, nowMs, isRankTime, attemptsMax, skipped, demoted, deferred, accepted } = Object(value)
  return (
    Number.isInteger(count) &&
    count <= BATCH_MAX &&
    typeof isRankTime === 'boolean' &&
    [nowMs, attemptsMax].every(Number.isFinite) &&
    [skipped, demoted].every((list) => isList(list, isText)) &&
    [deferred, accepted === null ? [] : accepted].every((list) => isList(list, Number.isFinite))
  )
}

function isText(value: unknown): boolean {
  return typeof value === 'string'
}

function isList(value: unknown, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(value) && value.length <= TERMS_LIST_MAX && value.every(isItem)
}
