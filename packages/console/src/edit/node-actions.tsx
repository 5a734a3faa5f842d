import type { StatView, VisitReply } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { apiGet, RequestError } from '../api/request.ts'
import { useRetry } from '../api/use-retry.ts'
import { CopyButton } from '../layout/copy-button.tsx'
import { DialogButton } from '../layout/dialog-button.tsx'
import { EscapedText } from '../text/escaped-text.tsx'
import { CreateForm } from './create-form.tsx'
import { DeletePanel } from './delete-panel.tsx'

interface NodeActionsProps {
  readonly path: string
  readonly stat: StatView
  readonly isEphemeral: boolean
  readonly editing: VisitReply['editing']
  readonly isWatched: boolean
  readonly onWatch: () => void
  /** Reloads the node. */
  readonly onChanged: () => void
}

/** The buttons to copy the path, export, watch, add a child and delete. */
export function NodeActions({ path, stat, isEphemeral, editing, isWatched, onWatch, onChanged }: NodeActionsProps): JSX.Element {
  const [refusal, setRefusal] = useState<RequestError | null>(null)
  const checkExport = async (): Promise<boolean> => {
    try {
      await apiGet('export', { path, check: 1 })
      setRefusal(null)
      return true
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      setRefusal(error)
      return false
    }
  }
  useRetry(refusal, () => void checkExport())
  // Ask first, because a browser does not show why a download was refused.
  const exportSubtree = async (): Promise<void> => {
    setRefusal(null)
    if (await checkExport())
      Object.assign(document.createElement('a'), { href: `api/export?${new URLSearchParams({ path })}`, download: '' }).click()
  }
  const name = (
    <code>
      <EscapedText text={path} />
    </code>
  )
  return (
    <div class="node-actions" role="group" aria-label="Actions">
      <CopyButton label="Copy path" text={path} />
      <button
        type="button"
        onClick={() => void exportSubtree()}
        title="Download this subtree with its ACLs, in the format of the shell’s import command"
      >
        Export
      </button>
      <button type="button" aria-pressed={isWatched} onClick={onWatch}>
        Watch live
      </button>
      {editing === 'on' && !isEphemeral && (
        <DialogButton label="New child" title={<>New node in {name}</>}>
          {(close) => <CreateForm parent={path} onClose={close} />}
        </DialogButton>
      )}
      {editing === 'on' && path !== '/' && (
        <DialogButton label="Delete" title={<>Delete {name}?</>}>
          {(close) => <DeletePanel path={path} stat={stat} onChanged={onChanged} onClose={close} />}
        </DialogButton>
      )}
      {refusal !== null && (
        <p class="problem-box" role="alert">
          <EscapedText text={refusal.message} />
        </p>
      )}
    </div>
  )
}
