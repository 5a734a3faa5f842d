// Shows the differing parts of two values on one line. Time and output are bounded for values of any size.

import { decodeUtf8OrNull, shownData } from '@tskeeper/history/data-preview'
import { type Acl, formatAcl } from '@tskeeper/protocol'
import { shownText } from '@tskeeper/protocol/basics'
import { diffArrays } from 'diff'

/** Characters, or bytes of binary data, on each side of a difference. */
const CONTEXT_LENGTH = 16
/** One side of a difference is cut after this many characters or bytes. */
const EXCERPT_LENGTH_MAX = 160
const HUNKS_MAX = 10
/** Values with more added and removed words than this count as one difference. */
const EDITS_MAX = 400
/** A comparison takes up to (words × edits) steps, so long values get a lower limit on edits. */
const STEPS_MAX = 20_000_000
const ACL_ENTRIES_MAX = 10

const WORD = /[\p{L}\p{N}]{1,32}|./gsu

/** A range that differs, in the old and in the new text. */
interface Hunk {
  readonly oldStart: number
  readonly newStart: number
  oldEnd: number
  newEnd: number
}

/** Whether `shownData` shows only the beginning of the data. */
export function isDisplayTruncated(data: Uint8Array | null): boolean {
  return /(\.\.\.|bytes\))$/.test(shownData(data))
}

/** Formats `"old" -> "new"`. For long values, lists each difference: `at byte 70: ..."workers=5" -> ..."workers=0"`. */
export function dataChangeText(before: Uint8Array | null, after: Uint8Array | null): string {
  if (!before?.length || !after?.length || !(isDisplayTruncated(before) || isDisplayTruncated(after)))
    return pairText(shownData(before), shownData(after))
  const oldText = decodeUtf8OrNull(before)
  const newText = decodeUtf8OrNull(after)
  const isText = oldText !== null && newText !== null
  const [old, fresh] = isText
    ? [oldText, newText]
    : [Buffer.from(before).toString('latin1'), Buffer.from(after).toString('latin1')]
  const hunks = hunksOf(old, fresh)
  const parts = hunks.slice(0, HUNKS_MAX).map(({ oldStart, oldEnd, newStart, newEnd }) => {
    const offset = isText ? Buffer.byteLength(old.slice(0, oldStart)) : oldStart
    return `at byte ${offset}: ${pairText(excerpt(old, oldStart, oldEnd, isText), excerpt(fresh, newStart, newEnd, isText))}`
  })
  if (hunks.length > HUNKS_MAX) parts.push(`and ${hunks.length - HUNKS_MAX} more`)
  return `${parts.join('; ') || 'the same'} (${before.length} -> ${after.length} bytes)`
}

/** Formats `world:anyone:r -> world:anyone:cdrwa`. For long ACLs, lists the entries that only one side has. */
export function aclChangeText(before: readonly Acl[], after: readonly Acl[]): string {
  const old = before.map(formatAcl)
  const fresh = after.map(formatAcl)
  const isShort = Math.max(old.length, fresh.length) <= ACL_ENTRIES_MAX
  const side = (own: readonly string[], other: ReadonlySet<string>): string => {
    const displayed = isShort ? own : own.filter((entry) => !other.has(entry)).slice(0, ACL_ENTRIES_MAX)
    return shownText(
      displayed.length === own.length ? displayed.join(',') : `${[...displayed, '...'].join(',')} (${own.length} entries)`,
    )
  }
  const oldSide = side(old, new Set(fresh))
  const newSide = side(fresh, new Set(old))
  return oldSide === newSide ? `${oldSide}, in another order or with other passwords` : pairText(oldSide, newSide)
}

/** Finds the ranges that differ, and merges those whose contexts would overlap. */
function hunksOf(old: string, fresh: string): Hunk[] {
  if (old === fresh) return []
  const shorter = Math.min(old.length, fresh.length)
  let start = 0
  while (start < shorter && old[start] === fresh[start]) start++
  start = characterStart(old, start)
  let tail = 0
  while (tail < shorter - start && old[old.length - 1 - tail] === fresh[fresh.length - 1 - tail]) tail++
  const whole = { oldStart: start, newStart: start, oldEnd: old.length - tail, newEnd: fresh.length - tail }
  const oldWords = old.slice(start, whole.oldEnd).match(WORD) ?? []
  const newWords = fresh.slice(start, whole.newEnd).match(WORD) ?? []
  const maxEditLength = Math.min(EDITS_MAX, Math.ceil(STEPS_MAX / Math.max(oldWords.length, newWords.length)))
  const changes = diffArrays(oldWords, newWords, { maxEditLength })
  if (changes === undefined) return [whole]
  const hunks: Hunk[] = []
  let oldAt = start
  let newAt = start
  for (const { value, added, removed } of changes) {
    const { length } = value.join('')
    const oldEnd = added ? oldAt : oldAt + length
    const newEnd = removed ? newAt : newAt + length
    if (added || removed) {
      const last = hunks.at(-1)
      if (last !== undefined && extendsHunk(last, oldAt, newAt)) Object.assign(last, { oldEnd, newEnd })
      else hunks.push({ oldStart: oldAt, newStart: newAt, oldEnd, newEnd })
    }
    oldAt = oldEnd
    newAt = newEnd
  }
  return hunks
}

/** Whether to merge the next difference into this range. A range stops growing before its excerpt would be truncated. */
function extendsHunk({ oldStart, newStart, oldEnd }: Hunk, oldAt: number, newAt: number): boolean {
  const hasRoom = Math.max(oldAt - oldStart, newAt - newStart) < EXCERPT_LENGTH_MAX / 2
  return oldAt === oldEnd || (hasRoom && oldAt - oldEnd <= 2 * CONTEXT_LENGTH)
}

function excerpt(text: string, start: number, end: number, isText: boolean): string {
  const from = Math.max(start - CONTEXT_LENGTH, 0)
  const to = Math.min(end + CONTEXT_LENGTH, start + EXCERPT_LENGTH_MAX, text.length)
  const part = text.slice(characterStart(text, from), characterStart(text, to))
  const displayed = isText ? shownText(JSON.stringify(part)) : Buffer.from(part, 'latin1').toString('hex')
  const rest = end > to ? ` and ${end - to} more ${isText ? 'characters' : 'bytes'}` : ''
  return `${from > 0 ? '...' : ''}${displayed}${to < text.length ? '...' : ''}${rest}`
}

/** Steps back from the middle of a surrogate pair. */
function characterStart(text: string, index: number): number {
  return (text.codePointAt(index - 1) ?? 0) > 0xffff ? index - 1 : index
}

/** If both sides would look alike, such as a space and a no-break space, their non-ASCII characters are escaped. */
function pairText(before: string, after: string): string {
  const appearance = (text: string): string => text.normalize('NFKC').replace(/\p{Default_Ignorable_Code_Point}/gu, '')
  const pair = `${before} -> ${after}`
  if (appearance(before) !== appearance(after)) return pair
  return pair.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
