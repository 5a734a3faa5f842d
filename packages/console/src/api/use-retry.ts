import { useEffect, useRef } from 'preact/hooks'
import type { RequestError } from './request.ts'

const RETRY_MS = 2000

/** Calls `retry` once after each transient error, so that the error ends with its cause. It waits until the page is visible. */
export function useRetry(error: RequestError | null, retry: () => void): void {
  const latest = useRef(retry)
  latest.current = retry
  useEffect(() => {
    if (error?.isTransient !== true) return
    const timer = setInterval(() => {
      if (document.visibilityState !== 'visible') return
      clearInterval(timer)
      latest.current()
    }, RETRY_MS)
    return () => clearInterval(timer)
  }, [error])
}
