// Unsaved edits of node data. They outlive their editor, so that the user can look at other pages meanwhile.

import type { VisitReply } from '@tskeeper/server/internal/admin/console/api'
import { type ComponentChildren, createContext, type JSX } from 'preact'
import { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { onSignOut } from '../auth/sign-out-channel.ts'
import type { Access } from '../auth/use-access.ts'
import { routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { afterVisitChange, type Draft, type DraftStore, isChanged, NO_DRAFTS, withDraft } from './draft-store.ts'

interface Drafts {
  readonly store: DraftStore
  readonly update: (change: (before: DraftStore) => DraftStore) => void
  readonly visit: Access['visit']
}

const DraftsContext = createContext<Drafts>({ store: NO_DRAFTS, update: () => {}, visit: 'out' })

export function DraftsProvider({
  visit,
  children,
}: {
  readonly visit: Access['visit']
  readonly children: ComponentChildren
}): JSX.Element {
  const [store, update] = useState(NO_DRAFTS)
  const lastVisit = useRef<VisitReply | 'out'>('out')
  useLayoutEffect(() => {
    if (visit === 'asking') return
    const before = lastVisit.current
    lastVisit.current = visit
    update((current) => afterVisitChange(current, before, visit))
  }, [visit])
  useEffect(() => onSignOut(() => update(NO_DRAFTS)), [])
  const isAnyChanged = store.drafts.some(isChanged)
  useEffect(() => {
    if (!isAnyChanged) return
    const askFirst = (event: Event): void => event.preventDefault()
    addEventListener('beforeunload', askFirst)
    return () => removeEventListener('beforeunload', askFirst)
  }, [isAnyChanged])
  return <DraftsContext.Provider value={{ store, update, visit }}>{children}</DraftsContext.Provider>
}

/** The draft of a node, and its setter. Null means that the node is not being edited. */
export function useDraft(path: string): readonly [Draft | null, (draft: Draft | null) => void] {
  const { store, update, visit } = useContext(DraftsContext)
  const setDraft = (draft: Draft | null): void => {
    if (typeof visit !== 'string') update((before) => withDraft(before, path, draft, visit))
  }
  return [store.drafts.find((each) => each.path === path)?.draft ?? null, setDraft]
}

/** Tells what the end of a sign-in has done to the drafts. It names no node until somebody has signed in again. */
export function DraftNotice(): JSX.Element | null {
  const { store, update, visit } = useContext(DraftsContext)
  const isSignedIn = typeof visit !== 'string'
  const kept = store.drafts.filter(({ signInId }) => !isSignedIn || signInId !== visit.signInId)
  if (kept.length === 0 && !store.hasDiscarded) return null
  return (
    <div class="problem-box access-notice" role="status">
      {store.hasDiscarded && (
        <p>
          A sign-in has ended. The unsaved edits of its users were discarded, because they may contain protected data.{' '}
          <button type="button" onClick={() => update((before) => ({ ...before, hasDiscarded: false }))}>
            Dismiss
          </button>
        </p>
      )}
      {!isSignedIn && kept.length > 0 && <p>Your sign-in has ended. To keep your unsaved edits, sign in again in this tab.</p>}
      {isSignedIn &&
        kept.map(({ path }) => (
          <p key={path}>
            This tab has kept an unsaved edit of{' '}
            <a href={routeHash({ page: 'tree', path })}>
              <EscapedText text={path} />
            </a>
            .
          </p>
        ))}
    </div>
  )
}

/** Shows the draft of a node that cannot be edited at the moment, so that the user can copy it. */
export function StrandedDraft({ path }: { readonly path: string }): JSX.Element | null {
  const [draft, setDraft] = useDraft(path)
  if (draft === null) return null
  return (
    <div class="data-editor">
      <p class="hint">Your unsaved draft:</p>
      <textarea aria-label="Unsaved draft" readOnly rows={12} value={draft.typed} />
      <footer>
        <button type="button" onClick={() => setDraft(null)}>
          Discard
        </button>
      </footer>
    </div>
  )
}
