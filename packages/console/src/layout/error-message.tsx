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

interface QueryErrorProps {
  readonly error: RequestError | null
}

/** Stands in for a view that has no reply to show. */
export function NoReply({ error, text = 'Loading…' }: QueryErrorProps & { readonly text?: string }): JSX.Element {
  return error === null ? <p class="waiting">{text}</p> : <ErrorMessage error={error} />
}

/** Marks a page that keeps its last reply during an outage. */
export function OutdatedAlert({ error }: QueryErrorProps): JSX.Element | null {
  return error === null ? null : <ErrorMessage error={error} hint="This is the last known state." />
}

/** Like `OutdatedAlert`, for one panel. It is quieter, because an outage affects all panels at once. */
export function OutdatedHint({ error }: QueryErrorProps): JSX.Element | null {
  return error === null ? null : <p class="hint">{error.message} These are the last known values.</p>
}
