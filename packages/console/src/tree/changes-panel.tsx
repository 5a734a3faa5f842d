import type { ChangeKind, TreeChange } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { useSubtreeFeed } from '../api/use-subtree-feed.ts'
import { routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { countText, timeOfDayText } from '../text/quantities.ts'

/** Older changes are dropped from the list. */
const DISPLAYED_MAX = 200

const DONE: Readonly<Record<ChangeKind, string>> = { created: 'created', changed: 'data changed', deleted: 'deleted' }

/** Lists the changes in a subtree as they happen, newest first. */
export function ChangesPanel({ path }: { readonly path: string }): JSX.Element {
  const [changes, setChanges] = useState<readonly TreeChange[]>([])
  const [missedCount, setMissedCount] = useState(0)
  const state = useSubtreeFeed(path, (event) => {
    setChanges((before) => [...event.changes.toReversed(), ...before].slice(0, DISPLAYED_MAX))
    setMissedCount((before) => before + event.missedCount)
  })
  return (
    <section class="panel">
      <h2>Changes in this subtree</h2>
      {state === 'lost' && (
        <p class="problem-box" role="alert">
          The connection was lost. Changes made before it is restored will be missing from this list.
        </p>
      )}
      {state === 'open' && changes.length === 0 && <p class="nothing">Nothing has changed since you started watching.</p>}
      <ol class="plain changes" aria-live="polite">
        {changes.map(({ path: changed, kind, timeMs }, index) => (
          <li key={index}>
            <time>{timeOfDayText(timeMs)}</time>
            <b>{DONE[kind]}</b>
            <a href={routeHash({ page: 'tree', path: changed })}>
              <code>
                <EscapedText text={changed} />
              </code>
            </a>
          </li>
        ))}
      </ol>
      {missedCount > 0 && <p class="nothing">{countText(missedCount)} more changes arrived too quickly to be shown.</p>}
    </section>
  )
}
