// Compares two texts line by line.

import { diffArrays } from 'diff'
import { layOutJson } from './json-layout.ts'

export interface DiffLine {
  readonly kind: 'same' | 'old' | 'new'
  readonly text: string
}

/** A run of unchanged lines, or of old lines and their replacements. */
export interface DiffLineRun {
  readonly isSame: boolean
  old: readonly string[]
  fresh: readonly string[]
}

/** Above this number of added and removed lines, everything from the first to the last change becomes one run. */
const EDITS_MAX = 2000
/** A comparison takes up to (lines × edits) steps, so long texts get a lower limit on edits. */
const STEPS_MAX = 50_000_000
/** The number of unchanged lines shown around a change. */
const CONTEXT_LINES = 3
/** The number of unchanged characters shown around a change in a long line. */
const CONTEXT_LENGTH = 80

/** Returns the changed lines with their context. JSON is pretty-printed first, unless only its whitespace differs. */
export function diffLines(before: string, after: string): DiffLine[] {
  if (before === after) return []
  const oldText = jsonLines(before)
  const newText = jsonLines(after)
  const isLaidOut = oldText !== null && newText !== null && oldText !== newText
  const runs = diffLineRuns((isLaidOut ? oldText : before).split('\n'), (isLaidOut ? newText : after).split('\n'))
  return nearChanges(runs.flatMap(linesOf))
}

function jsonLines(text: string): string | null {
  return (
    layOutJson(text)
      ?.map((token) => token.text)
      .join('') ?? null
  )
}

export function diffLineRuns(old: readonly string[], fresh: readonly string[]): DiffLineRun[] {
  const [head, tail] = commonEnds(old, fresh)
  const middle = { isSame: false, old: old.slice(head, old.length - tail), fresh: fresh.slice(head, fresh.length - tail) }
  const maxEditLength = Math.min(EDITS_MAX, Math.ceil(STEPS_MAX / Math.max(middle.old.length, middle.fresh.length)))
  const changes = diffArrays(middle.old, middle.fresh, { maxEditLength })
  const same = (lines: readonly string[]): DiffLineRun => ({ isSame: true, old: lines, fresh: lines })
  const runs = [same(old.slice(0, head))]
  if (changes === undefined) runs.push(middle)
  for (const { value, added, removed } of changes ?? []) {
    const last = runs.at(-1)
    if (!added && !removed) runs.push(same(value))
    else if (last?.isSame === false) last[added ? 'fresh' : 'old'] = value
    else runs.push({ isSame: false, old: removed ? value : [], fresh: added ? value : [] })
  }
  return [...runs, same(old.slice(old.length - tail))]
}

/** Returns the lengths of the common prefix and the common suffix, which do not overlap. */
function commonEnds(old: ArrayLike<string>, fresh: ArrayLike<string>): [head: number, tail: number] {
  const shorter = Math.min(old.length, fresh.length)
  let head = 0
  let tail = 0
  while (head < shorter && old[head] === fresh[head]) head++
  while (tail < shorter - head && old[old.length - 1 - tail] === fresh[fresh.length - 1 - tail]) tail++
  return [head, tail]
}

function linesOf({ isSame, old, fresh }: DiffLineRun): DiffLine[] {
  if (isSame) return old.map((text) => ({ kind: 'same', text }))
  const side = (kind: DiffLine['kind'], own: readonly string[], other: readonly string[]): DiffLine[] =>
    own.map((text, index) => ({ kind, text: own.length === other.length ? differingPart(text, other[index] ?? '') : text }))
  return [...side('old', old, fresh), ...side('new', fresh, old)]
}

/** Shortens a long common prefix and suffix. The regular expression removes surrogates that the cut has separated. */
function differingPart(line: string, other: string): string {
  const [head, tail] = commonEnds(line, other)
  const from = head > 2 * CONTEXT_LENGTH ? head - CONTEXT_LENGTH : 0
  const to = tail > 2 * CONTEXT_LENGTH ? line.length - tail + CONTEXT_LENGTH : line.length
  return `${from > 0 ? '…' : ''}${line.slice(from, to).replace(/^\p{Cs}|\p{Cs}$/gu, '')}${to < line.length ? '…' : ''}`
}

function nearChanges(all: readonly DiffLine[]): DiffLine[] {
  return all.filter((_, index) =>
    all.slice(Math.max(index - CONTEXT_LINES, 0), index + CONTEXT_LINES + 1).some(({ kind }) => kind !== 'same'),
  )
}
