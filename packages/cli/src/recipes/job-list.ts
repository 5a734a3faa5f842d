// The jobs that `tskeeper queue` lists with their payloads, as text and as JSON.

import { isZooKeeperError } from '@tskeeper/client'
import { baseName } from '@tskeeper/protocol'
import { escapeControls, shellQuote, shownText } from '@tskeeper/protocol/basics'
import { compareInGroup, type JobName, parseJobName } from '@tskeeper/protocol/layouts'
import type { DelayQueue, FailedJob, FoundJob, JobState, JobWorker, ListedJob } from '@tskeeper/recipes'
import type { Environment } from '../command/environment.ts'
import { dataJson } from '../text/json-values.ts'
import { durationText } from '../text/time-arguments.ts'

const DISPLAYED_DATA_MAX = 200
export const STATES: readonly JobState[] = ['waiting', 'delayed', 'running']

export interface JobPageRequest {
  /** `unfinished` needs a group, and lists its jobs in all three states. */
  readonly state: JobState | 'unfinished'
  readonly group: string | undefined
  readonly limit: number
  /** The path of the previous page's last job. */
  readonly after: string | undefined
  readonly isJson: boolean
}

type JobInState = { readonly job: ListedJob; readonly state: JobState }

/** Prints each job as it is read, because the payloads of a page may not fit in memory together. Returns their number. */
export async function printJobPage(queue: DelayQueue, request: JobPageRequest, environment: Environment): Promise<number> {
  const { state, group, limit, after, isJson } = request
  // Delayed until the listing has succeeded, so that a refusal leaves no broken JSON.
  const head = `${shownText(JSON.stringify({ path: queue.path, state, group })).slice(0, -1)},"jobs":[`
  let count = 0
  let last = ''
  let next: string | null = null
  const listings = (state === 'unfinished' ? STATES : [state]).map((each) => jobsInState(queue, each, request))
  for await (const { job, state: own } of inGroupOrder(listings)) {
    if (count === limit) {
      next = last
      break
    }
    const separator = isJson ? ',' : '\n'
    const start = isJson ? head : ''
    const json = (): object => ({ ...(state === 'unfinished' && { state: own }), ...listedJobJson(job) })
    const text = isJson ? shownText(JSON.stringify(json())) : listedJobText(job, own)
    environment.out((count === 0 ? start : separator) + text)
    count += 1
    last = job.path
  }
  if (isJson) environment.out(`${count === 0 ? head : ''}],"next":${shownText(JSON.stringify(next))}}\n`)
  else if (next !== null) environment.out(`\nFor the next page: --after ${shellQuote(next)}\n`)
  else if (count === 0) environment.out(`No ${after === undefined ? '' : 'more '}${state} jobs${inGroupText(group)}\n`)
  return count
}

export function inGroupText(group: string | undefined): string {
  return group === undefined ? '' : ` in the group ${shownText(group)}`
}

async function* jobsInState(queue: DelayQueue, state: JobState, request: JobPageRequest): AsyncGenerator<JobInState, undefined> {
  const { group, limit, after } = request
  // One more job shows whether there is another page.
  for await (const job of queue.jobs(state, { limit: limit + 1, after, group })) yield { job, state }
}

/** Merges listings of one group. A single listing keeps its order, whatever that is. */
async function* inGroupOrder(listings: readonly AsyncGenerator<JobInState, undefined>[]): AsyncGenerator<JobInState> {
  const firsts: { readonly found: JobInState; readonly name: JobName; readonly rest: (typeof listings)[number] }[] = []
  const advance = async (rest: (typeof listings)[number]): Promise<void> => {
    const { value: found } = await rest.next()
    if (found !== undefined) firsts.push({ found, name: parseJobName(baseName(found.job.path)) as JobName, rest })
  }
  for (const listing of listings) await advance(listing)
  let previous: string | null = null
  for (;;) {
    const first = firsts.sort((left, right) => compareInGroup(left.name, right.name)).shift()
    if (first === undefined) return
    // A job that changes its state meanwhile can be in two listings.
    if (first.name.name !== previous) yield first.found
    previous = first.name.name
    await advance(first.rest)
  }
}

/** The failed jobs, or those of one group. */
export async function* failuresOf(queue: DelayQueue, group: string | undefined): AsyncGenerator<FailedJob> {
  for await (const job of queue.allFailures()) if (group === undefined || job.group === group) yield job
}

export function foundJobJson(job: FoundJob): object {
  return { state: job.state, ...(job.state === 'failed' ? failedJobJson(job) : listedJobJson(job)) }
}

export function foundJobText(job: FoundJob, queue?: string): string {
  const text = job.state === 'failed' ? failedJobText(job).slice(1) : listedJobText(job, job.state)
  return text + linesText([...queueLines(queue), `  state   ${job.state}`, `  path    ${job.path}`])
}

/** Like `foundJobText`, but goes on with the job that holds this one back, whose state and error say why both wait. */
export async function explainedJobText(queue: DelayQueue, job: FoundJob, namesQueue: boolean): Promise<string> {
  const text = foundJobText(job, namesQueue ? queue.path : undefined)
  // An id that several copies share names no job.
  const unlessCopied = (error: unknown): Promise<null> | null =>
    isZooKeeperError(error, 'BAD_ARGUMENTS') ? null : Promise.reject(error)
  const head = job.state === 'failed' ? null : await queue.job(job.heldBackBy).catch(unlessCopied)
  return head === null ? text : `${text}\nIt waits for the first job of its group:\n${foundJobText(head)}`
}

function listedJobJson(job: ListedJob): object {
  const { id, path, queuedAtMs, firstDueMs, dueMs, attempts, group, heldBackBy, heldBackByWorker, lastError, worker, data } = job
  const payload = dataJson({ data: data ?? new Uint8Array(0), isNull: data === null })
  return { id, path, queuedAtMs, firstDueMs, dueMs, attempts, group, heldBackBy, heldBackByWorker, lastError, worker, ...payload }
}

function listedJobText(job: ListedJob, state: JobState): string {
  const { id, queuedAtMs, firstDueMs, dueMs, attempts, group, heldBackBy, heldBackByWorker, lastError, worker, data } = job
  const times = { waiting: ['queued', queuedAtMs], delayed: ['due', dueMs], running: ['started', worker?.startedAtMs] } as const
  const [event, timeMs] = times[state]
  const lines = [timeMs == null ? id : `${id}  ${event} at ${isoTime(timeMs)}`]
  if (state === 'running') lines.push(`  worker  ${worker === null ? '(no permission)' : workerText(worker)}`)
  if (group !== null) lines.push(`  group   ${group}`)
  if (heldBackBy !== null) lines.push(`  waits   for ${heldBackBy}, the first job of its group`)
  if (heldBackByWorker !== null) lines.push(`  waits   until ${workerText(heldBackByWorker)} has let go of its group`)
  if (attempts > 0) lines.push(`  attempt ${state === 'running' ? attempts : `${attempts + 1} is next`}`)
  if (lastError !== null) lines.push(`  error   ${lastError}`)
  const ageMs = Date.now() - (firstDueMs ?? 0)
  const hasAge = firstDueMs !== null && (state !== 'delayed' || ageMs >= 0)
  if (hasAge) lines.push(`  age     ${durationText(Math.max(0, ageMs))}, first due at ${isoTime(firstDueMs)}`)
  lines.push(`  data    ${data === null ? '(no permission)' : payloadText(data)}`)
  return linesText(lines)
}

function workerText({ name, session }: JobWorker): string {
  return name === '' ? `session ${session}` : `${cut(name)} (session ${session})`
}

export function failedJobJson({ id, path, reason, failedAtMs, group, data }: FailedJob): object {
  return { id, path, failedAtMs, reason, group, ...dataJson({ data, isNull: false }) }
}

export function failedJobText({ id, reason, failedAtMs, group, data }: FailedJob, queue?: string): string {
  const lines = [`${id}  failed at ${isoTime(failedAtMs)}`, ...queueLines(queue)]
  if (group !== null) lines.push(`  group   ${group}`)
  lines.push(`  reason  ${reason ?? 'unknown'}`, `  data    ${payloadText(data)}`)
  return `\n${linesText(lines)}`
}

function queueLines(queue: string | undefined): string[] {
  return queue === undefined ? [] : [`  queue   ${queue}`]
}

/** A node's name can state a due time beyond the last date. */
function isoTime(timeMs: number): string {
  return new Date(timeMs).toJSON() ?? `${timeMs} ms since 1970`
}

function payloadText(bytes: Uint8Array): string {
  const { data, encoding } = dataJson({ data: bytes, isNull: false })
  const text = encoding === 'utf8' ? cut(data ?? '') : '...'
  return text === data ? text : `${text} (${bytes.length} bytes)`
}

function cut(text: string): string {
  return text.length > DISPLAYED_DATA_MAX ? `${text.slice(0, DISPLAYED_DATA_MAX).replace(/\p{Cs}$/u, '')}...` : text
}

function linesText(lines: readonly string[]): string {
  return `${lines.map(escapeControls).join('\n')}\n`
}
