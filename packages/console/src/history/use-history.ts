import type { ChangePlace, HistoryReply } from '@tskeeper/server/internal/admin/console/api'
import { useEffect, useState } from 'preact/hooks'
import { apiGet, RequestError } from '../api/request.ts'
import { useRetry } from '../api/use-retry.ts'

export interface HistoryState {
  /** All pages loaded so far, joined. */
  readonly reply: HistoryReply | null
  readonly error: RequestError | null
  readonly isReading: boolean
  /** Whether the user has asked for more than the first page. */
  readonly isExtended: boolean
  /** The time that the last page took to load. */
  readonly durationMs: number
  /** Reloads from the first page. */
  readonly refresh: () => void
  /** Like `refresh`, but discards the changes at once, because they answer another query. */
  readonly restart: () => void
  readonly readOlder: () => void
}

/** Loads the changes of a node or subtree, one page at a time. A changed `query` takes effect at the next `refresh` or `restart`. */
export function useHistory(query: Readonly<Record<string, string | number>>): HistoryState {
  const [wanted, setWanted] = useState<{ readonly start: ChangePlace | null }>({ start: null })
  const [state, setState] = useState<Omit<HistoryState, 'isExtended' | 'refresh' | 'restart' | 'readOlder'>>({
    reply: null,
    error: null,
    isReading: true,
    durationMs: 0,
  })
  useEffect(() => {
    const leaving = new AbortController()
    const beganMs = performance.now()
    const settle = (change: (before: HistoryReply | null) => HistoryReply | null, error: RequestError | null): void => {
      if (!leaving.signal.aborted)
        setState(({ reply }) => ({ reply: change(reply), error, isReading: false, durationMs: performance.now() - beganMs }))
    }
    apiGet<HistoryReply>('history', { ...query, ...wanted.start }, leaving.signal).then(
      (page) => settle((before) => (wanted.start === null || before === null ? page : joined(before, page)), null),
      (error: unknown) => settle((before) => before, error instanceof RequestError ? error : null),
    )
    return () => leaving.abort()
  }, [wanted])
  const want = (start: ChangePlace | null): void => {
    setWanted({ start })
    setState((before) => ({ ...before, isReading: true }))
  }
  const restart = (): void => {
    want(null)
    setState((before) => ({ ...before, reply: null, error: null }))
  }
  useRetry(state.isReading ? null : state.error, () => want(wanted.start))
  return {
    ...state,
    isExtended: wanted.start !== null,
    refresh: () => want(null),
    restart,
    readOlder: () => want(state.reply?.next ?? null),
  }
}

function joined(newer: HistoryReply, older: HistoryReply): HistoryReply {
  return {
    ...older,
    changes: [...newer.changes, ...older.changes],
    hiddenCount: newer.hiddenCount + older.hiddenCount,
    hasGaps: newer.hasGaps || older.hasGaps,
  }
}
