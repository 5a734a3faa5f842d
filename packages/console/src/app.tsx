import type { VisitReply } from '@tskeeper/server/internal/admin/console/api'
import type { ComponentChildren, JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { type LiveMetrics, useLiveMetrics } from './api/use-live-metrics.ts'
import { AccessNotice } from './auth/access-notice.tsx'
import { SignInPage } from './auth/sign-in-page.tsx'
import { type Access, useAccess } from './auth/use-access.ts'
import { ConfigurationPage } from './configuration/configuration-page.tsx'
import { DraftNotice, DraftsProvider } from './edit/drafts.tsx'
import { Header } from './layout/header.tsx'
import { LogPage } from './log/log-page.tsx'
import { OverviewPage } from './overview/overview-page.tsx'
import { parseRoute, type Route } from './route.ts'
import { SessionPage } from './sessions/session-page.tsx'
import { SessionsPage } from './sessions/sessions-page.tsx'
import { TimelinePage } from './timeline/timeline-page.tsx'
import { TopPage } from './top/top-page.tsx'
import { TreePage } from './tree/tree-page.tsx'

export function App(): JSX.Element {
  const access = useAccess()
  return (
    <DraftsProvider visit={access.visit}>
      <Screen {...access} />
    </DraftsProvider>
  )
}

function Screen({ visit, notice, setVisit, refresh, signOut }: Access): JSX.Element | null {
  if (visit === 'asking') return null
  const shown = (
    <>
      {notice !== null && <AccessNotice notice={notice} />}
      <DraftNotice />
    </>
  )
  if (visit === 'out') return <SignInPage notice={shown} onSignedIn={setVisit} />
  return (
    <Console
      key={visit.signInId}
      visit={visit}
      notice={shown}
      onVisitChanged={setVisit}
      onConnected={refresh}
      onSignOut={signOut}
    />
  )
}

interface ConsoleProps {
  readonly visit: VisitReply
  readonly notice: ComponentChildren
  readonly onVisitChanged: (visit: VisitReply) => void
  readonly onConnected: () => void
  readonly onSignOut: () => void
}

function Console({ visit, notice, onVisitChanged, onConnected, onSignOut }: ConsoleProps): JSX.Element {
  const route = useRoute()
  const live = useLiveMetrics()
  useEffect(() => {
    if (live.isConnected) onConnected()
  }, [live.isConnected])
  useEffect(() => {
    document.title = titleOf(route, visit)
    // The sign-in page must not name the last node.
    return () => {
      document.title = 'tskeeper'
    }
  }, [route, visit])
  return (
    <>
      <Header route={route} visit={visit} live={live} onVisitChanged={onVisitChanged} onSignOut={onSignOut} />
      <main id="content" tabIndex={-1}>
        {notice}
        <Page route={route} live={live} visit={visit} />
      </main>
    </>
  )
}

function Page({
  route,
  live,
  visit,
}: {
  readonly route: Route
  readonly live: LiveMetrics
  readonly visit: VisitReply
}): JSX.Element {
  // As a key, it discards what was loaded when the users change, because ACLs may then allow other nodes.
  const users = JSON.stringify([visit.identities, visit.usersVersion])
  switch (route.page) {
    case 'overview':
      return <OverviewPage live={live} editing={visit.editing} />
    case 'tree':
    case 'history':
    case 'changes':
    case 'search':
      return <TreePage key={users} route={route} editing={visit.editing} />
    case 'sessions':
      return route.id === null ? <SessionsPage /> : <SessionPage key={route.id} id={route.id} />
    case 'top':
      return <TopPage key={users} />
    case 'timeline':
      return <TimelinePage live={live} />
    case 'log':
      return <LogPage />
    case 'configuration':
      return <ConfigurationPage />
  }
}

function useRoute(): Route {
  const [route, setRoute] = useState(() => parseRoute(location.hash))
  useEffect(() => {
    const follow = (): void => setRoute(parseRoute(location.hash))
    addEventListener('hashchange', follow)
    return () => removeEventListener('hashchange', follow)
  }, [])
  return route
}

function pageTitleOf(route: Route): string {
  if ('path' in route) return route.page === 'tree' ? route.path : `${route.page} of ${route.path}`
  return route.page === 'search' ? `search for ${route.text}` : route.page
}

function titleOf(route: Route, { hostName, serverId }: VisitReply): string {
  const pageTitle = pageTitleOf(route)
  return `${pageTitle} · ${serverId === null ? hostName : `server ${serverId}, ${hostName}`}`
}
