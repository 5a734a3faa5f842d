import type { JSX } from 'preact'
import { useAllMembersQuery } from '../members/use-all-members-query.tsx'
import { exactTimeText, zxidText } from '../text/quantities.ts'

const REFRESH_MS = 5000

/** The oldest restorable point in time of each server that retains its history, and the periods that an archive has lost. */
export function OldestRestorePointPanel(): JSX.Element | null {
  const { chosen } = useAllMembersQuery('restorable', {}, REFRESH_MS)
  // Remove duplicates: if an archive serves this page, the leader's reply lists it too.
  const histories = new Map(chosen.flatMap(({ reply }) => reply.map((history) => [history.id, history] as const)))
  if (histories.size === 0) return null
  return (
    <section aria-labelledby="restorable">
      <header class="section-head">
        <h2 id="restorable">Oldest restorable moment</h2>
      </header>
      <div class="panel">
        {[...histories.values()]
          .sort((left, right) => left.id - right.id)
          .map(({ id, isArchive, oldestMs, lostFromMs, gaps }) => (
            <div key={id}>
              <p>
                {id === 0 ? 'This server' : `${isArchive ? 'Archive' : 'Server'} ${id}`}:{' '}
                {oldestMs === undefined ? 'unknown' : oldestMs === null ? 'its latest state' : exactTimeText(oldestMs)}
              </p>
              {lostFromMs != null && (
                <p class="problem-box">It has lost earlier moments: it should reach back to {exactTimeText(lostFromMs)}.</p>
              )}
              {gaps.map(({ afterZxid, lastZxid, fromMs, untilMs }) => (
                <p key={afterZxid} class="problem-box">
                  It has a gap from {fromMs == null ? zxidText(afterZxid) : exactTimeText(fromMs)} to{' '}
                  {untilMs == null ? zxidText(lastZxid) : exactTimeText(untilMs)}.
                </p>
              ))}
            </div>
          ))}
      </div>
    </section>
  )
}
