// The tables of `tskeeper locks` and `tskeeper queue`.

import { shownText } from '@tskeeper/protocol/basics'
import type { Contender, LineState, RunningJob } from '@tskeeper/protocol/recipe-state'
import { durationText, timeText } from '../text/time-arguments.ts'
import type { SkippedSubtree } from './recipe-search.ts'

const SKIPPED_DISPLAYED_MAX = 10
/** A longer cell does not widen its column for all other rows. */
const COLUMN_WIDTH_MAX = 60
/** The placeholder for lock holders that were counted, but released the lock before their nodes were read. */
const MOVED_ON = '(moved on)'

export interface DisplayedContender extends Contender {
  /** Null if that is unknown. */
  readonly isConnected: boolean | null
  readonly address: string | null
  readonly memberId: number | null
  readonly memberAddress: string | null
}

export interface DisplayedLock extends LineState {
  readonly longestWaitMs: number | null
  readonly holders: readonly DisplayedContender[]
  readonly waiters: readonly DisplayedContender[]
}

/** One row for each lock. */
export function lockOverviewText(locks: readonly DisplayedLock[]): string {
  const rows = locks.map(({ path, kind, holders, holderCount, waitingCount, longestWaitMs, schedule }) => {
    const more = (holderCount ?? 0) - holders.length
    const rest = holders.length === 0 ? MOVED_ON : ` and ${more} more`
    const named = holders.map(holderText).join(', ') + (more > 0 ? rest : '')
    const waiting = String(waitingCount ?? '?').padStart('WAITING'.length)
    const wait = schedule ? `- (${periodText(schedule.nextMs)})` : longestWaitMs === null ? '-' : durationText(longestWaitMs)
    return [path, schedule ? 'schedule' : kind, holderCount === null ? '?' : named || '-', waiting, wait]
  })
  return tableText([['PATH', 'KIND', 'HOLDER', 'WAITING', 'LONGEST WAIT'], ...rows])
}

function periodText(nextMs: number | null): string {
  if (nextMs === null) return 'no further period'
  const leftMs = nextMs - Date.now()
  return leftMs > 0 ? `next period in ${durationText(leftMs)}` : `a period was due ${durationText(-leftMs)} ago`
}

export function sinceText(timeMs: number | null): string {
  return timeMs === null
    ? '-'
    : `${timeText(timeMs).replace(/\.\d+/, '')} (${durationText(Math.max(0, Date.now() - timeMs))} ago)`
}

function holderText({ name, address, session, side, isReadable, isConnected }: DisplayedContender): string {
  if (!isReadable) return '(no permission)'
  const where = address ?? (session === null ? 'a persistent node' : `session ${session}`)
  const marks = `${side === 'read' ? ' [reads]' : ''}${isConnected === false ? ' [not connected]' : ''}`
  return (name === '' ? where : `${name} (${where})`) + marks
}

/** One row for each client in the wait queue of one lock. */
export function waitQueueText({ path, kind, holders, waiters, holderCount, waitingCount, schedule }: DisplayedLock): string {
  const rowOf = (state: string, contender: DisplayedContender): string[] => {
    const { side, name, session, address, memberId, memberAddress, isConnected, isReadable, askedAtMs } = contender
    return [
      side === null ? state : `${state} to ${side}`,
      isReadable ? name || '-' : '(no permission)',
      session ?? (isReadable ? 'none (persistent)' : '-'),
      address ?? '-',
      isConnected === false ? 'not connected' : String(memberId ?? memberAddress ?? '-'),
      sinceText(askedAtMs),
      contender.path.slice(contender.path.lastIndexOf('/') + 1),
    ]
  }
  const holds = kind === 'election' ? 'leads' : 'holds'
  const rows = [...holders.map((each) => rowOf(holds, each)), ...waiters.map((each) => rowOf('waits', each))]
  const counts = `${holderCount ?? '?'} ${kind === 'election' ? 'leading' : 'holding'}, ${waitingCount ?? '?'} waiting`
  const table = tableText([['STATE', 'NAME', 'SESSION', 'CLIENT', 'MEMBER', 'ASKED', 'NODE'], ...rows])
  const summary = schedule ? `schedule, ${counts} to take over, ${periodText(schedule.nextMs)}` : `${kind}, ${counts}`
  return `${shownText(path)}: ${summary}\n\n${rows.length === 0 ? `${MOVED_ON}\n` : table}`
}

export function runningJobsText(jobs: readonly RunningJob[]): string {
  const hasGroups = jobs.some(({ group }) => group !== undefined)
  const rows = jobs.map(({ id, session, startedAtMs, workerName = '', group = '-' }) => [
    id,
    ...(hasGroups ? [group] : []),
    startedAtMs === null ? '(no permission)' : (session ?? 'none (persistent)'),
    sinceText(startedAtMs),
    workerName,
  ])
  const workerHead = jobs.some(({ workerName }) => workerName) ? 'WORKER' : ''
  return tableText([['RUNNING JOB', ...(hasGroups ? ['GROUP'] : []), 'SESSION', 'SINCE', workerHead], ...rows])
}

export function skippedSubtreesText(leftOut: readonly SkippedSubtree[], limit: string): string {
  const lines = leftOut.slice(0, SKIPPED_DISPLAYED_MAX).map(({ path, reason, children }) => {
    const what = reason === 'limit' ? `${children} children of ${path}, beyond the limit` : `${path}, for lack of permission`
    return `Left out: ${shownText(what)}.\n`
  })
  if (leftOut.length > lines.length) lines.push(`Left out: ${leftOut.length - lines.length} more places, which --json lists.\n`)
  if (leftOut.some(({ reason }) => reason === 'limit')) lines.push(`Name a deeper path, or raise --limit above ${limit}.\n`)
  return lines.join('')
}

export function tableText(rows: readonly (readonly string[])[]): string {
  const cells = rows.map((row) => row.map(shownText))
  const widths: number[] = []
  for (const row of cells)
    for (const [column, { length }] of row.entries())
      widths[column] = Math.max(widths[column] ?? 0, Math.min(length, COLUMN_WIDTH_MAX))
  const lineOf = (row: readonly string[]): string => row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join('  ')
  return cells.map((row) => `${lineOf(row).trimEnd()}\n`).join('')
}
