import type { DeleteNodeRequest, DeletionReply, StatView } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { RequestError, apiGet } from '../api/request.ts'
import { useMutation } from '../api/use-mutation.ts'
import { routeHash } from '../route.ts'
import { pluralize } from '../text/quantities.ts'
import { parentPath } from '../tree/expanded-nodes.ts'

interface DeletePanelProps {
  readonly path: string
  /** The version and czxid of the node as the user saw it. */
  readonly stat: Pick<StatView, 'version' | 'czxid'>
  readonly onClose: () => void
}

/** Asks for confirmation, and shows how many nodes will be deleted. */
export function DeletePanel({ path, stat, onClose }: DeletePanelProps): JSX.Element {
  // Polling continues while the dialog is open, so remember the node that the user started from.
  const [{ version, czxid }] = useState(stat)
  const [forecast, setForecast] = useState<DeletionReply | null>(null)
  const [refusal, setRefusal] = useState<string | null>(null)
  const { isSending, problem, send } = useMutation<unknown>()
  useEffect(() => {
    apiGet<DeletionReply>('deletion', { path }).then(setForecast, (error: unknown) =>
      setRefusal(error instanceof RequestError ? error.message : String(error)),
    )
    // Count again after a failure, which may mean that the number of nodes has changed.
  }, [path, problem])
  const remove = (): void => {
    if (forecast === null) return
    const request: DeleteNodeRequest = { path, version, czxid, count: forecast.count }
    send('delete', request, () => {
      onClose()
      location.hash = routeHash({ page: 'tree', path: parentPath(path) })
    })
  }
  const message = refusal ?? problem
  return (
    <>
      {forecast !== null && <p>{consequence(forecast)}</p>}
      {message !== null && (
        <p class="problem-box" role="alert">
          {message}
        </p>
      )}
      <footer>
        <button type="button" autofocus onClick={onClose}>
          Cancel
        </button>
        <button type="button" class="danger" disabled={forecast === null || refusal !== null || isSending} onClick={remove}>
          {forecast === null || forecast.count === 1 ? 'Delete' : `Delete ${pluralize(forecast.count, 'node')}`}
        </button>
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
