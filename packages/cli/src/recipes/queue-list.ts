// The list of the queues below a path.

import type { ZooKeeper } from '@tskeeper/client'
import { shownText } from '@tskeeper/protocol/basics'
import { DEAD_LETTER_DIRECTORY, NO_LIMITS } from '@tskeeper/protocol/layouts'
import { NO_PAUSE, type QueueState, QueueStateReader } from '@tskeeper/protocol/recipe-state'
import { DelayQueue } from '@tskeeper/recipes'
import { limitsText } from '@tskeeper/server/internal/offline/limits-text'
import type { Environment } from '../command/environment.ts'
import { forEachConcurrently, ignoreErrorCodes } from '../subtree/tree-walk.ts'
import { durationText, timeText } from '../text/time-arguments.ts'
import { tableText } from './locks-text.ts'
import { isQueue, QueueSource, searchQueues } from './recipe-search.ts'

/** The most nodes to search for queues. */
const SEARCHED_MAX = 100_000
const COUNTS = ['waiting', 'running', 'delayed', 'failed'] as const

export interface QueueSearch {
  /** Sorted. */
  readonly paths: readonly string[]
  /** A line for the user if the search may have missed queues, or an empty string. */
  readonly gapText: string
}

type QueueRow = Omit<QueueState, 'kind' | 'total' | 'runningJobs' | 'failures'>

/** Null if `top` is a queue itself. */
export async function findQueues(client: ZooKeeper, top: string): Promise<QueueSearch | null> {
  const source = new QueueSource(client, SEARCHED_MAX)
  if (top !== '/' && (await isQueue(source, top, (await source.list(top)) ?? []))) return null
  const paths = await searchQueues(source, top)
  return { paths, gapText: source.leftOut.size === 0 ? '' : 'The search left out nodes that are protected or too many.\n' }
}

export async function printQueues(
  client: ZooKeeper,
  top: string,
  { paths, gapText }: QueueSearch,
  isJson: boolean,
  environment: Environment,
): Promise<void> {
  const source = new QueueSource(client, Number.POSITIVE_INFINITY)
  const rows = new Map<string, QueueRow>()
  await forEachConcurrently(paths, async (path) => void rows.set(path, await readRow(client, source, path)))
  const queues = paths.flatMap((path) => rows.get(path) ?? [])
  const sums = COUNTS.map((name) => [name, queues.reduce((sum, queue) => sum + (queue[name] ?? 0), 0)] as const)
  const gap = gapText || (source.leftOut.size === 0 ? '' : 'Some counts are hidden by an ACL, and missing from the totals.\n')
  const cellsOf = (queue: QueueRow): string[] => [
    queue.path,
    ...COUNTS.map((name) => String(queue[name] ?? '?')),
    queue.pausedUntilMs !== null ? untilText(queue.pausedUntilMs) : queue.isPaused === null ? '?' : queue.isPaused ? 'yes' : '-',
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

async function readRow(client: ZooKeeper, source: QueueSource, path: string): Promise<QueueRow> {
  const reading = await new QueueStateReader(source, 0).queue(path, (await source.children(path)) ?? [], Date.now())
  // The reader knows a queue by its jobs, so it gives nothing for one that is empty or hides them.
  const count = reading === null && source.leftOut.has(`${path}/entries`) ? null : 0
  const empty = {
    waiting: count,
    running: count,
    delayed: count,
    failed: 0,
    oldestAgeMs: null,
    ...NO_PAUSE,
    limits: NO_LIMITS,
  }
  // The reader has seen only the first jobs of a directory that has an index.
  const own = source.summaries.get(path)
  const dead = source.summaries.get(`${path}/${DEAD_LETTER_DIRECTORY}`)
  const age = own && (await new DelayQueue(client, path).jobCounts().catch(ignoreErrorCodes('NO_AUTH')))
  const counts = {
    ...own,
    ...(age && { oldestAgeMs: age.oldestAgeMs || null }),
    ...(dead && { failed: dead.waiting + dead.running + dead.delayed }),
  }
  const { waiting, running, delayed, failed, oldestAgeMs, isPaused, pausedAtMs, pausedUntilMs, limits } = {
    ...(reading?.state ?? empty),
    ...counts,
  }
  return { path, waiting, running, delayed, failed, oldestAgeMs, isPaused, pausedAtMs, pausedUntilMs, limits }
}
