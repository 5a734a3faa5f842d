// Shows a job's group and the job that holds it back, and filters a queue's lists by group.

import type { JobView } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { type JobListChoice, routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { NodeLink } from './recipe-parts.tsx'

export function JobGroup({
  queue,
  job: { group, heldBackBy },
}: {
  readonly queue: string
  readonly job: Pick<JobView, 'group' | 'heldBackBy'>
}): JSX.Element | null {
  if (group === undefined) return null
  return (
    <div class="job-group">
      Group <GroupLink queue={queue} group={group} />
      {heldBackBy !== undefined && (
        <div>
          Held back by{' '}
          <code>
            <NodeLink path={heldBackBy.path} text={heldBackBy.id} />
          </code>
        </div>
      )}
    </div>
  )
}

/** Leads to the group's unfinished jobs. The first of them is the one for which the others wait. */
export function GroupLink({ queue, group }: { readonly queue: string; readonly group: string }): JSX.Element {
  return (
    <a href={routeHash({ page: 'tree', path: queue, jobs: { state: 'all', group, cursors: [] } })}>
      <EscapedText text={group} />
    </a>
  )
}

export function GroupFilter({
  queue,
  choice,
}: {
  readonly queue: string
  readonly choice: JobListChoice | undefined
}): JSX.Element {
  const [text, setText] = useState(choice?.group ?? '')
  const state = choice?.state ?? 'all'
  const hashOf = (group: string | undefined): string => {
    const isOverview = group === undefined && state === 'all'
    return routeHash({ page: 'tree', path: queue, ...(!isOverview && { jobs: { state, group, cursors: [] } }) })
  }
  const submit = (event: Event): void => {
    event.preventDefault()
    location.assign(hashOf(text === '' ? undefined : text))
  }
  return (
    <form class="recipe-parts" onSubmit={submit}>
      <input
        type="search"
        aria-label="Group"
        placeholder="name of a group"
        value={text}
        onInput={({ currentTarget }) => setText(currentTarget.value)}
      />
      <button type="submit">Filter</button>
      {choice?.group !== undefined && <a href={hashOf(undefined)}>All groups</a>}
    </form>
  )
}
