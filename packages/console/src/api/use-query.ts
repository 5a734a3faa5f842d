import { useEffect, useState } from 'preact/hooks'
import { apiGet, RequestError } from './request.ts'

export interface QueryState<Reply> {
  /** The last successful reply. It is kept while the next request is pending, and if that request fails. */
  readonly reply: Reply | null
  readonly error: RequestError | null
  readonly refresh: () => void
}

/**
 * Polls the server `intervalMs` after each reply while the page is visible. An interval of null sends one request. When the query
 * changes, the old reply is kept until the new one arrives; give the component a key to prevent that. With `since: 'request'` the
 * interval includes the time that the server takes.
 */
export function useQuery<Reply>(
  name: string,
  query: Readonly<Record<string, string | number>>,
  intervalMs: number | null,
  since: 'reply' | 'request' = 'reply',
): QueryState<Reply> {
  const [reply, setReply] = useState<Reply | null>(null)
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
      apiGet<Reply>(name, query, signal)
        .then(
          (value) => {
            if (signal.aborted) return
            setReply(value)
            setError(null)
          },
          (failure: unknown) => {
            if (!signal.aborted && failure instanceof RequestError) setError(failure)
          },
        )
        .finally(() => pollLater(since === 'request' ? performance.now() - sentMs : 0))
    }
    poll()
    return () => {
      leaving.abort()
      clearTimeout(timer)
    }
  }, [key, intervalMs, round])
  return { reply, error, refresh: () => setRound((before) => before + 1) }
}
