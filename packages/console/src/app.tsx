import type { VisitReply } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { type LiveMetrics, useLiveMetrics } from './api/use-live-metrics.ts'
import { apiPost, apiGet, RequestError, setSignedOutHandler } from './api/request.ts'
import { ConfigurationPage } from './configuration/configuration-page.tsx'
import { Header } from './layout/header.tsx'
import { LogPage } from './log/log-page.tsx'
import { OverviewPage } from './overview/overview-page.tsx'
import { parseRoute, type Route } from './route.ts'
import { SessionPage } from './sessions/session-page.tsx'
import { SessionsPage } from './sessions/sessions-page.tsx'
import { TimelinePage } from './timeline/timeline-page.tsx'
import { TopPage } from './top/top-page.tsx'
import { TreePage } from './tree/tree-page.tsx'
import { signIn, SignInPage } from './auth/sign-in-page.tsx'

type Access =
  | { readonly state: 'asking' }
  | { readonly state: 'out'; readonly problem: string | null }
  | { readonly state: 'in'; readonly visit: VisitReply }

export function App(): JSX.Element | null {
  const [access, setAccess] = useState<Access>({ state: 'asking' })
  useEffect(() => {
    setSignedOutHandler(() => setAccess((before) => (before.state === 'out' ? before : { state: 'out', problem: null })))
    enter().then(
      (visit) => setAccess({ state: 'in', visit }),
      (error: unknown) => {
        const isExpected = error instanceof RequestError && error.code === 'signed out'
        setAccess({ state: 'out', problem: isExpected || !(error instanceof Error) ? null : error.message })
      },
    )
  }, [])
  switch (access.state) {
    case 'asking':
      return null
    case 'out':
      return <SignInPage problem={access.problem} onSignedIn={(visit) => setAccess({ state: 'in', visit })} />
    case 'in':
      return (
        <Console
          visit={access.visit}
          onVisitChanged={(visit) => setAccess({ state: 'in', visit })}
          onSignOut={() => {
            const leave = (): void => setAccess({ state: 'out', problem: null })
            apiPost('sign-out').then(leave, leave)
          }}
        />
      )
  }
}

/** The URL in the server's log has the token in its fragment. Signs in with the token, and removes it from the address bar. */
function enter(): Promise<VisitReply> {
  const token = /^#token=(.+)$/.exec(location.hash)?.[1]
  if (token === undefined) return apiGet<VisitReply>('visit')
  history.replaceState(null, '', '#/')
  return signIn(decodeURIComponent(token))
}

interface ConsoleProps {
  readonly visit: VisitReply
  readonly onVisitChanged: (visit: VisitReply) => void
  readonly onSignOut: () => void
}

function Console({ visit, onVisitChanged, onSignOut }: ConsoleProps): JSX.Element {
  const route = useRoute()
  const live = useLiveMetrics()
  useEffect(() => {
    document.title = titleOf(route, visit)
  }, [route, visit])
  return (
    <>
      <Header route={route} visit={visit} live={live} onVisitChanged={onVisitChanged} onSignOut={onSignOut} />
      <main id="content" tabIndex={-1}>
        <Page route={route} live={live} visit={visit} />
      </main>
    </>
  )
}

function Page({ route, live, visit }: { readonly route: Route; readonly live: LiveMetrics; readonly visit: VisitReply }): JSX.Element {
  switch (route.page) {
    case 'overview':
      return <OverviewPage live={live} editing={visit.editing} />
    case 'tree':
    case 'history':
    case 'changes':
    case 'search':
      // The key discards the loaded tree when the identities change, because ACLs may then allow other nodes.
      return <TreePage key={JSON.stringify(visit.identities)} route={route} editing={visit.editing} />
    case 'sessions':
      return route.id === null ? <SessionsPage /> : <SessionPage key={route.id} id={route.id} />
    case 'top':
      return <TopPage key={JSON.stringify(visit.identities)} />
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
