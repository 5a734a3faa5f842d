// Shows the state of a recipe: its holders and wait queue, its shards by owner, its jobs, or a service's instances.

import type {
  CommandTarget,
  Contender,
  LineState,
  PartitionerState,
  RecipeReply,
  RecipeSearchReply,
  ServiceView,
} from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { RequestError } from '../api/request.ts'
import { useQuery } from '../api/use-query.ts'
import { OutdatedHint } from '../layout/error-message.tsx'
import { AbsentMembers } from '../members/absent-members.tsx'
import { type JobListChoice, routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { countText, durationText, pluralize } from '../text/quantities.ts'
import { FailedJob, QueueTable, QueueView } from './queue-view.tsx'
import { ago, Head, HIDDEN, knownCount, NodeLink, REFRESH_MS, Session, useAddresses } from './recipe-parts.tsx'

/** A node with more children than this is polled only if it is a recipe, because each poll lists all children. */
const POLLED_CHILDREN_MAX = 1000
/** Longer than for one recipe, because each request searches the subtree. Most subtrees never have a recipe. */
const SEARCH_REFRESH_MS = 5000
const FRUITLESS_SEARCH_REFRESH_MS = 20_000

const TITLES = {
  lock: 'Lock',
  election: 'Election',
  semaphore: 'Semaphore',
  shard: 'Shard',
  partitioner: 'Partitioner',
  queue: 'Queue',
}

interface RecipeViewProps {
  readonly path: string
  readonly jobs: JobListChoice | undefined
  readonly childCount: number
}

export function RecipeView({ path, jobs, childCount }: RecipeViewProps): JSX.Element | null {
  const [wasRecipe, setWasRecipe] = useState(false)
  const after = jobs?.cursors.at(-1) ?? ''
  const query = jobs === undefined ? { path } : { path, jobs: jobs.state, after, group: jobs.group ?? '' }
  const { reply, error } = useQuery<RecipeReply & CommandTarget>(
    'recipe',
    query,
    wasRecipe || childCount <= POLLED_CHILDREN_MAX ? REFRESH_MS : null,
  )
  const recipe = reply?.recipe ?? null
  useEffect(() => setWasRecipe((before) => before || recipe !== null), [recipe])
  if (reply === null) return null
  if (recipe === null) {
    if (reply.failure !== undefined) return <FailedJob failure={reply.failure} nowMs={reply.nowMs} />
    if (reply.failedJobsOf !== undefined) return <FailedJobsHint queue={reply.failedJobsOf} />
    if (reply.service !== undefined) return <Service service={reply.service} nowMs={reply.nowMs} error={error} />
    if (reply.exceededChildren !== null)
      return (
        <p class="hint">With over {countText(reply.exceededChildren)} nodes, this one is not checked for locks and queues.</p>
      )
    return childCount > 0 ? <RecipesBelow path={path} /> : null
  }
  // The previous reply stays until the next one arrives, and may be for another page.
  const isChosen = reply.jobs?.state === jobs?.state && reply.jobs?.after === after && reply.jobs.group === jobs?.group
  const title = titleOf(recipe)
  return (
    <section class="panel recipe" aria-label={title}>
      <h2>
        {title} {recipe.path !== path && <NodeLink path={recipe.path} text={recipe.path} />}
      </h2>
      <OutdatedHint error={error} />
      {recipe.kind === 'queue' ? (
        <QueueView
          queue={recipe}
          page={isChosen ? reply.jobs?.page : undefined}
          nowMs={reply.nowMs}
          choice={jobs}
          connectOptions={reply.connectOptions}
        />
      ) : recipe.kind === 'partitioner' ? (
        <Shards partitioner={recipe} />
      ) : (
        <Line line={recipe} nowMs={reply.nowMs} />
      )}
      {reply.isPartlyHidden && <p class="nothing">ACLs hide a part of it from you.</p>}
      {reply.exceededChildren !== null && (
        <p class="nothing">A part is left out: this view lists at most {countText(reply.exceededChildren)} nodes.</p>
      )}
    </section>
  )
}

function titleOf(recipe: NonNullable<RecipeReply['recipe']>): string {
  return 'schedule' in recipe ? 'Schedule' : TITLES[recipe.kind]
}

function FailedJobsHint({ queue }: { readonly queue: string }): JSX.Element {
  return (
    <p class="panel">
      This node holds the{' '}
      <a href={routeHash({ page: 'tree', path: queue, jobs: { state: 'failed', cursors: [] } })}>
        failed jobs of the queue <EscapedText text={queue} />
      </a>
      .
    </p>
  )
}

function RecipesBelow({ path }: { readonly path: string }): JSX.Element | null {
  const [hasFound, setFound] = useState(false)
  const { reply, error } = useQuery<RecipeSearchReply & CommandTarget>(
    'recipes',
    { path },
    hasFound ? SEARCH_REFRESH_MS : FRUITLESS_SEARCH_REFRESH_MS,
  )
  const isEmpty = reply === null || reply.queues.length + reply.locks.length === 0
  useEffect(() => setFound((before) => before || !isEmpty), [isEmpty])
  if (isEmpty) return null
  return (
    <>
      {reply.queues.length > 0 && <QueueTable queues={reply.queues} connectOptions={reply.connectOptions} />}
      {reply.locks.length > 0 && <LockTable locks={reply.locks} />}
      <OutdatedHint error={error} />
      {reply.isIncomplete && (
        <p class="hint">There may be more: the search left out nodes that are protected or too many. Open a deeper path.</p>
      )}
    </>
  )
}

function LockTable({ locks }: { readonly locks: readonly LineState[] }): JSX.Element {
  const addresses = useAddresses(locks.flatMap(({ holders }) => holders.filter(({ name }) => name === '')))
  const holderOf = ({ holders: [first], holderCount }: LineState): JSX.Element | string => {
    if (first === undefined) return holderCount === 0 ? 'none' : 'unknown'
    return first.isReadable && first.name === '' ? (
      <Session contender={first} addresses={addresses} />
    ) : (
      <Name contender={first} />
    )
  }
  return (
    <section class="panel recipe" aria-label="Locks">
      <h2>Locks</h2>
      <table class="cards locks">
        <Head columns={['Path', 'Kind', 'Holder', 'Waiting']} />
        <tbody>
          {locks.map((lock) => (
            <tr key={lock.path}>
              <th scope="row">
                <NodeLink path={lock.path} text={lock.path} />
              </th>
              <td data-label="Kind">{titleOf(lock)}</td>
              <td data-label="Holder">
                <span>
                  {holderOf(lock)}
                  {(lock.holderCount ?? 0) > 1 && ` and ${countText((lock.holderCount ?? 0) - 1)} more`}
                </span>
              </td>
              <td data-label="Waiting">{knownCount(lock.waitingCount)}</td>
            </tr>
          ))}
        </tbody>
      </table>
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
        {holderCount === null ? 'Unknown holders' : pluralize(holderCount, holder)},{' '}
        {waitingCount === null ? 'an unknown number' : countText(waitingCount)} waiting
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
                <th scope="row" class="owner">
                  {owner !== undefined ? <Name contender={owner} /> : owned[0]?.holderCount === 0 ? 'No owner' : 'Unknown'}
                </th>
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

function Service({
  service: { instances, unlistedCount },
  nowMs,
  error,
}: {
  readonly service: ServiceView
  readonly nowMs: number
  readonly error: RequestError | null
}): JSX.Element {
  const addresses = useAddresses(instances)
  return (
    <section class="panel recipe" aria-label="Service">
      <h2>Service</h2>
      <OutdatedHint error={error} />
      <table class="cards jobs">
        <Head columns={['Instance', 'Session', 'Since']} />
        <tbody>
          {instances.map(({ path, address, isEnabled, session, registeredAtMs }) => (
            <tr key={path}>
              <th scope="row">
                <NodeLink path={path} text={address} /> {!isEnabled && <b class="tag paused">disabled</b>}
              </th>
              <td data-label="Session">
                <Session contender={{ session, isReadable: true }} addresses={addresses} />
              </td>
              <td data-label="Since">{ago(registeredAtMs, nowMs)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {unlistedCount > 0 && <p class="nothing">and {pluralize(unlistedCount, 'more node')}</p>}
      <AbsentMembers absent={addresses?.absent ?? []} missing="connections" />
    </section>
  )
}

function periodText(nextMs: number | null, nowMs: number): string {
  if (nextMs === null) return 'no further period'
  return nextMs > nowMs
    ? `next period in ${durationText(nextMs - nowMs)}`
    : `a period was due ${durationText(nowMs - nextMs)} ago`
}

function Name({ contender }: { readonly contender: Contender }): JSX.Element {
  if (!contender.isReadable) return HIDDEN
  return contender.name === '' ? <>–</> : <EscapedText text={contender.name} />
}
