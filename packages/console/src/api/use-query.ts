import { useEffect, useState } from 'preact/hooks'
import { apiGet, RequestError } from './request.ts'
import { useRetry } from './use-retry.ts'

export interface QueryState<Reply> {
  /** The last successful reply. It is kept while the next request is pending and after a transient error, but not after a refusal. */
  readonly reply: Reply | null
  /** Whether `reply` answers an earlier query. */
  readonly isStale: boolean
  readonly error: RequestError | null
  readonly refresh: () => void
}

/**
 * Polls the server `intervalMs` after each reply while the page is visible. An interval of null sends one request, and repeats it
 * only after a transient error. When the query changes, the old reply is kept until the new one arrives; give the component a key to
 * prevent that. With `since: 'request'` the interval includes the time that the server takes.
 */
export function useQuery<Reply>(
  name: string,
  query: Readonly<Record<string, string | number>>,
  intervalMs: number | null,
  since: 'reply' | 'request' = 'reply',
): QueryState<Reply> {
  const [last, setLast] = useState<{ readonly key: string; readonly reply: Reply } | null>(null)
  const [error, setError] = useState<RequestError | null>(null)
  const key = `${name} ${JSON.stringify(query)}`
  const [round, setRound] = useState(0)
  useEffect(() => setError(null), [key])
  useEffect(() => {
    // Aborting the request also stops the server's work on it.
    const leaving = new AbortController()
    const { signal } = leaving
    let timer: ReturnType<typeof setTimeout> | undefined
    const pollLater = (passedMs = 0): void => {
      if (intervalMs === null || signal.aborted) return
      timer = setTimeout(() => (document.visibilityState === 'visible' ? poll() : pollLater()), intervalMs - passedMs)
    }
    const poll = (): void => {
      const sentMs = performance.now()
      apiGet<Reply>(name, query, signal).then(
        (value) => {
          if (signal.aborted) return
          setLast({ key, reply: value })
          setError(null)
          pollLater(since === 'request' ? performance.now() - sentMs : 0)
        },
        (failure: unknown) => {
          if (signal.aborted || !(failure instanceof RequestError)) return
          setError(failure)
          if (failure.isTransient) return
          setLast(null)
          pollLater()
        },
      )
    }
    poll()
    return () => {
      leaving.abort()
      clearTimeout(timer)
    }
  }, [key, intervalMs, round])
  const refresh = (): void => setRound((before) => before + 1)
  useRetry(error, refresh)
  return { reply: last?.reply ?? null, isStale: last !== null && last.key !== key, error, refresh }
}
