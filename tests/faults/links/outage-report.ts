// The figures of an outage, and their text.

import { median } from './loads.ts'

export interface Outage {
  /** The longest time in which no client's write was acknowledged; Infinity if it had not ended. */
  readonly ensemblePauseMs: number
  /** The same for the client without `retryWrites` that waited longest. */
  readonly clientPauseMs: number
  /** The same among the clients with `retryWrites`. */
  readonly retryingClientPauseMs: number
  /** The session timeouts of the clients whose lease was aborted. */
  readonly lostLocks: readonly number[]
  /** The timeouts of the expired sessions; null if no server could be asked. */
  readonly lostSessions: readonly number[] | null
  /** The members' states at the end. */
  readonly members: string
}

/** A pause that has lasted this long at the end of a run counts as unfinished. */
export const STALLED_MS = 3000

/** The longest pause between acknowledgements, from `startMs` to `endMs`. */
export function longestPauseMs(acknowledgedMs: readonly number[], startMs: number, endMs: number): number {
  let previousMs = startMs
  let longestMs = 0
  for (const timeMs of acknowledgedMs.filter((each) => each > startMs).sort((a, b) => a - b)) {
    longestMs = Math.max(longestMs, timeMs - previousMs)
    previousMs = timeMs
  }
  return endMs - previousMs >= STALLED_MS ? Number.POSITIVE_INFINITY : Math.max(longestMs, endMs - previousMs)
}

/** The columns of the table: the pauses are medians, and the losses are those of the worst run. */
export const COLUMNS: Readonly<Record<string, (runs: readonly Outage[]) => string>> = {
  'pause of all writes': (runs) => pauseText(runs.map((run) => run.ensemblePauseMs)),
  'slowest client with retryWrites': (runs) => pauseText(runs.map((run) => run.retryingClientPauseMs)),
  'slowest client without': (runs) => pauseText(runs.map((run) => run.clientPauseMs)),
  'locks lost': (runs) => lossText(runs.map((run) => run.lostLocks)),
  'sessions lost': (runs) => lossText(runs.map((run) => run.lostSessions)),
}

function pauseText(pausesMs: readonly number[]): string {
  const pauseMs = median(pausesMs)
  return Number.isFinite(pauseMs) ? `${(pauseMs / 1000).toFixed(1)} s` : 'no end'
}

function lossText(losses: readonly (readonly number[] | null)[]): string {
  const known = losses.filter((loss) => loss !== null)
  if (known.length < losses.length) return 'unknown'
  const [worst = []] = known.sort((a, b) => b.length - a.length)
  return worst.length === 0 ? '0' : `${worst.length} (${worst.map((timeoutMs) => timeoutMs / 1000).join(', ')} s)`
}
