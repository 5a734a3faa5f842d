import type { JSX } from 'preact'
import type { RequestError } from '../api/request.ts'

interface ErrorMessageProps {
  readonly error: RequestError
  /** Tells the user how to fix the problem. */
  readonly hint?: string
}

export function ErrorMessage({ error, hint = '' }: ErrorMessageProps): JSX.Element {
  return (
    <p class="problem-box" role="alert">
      {error.message} {hint}
    </p>
  )
}
