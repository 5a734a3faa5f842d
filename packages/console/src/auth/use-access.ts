// Tracks whether the user is signed in, and as whom. The server decides, so the page asks again whenever that may have changed.

import type { AbsentMember, SignOutReply, VisitReply } from '@tskeeper/server/internal/admin/console/api'
import { useEffect, useRef, useState } from 'preact/hooks'
import { apiGet, apiPost, RequestError, setSignedOutHandler } from '../api/request.ts'
import { signIn } from './sign-in-page.tsx'
import { announceSignOut } from './sign-out-channel.ts'

export type Notice =
  | { readonly kind: 'problem' | 'token refused'; readonly text: string }
  | { readonly kind: 'signing out' }
  | { readonly kind: 'partly signed out'; readonly absent: readonly AbsentMember[] }
  | { readonly kind: 'users forgotten'; readonly users: readonly string[] }

interface AccessState {
  readonly visit: VisitReply | 'asking' | 'out'
  readonly notice: Notice | null
}

export interface Access extends AccessState {
  /** Takes the server's reply to a sign-in, or to a change of the identities. */
  readonly setVisit: (visit: VisitReply) => void
  /** Asks the server for the identities, which a restart or another tab may have changed. */
  readonly refresh: () => void
  readonly signOut: () => void
}

const TOKEN = /^#token=(.+)$/
/** Longer than the server waits for the other members. */
const SIGN_OUT_MS_MAX = 15_000

export function useAccess(): Access {
  const [state, setState] = useState<AccessState>({ visit: 'asking', notice: null })
  const latest = useRef(state)
  latest.current = state
  const start = (): void => {
    setState({ visit: 'asking', notice: null })
    void enter('out').then(setState)
  }
  const followAddress = (): void => {
    if (TOKEN.test(location.hash)) void enter(latest.current.visit).then(setState)
    else setState((before) => (before.notice?.kind === 'token refused' ? { ...before, notice: null } : before))
  }
  const refresh = (): void => {
    const asked = latest.current.visit
    if (typeof asked === 'string') return
    apiGet<VisitReply>('visit').then(
      // The reply is outdated if the user has changed the identities meanwhile.
      (visit) => setState((before) => (before.visit === asked ? refreshed(before, visit) : before)),
      // The signed-out handler or the header reports the failure.
      () => {},
    )
  }
  const signOut = (): void => {
    announceSignOut()
    setState(({ visit }) => ({ visit, notice: { kind: 'signing out' } }))
    apiPost<SignOutReply>('sign-out', {}, AbortSignal.timeout(SIGN_OUT_MS_MAX)).then(
      ({ absent }) => setState({ visit: 'out', notice: absent.length === 0 ? null : { kind: 'partly signed out', absent } }),
      (error: unknown) => {
        const notice = problemOf(error, 'Could not sign out, so you may still be signed in. ')
        setState(({ visit }) => ({ visit, notice }))
      },
    )
  }
  useEffect(() => {
    setSignedOutHandler(() =>
      setState((before) =>
        typeof before.visit === 'string'
          ? before
          : { visit: 'out', notice: before.notice?.kind === 'signing out' ? before.notice : null },
      ),
    )
    const listening = new AbortController()
    const { signal } = listening
    addEventListener('hashchange', followAddress, { signal })
    // The Back button can restore the page with its data after a sign-out at another member.
    addEventListener('pageshow', ({ persisted }) => persisted && start(), { signal })
    addEventListener('focus', refresh, { signal })
    document.addEventListener('visibilitychange', () => document.visibilityState === 'visible' && refresh(), { signal })
    start()
    return () => listening.abort()
  }, [])
  return { ...state, setVisit: (visit) => setState({ visit, notice: null }), refresh, signOut }
}

/**
 * The URL in the server's log has the token in its fragment. Signs in with the token, and removes it from the address bar. The
 * visit `before` continues if the server does not respond.
 */
async function enter(before: AccessState['visit']): Promise<AccessState> {
  const token = TOKEN.exec(location.hash)?.[1]
  let notice: Notice | null = null
  if (token !== undefined) {
    history.replaceState(null, '', '#/')
    try {
      return refreshed({ visit: before, notice }, await signIn(decodeURIComponent(token)))
    } catch (error) {
      notice = problemOf(error, 'Could not sign in with the token in the address. ', 'token refused')
    }
  }
  try {
    return { visit: await apiGet<VisitReply>('visit'), notice }
  } catch (error) {
    const isTransient = error instanceof RequestError && error.isTransient
    return { visit: isTransient && before !== 'asking' ? before : 'out', notice: notice ?? problemOf(error, '') }
  }
}

/** Being signed out is no problem to report. */
function problemOf(error: unknown, introduction: string, kind: 'problem' | 'token refused' = 'problem'): Notice | null {
  if (error instanceof RequestError && error.code === 'signed out') return null
  return { kind, text: introduction + (error instanceof Error ? error.message : String(error)) }
}

function refreshed(before: AccessState, visit: VisitReply): AccessState {
  if (typeof before.visit === 'string') return { visit, notice: before.notice }
  const lost = before.visit.identities.filter(({ user }) => user !== '' && !visit.identities.some((each) => each.user === user))
  const users = [...new Set(lost.map(({ user }) => user))]
  return { visit, notice: users.length === 0 ? before.notice : { kind: 'users forgotten', users } }
}
