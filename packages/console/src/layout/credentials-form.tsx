import type { ComponentChildren, JSX } from 'preact'
import { useState } from 'preact/hooks'

interface UserFormProps {
  /** True if the password is new, so that the browser may suggest one. */
  readonly isNew: boolean
  /** Called on submit. Call `clear` to empty the form. */
  readonly onAdd: (credentials: { readonly user: string; readonly password: string }, clear: () => void) => void
  /** The buttons. */
  readonly children: ComponentChildren
}

/** A form for the name and password of a `digest` or `sasl` user. */
export function CredentialsForm({ isNew, onAdd, children }: UserFormProps): JSX.Element {
  const [user, setUser] = useState('')
  const [password, setPassword] = useState('')
  const add = (event: Event): void => {
    event.preventDefault()
    onAdd({ user, password }, () => {
      setUser('')
      setPassword('')
    })
  }
  return (
    <form class="user-form" onSubmit={add}>
      <label>
        <span>User</span>
        <input
          required
          pattern="[^:]+"
          title="A name without a colon"
          autocomplete="off"
          value={user}
          onInput={({ currentTarget }) => setUser(currentTarget.value)}
        />
      </label>
      <label>
        <span>Password</span>
        <input
          type="password"
          required
          autocomplete={isNew ? 'new-password' : 'off'}
          value={password}
          onInput={({ currentTarget }) => setPassword(currentTarget.value)}
        />
      </label>
      {children}
    </form>
  )
}
