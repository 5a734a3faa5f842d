// Merges the answers of several members to the same query. Each member has already checked the reader's permissions.

import { epochStart } from '@tskeeper/protocol/basics'
import type { ChangePage } from './change-page.ts'
import { type Gap, intersectLogGaps, logGapsInRange } from './log-gaps.ts'
import type { Change } from './node-change.ts'
import type { NodeExplanation } from './node-explanation.ts'
import type { HistoryPoint } from './point-in-time.ts'
import type { AnswerItem, HistoryQuery } from './query.ts'

export type HistoryResult = readonly AnswerItem[]

type Item<Name extends AnswerItem['item']> = Extract<AnswerItem, { readonly item: Name }>

/** The quality of an answer; lower is better. A denial outranks an outdated answer, which may be based on outdated ACLs. */
const Rank = { whole: 0, partial: 1, unexplained: 2, unreached: 3, denied: 4, outdated: 5, failed: 6 } as const

/** Whether the answer is complete, so that no other member needs to be asked. */
export function isWhole(query: HistoryQuery, answer: HistoryResult): boolean {
  return rankOf(query, answer) === Rank.whole
}

/** `answers` must not be empty. If ranks are equal, the earlier answer wins. */
export function combineAnswers(query: HistoryQuery, answers: readonly HistoryResult[]): HistoryResult {
  const ranked = answers.toSorted((left, right) => rankOf(query, left) - rankOf(query, right) || hiddenIn(left) - hiddenIn(right))
  const [best = []] = ranked
  // A member whose logs have a gap at the requested moment may still fill an earlier gap in the best answer.
  const end = rankOf(query, best) === Rank.partial ? itemsOf(best, 'moment').find(({ name }) => name !== 'since') : undefined
  const fillsGaps = (answer: HistoryResult): boolean =>
    end !== undefined && rankOf(query, answer) === Rank.unreached && hasGapAt(answer, end.moment.zxid)
  const current = ranked.filter((answer) => rankOf(query, answer) < Rank.unreached || fillsGaps(answer))
  if (current.length < 2 || isWhole(query, best)) return best
  const resolved = itemsOf(current.flat(), 'moment').filter(({ moment }) => moment.missing === null)
  const moments = itemsOf(best, 'moment').map((own) => resolved.find(({ name }) => name === own.name) ?? own)
  const explanations = itemsOf(current.flat(), 'story').map(({ story }) => story)
  const pages = itemsOf(current.flat(), 'page').map(({ page }) => page)
  if (explanations.length > 0) return [...moments, { item: 'story', story: explanations.reduce(combineExplanations) }]
  if (pages.length > 0) return [...moments, { item: 'page', page: pages.reduce(combinePages) }]
  if (query.ask !== 'changes') return best
  const { since, countMax } = query
  const afterZxid =
    since !== null && 'zxid' in since ? since.zxid - 1 : (resolved.find(({ name }) => name === 'since')?.moment.zxid ?? -1)
  return current.reduce((left, right) => [...moments, ...combineChanges(countMax, afterZxid, left, right)])
}

/** Counts the hidden items. A member with gaps in its logs must hide more nodes, because it does not know their ACLs. */
function hiddenIn(answer: HistoryResult): number {
  return itemsOf(answer, 'denied').length + itemsOf(answer, 'unknown-acls').length
}

/** Whether the answer reports a gap that covers this zxid. */
function hasGapAt(answer: HistoryResult, zxid: number): boolean {
  const gaps = answer.flatMap((each): readonly Gap[] => {
    if (each.item === 'gap') return [each.gap]
    return (each.item === 'story' ? each.story.gaps : each.item === 'page' && each.page.gaps) || []
  })
  return gaps.some(({ afterZxid, beforeZxid }) => afterZxid <= zxid && zxid < beforeZxid)
}

function itemsOf<Name extends AnswerItem['item']>(answer: HistoryResult, name: Name): Item<Name>[] {
  return answer.filter((each): each is Item<Name> => each.item === name)
}

function rankOf(query: HistoryQuery, answer: HistoryResult): number {
  if (answer.length === 0 || answer.at(-1)?.item === 'failure') return Rank.failed
  const missing = itemsOf(answer, 'moment').filter(({ moment }) => moment.missing !== null)
  if (missing.some(({ moment }) => moment.missing === 'end')) return Rank.outdated
  if (itemsOf(answer, 'denied').some(({ path }) => 'path' in query && path === query.path)) return Rank.denied
  if (missing.length > 0) return missing.every(({ name }) => name === 'since') ? Rank.partial : Rank.unreached
  for (const each of answer) {
    if (each.item === 'story') return rankOfExplanation(each.story)
    if (each.item === 'version' && each.version === null) return Rank.unreached
    if (each.item === 'version' && query.ask === 'version' && query.needsShape && !each.version?.shape) return Rank.partial
    if (each.item === 'version' && each.version?.shape?.lastAcl === null) return Rank.partial
    if (each.item === 'gap' || each.item === 'unknown-acls' || (each.item === 'tree' && !each.isExact)) return Rank.partial
    if (each.item === 'page') return rankOfPage(each.page)
    if (each.item === 'reach' && query.ask === 'changes') {
      const { since, countMax } = query
      const reachesSince = since !== null && ('timeMs' in since || zxidOf(each.reach) <= since.zxid)
      const isLimited = reachesSince || itemsOf(answer, 'change').length === countMax
      if (!isLimited && !isFirst(each.reach)) return Rank.partial
    }
  }
  return Rank.whole
}

/** Hidden changes make a page partial, because another member may know the ACLs that this one lacks. */
function rankOfPage({ gaps, hiddenCount, next, reach }: ChangePage): number {
  return gaps.length > 0 || hiddenCount > 0 || (next === null && !isFirst(reach)) ? Rank.partial : Rank.whole
}

function rankOfExplanation({ last, created, reach, isContradicted, areAclsUnknown, gaps = [] }: NodeExplanation): number {
  if (areAclsUnknown === true) return Rank.unreached
  if (isContradicted === true) return Rank.unexplained
  if (last === null) return isFirst(reach) && gaps.length === 0 ? Rank.whole : Rank.unexplained
  return gaps.length === 0 && (created !== null || last.deed.type === 'created') ? Rank.whole : Rank.partial
}

/** Whether the logs go back to the ensemble's first transaction. `reach` is their oldest point. */
function isFirst(reach: HistoryPoint | null): boolean {
  return reach !== null && reach.zxid <= epochStart(1) + 1
}

function zxidOf(reach: HistoryPoint | null): number {
  return reach?.zxid ?? Number.POSITIVE_INFINITY
}

function before(beforeZxid: number): Gap {
  return { afterZxid: -1, beforeZxid }
}

/** `left` has the better rank. */
function combineExplanations(left: NodeExplanation, right: NodeExplanation): NodeExplanation {
  if (right.isContradicted === true) return left.last === null && left.isContradicted !== true ? right : left
  if (left.isContradicted === true) return left
  const leftZxid = left.last?.zxid ?? -1
  const rightZxid = right.last?.zxid ?? -1
  const isFuller = left.created === null && (right.created !== null || zxidOf(right.reach) < zxidOf(left.reach))
  const [story, other] = rightZxid > leftZxid || (rightZxid === leftZxid && isFuller) ? [right, left] : [left, right]
  const earlierDeletion = story.earlierDeletion ?? (rightZxid === leftZxid ? other.earlierDeletion : null) ?? null
  return {
    ...story,
    earlierDeletion,
    gaps: intersectLogGaps(story.gaps ?? [], [...(other.gaps ?? []), before(zxidOf(other.reach))]),
  }
}

/** Merges two change lists, newest first. A transaction's changes are taken from whichever list has more of them. */
function unite<Each extends Change>(left: readonly Each[], right: readonly Each[]): Each[] {
  const united = new Map<number, Each[]>()
  for (const changes of [left, right]) {
    const groups = new Map<number, Each[]>()
    for (const change of changes) if (groups.get(change.zxid)?.push(change) === undefined) groups.set(change.zxid, [change])
    for (const [zxid, group] of groups) if (group.length > (united.get(zxid)?.length ?? 0)) united.set(zxid, group)
  }
  return [...united.values()].flat().sort((one, other) => other.zxid - one.zxid)
}

/** The gaps that neither member can fill. Each member is given as its gaps and the first zxid that it knows. */
function remainingGaps<Each extends Gap>(
  [leftGaps, leftBeginZxid]: readonly [readonly Each[], number],
  [rightGaps, rightBeginZxid]: readonly [readonly Each[], number],
): Each[] {
  const gaps = [
    ...intersectLogGaps(leftGaps, [...rightGaps, before(rightBeginZxid)]),
    ...intersectLogGaps(rightGaps, [before(leftBeginZxid)]),
  ]
  return gaps.sort((one, other) => other.afterZxid - one.afterZxid)
}

function combinePages(left: ChangePage, right: ChangePage): ChangePage {
  // The merged page covers only the range that both pages cover.
  const next = (left.next?.zxid ?? -1) >= (right.next?.zxid ?? -1) ? left.next : right.next
  const older = zxidOf(right.reach) < zxidOf(left.reach) ? right : left
  const logged = (page: ChangePage): ChangePage['changes'] => page.changes.filter((each) => !each.isBeforeLogs)
  const changes = [...unite(logged(left), logged(right)), ...older.changes.filter((each) => each.isBeforeLogs)].filter(
    ({ zxid, part }) => next === null || zxid > next.zxid || (zxid === next.zxid && part < next.part),
  )
  const gaps = remainingGaps([left.gaps, zxidOf(left.reach)], [right.gaps, zxidOf(right.reach)])
  // Subtract from a page's `hiddenCount` the changes in its zxid range that the other member's page reveals.
  const stillHidden = (page: ChangePage): number => {
    const lacking = [...page.gaps, before(zxidOf(page.reach))]
    const held = changes.filter(({ zxid, isBeforeLogs }) => !isBeforeLogs && logGapsInRange(lacking, zxid - 1, zxid).length === 0)
    return page.next?.zxid === next?.zxid ? page.hiddenCount + logged(page).length - held.length : 0
  }
  const hiddenCount = Math.max(0, stillHidden(left), stillHidden(right))
  const ofPage = logGapsInRange(gaps, next?.zxid ?? -1, Number.POSITIVE_INFINITY)
  return { changes, next, hiddenCount, gaps: ofPage, hasGaps: ofPage.length > 0, reach: older.reach }
}

/** Merges two answers to a `changes` query, which asked only for transactions after `afterZxid`. */
function combineChanges(countMax: number | null, afterZxid: number, left: HistoryResult, right: HistoryResult): AnswerItem[] {
  const one = changesIn(left, countMax)
  const other = changesIn(right, countMax)
  const older = other.reachZxid < one.reachZxid ? right : left
  const changes = unite(one.changes, other.changes).slice(0, countMax ?? undefined)
  const fromZxid = changes.length === countMax ? (changes.at(-1)?.zxid ?? -1) : afterZxid
  const gaps = remainingGaps([one.gaps, one.beginZxid], [other.gaps, other.beginZxid])
  const ids = new Set(changes.map(({ sessionId }) => sessionId))
  const sessions = new Map<bigint, Item<'session'>>()
  for (const each of itemsOf([...left, ...right], 'session')) {
    const { id, beganMs, timeoutMs } = each.session
    const known = sessions.get(id)?.session ?? each.session
    const ended = known.endedMs === null ? each.session : known
    const session = { ...ended, beganMs: known.beganMs ?? beganMs, timeoutMs: known.timeoutMs ?? timeoutMs }
    if (ids.has(id)) sessions.set(id, { ...each, session })
  }
  const knownZxid = Math.min(one.knownZxid, other.knownZxid)
  const hasUnknownAcls =
    itemsOf(older, 'unknown-acls').length > 0 && knownZxid > Math.max(fromZxid, Math.min(one.reachZxid, other.reachZxid))
  return [
    ...changes.map((change) => ({ item: 'change', change }) as const),
    ...itemsOf(older, 'origin'),
    ...logGapsInRange(gaps, fromZxid, Number.POSITIVE_INFINITY).map((gap) => ({ item: 'gap', gap }) as const),
    ...sessions.values(),
    ...(hasUnknownAcls ? [{ item: 'unknown-acls', zxid: knownZxid - 1 } as const] : []),
    ...itemsOf(older, 'reach'),
  ]
}

interface Changes {
  readonly changes: readonly Change[]
  readonly gaps: readonly Item<'gap'>['gap'][]
  readonly reachZxid: number
  /** The oldest zxid that the search covered. */
  readonly beginZxid: number
  /** The oldest zxid for which the ACLs are known, too. */
  readonly knownZxid: number
}

function changesIn(answer: HistoryResult, countMax: number | null): Changes {
  const changes = itemsOf(answer, 'change').map(({ change }) => change)
  const reachZxid = zxidOf(itemsOf(answer, 'reach')[0]?.reach ?? null)
  const cutZxid = changes.length === countMax ? (changes.at(-1)?.zxid ?? 0) : 0
  const beginZxid = Math.max(reachZxid, cutZxid)
  const knownZxid = Math.max(beginZxid, (itemsOf(answer, 'unknown-acls')[0]?.zxid ?? -1) + 1)
  return { changes, gaps: itemsOf(answer, 'gap').map(({ gap }) => gap), reachZxid, beginZxid, knownZxid }
}
