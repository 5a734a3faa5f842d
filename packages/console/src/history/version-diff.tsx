import type { VersionReply } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { apiGet, RequestError } from '../api/request.ts'
import { useRetry } from '../api/use-retry.ts'
import { ErrorMessage } from '../layout/error-message.tsx'
import { DiffView } from '../text/diff-view.tsx'
import type { DiffLine } from '../text/line-diff.ts'
import { bytesOfBase64 } from '../text/node-data.ts'
import { timeText } from '../text/quantities.ts'
import { changeKeyOf, diffData, type NodeDataVersion, versionName } from './versions.ts'

/** Shows the diff between two versions, or the whole data if both are the same version. */
export function VersionDiff({ from, to }: { readonly from: NodeDataVersion; readonly to: NodeDataVersion }): JSX.Element {
  const [outcome, setOutcome] = useState<readonly DiffLine[] | RequestError | null>(null)
  const isOne = changeKeyOf(from) === changeKeyOf(to)
  const [round, setRound] = useState(0)
  useRetry(outcome instanceof RequestError ? outcome : null, () => setRound(round + 1))
  useEffect(() => setOutcome(null), [changeKeyOf(from), changeKeyOf(to)])
  useEffect(() => {
    const leaving = new AbortController()
    const { signal } = leaving
    Promise.all([isOne ? null : completeData(from, signal), completeData(to, signal)]).then(
      ([before, after]) => signal.aborted || setOutcome(isOne ? diffData(before, after) : diffVersions(before, after)),
      (error: unknown) => signal.aborted || setOutcome(error instanceof RequestError ? error : null),
    )
    return () => leaving.abort()
  }, [changeKeyOf(from), changeKeyOf(to), round])
  return (
    <section class="panel comparison">
      <header class="panel-head">
        <h2>{isOne ? `The data of ${versionName(to)}` : `From ${versionName(from)} to ${versionName(to)}`}</h2>
        <small>{isOne ? timeText(to.timeMs) : `${timeText(from.timeMs)} → ${timeText(to.timeMs)}`}</small>
      </header>
      {outcome === null ? (
        <p class="waiting">Reading the logs…</p>
      ) : outcome instanceof RequestError ? (
        <ErrorMessage error={outcome} />
      ) : isOne && outcome.length === 0 ? (
        <p class="nothing">This version has no data.</p>
      ) : (
        <DiffView lines={outcome} />
      )}
    </section>
  )
}

/** Like `diffData`, but shows a change between null and empty data as `(null)` and `(empty)`, because neither has lines. */
function diffVersions(before: string | null, after: string | null): DiffLine[] {
  if (before === after || before || after) return diffData(before, after)
  const name = (data: string | null): string => (data === null ? '(null)' : '(empty)')
  return [
    { kind: 'old', text: name(before) },
    { kind: 'new', text: name(after) },
  ]
}

async function completeData({ path, zxid, part, deed }: NodeDataVersion, signal: AbortSignal): Promise<string | null> {
  if (bytesOfBase64(deed.data ?? '').length === deed.dataLength) return deed.data
  return (await apiGet<VersionReply>('version', { path, zxid, part }, signal)).data
}
