// The pause of each cell as last reviewed, and the rule for a cell that has become slower.

import { readFileSync, writeFileSync } from 'node:fs'

/** One line for each cell: the pause in seconds or `never`, a tab, and the name. */
const FILE = new URL('../../lasting-states.tsv', import.meta.url)
const LINE = /^(never|\d+\.\d)\t(.+)$/

/** A pause is clearly longer if it exceeds the other by this factor, and then by `TOLERANCE_MS`: two writes' intervals, and rounding. */
const TOLERANCE_FACTOR = 1.25
const TOLERANCE_MS = 500

export function isClearlyLonger(pauseMs: number, otherMs: number): boolean {
  return pauseMs > otherMs * TOLERANCE_FACTOR + TOLERANCE_MS
}

export function formatPause(pauseMs: number): string {
  return Number.isFinite(pauseMs) ? (pauseMs / 1000).toFixed(1) : 'never'
}

/** Returns the pauses in milliseconds by the cells' names; Infinity if the ensemble does not serve. */
export function readStoredPauses(): Map<string, number> {
  const lines = readFileSync(FILE, 'utf8')
    .split(/\r?\n/)
    .filter((line) => line !== '')
  return new Map(
    lines.map((line) => {
      const [, pause, name] = LINE.exec(line) ?? []
      if (name === undefined)
        throw new Error(`lasting-states.tsv has "${line}": seconds or "never", a tab and a cell are expected`)
      return [name, pause === 'never' ? Number.POSITIVE_INFINITY : Math.round(Number(pause) * 1000)]
    }),
  )
}

export function writeStoredPauses(pauses: Iterable<readonly [name: string, pauseMs: number]>): void {
  writeFileSync(FILE, [...pauses].map(([name, pauseMs]) => `${formatPause(pauseMs)}\t${name}\n`).join(''))
}
