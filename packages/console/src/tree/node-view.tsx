import type { NodeReply, QuotaLimitView, QuotaView, StatView, VisitReply } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { RequestError } from '../api/request.ts'
import { useQuery } from '../api/use-query.ts'
import { StrandedDraft, useDraft } from '../edit/drafts.tsx'
import { NodeActions } from '../edit/node-actions.tsx'
import { ErrorMessage } from '../layout/error-message.tsx'
import { AbsentMembers } from '../members/absent-members.tsx'
import { useAllMembersQuery } from '../members/use-all-members-query.tsx'
import { type JobListChoice, routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { countText, exactDurationText } from '../text/quantities.ts'
import { AclPanel } from './acl-panel.tsx'
import { ChangesPanel } from './changes-panel.tsx'
import { DataView } from './data-view.tsx'
import { NODE_KIND_DESCRIPTIONS, NodeIcon } from './node-icon.tsx'
import { RecipeView } from './recipe-view.tsx'
import { StatTable } from './stat-table.tsx'

const REFRESH_MS = 3000
/** The amount of data that is loaded at first. A node can hold a megabyte. */
const DATA_BYTES = 64 * 1024

interface NodeViewProps {
  readonly path: string
  readonly jobs: JobListChoice | undefined
  readonly editing: VisitReply['editing']
  /** Called after the first load, and whenever the node's children change. */
  readonly onChildren: (stat: Pick<StatView, 'cversion' | 'childCount'>) => void
}

/** Shows the current data, ACL, watches, quota and Stat of a node. */
export function NodeView({ path, jobs, editing, onChildren }: NodeViewProps): JSX.Element {
  const [isWatched, setWatched] = useState(false)
  const [draft] = useDraft(path)
  const [dataBytes, setDataBytes] = useState(DATA_BYTES)
  // The editor needs the whole data, also after a save. A character has at most three bytes per UTF-16 unit.
  const draftBytes = 3 * Math.max(draft?.base.text.length ?? 0, draft?.sent?.length ?? 0)
  if (draftBytes > dataBytes) setDataBytes(draftBytes)
  const { reply, error, refresh } = useQuery<NodeReply>('node', { path, bytes: dataBytes }, REFRESH_MS)
  const cversion = reply?.stat.cversion ?? null
  useEffect(() => {
    if (reply !== null) onChildren(reply.stat)
  }, [cversion])
  // The view stays during an outage, because its forms may hold the user's input.
  if (error !== null && reply === null) {
    return (
      <>
        <Unavailable path={path} error={error} />
        <StrandedDraft path={path} />
      </>
    )
  }
  if (reply === null) return <p class="waiting">Loading…</p>
  const { kind, ttlMs, stat, data, acl, quota } = reply
  return (
    <>
      {error !== null && <ErrorMessage error={error} hint="This is the node’s last known state." />}
      <p class="node-kind">
        <NodeIcon kind={kind} /> {kind}
        {ttlMs !== null && `, ${exactDurationText(ttlMs)}`}: {NODE_KIND_DESCRIPTIONS[kind]}
      </p>
      <RecipeView key={path} path={path} jobs={jobs} childCount={stat.childCount} />
      <NodeActions
        path={path}
        stat={stat}
        isEphemeral={kind === 'ephemeral'}
        editing={editing}
        isWatched={isWatched}
        onWatch={() => setWatched(!isWatched)}
        onChanged={refresh}
      />
      {isWatched && <ChangesPanel path={path} />}
      <DataView
        path={path}
        data={data}
        length={stat.dataLength}
        version={stat.version}
        czxid={stat.czxid}
        editing={editing}
        onWantAll={() => setDataBytes(stat.dataLength)}
        onChanged={refresh}
      />
      <div class="node-columns">
        <AclPanel
          path={path}
          acl={acl}
          version={stat.aversion}
          czxid={stat.czxid}
          canEdit={editing === 'on'}
          onChanged={refresh}
        />
        <WatchesPanel path={path} />
        {quota !== null && <QuotaPanel quota={quota} />}
      </div>
      <section class="panel">
        <h2>Stat</h2>
        <StatTable stat={stat} />
      </section>
    </>
  )
}

function Unavailable({ path, error }: { readonly path: string; readonly error: RequestError }): JSX.Element {
  if (error.code !== 'no such node')
    return (
      <ErrorMessage
        error={error}
        hint={error.code === 'not allowed' ? 'Add a user with read permission under “Reading as”.' : ''}
      />
    )
  return (
    <p class="problem-box" role="alert">
      {error.message} <a href={routeHash({ page: 'history', path })}>Show its history</a>
    </p>
  )
}

function QuotaPanel({ quota }: { readonly quota: QuotaView }): JSX.Element {
  return (
    <section class="panel">
      <h2>
        Quota of{' '}
        <code>
          <EscapedText text={quota.path} />
        </code>
      </h2>
      <QuotaMeter limit={quota.count} unit="nodes" />
      <QuotaMeter limit={quota.bytes} unit="bytes" />
    </section>
  )
}

function QuotaMeter({ limit, unit }: { readonly limit: QuotaLimitView; readonly unit: string }): JSX.Element {
  const { used, soft, hard } = limit
  const highest = hard ?? soft
  if (highest === null) return <p class="quota">{`${countText(used)} ${unit}, no limit`}</p>
  return (
    <p class="quota">
      <span>
        {`${countText(used)} of ${countText(highest)} ${unit}`} {hard === null && <small>soft limit: only logs a warning</small>}
      </span>
      <meter min={0} max={highest} high={highest * 0.8} optimum={0} value={used}>
        {countText(used)}
      </meter>
    </p>
  )
}

/** Lists the sessions that watch a node, on all members. */
function WatchesPanel({ path }: { readonly path: string }): JSX.Element {
  const { reply, error, chosen } = useAllMembersQuery('watches', { path }, REFRESH_MS)
  const total = chosen.reduce((sum, answer) => sum + answer.reply.total, 0)
  const watches = chosen.flatMap(({ server, reply: { first } }) => first.map((watch) => ({ ...watch, server })))
  return (
    <section class="panel">
      <h2>Watches</h2>
      {error !== null && <p class="nothing">{error.message}</p>}
      {reply !== null && total === 0 && (
        <p class="nothing">{reply.absent.length === 0 ? 'No client watches this node.' : 'No watches were found.'}</p>
      )}
      <ul class="plain">
        {watches.map((watch) => (
          <li key={`${watch.server} ${watch.session} ${watch.path}`}>
            <a href={routeHash({ page: 'sessions', id: watch.session })}>
              <code>{watch.session}</code>
            </a>
            {watch.server !== null && <b class="tag">server {watch.server}</b>}
            <span>
              {watch.kinds.join(', ')}
              {watch.path !== path && <EscapedText text={`, from ${watch.path}`} />}
            </span>
          </li>
        ))}
      </ul>
      {total > watches.length && <p class="nothing">and {countText(total - watches.length)} more</p>}
      <AbsentMembers absent={reply?.absent ?? []} missing="watches" />
    </section>
  )
}
