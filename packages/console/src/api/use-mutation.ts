import type { NodeReply } from '@tskeeper/server/internal/admin/console/api'
import { useEffect, useRef, useState } from 'preact/hooks'
import { apiGet, apiPost, RequestError } from './request.ts'
import { useRetry } from './use-retry.ts'

/** Tells from a node whether a change was applied, if its reply is lost in an outage. */
interface NodeCheck {
  readonly path: string
  /** The number of data bytes that `isApplied` needs. */
  readonly bytes?: number
  /** `node` is null if it does not exist. */
  readonly isApplied: (node: NodeReply | null) => boolean
}

interface Evidence<Reply> extends NodeCheck {
  /** Stands in for the lost reply. */
  readonly reply: Reply
}

interface Attempt<Reply> {
  readonly done: (reply: Reply) => void
  /** Set once the node is known to have lacked the change. A node that looked like the result all along proves nothing. */
  evidence?: Evidence<Reply>
}

export interface MutationState<Reply> {
  readonly isSending: boolean
  /** The error of the last attempt. `unconfirmed` replaces that of an outage which has ended without evidence of the change. */
  readonly problem: RequestError | 'unconfirmed' | null
  /** Clears `problem`. */
  readonly forget: () => void
  /** Sends the change to the server, and calls `done` if it succeeds. The `evidence` can show that later. */
  readonly send: (name: string, body: object, done: (reply: Reply) => void, evidence?: Evidence<Reply>) => void
}

/** Only waits for the end of the outage. */
const NO_EVIDENCE: NodeCheck = { path: '/', isApplied: () => false }

/** `reload` is called after a failure and after an outage, because the state that the change started from may be outdated then. */
export function useMutation<Reply>(reload?: () => void): MutationState<Reply> {
  const [isSending, setSending] = useState(false)
  const [problem, setProblem] = useState<MutationState<Reply>['problem']>(null)
  const attempt = useRef<Attempt<Reply> | null>(null)
  const forget = (): void => {
    attempt.current = null
    setProblem(null)
  }
  useEffect(() => () => void (attempt.current = null), [])
  useEffect(() => {
    if (problem === 'unconfirmed' || problem?.isOutage === false) reload?.()
  }, [problem])
  const checkOutcome = async (): Promise<void> => {
    const checked = attempt.current
    if (checked === null) return
    const outcome = await outcomeOf(checked.evidence ?? NO_EVIDENCE)
    if (attempt.current !== checked) return
    if (outcome instanceof RequestError) return setProblem(outcome)
    if (outcome !== 'applied' || checked.evidence === undefined) return setProblem('unconfirmed')
    setProblem(null)
    checked.done(checked.evidence.reply)
  }
  useRetry(problem instanceof RequestError && problem.isOutage ? problem : null, () => void checkOutcome())
  return {
    isSending,
    problem,
    forget,
    send: (name, body, done, evidence) => {
      if (isSending) return
      const started: Attempt<Reply> = { done }
      const checkAndPost = async (): Promise<Reply> => {
        if (evidence !== undefined && (await outcomeOf(evidence)) === 'missing') started.evidence = evidence
        return apiPost<Reply>(name, body)
      }
      attempt.current = started
      setSending(true)
      setProblem(null)
      checkAndPost()
        .then(done, (error: unknown) => setProblem(error instanceof RequestError ? error : new RequestError(null, String(error))))
        .finally(() => setSending(false))
    },
  }
}

/** Returns an error while the outage lasts. */
async function outcomeOf({ path, bytes = 0, isApplied }: NodeCheck): Promise<'applied' | 'missing' | 'unknown' | RequestError> {
  try {
    return isApplied(await apiGet<NodeReply>('node', { path, bytes })) ? 'applied' : 'missing'
  } catch (error) {
    if (!(error instanceof RequestError)) throw error
    if (error.isOutage) return error
    if (error.code !== 'no such node') return 'unknown'
    return isApplied(null) ? 'applied' : 'missing'
  }
}

/** Checks that a node has this data, in base64. */
export function hasData(path: string, data: string | null): NodeCheck {
  // Base64 is longer than its bytes, so longer data is not cut to the same text.
  return { path, bytes: (data?.length ?? 0) + 1, isApplied: (node) => node !== null && node.data === data }
}
