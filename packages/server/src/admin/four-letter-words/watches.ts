// The words that list watches. They include data, exists and persistent watches, but not child watches.

import { hexText, shownText } from '@tskeeper/protocol/basics'
import type { LazyList } from '../../status/server-view.ts'
import { defineFourLetterWord, type FourLetterWord } from '../four-letter-word-definition.ts'
import { sessionsByVisiblePath, visiblePathsBySession } from '../path-visibility.ts'

/**
 * The totals:
 * ```
 * 1 connections watching 2 paths
 * Total watches:2
 * ```
 */
export const wchs: FourLetterWord = defineFourLetterWord('wchs', 'number of watches', (view) => {
  const { connectionCount, pathCount, watchCount } = view.watchTotals()
  return `${connectionCount} connections watching ${pathCount} paths\nTotal watches:${watchCount}\n`
})

/**
 * Paths by session:
 * ```
 * 0x100000dfeea0010
 *         /h-none
 *         /h1
 *
 * ```
 * The indent is one tab.
 */
export const wchc: FourLetterWord = defineFourLetterWord(
  'wchc',
  'watched paths by session (large when there are many)',
  (view, _extra, access) => groupText(visiblePathsBySession(view.watchesBySession(), access), hexText, shownText),
)

/** Sessions by path, in the same format as `wchc`. */
export const wchp: FourLetterWord = defineFourLetterWord(
  'wchp',
  'watching sessions by path (large when there are many)',
  (view, _extra, access) => groupText(sessionsByVisiblePath(view.watchesByPath(), access), shownText, hexText),
)

function* groupText<Key, Member>(
  groups: LazyList<readonly [Key, LazyList<Member>]>,
  keyText: (key: Key) => string,
  memberText: (member: Member) => string,
): Generator<string> {
  for (const group of groups) {
    if (group === null) {
      yield ''
      continue
    }
    const [key, members] = group
    yield `${keyText(key)}\n`
    for (const member of members) yield member === null ? '' : `\t${memberText(member)}\n`
  }
  yield '\n'
}
