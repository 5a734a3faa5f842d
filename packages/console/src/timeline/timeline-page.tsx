import type { EnsembleEvent, TimelineReply } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { LiveMetrics } from '../api/use-live-metrics.ts'
import { useQuery } from '../api/use-query.ts'
import { ClientName } from '../history/client-name.tsx'
import { ErrorMessage } from '../layout/error-message.tsx'
import { RadioGroup } from '../layout/radio-group.tsx'
import { AbsentMembers } from '../members/absent-members.tsx'
import { EscapedText } from '../text/escaped-text.tsx'
import { pluralize, timeOfDayText, timeText } from '../text/quantities.ts'
import { describeEvent } from './event-description.ts'

/** Refresh rarely, because each request reads the logs of the whole time span. */
const REFRESH_MS = 60_000
const HOUR_MS = 3_600_000
const SPANS = [
  [HOUR_MS, 'Hour'],
  [24 * HOUR_MS, 'Day'],
  [7 * 24 * HOUR_MS, 'Week'],
  [30 * 24 * HOUR_MS, '30 days'],
] as const
/** The session list of an event is collapsed if it is longer than this. */
const OPEN_SESSIONS_MAX = 3

/** Lists the events of the ensemble, newest first, with the sessions that expired because of them. */
export function TimelinePage({ live }: { readonly live: LiveMetrics }): JSX.Element {
  const [spanMs, setSpanMs] = useState(24 * HOUR_MS)
  const { reply: last, isStale, error, refresh } = useQuery<TimelineReply>('timeline', { spanMs }, REFRESH_MS)
  const reply = isStale ? null : last
  // A change of role is a new event.
  const roles = live.overview?.members.map(({ state, report }) => report?.mode ?? state).join() ?? ''
  const knownRoles = useRef(roles)
  useEffect(() => {
    if (knownRoles.current !== roles) refresh()
    knownRoles.current = roles
  }, [roles])
  return (
    <>
      <header class="page-head">
        <h1>Server events</h1>
        <p>Elections, restarts, stalls and membership changes, with the sessions that expired because of them.</p>
      </header>
      <AbsentMembers absent={reply?.absent ?? []} missing="events" />
      <section class="panel timeline">
        <header class="panel-head">
          <h2>{reply === null ? 'Events' : summaryText(reply.events)}</h2>
          <RadioGroup label="Time span" options={SPANS} value={spanMs} onChoose={setSpanMs} />
          <button type="button" onClick={refresh}>
            Refresh
          </button>
        </header>
        {error !== null && <ErrorMessage error={error} />}
        {reply === null && error === null && <p class="waiting">Querying the servers…</p>}
        {reply?.events.length === 0 && <p class="nothing">No events in this time span.</p>}
        <ol class="events">
          {reply?.events.map((event) => (
            <EventItem key={`${event.timeMs} ${event.type} ${event.servers.join()}`} event={event} />
          ))}
        </ol>
        {reply?.hasMore === true && <p class="hint">This time span has more events. Only the newest of each kind are shown.</p>}
      </section>
    </>
  )
}

function summaryText(events: readonly EnsembleEvent[]): string {
  const count = (wanted: EnsembleEvent['type']): number => events.filter(({ type }) => type === wanted).length
  const lostCount = events.reduce((sum, { sessions }) => sum + sessions.length, 0)
  return [
    pluralize(count('elected'), 'election'),
    pluralize(count('started'), 'start'),
    pluralize(lostCount, 'lost session'),
  ].join(' · ')
}

function EventItem({ event }: { readonly event: EnsembleEvent }): JSX.Element {
  const { tone, headline, detail } = describeEvent(event)
  const { timeMs, sessions } = event
  return (
    <li class={tone}>
      <time>
        {timeText(timeMs)}
        {event.type === 'killed' && event.isUndated === true && (
          <>
            <br /> to {timeText(event.toMs ?? timeMs)}
          </>
        )}
      </time>
      <div>
        <b>{headline}</b>
        {detail !== null && (
          <p class="detail">
            <EscapedText text={detail} hasLines />
          </p>
        )}
        {sessions.length > 0 && (
          <details open={sessions.length <= OPEN_SESSIONS_MAX}>
            <summary>
              {'toMs' in event ? `${pluralize(sessions.length, 'session')} expired, probably as a result` : 'Sessions'}
            </summary>
            {sessions.map((session) => (
              <p key={session.session} class="hint">
                <ClientName client={session} isAlive={false} />, ended at {timeOfDayText(session.timeMs)}
              </p>
            ))}
          </details>
        )}
      </div>
    </li>
  )
}
