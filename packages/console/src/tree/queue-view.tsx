// Shows a queue with its jobs and commands, and a table of several queues.

import {
  type CommandTarget,
  type JobPageView,
  type JobView,
  type QueueState,
  type RecipeReply,
  shellQuote,
} from '@tskeeper/server/internal/admin/console/api'
import { limitsText } from '@tskeeper/server/internal/offline/limits-text'
import type { JSX } from 'preact'
import { Button } from '../layout/button.tsx'
import { CopyButton } from '../layout/copy-button.tsx'
import { RadioGroup } from '../layout/radio-group.tsx'
import { AbsentMembers } from '../members/absent-members.tsx'
import { type JobListChoice, routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { bytesOfBase64, textOfBytes } from '../text/node-data.ts'
import { bytesText, countText, durationText, timeText } from '../text/quantities.ts'
import { GroupFilter, GroupLink, JobGroup } from './job-groups.tsx'
import { ago, Head, HIDDEN, knownCount, NodeLink, Session, useAddresses } from './recipe-parts.tsx'

const PAYLOAD_CHARACTERS_MAX = 200
const LISTS = [
  ['waiting', 'Waiting'],
  ['delayed', 'Delayed'],
  ['running', 'Running'],
  ['failed', 'Failed'],
] as const

interface QueueViewProps extends CommandTarget {
  readonly queue: QueueState
  /** Undefined until the chosen page has arrived. */
  readonly page: JobPageView | null | undefined
  readonly nowMs: number
  /** Undefined for the overview, for which no payloads are read. */
  readonly choice: JobListChoice | undefined
}

export function QueueView({ queue, page, nowMs, choice, connectOptions }: QueueViewProps): JSX.Element {
  const { path, waiting, running, delayed, failed, total, oldestAgeMs, isPaused, pausedAtMs, pausedUntilMs, limits } = queue
  const { state = null, group, cursors = [] } = choice ?? {}
  // The choice is part of the URL, so that Back returns to it from a job.
  const choose = (chosen: typeof state, after: readonly string[]): void =>
    location.assign(routeHash({ page: 'tree', path, ...(chosen && { jobs: { state: chosen, group, cursors: after } }) }))
  // The overview covers the whole queue, so a group has the list of its unfinished jobs in that place.
  const firstList = group === undefined ? ([null, 'Overview'] as const) : (['all', 'Unfinished'] as const)
  const listOptions = [state === 'all' ? [] : `--${state}`, group === undefined ? [] : `--group=${shellQuote(group)}`].flat()
  const counts =
    waiting === null
      ? { 'In the queue': total, Running: running, Failed: failed }
      : { Waiting: waiting, Running: running, Delayed: delayed, Failed: failed }
  const command = (options: string): string => queueCommand(path, options, connectOptions)
  const next = page?.next ?? null
  return (
    <>
      {isPaused === true && (
        <p class="paused-box">
          <b>Paused</b> {ago(pausedAtMs, nowMs)}. {pausedUntilMs !== null && <>The pause ends {ahead(pausedUntilMs, nowMs)}. </>}
          Workers take no jobs, but producers can still add them.
        </p>
      )}
      {isPaused === null && <p class="paused-box">An ACL hides the pause of this queue.</p>}
      {limits === null && <p class="paused-box">An ACL hides the limits of this queue.</p>}
      {limits !== null && limitsText(limits) !== '' && (
        <p class="recipe-parts">
          <b>Limits</b> for all workers together: {limitsText(limits)}
        </p>
      )}
      <dl class="recipe-counts">
        {Object.entries(counts).map(([name, count]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{knownCount(count)}</dd>
          </div>
        ))}
        {oldestAgeMs !== null && (
          <div>
            <dt>Oldest job</dt>
            <dd>{durationText(oldestAgeMs)}</dd>
          </div>
        )}
      </dl>
      {isPaused === false ? (
        <Command purpose="pause the queue" text={command('--pause')} />
      ) : (
        <Command purpose="resume the queue" text={command('--resume')} />
      )}
      {limits !== null && 'invalidText' in limits && (
        <Command purpose="correct the limits" text={command('--running-max 5 --rate none')} />
      )}
      {limits !== null && limitsText(limits) !== '' && (
        <Command purpose="remove the limits" text={command('--running-max none --rate none')} />
      )}
      {(failed ?? 0) > 0 && <Command purpose="retry the failed jobs" text={command('--requeue all')} />}
      <div class="job-lists">
        <RadioGroup
          label="Jobs to list"
          options={[firstList, ...LISTS]}
          value={state}
          onChoose={(chosen) => choose(chosen, [])}
        />
        <GroupFilter key={group} queue={path} choice={choice} />
        {/* The buttons stay while a page loads, so that they keep the focus. */}
        {state !== null && (
          <p class="recipe-parts">
            <Button data-repeats isDisabled={cursors.length === 0} onClick={() => choose(state, cursors.slice(0, -1))}>
              Previous
            </Button>
            Page {cursors.length + 1}
            <Button data-repeats isDisabled={next === null} onClick={() => choose(state, [...cursors, next ?? ''])}>
              Next
            </Button>
          </p>
        )}
      </div>
      {state === null ? (
        <Overview queue={queue} nowMs={nowMs} />
      ) : page === undefined ? (
        <p class="nothing">Loading…</p>
      ) : page === null ? (
        <p class="nothing">These jobs are too many for this view, or an ACL hides them.</p>
      ) : (
        <JobList queue={path} page={page} nowMs={nowMs} isFirst={cursors.length === 0} />
      )}
      {state !== null && <Command purpose={`list the ${stateText(state)} jobs`} text={command(listOptions.join(' '))} />}
    </>
  )
}

function stateText(state: JobPageView['state']): string {
  return state === 'all' ? 'unfinished' : state
}

function ahead(timeMs: number, nowMs: number): JSX.Element {
  return <time title={timeText(timeMs)}>in {durationText(Math.max(0, timeMs - nowMs))}</time>
}

function Overview({ queue, nowMs }: { readonly queue: QueueState; readonly nowMs: number }): JSX.Element {
  const { running, failed, runningJobs, failures } = queue
  const addresses = useAddresses(runningJobs)
  return (
    <>
      <JobTable
        queue={queue.path}
        columns={['Running job', 'Worker', 'Started']}
        count={running}
        jobs={runningJobs}
        cellsOf={(job) => [<Worker job={job} addresses={addresses} />, ago(job.startedAtMs, nowMs)]}
      />
      {runningJobs.length > 0 && <AbsentMembers absent={addresses?.absent ?? []} missing="connections" />}
      <JobTable
        queue={queue.path}
        columns={['Failed job', 'Reason', 'Failed']}
        count={failed}
        jobs={failures}
        cellsOf={(failure) => failureCells(failure, nowMs)}
      />
    </>
  )
}

function failureCells({ reason, failedAtMs }: QueueState['failures'][number], nowMs: number): JSX.Element[] {
  return [
    failedAtMs === null ? HIDDEN : reason === null ? <i>unknown</i> : <EscapedText text={reason} hasLines />,
    ago(failedAtMs, nowMs),
  ]
}

/** Shows why the selected job has failed. */
export function FailedJob({
  failure,
  nowMs,
}: {
  readonly failure: NonNullable<RecipeReply['failure']>
  readonly nowMs: number
}): JSX.Element {
  const [reason, failedAt] = failureCells(failure, nowMs)
  return (
    <section class="panel recipe" aria-label="Failed job">
      <h2>Failed job</h2>
      <dl class="facts">
        <div>
          <dt>Reason</dt>
          <dd>{reason}</dd>
        </div>
        <div>
          <dt>Failed</dt>
          <dd>{failedAt}</dd>
        </div>
        {failure.group !== undefined && (
          <div>
            <dt>Group</dt>
            <dd>
              <GroupLink queue={failure.queue} group={failure.group} />
            </dd>
          </div>
        )}
        <div>
          <dt>Queue</dt>
          <dd>
            <NodeLink path={failure.queue} text={failure.queue} />
          </dd>
        </div>
      </dl>
    </section>
  )
}

function JobList({
  queue,
  page: { state, jobs, next },
  nowMs,
  isFirst,
}: {
  readonly queue: string
  readonly page: JobPageView
  readonly nowMs: number
  readonly isFirst: boolean
}): JSX.Element {
  const addresses = useAddresses(jobs)
  if (jobs.length === 0 && next !== null) return <p class="nothing">None on this page. Next searches further.</p>
  if (jobs.length === 0) return <p class="nothing">{`No ${isFirst ? '' : 'more '}${stateText(state)} jobs.`}</p>
  const hasErrors = jobs.some(({ lastError }) => lastError !== undefined)
  const errorsOf = ({ lastError }: JobView): JSX.Element[] =>
    hasErrors ? [<EscapedText text={lastError ?? '–'} hasLines />] : []
  const columns = {
    all: ['Job', 'Payload', 'State', 'First due'],
    waiting: ['Waiting job', 'Payload', 'Queued', 'First due'],
    delayed: ['Delayed job', 'Payload', 'Due', 'First due'],
    running: ['Running job', 'Payload', 'Worker', 'Started', 'First due'],
    failed: ['Failed job', 'Payload', 'Reason', 'Failed'],
  }
  const detailsOf = (job: JobView): JSX.Element[] => {
    if (job.failure !== undefined) return failureCells(job.failure, nowMs)
    const firstDue = job.firstDueMs !== null && job.firstDueMs > nowMs ? ahead(job.firstDueMs, nowMs) : ago(job.firstDueMs, nowMs)
    if (state === 'all')
      return [job.state === 'delayed' ? <>due {ahead(job.dueMs, nowMs)}</> : <span>{job.state}</span>, firstDue]
    if (state === 'running') return [<Worker job={job} addresses={addresses} />, ago(job.startedAtMs, nowMs), firstDue]
    return [state === 'waiting' ? ago(job.queuedAtMs, nowMs) : ahead(job.dueMs, nowMs), firstDue]
  }
  return (
    <>
      <JobTable
        queue={queue}
        columns={hasErrors ? [...columns[state], 'Last error'] : columns[state]}
        count={null}
        jobs={jobs}
        cellsOf={(job) => [<Payload payload={job.payload} />, ...detailsOf(job), ...errorsOf(job)]}
      />
      {state === 'running' && <AbsentMembers absent={addresses?.absent ?? []} missing="connections" />}
    </>
  )
}

function Payload({ payload }: Pick<JobView, 'payload'>): JSX.Element {
  if (payload === null) return HIDDEN
  const bytes = bytesOfBase64(payload.start)
  const text = textOfBytes(bytes, bytes.length === payload.length)
  if (text === null || text === '') return <i>{text === null ? `binary, ${bytesText(payload.length)}` : 'empty'}</i>
  const start = Array.from(text).slice(0, PAYLOAD_CHARACTERS_MAX).join('')
  return (
    <span class="payload">
      <code>
        <EscapedText text={start} />
      </code>
      {(start !== text || bytes.length < payload.length) && <i>… {bytesText(payload.length)}</i>}
    </span>
  )
}

function Worker({
  job,
  addresses,
}: {
  readonly job: QueueState['runningJobs'][number]
  readonly addresses: ReturnType<typeof useAddresses>
}): JSX.Element {
  if (job.startedAtMs === null) return HIDDEN
  return (
    <div>
      {job.workerName !== undefined && <EscapedText text={job.workerName} />}
      <Session contender={{ session: job.session, isReadable: true }} addresses={addresses} />
    </div>
  )
}

function Command({ purpose, text }: { readonly purpose: string; readonly text: string }): JSX.Element {
  return (
    <p class="recipe-parts nothing">
      To {purpose}:
      <code>
        <EscapedText text={text} />
      </code>
      <CopyButton label="Copy command" text={text} />
    </p>
  )
}

interface JobTableProps<Job> {
  readonly queue: string
  readonly columns: readonly string[]
  /** The total number of jobs, including those that are not listed. */
  readonly count: number | null
  readonly jobs: readonly Job[]
  readonly cellsOf: (job: Job) => readonly JSX.Element[]
}

function JobTable<Job extends Pick<JobView, 'id' | 'path' | 'group' | 'heldBackBy'>>({
  queue,
  columns,
  count,
  jobs,
  cellsOf,
}: JobTableProps<Job>): JSX.Element | null {
  if (jobs.length === 0) return null
  return (
    <>
      <table class="cards jobs">
        <Head columns={columns} />
        <tbody>
          {jobs.map((job) => (
            <tr key={job.path}>
              <th scope="row">
                <code>
                  <NodeLink path={job.path} text={job.id} />
                </code>
                <JobGroup queue={queue} job={job} />
              </th>
              {cellsOf(job).map((cell, index) => (
                <td key={index} data-label={columns[index + 1]}>
                  {cell}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {count !== null && count > jobs.length && <p class="nothing">and {countText(count - jobs.length)} more</p>}
    </>
  )
}

export function QueueTable({ queues, connectOptions }: CommandTarget & { readonly queues: readonly QueueState[] }): JSX.Element {
  return (
    <section class="panel recipe" aria-label="Queues">
      <h2>Queues</h2>
      <table class="cards queues">
        <Head columns={['Queue', 'Waiting', 'Running', 'Delayed', 'Failed', 'Limits', 'Oldest job', 'Command']} />
        <tbody>
          {queues.map(
            ({ path: each, waiting, running, delayed, failed, total, oldestAgeMs, isPaused, pausedUntilMs, limits }) => (
              <tr key={each}>
                <th scope="row">
                  <NodeLink path={each} text={each} />{' '}
                  {isPaused !== false && <b class="tag paused">{isPaused ? 'paused' : 'pause hidden'}</b>}
                  {pausedUntilMs !== null && ` until ${timeText(pausedUntilMs)}`}
                </th>
                <td data-label="Waiting">
                  {waiting === null && total !== null ? `up to ${countText(total)}` : knownCount(waiting)}
                </td>
                <td data-label="Running">{knownCount(running)}</td>
                <td data-label="Delayed">{knownCount(delayed)}</td>
                <td data-label="Failed">{knownCount(failed)}</td>
                <td data-label="Limits">{limits === null ? HIDDEN : limitsText(limits) || 'none'}</td>
                <td data-label="Oldest job">{oldestAgeMs === null ? '–' : durationText(oldestAgeMs)}</td>
                <td data-label="Command">
                  <CopyButton
                    label={isPaused === false ? 'Copy --pause' : 'Copy --resume'}
                    text={queueCommand(each, isPaused === false ? '--pause' : '--resume', connectOptions)}
                  />
                </td>
              </tr>
            ),
          )}
        </tbody>
      </table>
    </section>
  )
}

function queueCommand(path: string, options: string, connectOptions: string): string {
  return `tskeeper queue ${shellQuote(path)} ${options} ${connectOptions}`
}
