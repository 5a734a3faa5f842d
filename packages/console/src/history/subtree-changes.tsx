import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { type FeedConnectionState, useSubtreeFeed } from '../api/use-subtree-feed.ts'
import { ChangeItem } from './change-item.tsx'
import { HistoryFooter } from './history-footer.tsx'
import { useHistory } from './use-history.ts'
import { changeKeyOf } from './versions.ts'

/**
 * The pause between two log searches. It grows with a search's duration, so that one page uses at most a third of the history thread's
 * time.
 */
const PAUSE_MS_MIN = 500
const PAUSE_FACTOR = 2

const FEED_TEXTS: Readonly<Record<FeedConnectionState, string>> = {
  opening: 'Connecting…',
  open: 'New changes appear automatically.',
  lost: 'Live updates are interrupted: the node was deleted, you may not read it, or the server is not serving.',
}

/** Lists the changes in a subtree. A watch triggers each refresh; the changes and their authors come from the logs. */
export function SubtreeChanges({ path }: { readonly path: string }): JSX.Element {
  const history = useHistory({ path, scope: 'subtree' })
  const [isLive, setLive] = useState(true)
  const [isStale, setStale] = useState(false)
  const feed = useSubtreeFeed(isLive ? path : null, () => setStale(true))
  const isDue = isLive && !history.isReading && isStale
  useEffect(() => {
    if (!isDue) return
    const refresh = (): void => {
      if (document.visibilityState !== 'visible') return
      setStale(false)
      history.refresh()
    }
    const timer = setInterval(refresh, Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * history.durationMs))
    return () => clearInterval(timer)
  }, [isDue])
  const readOlder = (): void => {
    setLive(false)
    history.readOlder()
  }
  return (
    <section class="panel">
      <header class="panel-head">
        <div>
          <h2>Changes in this subtree</h2>
          <p class="hint" role="status">
            {isLive ? FEED_TEXTS[feed] : 'Paused.'}
          </p>
        </div>
        <button type="button" aria-pressed={isLive} onClick={() => setLive(!isLive)}>
          Live
        </button>
      </header>
      <ol class="events">
        {history.reply?.changes.map((change) => (
          <ChangeItem key={changeKeyOf(change)} change={change} hasPath />
        ))}
      </ol>
      <HistoryFooter {...history} readOlder={readOlder} />
    </section>
  )
}
