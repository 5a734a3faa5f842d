import type { CreateNodeReply, CreateNodeRequest } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { hasData, useMutation } from '../api/use-mutation.ts'
import { Button } from '../layout/button.tsx'
import { MutationProblem } from '../layout/mutation-problem.tsx'
import { routeHash } from '../route.ts'
import { base64OfText } from '../text/node-data.ts'
import { childPath } from '../tree/expanded-nodes.ts'

export function CreateForm({ parent, onClose }: { readonly parent: string; readonly onClose: () => void }): JSX.Element {
  const [name, setName] = useState('')
  const [data, setData] = useState('')
  const [isSequential, setSequential] = useState(false)
  const { isSending, problem, send } = useMutation<CreateNodeReply>()
  const create = (event: Event): void => {
    event.preventDefault()
    const request: CreateNodeRequest = { path: childPath(parent, name), data: base64OfText(data), isSequential }
    const show = ({ path }: CreateNodeReply): void => {
      onClose()
      location.hash = routeHash({ page: 'tree', path })
    }
    // Only the reply tells the name of a sequential node.
    send('create', request, show, isSequential ? undefined : { ...hasData(request.path, request.data), reply: request })
  }
  return (
    <form onSubmit={create}>
      <label>
        <span>Name</span>
        <input
          required
          autofocus
          spellcheck={false}
          autocapitalize="off"
          value={name}
          onInput={({ currentTarget }) => setName(currentTarget.value)}
        />
      </label>
      <label class="beside">
        <input type="checkbox" checked={isSequential} onChange={({ currentTarget }) => setSequential(currentTarget.checked)} />
        <span>Append a sequence number to the name</span>
      </label>
      <label>
        <span>Data</span>
        <textarea rows={5} spellcheck={false} value={data} onInput={({ currentTarget }) => setData(currentTarget.value)} />
      </label>
      <MutationProblem problem={problem} />
      <p class="hint">The node is persistent and gets the ACL of its parent.</p>
      <footer>
        <button type="button" onClick={onClose}>
          Cancel
        </button>
        <Button class="main" isDisabled={isSending}>
          Create
        </Button>
      </footer>
    </form>
  )
}
