import type { StoryPiece, StoryReply, VisitReply } from '@tskeeper/server/internal/admin/console/api'
import { readTime, TimeError } from '@tskeeper/server/internal/offline/time-format'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { useQuery } from '../api/use-query.ts'
import { DialogButton } from '../layout/dialog-button.tsx'
import { exactDurationText, exactTimeText, pluralize, timeText } from '../text/quantities.ts'
import { ChangeItem } from './change-item.tsx'
import { HistoryFooter } from './history-footer.tsx'
import { RestorePanel } from './restore-panel.tsx'
import { useHistory } from './use-history.ts'
import { VersionDiff } from './version-diff.tsx'
import { changeKeyOf, isEphemeralCreation, isNodeDataVersion, type NodeDataVersion, versionName } from './versions.ts'

/** Most pages show times in whole seconds, so a time without a fraction includes its whole second. */
const SECOND_END_MS = 999
const SIDES = ['from', 'to'] as const

type Side = (typeof SIDES)[number]

interface NodeHistoryProps {
  readonly path: string
  readonly editing: VisitReply['editing']
  readonly onRestored: () => void
}

/** Shows the history of one node, which may have been deleted. */
export function NodeHistory({ path, editing, onRestored }: NodeHistoryProps): JSX.Element {
  const [typed, setTyped] = useState('')
  const [until, setUntil] = useState<number | null>(null)
  const [problem, setProblem] = useState<string | null>(null)
  // The selection is kept when the time filter changes, so that distant versions can be compared.
  const [picked, setPicked] = useState<Partial<Record<Side, NodeDataVersion>>>({})
  const history = useHistory(queryOf(path, until))
  const show = (event: Event): void => {
    event.preventDefault()
    try {
      setUntil(untilOf(typed))
      setProblem(null)
      history.restart()
    } catch (error) {
      if (!(error instanceof TimeError)) throw error
      setProblem(`Invalid time “${typed}”: ${error.message}.`)
    }
  }
  const showRestored = (): void => {
    setTyped('')
    setUntil(null)
    setProblem(null)
    setPicked({})
    onRestored()
    history.restart()
  }
  const changes = history.reply?.changes ?? []
  const versions = changes.filter(isNodeDataVersion)
  const to = picked.to ?? versions[0]
  const from =
    picked.from ?? versions[versions.findIndex((each) => to !== undefined && changeKeyOf(each) === changeKeyOf(to)) + 1] ?? to
  return (
    <>
      {history.reply !== null && <Explanation query={queryOf(path, until)} />}
      <section class="panel versions">
        <header class="panel-head">
          <h2>
            {history.reply === null
              ? 'Changes'
              : `${pluralize(changes.length, 'change')}${history.reply.next === null ? '' : ', and older ones'}`}
          </h2>
          <form class="filters" onSubmit={show}>
            <label>
              <span>Up to</span>
              <input
                placeholder="14:03, or 10 minutes ago"
                spellcheck={false}
                value={typed}
                onInput={({ currentTarget }) => setTyped(currentTarget.value)}
              />
            </label>
            <button type="submit">{typed === '' && until === null ? 'Refresh' : 'Show'}</button>
          </form>
        </header>
        {problem !== null && (
          <p class="problem-box" role="alert">
            {problem}
          </p>
        )}
        {until !== null && <p class="hint">Changes until {timeText(until)}.</p>}
        {/* A scrollable region must be reachable by keyboard. */}
        <ol class="events" tabIndex={0} aria-label="Changes" hidden={changes.length === 0}>
          {changes.map((change) => (
            <ChangeItem key={changeKeyOf(change)} change={change}>
              {isNodeDataVersion(change) && (
                <VersionActions
                  version={change}
                  compared={{ from, to }}
                  onPick={(side) => setPicked({ ...picked, [side]: change })}
                  onRestored={editing === 'on' && !isEphemeralCreation(change) ? showRestored : null}
                />
              )}
            </ChangeItem>
          ))}
        </ol>
        <HistoryFooter {...history} />
        {editing === 'unknown' && versions.length > 0 && <p class="hint">To restore a version, add a user under “Reading as”.</p>}
      </section>
      {from !== undefined && to !== undefined && <VersionDiff from={from} to={to} />}
    </>
  )
}

/** Parses the time filter. Returns null for an empty field, and throws a `TimeError` for an invalid time. */
function untilOf(text: string): number | null {
  if (text.trim() === '') return null
  const timeMs = readTime(text, Date.now())
  if (timeMs === null) throw new TimeError('enter a time such as 14:03, 2026-12-22 14:03+01:00 or 10 minutes ago')
  if (timeMs < 0) throw new TimeError('it is before 1970')
  return timeMs % 1000 === 0 && !/[.,]\d/.test(text) ? timeMs + SECOND_END_MS : timeMs
}

function queryOf(path: string, untilMs: number | null): Record<string, string | number> {
  return untilMs === null ? { path } : { path, untilMs }
}

interface VersionActionsProps {
  readonly version: NodeDataVersion
  readonly compared: Readonly<Record<Side, NodeDataVersion | undefined>>
  readonly onPick: (side: Side) => void
  /** Null if the user cannot restore this version. */
  readonly onRestored: (() => void) | null
}

function VersionActions({ version, compared, onPick, onRestored }: VersionActionsProps): JSX.Element {
  const name = `${versionName(version)} of ${timeText(version.timeMs)}`
  const isThis = (other: NodeDataVersion | undefined): boolean =>
    other !== undefined && changeKeyOf(other) === changeKeyOf(version)
  return (
    <div class="version-actions">
      {SIDES.map((side) => (
        <label key={side} class="beside">
          <input
            type="radio"
            name={side}
            aria-label={`Compare ${side} ${name}`}
            checked={isThis(compared[side])}
            onChange={() => onPick(side)}
          />
          <small>{side}</small>
        </label>
      ))}
      {onRestored !== null && (
        <DialogButton label="Restore" fullLabel={`Restore ${name}`} title={`Restore ${name}?`} isWide>
          {(close) => <RestorePanel version={version} onRestored={onRestored} onClose={close} />}
        </DialogButton>
      )}
    </div>
  )
}

/** Shows the output of `tskeeper why`, in the browser's time zone. */
function Explanation({ query }: { readonly query: Readonly<Record<string, string | number>> }): JSX.Element {
  const { reply, error } = useQuery<StoryReply>('story', query, null)
  const sentences = reply?.pieces.map(pieceText).join('').trimEnd().split('\n') ?? []
  return (
    <section class="story" aria-label="Why">
      {reply === null && <p class={error === null ? 'waiting' : 'faint'}>{error?.message ?? 'Reading the logs…'}</p>}
      {sentences.map((sentence, index) => (
        <p key={index}>{sentence}</p>
      ))}
    </section>
  )
}

function pieceText(piece: StoryPiece): string {
  if (typeof piece === 'string') return piece
  return 'timeMs' in piece ? exactTimeText(piece.timeMs) : exactDurationText(piece.durationMs)
}
