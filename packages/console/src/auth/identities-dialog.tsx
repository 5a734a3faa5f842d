import type { AddIdentityRequest, VisitReply } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { useMutation } from '../api/use-mutation.ts'
import { CredentialsForm, NO_CREDENTIALS } from '../layout/credentials-form.tsx'
import { MutationProblem } from '../layout/mutation-problem.tsx'

interface ReadersDialogProps {
  readonly visit: VisitReply
  readonly onChanged: (visit: VisitReply) => void
}

/** A button and a dialog to manage the identities that ACLs are checked against. */
export function IdentitiesDialog({ visit, onChanged }: ReadersDialogProps): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null)
  const { problem, send, forget } = useMutation<VisitReply>()
  const [typed, setTyped] = useState<AddIdentityRequest>(NO_CREDENTIALS)
  const add = (): void =>
    send('identity', typed, (changed) => {
      setTyped(NO_CREDENTIALS)
      onChanged(changed)
    })
  const reset = (): void => {
    setTyped(NO_CREDENTIALS)
    forget()
  }
  return (
    <>
      <button type="button" onClick={() => dialog.current?.showModal()}>
        Reading as {readerText(visit)}
      </button>
      <dialog ref={dialog} aria-labelledby="readers-title" onClose={reset}>
        <h2 id="readers-title">Read the tree as</h2>
        <ul class="plain">
          <li>
            <code>world:anyone</code>
            <span>everybody</span>
          </li>
          {visit.identities.map(({ scheme, user: name }) => (
            <li key={`${scheme}:${name}`}>
              <code>{name === '' ? scheme : `${scheme}:${name}`}</code>
              {scheme === 'super' && <span>may read everything</span>}
            </li>
          ))}
        </ul>
        {visit.isAclSkipped && <p class="hint">skipACL=yes: everybody may read everything.</p>}
        {visit.editing === 'unknown' && (
          <p class="hint">To change nodes, add the super user or a user that is listed in an ACL.</p>
        )}
        <CredentialsForm isNew={false} typed={typed} onTyped={setTyped} onAdd={add}>
          <button type="submit" class="main">
            Add
          </button>
        </CredentialsForm>
        <MutationProblem problem={problem} />
        <p class="hint">
          Enter a digest user, or a SASL user from the server's JAAS file. A wrong digest password is accepted, but grants no
          access. To correct it, add the user again.
        </p>
        <p class="hint">
          {visit.serverId === null
            ? 'Removing the users, or signing out, discards their passwords and your unsaved edits.'
            : 'Users are added per member. Removing them discards your unsaved edits, and their passwords on this member only. To remove them on all members, sign out.'}
        </p>
        <footer>
          {visit.identities.length > 0 && (
            <button type="button" onClick={() => send('forget-identities', {}, onChanged)}>
              Remove all users
            </button>
          )}
          <button type="button" onClick={() => dialog.current?.close()}>
            Close
          </button>
        </footer>
      </dialog>
    </>
  )
}

function readerText({ identities, isAclSkipped }: VisitReply): string {
  if (isAclSkipped || identities.some(({ scheme }) => scheme === 'super')) return 'administrator'
  // A SASL user also has a `digest` identity.
  const names = [...new Set(identities.map(({ user }) => user))]
  return names.length === 0 ? 'anyone' : names.join(', ')
}
