import type { SetDataRequest } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { useMutation } from '../api/use-mutation.ts'
import { DiffView } from '../text/diff-view.tsx'
import { EscapedText } from '../text/escaped-text.tsx'
import { diffLines } from '../text/line-diff.ts'
import { base64OfText } from '../text/node-data.ts'
import type { Draft, NodeText } from './drafts.tsx'
import { jsonErrorIntroducedByEdit, fromEditorText } from './editor-text.ts'

interface DataEditorProps {
  readonly path: string
  /** The node's current data. It can change while the user types. */
  readonly current: NodeText
  readonly draft: Draft
  /** Null closes the editor. */
  readonly onDraft: (draft: Draft | null) => void
  readonly onSaved: () => void
}

/** Edits text data in three steps: type, review the diff, save. */
export function DataEditor({ path, current, draft: { base, typed }, onDraft, onSaved }: DataEditorProps): JSX.Element {
  const { text, version, czxid } = current
  const onClose = (): void => onDraft(null)
  const [isReviewing, setReviewing] = useState(false)
  const { isSending, problem, send } = useMutation<unknown>()
  // A node that was deleted and created again can have the same version.
  const hasChangedMeanwhile = version !== base.version || czxid !== base.czxid || text !== base.text
  const edited = useMemo(() => (isReviewing ? fromEditorText(typed, base.text) : base.text), [isReviewing, typed, base])
  const lines = useMemo(() => diffLines(base.text, edited), [base, edited])
  const jsonProblem = useMemo(() => jsonErrorIntroducedByEdit(base.text, edited), [base, edited])
  const save = (): void => {
    const request: SetDataRequest = { path, data: base64OfText(edited), version: base.version, czxid: base.czxid }
    send('set-data', request, () => {
      onSaved()
      onClose()
    })
  }
  return (
    <div class="data-editor">
      {isReviewing ? (
        <DiffView lines={lines} />
      ) : (
        <textarea
          aria-label="New data"
          autofocus
          spellcheck={false}
          rows={12}
          value={typed}
          onInput={({ currentTarget }) => onDraft({ base, typed: currentTarget.value })}
        />
      )}
      {jsonProblem !== null && (
        <p class="problem-box" role="alert">
          The current data is valid JSON, but your text is not: <EscapedText text={jsonProblem} />
        </p>
      )}
      {hasChangedMeanwhile && (
        <p class="problem-box" role="alert">
          The data has changed since you started editing.{' '}
          <button
            type="button"
            onClick={() => {
              onDraft({ base: current, typed })
              setReviewing(true)
            }}
          >
            Compare with the new data
          </button>
        </p>
      )}
      {problem !== null && (
        <p class="problem-box" role="alert">
          {problem}
        </p>
      )}
      <footer>
        <button type="button" onClick={isReviewing ? () => setReviewing(false) : onClose}>
          {isReviewing ? 'Back' : 'Cancel'}
        </button>
        {isReviewing ? (
          <button type="button" class="main" disabled={isSending || hasChangedMeanwhile || edited === base.text} onClick={save}>
            {jsonProblem === null ? 'Save' : 'Save invalid JSON'}
          </button>
        ) : (
          <button type="button" class="main" onClick={() => setReviewing(true)}>
            Review
          </button>
        )}
      </footer>
    </div>
  )
}
