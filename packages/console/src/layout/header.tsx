import type { VisitReply } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import type { LiveMetrics } from '../api/use-live-metrics.ts'
import { IdentitiesDialog } from '../auth/identities-dialog.tsx'
import { type Route, routeHash } from '../route.ts'

interface HeaderProps {
  readonly route: Route
  readonly visit: VisitReply
  readonly live: LiveMetrics
  readonly onVisitChanged: (visit: VisitReply) => void
  readonly onSignOut: () => void
}

const PAGES: readonly (readonly [name: string, start: Route])[] = [
  ['Overview', { page: 'overview' }],
  ['Tree', { page: 'tree', path: '/' }],
  ['Sessions', { page: 'sessions', id: null }],
  ['Top', { page: 'top' }],
  ['Timeline', { page: 'timeline' }],
  ['Log', { page: 'log' }],
  ['Configuration', { page: 'configuration' }],
]

export function Header({ route, visit, live, onVisitChanged, onSignOut }: HeaderProps): JSX.Element {
  const { hostName, serverId } = visit
  const mode = modeText(live)
  const current = route.page === 'search' || 'path' in route ? 'tree' : route.page
  return (
    <header class="top">
      <p class="brand">
        <Mark />
        <strong>{serverId === null ? 'tskeeper' : `Server ${serverId}`}</strong>
        <span>
          {hostName} {mode !== null && `· ${mode}`}
        </span>
      </p>
      <nav aria-label="Pages">
        {PAGES.map(([name, start]) => (
          <a key={name} href={routeHash(start)} {...(start.page === current ? { 'aria-current': 'page' as const } : {})}>
            {name}
          </a>
        ))}
      </nav>
      <div class="visit">
        <IdentitiesDialog visit={visit} onChanged={onVisitChanged} />
        <button type="button" onClick={onSignOut}>
          Sign out
        </button>
      </div>
      {!live.isConnected && (
        <p class="lost" role="alert">
          The server is not responding. This page is out of date, and will update when the server is back.
        </p>
      )}
    </header>
  )
}

function modeText({ overview, isConnected }: LiveMetrics): string | null {
  if (!isConnected) return 'not responding'
  if (overview === null) return null
  return overview.server.state === 'serving' ? overview.server.mode : overview.server.state
}

/** The logo: a tree of three nodes. */
function Mark(): JSX.Element {
  return (
    <svg class="mark" viewBox="0 0 24 24" aria-hidden="true">
      <path d="M12 7v4M12 11H6v4M12 11h6v4" />
      <circle cx="12" cy="5" r="2.5" />
      <circle cx="6" cy="18" r="2.5" />
      <circle cx="18" cy="18" r="2.5" />
    </svg>
  )
}
