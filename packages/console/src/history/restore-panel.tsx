import type { RestorationReply, RestoreRequest } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import { hasData, useMutation } from '../api/use-mutation.ts'
import { useQuery } from '../api/use-query.ts'
import { Button } from '../layout/button.tsx'
import { ErrorMessage } from '../layout/error-message.tsx'
import { MutationProblem } from '../layout/mutation-problem.tsx'
import { aclText } from '../text/acl-text.ts'
import { DiffView } from '../text/diff-view.tsx'
import { EscapedText } from '../text/escaped-text.tsx'
import { diffData, type NodeDataVersion } from './versions.ts'

interface RestorePanelProps {
  readonly version: NodeDataVersion
  readonly onRestored: () => void
  readonly onClose: () => void
}

/** Previews a restore and asks for confirmation. The restore fails if the node has changed since the preview. */
export function RestorePanel({ version: { path, zxid, part }, onRestored, onClose }: RestorePanelProps): JSX.Element {
  const { reply, error, refresh } = useQuery<RestorationReply>('restoration', { path, zxid, part }, null)
  const { isSending, problem, send, forget } = useMutation<unknown>()
  const lines = useMemo(() => (reply === null ? [] : diffData(reply.present?.data ?? null, reply.data)), [reply])
  const isSame = reply !== null && reply.present?.data === reply.data
  const hasNewReaders = reply?.hasNewReaders === true && !isSame
  const restore = (): void => {
    const request: RestoreRequest = { path, zxid, part, mzxid: reply?.present?.mzxid ?? null, acceptsNewReaders: hasNewReaders }
    const done = (): void => {
      onClose()
      onRestored()
    }
    send('restore', request, done, { ...hasData(path, reply?.data ?? null), reply: {} })
  }
  const refreshPreview = (): void => {
    forget()
    refresh()
  }
  return (
    <>
      {error !== null && <ErrorMessage error={error} />}
      {reply === null && error === null && <p class="waiting">Reading the logs…</p>}
      {reply !== null && (
        <>
          <p>
            <EscapedText text={isSame ? 'The node already has this data.' : consequenceText(reply)} />
          </p>
          {reply.effect !== undefined && !isSame && (
            <p class="problem-box">
              <EscapedText text={reply.effect} />
            </p>
          )}
          {hasNewReaders && (
            <p class="problem-box" role="alert">
              {reply.warning}
            </p>
          )}
          {lines.length > 0 && <DiffView lines={lines} />}
        </>
      )}
      <MutationProblem problem={problem}>
        <button type="button" onClick={refreshPreview}>
          Reload
        </button>
      </MutationProblem>
      <footer>
        <button type="button" onClick={onClose}>
          Cancel
        </button>
        <Button class="main" isDisabled={reply === null || error !== null || isSending || isSame} onClick={restore}>
          Restore this version
        </Button>
      </footer>
    </>
  )
}

function consequenceText({ shape, warning, hasNewReaders }: RestorationReply): string {
  if (shape === null)
    return 'Restoring creates a new version. The current version stays in the history, and the ACL and children do not change.'
  const former = shape.kind === 'persistent' ? '' : ` (it was a ${shape.kind} node)`
  const acl = warning === undefined || hasNewReaders ? `, and with its last ACL: ${aclText(shape.acl)}.` : `. ${warning}`
  return `The node was deleted. It will be recreated as a persistent node${former}, without children${acl}`
}
