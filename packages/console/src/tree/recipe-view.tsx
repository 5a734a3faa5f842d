// Shows the state of a recipe: its holders and wait queue, its shards by owner, or its jobs.

import type { Contender, Gathered, LineState, PartitionerState, QueueState, RecipeReply, SessionAddresses } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { useQuery } from '../api/use-query.ts'
import { CopyButton } from '../layout/copy-button.tsx'
import { AbsentMembers } from '../members/absent-members.tsx'
import { useAllMembersQuery } from '../members/use-all-members-query.tsx'
import { routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { agoText, pluralize, countText, durationText, timeText } from '../text/quantities.ts'

const REFRESH_MS = 2000
/** A node with more children than this is polled only if it is a recipe, because each poll lists all children. */
const POLLED_CHILDREN_MAX = 1000

const HIDDEN = <i>hidden by its ACL</i>
const TITLES = { lock: 'Lock', election: 'Election', semaphore: 'Semaphore', shard: 'Shard', partitioner: 'Partitioner', queue: 'Queue' }

export function RecipeView({ path, childCount }: { readonly path: string; readonly childCount: number }): JSX.Element | null {
  const [wasRecipe, setWasRecipe] = useState(false)
  const { reply, error } = useQuery<RecipeReply>('recipe', { path }, wasRecipe || childCount <= POLLED_CHILDREN_MAX ? REFRESH_MS : null)
  const recipe = error === null ? (reply?.recipe ?? null) : null
  useEffect(() => setWasRecipe((before) => before || recipe !== null), [recipe])
  if (reply === null) return null
  if (recipe === null)
    return reply.exceededChildren === null ? null : <p class="hint">With over {countText(reply.exceededChildren)} nodes, this one is not checked for locks and queues.</p>
  const title = 'schedule' in recipe ? 'Schedule' : TITLES[recipe.kind]
  return (
    <section class="panel recipe" aria-label={title}>
      <h2>
        {title} {recipe.path !== path && <NodeLink path={recipe.path} text={recipe.path} />}
      </h2>
      {recipe.kind === 'queue' ? <Jobs queue={recipe} nowMs={reply.nowMs} /> : recipe.kind === 'partitioner' ? <Shards partitioner={recipe} /> : <Line line={recipe} nowMs={reply.nowMs} />}
      {reply.isPartlyHidden && <p class="nothing">ACLs hide a part of it from you.</p>}
      {reply.exceededChildren !== null && <p class="nothing">A part is left out: this view lists at most {countText(reply.exceededChildren)} nodes.</p>}
    </section>
  )
}

function Line({ line, nowMs }: { readonly line: LineState; readonly nowMs: number }): JSX.Element {
  const { kind, holders, waiters, holderCount, waitingCount, schedule } = line
  const addresses = useAddresses([...holders, ...waiters])
  const holds = kind === 'election' ? 'leads' : 'holds'
  const rows = [...holders.map((each) => [each, holds] as const), ...waiters.map((each) => [each, 'waits'] as const)]
  const unlisted = (holderCount ?? 0) + (waitingCount ?? 0) - rows.length
  const holder = kind === 'election' ? 'leader' : kind === 'semaphore' ? 'taken permit' : 'holder'
  return (
    <>
      <p>
        {holderCount === null ? 'Unknown holders' : pluralize(holderCount, holder)}, {waitingCount === null ? 'an unknown number' : countText(waitingCount)} waiting
        {schedule && ` to take over, ${periodText(schedule.nextMs, nowMs)}`}
      </p>
      <table class="cards">
        <Head columns={['Place', 'Name', 'Session', 'Asked']} />
        <tbody>
          {rows.map(([contender, state]) => (
            <tr key={contender.path}>
              <th scope="row" class={state === 'waits' ? '' : 'holder'}>
                <NodeLink path={contender.path} text={contender.side === null ? state : `${state} to ${contender.side}`} />
              </th>
              <td data-label="Name">
                <Name contender={contender} />
              </td>
              <td data-label="Session">
                <Session contender={contender} addresses={addresses} />
              </td>
              <td data-label="Asked">{ago(contender.askedAtMs, nowMs)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {unlisted > 0 && (
        <p class="nothing">
          and {countText(unlisted)} more, which <code>tskeeper locks</code> lists
        </p>
      )}
      <AbsentMembers absent={addresses?.absent ?? []} missing="connections" />
    </>
  )
}

function Shards({ partitioner }: { readonly partitioner: PartitionerState }): JSX.Element {
  const { shards, shardCount, memberCount } = partitioner
  const addresses = useAddresses(shards.flatMap(({ holders }) => holders))
  const byOwner = new Map<string, LineState[]>()
  for (const shard of shards) {
    const [owner] = shard.holders
    // One session can own several members of a partitioner, so its id alone is not a unique key.
    const key = owner === undefined ? String(shard.holderCount) : `${owner.session} ${owner.name}`
    byOwner.set(key, [...(byOwner.get(key) ?? []), shard])
  }
  return (
    <>
      <p>
        {pluralize(shardCount, 'shard')}
        {memberCount !== null && `, ${pluralize(memberCount, 'member')}`}
      </p>
      <table class="cards">
        <Head columns={['Owner', 'Session', 'Shards']} />
        <tbody>
          {[...byOwner].map(([key, owned]) => {
            const owner = owned[0]?.holders[0]
            return (
              <tr key={key}>
                <th scope="row" class="owner">{owner !== undefined ? <Name contender={owner} /> : owned[0]?.holderCount === 0 ? 'No owner' : 'Unknown'}</th>
                <td data-label="Session">{owner === undefined ? '–' : <Session contender={owner} addresses={addresses} />}</td>
                <td data-label="Shards">
                  <span class="recipe-parts">
                    {owned.map(({ path, waitingCount }) => (
                      <span key={path}>
                        <NodeLink path={path} text={path.slice(path.lastIndexOf('/') + 1)} />
                        {(waitingCount ?? 0) > 0 && <small> ({waitingCount} waiting)</small>}
                      </span>
                    ))}
                  </span>
                </td>
              </tr>
            )
          })}
        </tbody>
      </table>
      {shardCount > shards.length && <p class="nothing">and {pluralize(shardCount - shards.length, 'more shard')}</p>}
      <AbsentMembers absent={addresses?.absent ?? []} missing="connections" />
    </>
  )
}

function Jobs({ queue, nowMs }: { readonly queue: QueueState; readonly nowMs: number }): JSX.Element {
  const { path, waiting, running, delayed, failed, total, runningJobs, failures } = queue
  const addresses = useAddresses(runningJobs)
  const command = `tskeeper queue ${/^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`} --requeue all`
  const counts = waiting === null ? { 'In the queue': total, Running: running, Failed: failed } : { Waiting: waiting, Running: running, Delayed: delayed, Failed: failed }
  return (
    <>
      <dl class="recipe-counts">
        {Object.entries(counts).map(([name, count]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{count === null ? 'unknown' : countText(count)}</dd>
          </div>
        ))}
      </dl>
      <JobTable
        columns={['Running job', 'Session', 'Started']}
        count={running}
        jobs={runningJobs}
        cellsOf={({ session, startedAtMs }) => [startedAtMs === null ? HIDDEN : <Session contender={{ session, isReadable: true }} addresses={addresses} />, ago(startedAtMs, nowMs)]}
      />
      {runningJobs.length > 0 && <AbsentMembers absent={addresses?.absent ?? []} missing="connections" />}
      <JobTable
        columns={['Failed job', 'Reason', 'Failed']}
        count={failed}
        jobs={failures}
        cellsOf={({ reason, failedAtMs }) => [failedAtMs === null ? HIDDEN : reason === null ? <i>unknown</i> : <EscapedText text={reason} hasLines />, ago(failedAtMs, nowMs)]}
      />
      {(failed ?? 0) > 0 && (
        <p class="recipe-parts nothing">
          To retry the failed jobs:
          <code>
            <EscapedText text={command} />
          </code>
          <CopyButton label="Copy command" text={command} />
        </p>
      )}
    </>
  )
}

interface JobTableProps<Job> {
  readonly columns: readonly string[]
  /** The total number of jobs, including those that are not listed. */
  readonly count: number | null
  readonly jobs: readonly Job[]
  readonly cellsOf: (job: Job) => readonly JSX.Element[]
}

function JobTable<Job extends { readonly id: string; readonly path: string }>({ columns, count, jobs, cellsOf }: JobTableProps<Job>): JSX.Element | null {
  if (jobs.length === 0) return null
  return (
    <>
      <table class="cards jobs">
        <Head columns={columns} />
        <tbody>
          {jobs.map((job) => (
            <tr key={job.path}>
              <th scope="row">
                <NodeLink path={job.path} text={job.id} />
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

function Head({ columns }: { readonly columns: readonly string[] }): JSX.Element {
  return (
    <thead>
      <tr>
        {columns.map((column) => (
          <th key={column} scope="col">
            {column}
          </th>
        ))}
      </tr>
    </thead>
  )
}

function ago(timeMs: number | null, nowMs: number): JSX.Element {
  return timeMs === null ? <>–</> : <time title={timeText(timeMs)}>{agoText(timeMs, nowMs)}</time>
}

function periodText(nextMs: number | null, nowMs: number): string {
  if (nextMs === null) return 'no further period'
  return nextMs > nowMs ? `next period in ${durationText(nextMs - nowMs)}` : `a period was due ${durationText(nowMs - nextMs)} ago`
}

function useAddresses(contenders: readonly Pick<Contender, 'session'>[]): Gathered<SessionAddresses> | null {
  const ids = [...new Set(contenders.flatMap(({ session }) => session ?? []))].sort().join(' ')
  const { reply, error } = useAllMembersQuery('addresses', { ids }, REFRESH_MS)
  return error === null ? reply : null
}

function Name({ contender }: { readonly contender: Contender }): JSX.Element {
  if (!contender.isReadable) return HIDDEN
  return contender.name === '' ? <>–</> : <EscapedText text={contender.name} />
}

function Session({ contender, addresses }: { readonly contender: Pick<Contender, 'session' | 'isReadable'>; readonly addresses: Gathered<SessionAddresses> | null }): JSX.Element {
  const { session, isReadable } = contender
  if (session === null) return isReadable ? <b class="tag">none: the node is persistent</b> : <>–</>
  const { answers = [], absent = [] } = addresses ?? {}
  const connected = answers.find(({ reply }) => typeof reply[session] === 'string')
  const isDisconnected = absent.length === 0 && answers.length > 0 && answers.every(({ reply }) => reply[session] === null)
  return (
    <span class="recipe-parts">
      <a href={routeHash({ page: 'sessions', id: session })}>
        <code>{session}</code>
      </a>
      {connected !== undefined && <code>{connected.reply[session]}</code>}
      {connected?.server != null && <b class="tag">server {connected.server}</b>}
      {isDisconnected && <b class="tag disconnected">not connected</b>}
    </span>
  )
}

function NodeLink({ path, text }: { readonly path: string; readonly text: string }): JSX.Element {
  return (
    <a href={routeHash({ page: 'tree', path })}>
      <EscapedText text={text} />
    </a>
  )
}
