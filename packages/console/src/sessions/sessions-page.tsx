import type { SessionOrder } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { NoReply, OutdatedAlert } from '../layout/error-message.tsx'
import { AbsentMembers } from '../members/absent-members.tsx'
import { useAllMembersQuery } from '../members/use-all-members-query.tsx'
import { routeHash } from '../route.ts'
import { agoText, countText, exactDurationText, latencyText, pluralize } from '../text/quantities.ts'
import { countSessions, mergeSessions, type SessionWithServer } from './merged-sessions.ts'
import { fullOperationName } from './operation-text.ts'
import { RequestTable } from './request-table.tsx'

const REFRESH_MS = 2000

const ORDERS: readonly (readonly [SessionOrder, string])[] = [
  ['latency', 'highest latency'],
  ['outstanding', 'most outstanding requests'],
  ['ephemerals', 'most ephemeral nodes'],
  ['watches', 'most watches'],
  ['age', 'oldest connection'],
]

export function SessionsPage(): JSX.Element {
  const [filter, setFilter] = useState('')
  const [order, setOrder] = useState<SessionOrder>('latency')
  const { reply, error, chosen, isOneChosen, choice } = useAllMembersQuery('sessions', { filter, order }, REFRESH_MS)
  if (reply === null) return <NoReply error={error} />
  const merged = mergeSessions(chosen, order)
  const sessions = merged.sessions.filter(({ connection }) => !isOneChosen || connection !== null)
  const requests = chosen.flatMap((answer) => answer.reply.requests).sort((left, right) => right.ageMs - left.ageMs)
  return (
    <>
      <header class="page-head">
        <h1>{reply.answers.length === 0 ? 'Sessions' : pluralize(countSessions(reply.answers), 'session')}</h1>
        <p class="shares">
          {reply.answers.map(({ server, reply: { hereCount, watchCount } }) => (
            <span key={server}>
              {server !== null && <b class="tag">server {server}</b>} {countText(hereCount)} connected,{' '}
              {pluralize(watchCount, 'watch', 'watches')}
            </span>
          ))}
        </p>
      </header>
      <OutdatedAlert error={error} />
      <AbsentMembers absent={reply.absent} missing="connections and watches" />
      {chosen.length > 0 && (
        <RequestTable requests={requests} count={chosen.reduce((sum, answer) => sum + answer.reply.outstandingCount, 0)} />
      )}
      <section class="panel">
        <form class="filters" onSubmit={(event) => event.preventDefault()}>
          <label>
            <span>Find</span>
            <input
              type="search"
              value={filter}
              placeholder="address or session id"
              onInput={({ currentTarget }) => setFilter(currentTarget.value)}
            />
          </label>
          <label>
            <span>Sort by</span>
            <select value={order} onChange={({ currentTarget }) => setOrder(currentTarget.value as SessionOrder)}>
              {ORDERS.map(([value, name]) => (
                <option key={value} value={value}>
                  {name}
                </option>
              ))}
            </select>
          </label>
          {choice}
        </form>
        <SessionTable sessions={sessions} />
        {merged.hasMore && <p class="nothing">The first {countText(sessions.length)} are shown.</p>}
        {sessions.length === 0 && chosen.length > 0 && (
          <p class="nothing">{filter === '' ? 'No sessions.' : 'No matching sessions.'}</p>
        )}
      </section>
    </>
  )
}

function SessionTable({ sessions }: { readonly sessions: readonly SessionWithServer[] }): JSX.Element | null {
  if (sessions.length === 0) return null
  const nowMs = Date.now()
  return (
    <table class="cards sessions">
      <thead>
        <tr>
          <th scope="col">Session</th>
          <th scope="col">Client</th>
          <th scope="col" class="number">
            Timeout
          </th>
          <th scope="col">Last request</th>
          <th scope="col" class="number">
            Latency
          </th>
          <th scope="col" class="number">
            Waiting
          </th>
          <th scope="col" class="number">
            Ephemeral
          </th>
          <th scope="col" class="number">
            Watches
          </th>
        </tr>
      </thead>
      <tbody>
        {sessions.map((session) => (
          <SessionRow key={session.id} session={session} nowMs={nowMs} />
        ))}
      </tbody>
    </table>
  )
}

function SessionRow({ session, nowMs }: { readonly session: SessionWithServer; readonly nowMs: number }): JSX.Element {
  const { id, timeoutMs, ephemeralCount, connection, server } = session
  const last = connection?.lastAnswerMs ?? null
  return (
    <tr>
      <th scope="row">
        <a href={routeHash({ page: 'sessions', id })}>
          <code>{id}</code>
        </a>
      </th>
      <td data-label="Client">
        {connection === null ? <span class="faint">no known connection</span> : <code>{connection.address}</code>}{' '}
        {server !== null && <b class="tag">server {server}</b>}
      </td>
      <td class="number" data-label="Timeout">
        {exactDurationText(timeoutMs)}
      </td>
      <td data-label="Last request">
        {connection !== null && last !== null && (
          <>
            {fullOperationName(connection.lastOperation)} <small>{agoText(last, nowMs)}</small>
          </>
        )}
      </td>
      <td class="number" data-label="Latency">
        {connection !== null && (
          <>
            {latencyText(connection.latencyMs.average)} <small>max {latencyText(connection.latencyMs.max)}</small>
          </>
        )}
      </td>
      <td class="number" data-label="Waiting">
        {connection !== null && countText(connection.outstanding)}
      </td>
      <td class="number" data-label="Ephemeral">
        {countText(ephemeralCount)}
      </td>
      <td class="number" data-label="Watches">
        {connection !== null && countText(connection.watchCount)}
      </td>
    </tr>
  )
}
