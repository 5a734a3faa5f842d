import type {
  AclEntryRequest,
  AclEntryView,
  NodeReply,
  SetAclReply,
  SetAclRequest,
} from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { useMutation } from '../api/use-mutation.ts'
import { Button } from '../layout/button.tsx'
import { CredentialsForm, NO_CREDENTIALS } from '../layout/credentials-form.tsx'
import { MutationProblem } from '../layout/mutation-problem.tsx'
import { aclText, identityText, PERMISSIONS } from '../text/acl-text.ts'
import { EscapedText } from '../text/escaped-text.tsx'

interface AclFormProps {
  readonly path: string
  readonly acl: readonly AclEntryView[]
  /** The `aversion` of `acl`. */
  readonly version: number
  readonly czxid: number
  /** Reloads the node. */
  readonly onChanged: () => void
  readonly onClose: () => void
}

const ALL = PERMISSIONS.map(([letter]) => letter).join('')
const EVERYBODY: AclEntryRequest = { scheme: 'world', id: 'anyone', permissions: 'r', password: null }

/** Edits the ACL of a node, with one row for each entry. */
export function AclForm({ path, acl, version, czxid, onChanged, onClose }: AclFormProps): JSX.Element {
  const current = acl.map((entry) => ({ ...entry, password: null }))
  const [entries, setEntries] = useState<readonly AclEntryRequest[]>(current)
  // Polling continues while the dialog is open, so remember the node that the user started from.
  const [seen, setSeen] = useState({ version, czxid })
  const [typed, setTyped] = useState(NO_CREDENTIALS)
  const userForm = useRef<HTMLFormElement>(null)
  // A user who is typed in counts even without a click on "Add user".
  const isTyping = typed.user !== '' || typed.password !== ''
  const wanted = isTyping
    ? [...entries, { scheme: 'digest', id: typed.user, permissions: ALL, password: typed.password }]
    : entries
  const addUser = (): void => {
    setEntries(wanted)
    setTyped(NO_CREDENTIALS)
  }
  const { isSending, problem, send, forget } = useMutation<SetAclReply>(onChanged)
  const [warning, setWarning] = useState<string | null>(null)
  const reload = (): void => {
    setEntries(current)
    setSeen({ version, czxid })
    forget()
  }
  const replace = (index: number, entry: AclEntryRequest): void =>
    setEntries(entries.map((each, at) => (at === index ? entry : each)))
  const save = (event: Event): void => {
    event.preventDefault()
    if (isTyping && userForm.current?.reportValidity() !== true) return
    const request: SetAclRequest = { path, acl: wanted, ...seen }
    const isApplied = (node: NodeReply | null): boolean =>
      node?.stat.aversion === seen.version + 1 && aclText(node.acl) === aclText(wanted)
    const done = (reply: SetAclReply): void => {
      onChanged()
      if (reply.warning === undefined) onClose()
      else setWarning(reply.warning)
    }
    send('set-acl', request, done, { path, isApplied, reply: {} })
  }
  if (warning !== null)
    return (
      <>
        <p class="problem-box" role="alert">
          <EscapedText text={warning} />
        </p>
        <footer>
          <button type="button" onClick={onClose}>
            Close
          </button>
        </footer>
      </>
    )
  return (
    <>
      <form id="acl" onSubmit={save}>
        {entries.map((entry, index) => (
          <fieldset key={index} class="acl-entry">
            <legend>
              <EscapedText text={`${identityText(entry)} may`} />
            </legend>
            {PERMISSIONS.map(([letter, words]) => (
              <label key={letter} class="beside">
                <input
                  type="checkbox"
                  checked={entry.permissions.includes(letter)}
                  onChange={({ currentTarget }) =>
                    replace(index, { ...entry, permissions: withLetter(entry.permissions, letter, currentTarget.checked) })
                  }
                />
                <span>{words}</span>
              </label>
            ))}
            <button type="button" onClick={() => setEntries(entries.filter((_, at) => at !== index))}>
              Remove
            </button>
          </fieldset>
        ))}
      </form>
      <CredentialsForm isNew typed={typed} onTyped={setTyped} onAdd={addUser} formRef={userForm}>
        <button type="submit">Add user</button>
        {!entries.some(({ scheme }) => scheme === 'world') && (
          <button type="button" onClick={() => setEntries([...entries, EVERYBODY])}>
            Add everybody
          </button>
        )}
      </CredentialsForm>
      {isTyping && <p class="hint">Save gives this user all permissions. To choose them, click “Add user” first.</p>}
      {!wanted.some(({ permissions }) => permissions.includes('a')) && (
        <p class="problem-box">No entry has the admin permission. Only the super user could change this ACL again.</p>
      )}
      <MutationProblem problem={problem}>
        {(version !== seen.version || czxid !== seen.czxid) && (
          <button type="button" onClick={reload}>
            Start again from the new ACL
          </button>
        )}
      </MutationProblem>
      <footer>
        <button type="button" onClick={onClose}>
          Cancel
        </button>
        <Button form="acl" class="main" isDisabled={isSending || wanted.length === 0}>
          Save
        </Button>
      </footer>
    </>
  )
}

/** Adds or removes one permission letter, keeping the order `cdrwa`. */
function withLetter(letters: string, letter: string, isOn: boolean): string {
  return Array.from(ALL)
    .filter((each) => (each === letter ? isOn : letters.includes(each)))
    .join('')
}
