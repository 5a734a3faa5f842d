import { useState } from 'preact/hooks'
import { apiPost, RequestError } from './request.ts'

export interface MutationState<Reply> {
  readonly isSending: boolean
  /** The error message of the last attempt, shown to the user. */
  readonly problem: string | null
  /** Clears `problem`. */
  readonly forget: () => void
  /** Sends the change to the server, and calls `done` with the reply if it succeeds. */
  readonly send: (name: string, body: object, done: (reply: Reply) => void) => void
}

export function useMutation<Reply>(): MutationState<Reply> {
  const [isSending, setSending] = useState(false)
  const [problem, setProblem] = useState<string | null>(null)
  return {
    isSending,
    problem,
    forget: () => setProblem(null),
    send: (name, body, done) => {
      setSending(true)
      setProblem(null)
      apiPost<Reply>(name, body)
        .then(done, (error: unknown) => setProblem(error instanceof RequestError ? error.message : String(error)))
        .finally(() => setSending(false))
    },
  }
}
