import type { DeleteNodeRequest, DeletionReply, StatView } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { useMutation } from '../api/use-mutation.ts'
import { useQuery } from '../api/use-query.ts'
import { Button } from '../layout/button.tsx'
import { ErrorMessage } from '../layout/error-message.tsx'
import { MutationProblem } from '../layout/mutation-problem.tsx'
import { routeHash } from '../route.ts'
import { pluralize } from '../text/quantities.ts'
import { parentPath } from '../tree/expanded-nodes.ts'

interface DeletePanelProps {
  readonly path: string
  readonly stat: Pick<StatView, 'version' | 'czxid'>
  /** Reloads the node. */
  readonly onChanged: () => void
  readonly onClose: () => void
}

/** Asks for confirmation, and shows how many nodes will be deleted. */
export function DeletePanel({ path, stat, onChanged, onClose }: DeletePanelProps): JSX.Element {
  // Polling continues while the dialog is open, so remember the node that the user started from.
  const [{ version, czxid }, setSeen] = useState(stat)
  const hasChanged = stat.version !== version || stat.czxid !== czxid
  const { reply: forecast, error, refresh } = useQuery<DeletionReply>('deletion', { path }, null)
  const { isSending, problem, send, forget } = useMutation<unknown>(() => {
    refresh()
    onChanged()
  })
  const acceptChange = (): void => {
    setSeen(stat)
    forget()
    refresh()
  }
  const remove = (): void => {
    if (forecast === null) return
    const request: DeleteNodeRequest = { path, version, czxid, count: forecast.count }
    const done = (): void => {
      onClose()
      location.hash = routeHash({ page: 'tree', path: parentPath(path) })
    }
    send('delete', request, done, { path, isApplied: (node) => node === null, reply: {} })
  }
  return (
    <>
      {forecast === null ? error === null && <p class="waiting">Counting the nodes…</p> : <p>{consequence(forecast)}</p>}
      {hasChanged ? (
        <p class="problem-box" role="alert">
          Somebody has changed this node since you opened the dialog. Cancel to look at it.{' '}
          <button type="button" onClick={acceptChange}>
            Continue anyway
          </button>
        </p>
      ) : error !== null && (problem === null || problem === 'unconfirmed') ? (
        <ErrorMessage error={error} hint={error.isTransient ? 'Trying again…' : ''} />
      ) : (
        <MutationProblem problem={problem} />
      )}
      <footer>
        <button type="button" autofocus onClick={onClose}>
          Cancel
        </button>
        <Button class="danger" isDisabled={forecast === null || error !== null || hasChanged || isSending} onClick={remove}>
          {forecast === null || forecast.count === 1 ? 'Delete' : `Delete ${pluralize(forecast.count, 'node')}`}
        </Button>
      </footer>
    </>
  )
}

function consequence({ count, ephemeralCount }: DeletionReply): string {
  const what = count === 1 ? 'This node has no children.' : `This also deletes ${pluralize(count - 1, 'descendant')}.`
  if (ephemeralCount === 0) return what
  if (count === 1) return `${what} It is ephemeral, and its owner may still need it.`
  return `${what} That includes ${pluralize(ephemeralCount, 'ephemeral node')}, which clients may still need.`
}
