import type { StatView, VisitReply } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { apiGet, RequestError } from '../api/request.ts'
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
}

/** The buttons to copy the path, export, watch, add a child and delete. */
export function NodeActions({ path, stat, isEphemeral, editing, isWatched, onWatch }: NodeActionsProps): JSX.Element {
  const [refusal, setRefusal] = useState<{ readonly path: string; readonly message: string } | null>(null)
  // Ask first, because a browser does not show why a download was refused.
  const exportSubtree = (): void => {
    setRefusal(null)
    apiGet('export', { path, check: 1 }).then(
      () => Object.assign(document.createElement('a'), { href: `api/export?${new URLSearchParams({ path })}`, download: '' }).click(),
      (error: unknown) => setRefusal({ path, message: error instanceof RequestError ? error.message : String(error) }),
    )
  }
  const name = (
    <code>
      <EscapedText text={path} />
    </code>
  )
  return (
    <div class="node-actions" role="group" aria-label="Actions">
      <CopyButton label="Copy path" text={path} />
      <button type="button" onClick={exportSubtree} title="Download this subtree with its ACLs, in the format of the shell’s import command">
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
          {(close) => <DeletePanel path={path} stat={stat} onClose={close} />}
        </DialogButton>
      )}
      {refusal?.path === path && (
        <p class="problem-box" role="alert">
          <EscapedText text={refusal.message} />
        </p>
      )}
    </div>
  )
}
