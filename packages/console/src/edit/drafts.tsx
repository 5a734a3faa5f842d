// Unsaved edits of node data. They outlive their editor, so that the user can look at other pages meanwhile. They stay in memory
// and end with the sign-in or the removal of its users, because they may contain protected data.

import type { VisitReply } from '@tskeeper/server/internal/admin/console/api'
import { type ComponentChildren, createContext, type JSX } from 'preact'
import { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Access } from '../auth/use-access.ts'
import { toEditorText } from './editor-text.ts'

/** A node's data with the fields that tell whether it has changed. */
export interface NodeText {
  readonly text: string
  readonly version: number
  readonly czxid: number
}

export interface Draft {
  /** The data that the edit replaces. */
  readonly base: NodeText
  readonly typed: string
  /** The data of the last attempt to save, which may have been applied although its reply was lost. */
  readonly sent?: string
}

type Drafts = ReadonlyMap<string, Draft>

const DraftsContext = createContext<readonly [Drafts, (change: (before: Drafts) => Drafts) => void]>([new Map(), () => {}])

export function DraftsProvider({
  visit,
  children,
}: {
  readonly visit: Access['visit']
  readonly children: ComponentChildren
}): JSX.Element {
  const state = useState<Drafts>(new Map())
  const owner = useRef<VisitReply | 'out'>('out')
  useLayoutEffect(() => {
    if (visit === 'asking' || continues(owner.current, visit)) return
    owner.current = visit
    state[1](new Map())
  }, [visit])
  const isAnyChanged = [...state[0].values()].some(({ base, typed }) => typed !== toEditorText(base.text))
  useEffect(() => {
    if (!isAnyChanged) return
    const askFirst = (event: Event): void => event.preventDefault()
    addEventListener('beforeunload', askFirst)
    return () => removeEventListener('beforeunload', askFirst)
  }, [isAnyChanged])
  return <DraftsContext.Provider value={state}>{children}</DraftsContext.Provider>
}

/** A restart also forgets the users, but keeps the drafts: the operator adds the user again, and saves. */
function continues(before: VisitReply | 'out', now: VisitReply | 'out'): boolean {
  return before !== 'out' && now !== 'out' && now.signInId === before.signInId && now.usersRemovedMs <= before.usersRemovedMs
}

/** The draft of a node, and its setter. Null means that the node is not being edited. */
export function useDraft(path: string): readonly [Draft | null, (draft: Draft | null) => void] {
  const [drafts, update] = useContext(DraftsContext)
  const setDraft = (draft: Draft | null): void =>
    update((before) =>
      draft === null ? new Map([...before].filter(([each]) => each !== path)) : new Map(before).set(path, draft),
    )
  return [drafts.get(path) ?? null, setDraft]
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
