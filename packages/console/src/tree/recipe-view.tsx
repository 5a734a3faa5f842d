// Shows the state of a recipe: its holders and wait queue, its shards by owner, its jobs, or a service's instances.

import type { Contender, LineState, PartitionerState, RecipeReply, ServiceView } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { useQuery } from '../api/use-query.ts'
import { AbsentMembers } from '../members/absent-members.tsx'
import { EscapedText } from '../text/escaped-text.tsx'
import { pluralize, countText, durationText } from '../text/quantities.ts'
import { type JobListChoice, QueuesBelow, QueueView } from './queue-view.tsx'
import { ago, Head, HIDDEN, NodeLink, REFRESH_MS, Session, useAddresses } from './recipe-parts.tsx'

/** A node with more children than this is polled only if it is a recipe, because each poll lists all children. */
const POLLED_CHILDREN_MAX = 1000

const TITLES = { lock: 'Lock', election: 'Election', semaphore: 'Semaphore', shard: 'Shard', partitioner: 'Partitioner', queue: 'Queue' }

export function RecipeView({ path, childCount }: { readonly path: string; readonly childCount: number }): JSX.Element | null {
  const [wasRecipe, setWasRecipe] = useState(false)
  const [choice, setChoice] = useState<JobListChoice>({ state: null, cursors: [] })
  const after = choice.cursors.at(-1) ?? ''
  const query = choice.state === null ? { path } : { path, jobs: choice.state, after }
  const { reply, error } = useQuery<RecipeReply>('recipe', query, wasRecipe || childCount <= POLLED_CHILDREN_MAX ? REFRESH_MS : null)
  const recipe = error === null ? (reply?.recipe ?? null) : null
  useEffect(() => setWasRecipe((before) => before || recipe !== null), [recipe])
  if (reply === null) return null
  if (recipe === null) {
    if (error === null && reply.service !== undefined) return <Service service={reply.service} nowMs={reply.nowMs} />
    if (reply.exceededChildren !== null) return <p class="hint">With over {countText(reply.exceededChildren)} nodes, this one is not checked for locks and queues.</p>
    return childCount > 0 ? <QueuesBelow path={path} /> : null
  }
  // The previous reply stays until the next one arrives, and may be for another page.
  const isChosen = reply.jobs?.state === choice.state && reply.jobs.after === after
  const title = 'schedule' in recipe ? 'Schedule' : TITLES[recipe.kind]
  return (
    <section class="panel recipe" aria-label={title}>
      <h2>
        {title} {recipe.path !== path && <NodeLink path={recipe.path} text={recipe.path} />}
      </h2>
      {recipe.kind === 'queue' ? (
        <QueueView queue={recipe} page={isChosen ? reply.jobs?.page : undefined} nowMs={reply.nowMs} choice={choice} onChoose={setChoice} />
      ) : recipe.kind === 'partitioner' ? (
        <Shards partitioner={recipe} />
      ) : (
        <Line line={recipe} nowMs={reply.nowMs} />
      )}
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

function Service({ service: { instances, unlistedCount }, nowMs }: { readonly service: ServiceView; readonly nowMs: number }): JSX.Element {
  const addresses = useAddresses(instances)
  return (
    <section class="panel recipe" aria-label="Service">
      <h2>Service</h2>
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
  return nextMs > nowMs ? `next period in ${durationText(nextMs - nowMs)}` : `a period was due ${durationText(nowMs - nextMs)} ago`
}

function Name({ contender }: { readonly contender: Contender }): JSX.Element {
  if (!contender.isReadable) return HIDDEN
  return contender.name === '' ? <>–</> : <EscapedText text={contender.name} />
}
