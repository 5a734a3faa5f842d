// The list of the queues below a path.

import type { ZooKeeper } from '@tskeeper/client'
import { shownText } from '@tskeeper/protocol/basics'
import { type QueueState, QueueStateReader } from '@tskeeper/protocol/recipe-state'
import { limitsText } from '@tskeeper/server/internal/offline/limits-text'
import type { Environment } from '../command/environment.ts'
import { forEachConcurrently } from '../subtree/tree-walk.ts'
import { durationText, timeText } from '../text/time-arguments.ts'
import { tableText } from './locks-text.ts'
import { ClientRecipeSource, searchQueues } from './recipe-search.ts'

/** The most nodes to search for queues. */
const SEARCHED_MAX = 100_000
const COUNTS = ['waiting', 'running', 'delayed', 'failed'] as const

export interface QueueSearch {
  /** Whether the searched node is a queue itself. */
  readonly isQueue: boolean
  /** The queues below it, sorted. */
  readonly paths: readonly string[]
  /** A line for the user if the search may have missed queues, or an empty string. */
  readonly gapText: string
}

type QueueRow = Omit<QueueState, 'kind' | 'total' | 'runningJobs' | 'failures'>

export async function findQueues(client: ZooKeeper, top: string): Promise<QueueSearch> {
  const source = new ClientRecipeSource(client, SEARCHED_MAX)
  // A user may be allowed to use a queue without listing its node, so this does not depend on the search.
  const isQueue = await new QueueStateReader(source, 0).isQueue(top, null)
  const paths = (await searchQueues(source, top)).filter((path) => path !== top)
  const gapText = source.leftOut.size === 0 ? '' : 'The search left out nodes that are protected or too many.\n'
  return { isQueue, paths, gapText }
}

export async function printQueues(
  client: ZooKeeper,
  top: string,
  { paths, gapText }: QueueSearch,
  isJson: boolean,
  environment: Environment,
): Promise<void> {
  const source = new ClientRecipeSource(client, Number.POSITIVE_INFINITY)
  const rows = new Map<string, QueueRow>()
  await forEachConcurrently(paths, async (path) => void rows.set(path, await readRow(source, path)))
  const queues = paths.flatMap((path) => rows.get(path) ?? [])
  const sums = COUNTS.map((name) => [name, queues.reduce((sum, queue) => sum + (queue[name] ?? 0), 0)] as const)
  const gap = gapText || (source.leftOut.size === 0 ? '' : 'Some counts are hidden by an ACL, and missing from the totals.\n')
  const cellsOf = (queue: QueueRow): string[] => [
    queue.path,
    ...COUNTS.map((name) => String(queue[name] ?? '?')),
    pauseCell(queue),
    queue.limits === null ? '?' : limitsText(queue.limits) || '-',
    queue.oldestAgeMs === null ? '-' : durationText(queue.oldestAgeMs),
  ]
  const head = ['QUEUE', ...COUNTS.map((name) => name.toUpperCase()), 'PAUSED', 'LIMITS', 'AGE']
  environment.out(
    isJson
      ? `${shownText(JSON.stringify({ path: top, ...Object.fromEntries(sums), queues, isIncomplete: gap !== '' }))}\n`
      : tableText([head, ...queues.map(cellsOf), ['total', ...sums.map(([, sum]) => String(sum))]]),
  )
  environment.error(gap)
}

export function untilText(timeMs: number): string {
  return `until ${timeText(timeMs).replace(/\.\d+/, '')}`
}

function pauseCell({ isPaused, pausedUntilMs }: QueueRow): string {
  if (pausedUntilMs !== null) return untilText(pausedUntilMs)
  if (isPaused === null) return '?'
  return isPaused ? 'yes' : '-'
}

async function readRow(source: ClientRecipeSource, path: string): Promise<QueueRow> {
  const { state } = await new QueueStateReader(source, 0).queue(path, Date.now())
  const { waiting, running, delayed, failed, oldestAgeMs, isPaused, pausedAtMs, pausedUntilMs, limits } = state
  return { path, waiting, running, delayed, failed, oldestAgeMs, isPaused, pausedAtMs, pausedUntilMs, limits }
}
