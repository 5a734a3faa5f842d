import type { SignInRequest, VisitReply } from '@tskeeper/server/internal/admin/console/api'
import type { ComponentChildren, JSX } from 'preact'
import { useState } from 'preact/hooks'
import { apiPost, RequestError } from '../api/request.ts'
import { Button } from '../layout/button.tsx'

interface SignInPageProps {
  /** The outcome of a sign-out, or of signing in with the token in the URL. */
  readonly notice: ComponentChildren
  readonly onSignedIn: (visit: VisitReply) => void
}

export function SignInPage({ notice, onSignedIn }: SignInPageProps): JSX.Element {
  const [password, setPassword] = useState('')
  const [message, setMessage] = useState<string | null>(null)
  const [isAsking, setAsking] = useState(false)
  const submit = (event: Event): void => {
    event.preventDefault()
    setAsking(true)
    signIn(password)
      .then(onSignedIn, (error: unknown) => setMessage(error instanceof RequestError ? error.message : String(error)))
      .finally(() => setAsking(false))
  }
  return (
    <main class="sign-in">
      <form class="panel" onSubmit={submit}>
        <h1>tskeeper</h1>
        {message === null && notice}
        <label>
          <span>Password or token</span>
          <input
            type="password"
            autocomplete="current-password"
            autofocus
            required
            value={password}
            onInput={({ currentTarget }) => setPassword(currentTarget.value)}
          />
        </label>
        {message !== null && (
          <p class="problem-box" role="alert">
            {message}
          </p>
        )}
        <Button class="main" isDisabled={isAsking}>
          Sign in
        </Button>
        <p class="hint">
          The password is <code>console.password</code> in the server’s configuration. Without one, the server generates a token
          at each start and writes it to its log.
        </p>
      </form>
    </main>
  )
}

export function signIn(password: string): Promise<VisitReply> {
  const request: SignInRequest = { password }
  return apiPost<VisitReply>('sign-in', request)
}
