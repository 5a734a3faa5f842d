import type { ChangesEvent } from '@tskeeper/server/internal/admin/console/api'
import { useEffect, useRef, useState } from 'preact/hooks'

export type FeedConnectionState = 'opening' | 'open' | 'lost'

const RETRY_MS = 2000

/** Subscribes to the changes in the subtree at `path`, unless that is null. The first event of each connection has no changes. */
export function useSubtreeFeed(path: string | null, onEvent: (event: ChangesEvent) => void): FeedConnectionState {
  const [state, setState] = useState<FeedConnectionState>('opening')
  const listener = useRef(onEvent)
  listener.current = onEvent
  useEffect(() => {
    setState('opening')
    if (path === null) return
    let source: EventSource
    let retry: ReturnType<typeof setTimeout> | undefined
    const open = (): void => {
      source = new EventSource(`api/changes?${new URLSearchParams({ path })}`)
      source.addEventListener('changes', ({ data }: MessageEvent<string>) => {
        setState('open')
        listener.current(JSON.parse(data) as ChangesEvent)
      })
      // Reconnect manually, because browsers give up after an error response, such as that of a server without a leader.
      source.addEventListener('error', () => {
        source.close()
        setState('lost')
        retry = setTimeout(open, RETRY_MS)
      })
    }
    open()
    return () => {
      source.close()
      clearTimeout(retry)
    }
  }, [path])
  return state
}
