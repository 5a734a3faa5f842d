import type { MoveLeaderRequest } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useMutation } from '../api/use-mutation.ts'
import { Button } from '../layout/button.tsx'
import { DialogButton } from '../layout/dialog-button.tsx'
import { MutationProblem } from '../layout/mutation-problem.tsx'

/** The button that makes a follower the leader, after a confirmation. */
export function LeaderTransferButton({ id, isOffered }: { readonly id: number; readonly isOffered: boolean }): JSX.Element {
  return (
    <DialogButton
      label="Make leader"
      fullLabel={`Make leader: server ${id}`}
      title={`Make server ${id} the leader?`}
      isOffered={isOffered}
    >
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
      <MutationProblem problem={problem} />
      <footer>
        <button type="button" autofocus onClick={onClose}>
          Cancel
        </button>
        <Button class="main" isDisabled={isSending} onClick={() => send('move-leader', request, onClose)}>
          Make leader
        </Button>
      </footer>
    </>
  )
}
