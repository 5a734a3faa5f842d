import type { ComponentChildren, JSX, Ref } from 'preact'

export interface Credentials {
  readonly user: string
  readonly password: string
}

export const NO_CREDENTIALS: Credentials = { user: '', password: '' }

interface CredentialsFormProps {
  /** True if the password is new, so that the browser may suggest one. */
  readonly isNew: boolean
  readonly typed: Credentials
  readonly onTyped: (typed: Credentials) => void
  readonly onAdd: () => void
  readonly formRef?: Ref<HTMLFormElement>
  /** The buttons. */
  readonly children: ComponentChildren
}

/** A form for the name and password of a `digest` or `sasl` user. */
export function CredentialsForm({ isNew, typed, onTyped, onAdd, formRef = null, children }: CredentialsFormProps): JSX.Element {
  const { user, password } = typed
  const add = (event: Event): void => {
    event.preventDefault()
    onAdd()
  }
  return (
    <form ref={formRef} class="user-form" onSubmit={add}>
      <label>
        <span>User</span>
        <input
          required
          pattern="[^:]+"
          title="A name without a colon"
          autocomplete="off"
          value={user}
          onInput={({ currentTarget }) => onTyped({ user: currentTarget.value, password })}
        />
      </label>
      <label>
        <span>Password</span>
        <input
          type="password"
          required
          autocomplete={isNew ? 'new-password' : 'off'}
          value={password}
          onInput={({ currentTarget }) => onTyped({ user, password: currentTarget.value })}
        />
      </label>
      {children}
    </form>
  )
}
