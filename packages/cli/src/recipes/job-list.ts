// The jobs that `tskeeper queue` lists with their payloads, as text and as JSON.

import { escapeControls, shellQuote, shownText } from '@tskeeper/protocol/basics'
import type { DelayQueue, FailedJob, FoundJob, JobState, ListedJob } from '@tskeeper/recipes'
import type { Environment } from '../command/environment.ts'
import { dataJson } from '../text/json-values.ts'
import { durationText } from '../text/time-arguments.ts'

const DISPLAYED_DATA_MAX = 200

export interface JobPageRequest {
  readonly state: JobState
  readonly limit: number
  /** The path of the previous page's last job. */
  readonly after: string | undefined
  readonly isJson: boolean
}

/** Prints each job as it is read, because the payloads of a page may not fit in memory together. Returns their number. */
export async function printJobPage(queue: DelayQueue, request: JobPageRequest, environment: Environment): Promise<number> {
  const { state, limit, after, isJson } = request
  // Delayed until the listing has succeeded, so that a refusal leaves no broken JSON.
  const head = `${shownText(JSON.stringify({ path: queue.path, state })).slice(0, -1)},"jobs":[`
  let count = 0
  let last = ''
  let next: string | null = null
  // One more job shows whether there is another page.
  for await (const job of queue.jobs(state, { limit: limit + 1, after })) {
    if (count === limit) {
      next = last
      break
    }
    const separator = isJson ? ',' : '\n'
    const start = isJson ? head : ''
    const text = isJson ? shownText(JSON.stringify(listedJobJson(job))) : listedJobText(job, state)
    environment.out((count === 0 ? start : separator) + text)
    count += 1
    last = job.path
  }
  if (isJson) environment.out(`${count === 0 ? head : ''}],"next":${shownText(JSON.stringify(next))}}\n`)
  else if (next !== null) environment.out(`\nFor the next page: --after ${shellQuote(next)}\n`)
  else if (count === 0) environment.out(`No ${after === undefined ? '' : 'more '}${state} jobs\n`)
  return count
}

export function foundJobJson(job: FoundJob): object {
  return { state: job.state, ...(job.state === 'failed' ? failedJobJson(job) : listedJobJson(job)) }
}

export function foundJobText(job: FoundJob): string {
  const text = job.state === 'failed' ? failedJobText(job).slice(1) : listedJobText(job, job.state)
  return text + linesText([`  state   ${job.state}`, `  path    ${job.path}`])
}

function listedJobJson({ id, path, queuedAtMs, firstDueMs, dueMs, attempts, worker, data }: ListedJob): object {
  const payload = dataJson({ data: data ?? new Uint8Array(0), isNull: data === null })
  return { id, path, queuedAtMs, firstDueMs, dueMs, attempts, worker, ...payload }
}

function listedJobText({ id, queuedAtMs, firstDueMs, dueMs, attempts, worker, data }: ListedJob, state: JobState): string {
  const times = { waiting: ['queued', queuedAtMs], delayed: ['due', dueMs], running: ['started', worker?.startedAtMs] } as const
  const [event, timeMs] = times[state]
  const session = worker === null ? '(no permission)' : `session ${worker.session}`
  const lines = [timeMs == null ? id : `${id}  ${event} at ${isoTime(timeMs)}`]
  if (state === 'running') lines.push(`  worker  ${worker?.name ? `${cut(worker.name)} (${session})` : session}`)
  if (attempts > 0) lines.push(`  attempt ${state === 'running' ? attempts : `${attempts + 1} is next`}`)
  const ageMs = Date.now() - (firstDueMs ?? 0)
  const hasAge = firstDueMs !== null && (state !== 'delayed' || ageMs >= 0)
  if (hasAge) lines.push(`  age     ${durationText(Math.max(0, ageMs))}, first due at ${isoTime(firstDueMs)}`)
  lines.push(`  data    ${data === null ? '(no permission)' : payloadText(data)}`)
  return linesText(lines)
}

export function failedJobJson({ id, path, reason, failedAtMs, data }: FailedJob): object {
  return { id, path, failedAtMs, reason, ...dataJson({ data, isNull: false }) }
}

export function failedJobText({ id, reason, failedAtMs, data }: FailedJob): string {
  const lines = [`${id}  failed at ${isoTime(failedAtMs)}`, `  reason  ${reason ?? 'unknown'}`, `  data    ${payloadText(data)}`]
  return `\n${linesText(lines)}`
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
