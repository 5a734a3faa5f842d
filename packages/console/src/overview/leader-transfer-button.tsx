import type { MoveLeaderRequest } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useMutation } from '../api/use-mutation.ts'
import { DialogButton } from '../layout/dialog-button.tsx'

/** The button that makes a follower the leader, after a confirmation. */
export function LeaderTransferButton({ id, isOffered }: { readonly id: number; readonly isOffered: boolean }): JSX.Element {
  return (
    <DialogButton label="Make leader" fullLabel={`Make leader: server ${id}`} title={`Make server ${id} the leader?`} isOffered={isOffered}>
      {(close) => <Confirmation id={id} onClose={close} />}
    </DialogButton>
  )
}

function Confirmation({ id, onClose }: { readonly id: number; readonly onClose: () => void }): JSX.Element {
  const { isSending, problem, send } = useMutation<unknown>()
  const request: MoveLeaderRequest = { id }
  return (
    <>
      <p>The leader finishes the writes in progress, and then transfers leadership. New writes wait until server {id} leads.</p>
      {problem !== null && (
        <p class="problem-box" role="alert">
          {problem}
        </p>
      )}
      <footer>
        <button type="button" autofocus onClick={onClose}>
          Cancel
        </button>
        <button type="button" class="main" disabled={isSending} onClick={() => send('move-leader', request, onClose)}>
          Make leader
        </button>
      </footer>
    </>
  )
}
