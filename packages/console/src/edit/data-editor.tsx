import type { SetDataRequest } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useLayoutEffect, useMemo, useState } from 'preact/hooks'
import { useMutation } from '../api/use-mutation.ts'
import { Button } from '../layout/button.tsx'
import { MutationProblem } from '../layout/mutation-problem.tsx'
import { DiffView } from '../text/diff-view.tsx'
import { EscapedText } from '../text/escaped-text.tsx'
import { diffLines } from '../text/line-diff.ts'
import { base64OfText } from '../text/node-data.ts'
import type { Draft, NodeText } from './draft-store.ts'
import { fromEditorText, jsonErrorIntroducedByEdit } from './editor-text.ts'

interface DataEditorProps {
  readonly path: string
  /** The node's current data. It can change while the user types. */
  readonly current: NodeText
  readonly draft: Draft
  /** Null closes the editor. */
  readonly onDraft: (draft: Draft | null) => void
  /** Reloads the node. */
  readonly onChanged: () => void
}

/** Edits text data in three steps: type, review the diff, save. */
export function DataEditor({ path, current, draft, onDraft, onChanged }: DataEditorProps): JSX.Element {
  const { text, version, czxid } = current
  const { base, typed, sent } = draft
  const onClose = (): void => onDraft(null)
  const [isReviewing, setReviewing] = useState(false)
  const { isSending, problem, send, forget } = useMutation<unknown>(onChanged)
  // A node that was deleted and created again can have the same version.
  const hasChangedMeanwhile = version !== base.version || czxid !== base.czxid || text !== base.text
  const isSentApplied = hasChangedMeanwhile && czxid === base.czxid && text === sent
  useLayoutEffect(() => {
    if (!isSentApplied) return
    forget()
    // Keep what the user has typed since.
    onDraft(fromEditorText(typed, base.text) === sent ? null : { base: current, typed })
  }, [isSentApplied])
  const edited = useMemo(() => (isReviewing ? fromEditorText(typed, base.text) : base.text), [isReviewing, typed, base])
  const lines = useMemo(() => diffLines(base.text, edited), [base, edited])
  const jsonProblem = useMemo(() => jsonErrorIntroducedByEdit(base.text, edited), [base, edited])
  const save = (): void => {
    const request: SetDataRequest = { path, data: base64OfText(edited), version: base.version, czxid: base.czxid }
    onDraft({ base, typed, sent: edited })
    send('set-data', request, () => {
      onChanged()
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
          data-takes-focus="true"
          spellcheck={false}
          rows={12}
          value={typed}
          onInput={({ currentTarget }) => onDraft({ ...draft, typed: currentTarget.value })}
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
              forget()
            }}
          >
            Compare with the new data
          </button>
        </p>
      )}
      {!hasChangedMeanwhile && <MutationProblem problem={problem} />}
      <footer>
        {/* The key replaces the button, so that the focus returns to the text and a second Enter does not cancel the edit. */}
        <button
          key={isReviewing}
          type="button"
          data-takes-focus={isReviewing}
          onClick={isReviewing ? () => setReviewing(false) : onClose}
        >
          {isReviewing ? 'Back' : 'Cancel'}
        </button>
        {isReviewing ? (
          <Button class="main" isDisabled={isSending || hasChangedMeanwhile || edited === base.text} onClick={save}>
            {jsonProblem === null ? 'Save' : 'Save invalid JSON'}
          </Button>
        ) : (
          <Button class="main" isDisabled={false} onClick={() => setReviewing(true)}>
            Review
          </Button>
        )}
      </footer>
    </div>
  )
}
