import type { MemberAnswer, PathsView, SessionReply } from '@tskeeper/server/internal/admin/console/api'
import type { ComponentChildren, JSX } from 'preact'
import { NoReply, OutdatedAlert } from '../layout/error-message.tsx'
import { AbsentMembers } from '../members/absent-members.tsx'
import { useAllMembersQuery } from '../members/use-all-members-query.tsx'
import { routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { agoText, countText, exactDurationText, latencyText, pluralize, timeText } from '../text/quantities.ts'
import { connectedSinceMs } from './merged-sessions.ts'
import { fullOperationName } from './operation-text.ts'

const REFRESH_MS = 2000

/** Shows one session with its ephemeral nodes and watches. */
export function SessionPage({ id }: { readonly id: string }): JSX.Element {
  const { reply, error } = useAllMembersQuery('session', { id }, REFRESH_MS)
  const answers = reply?.answers ?? []
  const [best] = answers
    .flatMap(({ server, reply: known }) => (known === null ? [] : [{ server, reply: known }]))
    .sort((left, right) => connectedSinceMs(right.reply.session) - connectedSinceMs(left.reply.session))
  return (
    <>
      <header class="page-head">
        <p>
          <a href={routeHash({ page: 'sessions', id: null })}>All sessions</a>
        </p>
        <h1>
          Session <code>{id}</code>
        </h1>
      </header>
      {reply === null ? <NoReply error={error} /> : <OutdatedAlert error={error} />}
      {!best?.reply.session.connection && <AbsentMembers absent={reply?.absent ?? []} missing="connections and watches" />}
      {best === undefined && answers.length > 0 && (
        <p class="problem-box" role="alert">
          This session has ended. If it expired, the <a href={routeHash({ page: 'timeline' })}>timeline</a> lists it.
        </p>
      )}
      {best !== undefined && <SessionSummary {...best} />}
    </>
  )
}

function SessionSummary({ server, reply }: MemberAnswer<SessionReply>): JSX.Element {
  const { session, ephemerals, watches } = reply
  const { connection, timeoutMs } = session
  const nowMs = Date.now()
  const details: (readonly [string, ComponentChildren])[] = [['Timeout', exactDurationText(timeoutMs)]]
  if (connection === null) details.push(['Client', 'no known connection'])
  else {
    const { address, sinceMs, lastOperation, lastAnswerMs, latencyMs, outstanding, received, sent } = connection
    if (server !== null) details.push(['Connected to', `server ${server}`])
    details.push(
      ['Client', <code>{address}</code>],
      ['Connected since', timeText(sinceMs)],
      [
        'Last request',
        lastAnswerMs === null ? 'none yet' : `${fullOperationName(lastOperation)}, ${agoText(lastAnswerMs, nowMs)}`,
      ],
      ['Latency', `${latencyText(latencyMs.average)} on average, at most ${latencyText(latencyMs.max)}`],
      ['Waiting requests', countText(outstanding)],
      ['Packets', `${countText(received)} received, ${countText(sent)} sent`],
    )
  }
  return (
    <div class="session-columns">
      <section class="panel">
        <h2>Connection</h2>
        <dl class="facts">
          {details.map(([name, value]) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
      </section>
      <div>
        <Paths title={pluralize(ephemerals.total, 'ephemeral node')} paths={ephemerals} nothing="This session owns no nodes." />
        <Paths
          title={pluralize(watches.total, 'watched path')}
          paths={watches}
          nothing="No watches were found for this session."
        />
      </div>
    </div>
  )
}

function Paths({
  title,
  paths,
  nothing,
}: {
  readonly title: string
  readonly paths: PathsView
  readonly nothing: string
}): JSX.Element {
  const unshown = paths.total - paths.hiddenCount - paths.paths.length
  return (
    <section class="panel">
      <h2>{title}</h2>
      {paths.total === 0 && <p class="nothing">{nothing}</p>}
      <ul class="plain paths">
        {paths.paths.map((path) => (
          <li key={path}>
            <a href={routeHash({ page: 'tree', path })}>
              <code>
                <EscapedText text={path} />
              </code>
            </a>
          </li>
        ))}
      </ul>
      {unshown > 0 && <p class="nothing">and {countText(unshown)} more</p>}
      {paths.hiddenCount > 0 && <p class="nothing">{pluralize(paths.hiddenCount, 'path')} that ACLs hide from you</p>}
    </section>
  )
}
