import type { VisitReply } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import type { LiveMetrics } from '../api/use-live-metrics.ts'
import { SeriesCharts } from '../chart/series-charts.tsx'
import { AbsentMembers } from '../members/absent-members.tsx'
import { useAllMembersQuery } from '../members/use-all-members-query.tsx'
import { bytesText, countText, durationText, pluralize } from '../text/quantities.ts'
import { type HealthSummary, healthSummary, NOT_RESPONDING } from './health-summary.ts'
import { MemberTable } from './member-table.tsx'
import { OldestRestorePointPanel } from './oldest-restore-point-panel.tsx'

const REFRESH_MS = 2000

interface OverviewPageProps {
  readonly live: LiveMetrics
  readonly editing: VisitReply['editing']
}

export function OverviewPage({ live, editing }: OverviewPageProps): JSX.Element {
  const { overview, samples } = live
  const { reply, servers, chosen, choice } = useAllMembersQuery('samples', {}, REFRESH_MS)
  if (!live.isConnected) return <Headline summary={NOT_RESPONDING} />
  if (overview === null) return <p class="waiting">Querying the servers…</p>
  const { server, members } = overview
  const charted = chosen.map(({ server: id, reply: gathered }) => ({
    name: `server ${id}`,
    styleIndex: servers.indexOf(id),
    // This server's samples come from the live stream, without waiting for the other members.
    samples: id === server.id ? samples : gathered,
  }))
  return (
    <>
      <Headline summary={healthSummary(overview)} />
      <section class="panel">
        <MemberTable members={members} mayEdit={editing === 'on'} />
      </section>
      <section aria-labelledby="lately">
        <header class="section-head">
          <div>
            <h2 id="lately">Recent activity</h2>
            <p>
              {pluralize(server.nodeCount, 'node')}, {bytesText(server.dataBytes)} · {pluralize(server.sessionCount, 'session')} ·{' '}
              {countText(server.ephemeralCount)} ephemeral · this server: {pluralize(server.watchCount, 'watch', 'watches')}, up
              for {durationText(server.uptimeMs)}
            </p>
          </div>
          {choice}
        </header>
        <AbsentMembers absent={reply?.absent ?? []} missing="metrics" />
        {charted.length > 0 && <SeriesCharts members={charted} />}
      </section>
      <OldestRestorePointPanel />
    </>
  )
}

function Headline({ summary: { tone, headline, consequence } }: { readonly summary: HealthSummary }): JSX.Element {
  return (
    <section class={`headline ${tone}`} aria-live="polite">
      <h1>{headline}</h1>
      <p>{consequence}</p>
    </section>
  )
}
