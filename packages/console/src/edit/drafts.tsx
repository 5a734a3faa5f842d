// Unsaved edits of node data. They outlive their editor, so that the user can look at other pages meanwhile. They stay in memory
// and end with the sign-in, because they may contain protected data.

import { type ComponentChildren, createContext, type JSX } from 'preact'
import { useContext, useEffect, useState } from 'preact/hooks'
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
}

type Drafts = ReadonlyMap<string, Draft>

const DraftsContext = createContext<readonly [Drafts, (change: (before: Drafts) => Drafts) => void]>([new Map(), () => {}])

export function DraftsProvider({ children }: { readonly children: ComponentChildren }): JSX.Element {
  const state = useState<Drafts>(new Map())
  const isAnyChanged = [...state[0].values()].some(({ base, typed }) => typed !== toEditorText(base.text))
  useEffect(() => {
    if (!isAnyChanged) return
    const askFirst = (event: Event): void => event.preventDefault()
    addEventListener('beforeunload', askFirst)
    return () => removeEventListener('beforeunload', askFirst)
  }, [isAnyChanged])
  return <DraftsContext.Provider value={state}>{children}</DraftsContext.Provider>
}

/** The draft of a node, and its setter. Null means that the node is not being edited. */
export function useDraft(path: string): readonly [Draft | null, (draft: Draft | null) => void] {
  const [drafts, update] = useContext(DraftsContext)
  const setDraft = (draft: Draft | null): void =>
    update((before) => (draft === null ? new Map([...before].filter(([each]) => each !== path)) : new Map(before).set(path, draft)))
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
