// `tskeeper locks`: shows who holds the locks below a path, who leads, and who waits.

import { isZooKeeperError, retries, type ZooKeeper } from '@tskeeper/client'
import { validatePath } from '@tskeeper/protocol'
import { shownText } from '@tskeeper/protocol/basics'
import type { Contender, LineState } from '@tskeeper/protocol/recipe-state'
import { CommandError } from '../command/command-error.ts'
import { readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { SESSION_CONNECT_OPTIONS } from '../connect/options.ts'
import { openSession } from '../connect/session.ts'
import { ConnectSettings } from '../connect/settings.ts'
import { forEachConcurrently } from '../subtree/tree-walk.ts'
import {
  type DisplayedContender,
  type DisplayedLock,
  lockOverviewText,
  skippedSubtreesText,
  waitQueueText,
} from './locks-text.ts'
import { type LockSearchResult, searchLocks } from './recipe-search.ts'
import { findSessionLocations, type SessionLocations } from './session-locations.ts'

const NODES_MAX = 200_000
const PROGRESS_NODES = 1000
/** Requests time out, so that an unresponsive server cannot hang this diagnostic command. */
const REQUEST_TIMEOUT_MS = 30_000

const SYNTAX = {
  command: 'tskeeper locks',
  operands: '[PATH]',
  description: `Lists the locks, elections, semaphores and shards at and below PATH (default: /), with their holders. If PATH is one of them, lists its whole wait queue.
It recognises the nodes of tskeeper's recipes, Curator, kazoo and go-zookeeper, and changes nothing. It exits with 0 if the search could run, whatever it found.`,
  options: {
    limit: {
      value: 'NODES',
      help: `search at most this many nodes, and list no node with more children (default: ${NODES_MAX})`,
    },
    json: { help: 'print one JSON object' },
    ...SESSION_CONNECT_OPTIONS,
  },
} as const

export async function runLocks(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const { values, positionals } = given
  const [path = '/', ...more] = positionals
  if (more.length > 0) throw new CommandError('Expected at most one path, as in tskeeper locks /app')
  if (validatePath(path) !== null) throw new CommandError(shownText(`${path} is no path such as /app: ${validatePath(path)}`))
  const { limit = String(NODES_MAX) } = values
  if (!/^[1-9]\d{0,8}$/.test(limit))
    throw new CommandError(`--limit must be a number of nodes from 1 to 999999999, not ${shownText(limit)}`)
  const settings = new ConnectSettings(values, environment)
  const options = { retry: retries.bounded(), requestTimeoutMs: REQUEST_TIMEOUT_MS }
  await using client = await openSession(settings, await settings.servers(), options)
  const findings = await search(client, path, Number(limit), environment)
  const sessions =
    findings.locks.length === 0 ? { locations: new Map(), gaps: [] } : await findSessionLocations(settings, client.sessionId)
  const locks = await withLocations(client, findings.locks, sessions)
  const { own, searchedCount, leftOut } = findings
  if (values.json) {
    environment.out(`${shownText(JSON.stringify({ path, locks, searchedCount, leftOut, connectionGaps: sessions.gaps }))}\n`)
    return 0
  }
  const whole = own === null ? undefined : locks[findings.locks.indexOf(own)]
  const others = locks.filter((lock) => lock !== whole)
  const parts = [
    ...(whole === undefined ? [] : [waitQueueText(whole)]),
    ...(others.length === 0 ? [] : [lockOverviewText(others)]),
  ]
  const searched = leftOut.length === 0 ? `at or below ${shownText(path)}` : 'in the nodes that were searched'
  environment.out(parts.join('\n') || `No client holds or waits for a lock ${searched}.\n`)
  const gaps = sessions.gaps.map((gap) => `Connections may be missing. ${shownText(gap)}.\n`)
  environment.error([skippedSubtreesText(leftOut, limit), ...gaps].join(''))
  return 0
}

async function search(client: ZooKeeper, path: string, limit: number, environment: Environment): Promise<LockSearchResult> {
  const refusal = new CommandError(`No permission for ${shownText(path)}: set TSKEEPER_AUTH='digest user:password'`)
  try {
    await client.sync(path)
    if ((await client.exists(path)) === null)
      environment.error(`${shownText(path)} does not exist: the path is wrong, or the servers have removed a free lock\n`)
    const findings = await searchLocks(client, path, limit, (searchedCount, foundCount) => {
      if (searchedCount % PROGRESS_NODES === 1) environment.progress?.(`Searched ${searchedCount} nodes, found ${foundCount}`)
    })
    if (findings.leftOut.some((each) => each.path === path && each.reason === 'no permission')) throw refusal
    return findings
  } catch (error) {
    throw isZooKeeperError(error, 'NO_AUTH') ? refusal : error
  } finally {
    environment.progress?.('')
  }
}

async function withLocations(
  client: ZooKeeper,
  locks: readonly LineState[],
  { locations, gaps }: SessionLocations,
): Promise<DisplayedLock[]> {
  // A contender without a connection counts as disconnected only if its node still exists. Otherwise it has just finished.
  const disconnected = new Set<Contender>()
  const unplaced = locks
    .flatMap(({ holders, waiters }) => [...holders, ...waiters])
    .filter(({ session }) => gaps.length === 0 && session !== null && !locations.has(session))
  await forEachConcurrently(unplaced, async (contender) => {
    if ((await client.exists(contender.path).catch(() => null)) !== null) disconnected.add(contender)
  })
  const displayed = (contender: Contender): DisplayedContender => {
    const location = locations.get(contender.session ?? '')
    const isConnected = location !== undefined ? true : disconnected.has(contender) ? false : null
    return { ...contender, isConnected, address: null, memberId: null, memberAddress: null, ...location }
  }
  const nowMs = Date.now()
  return locks.map((lock) => {
    const askedAtMs = lock.waiters[0]?.askedAtMs ?? null
    const longestWaitMs = askedAtMs === null ? null : Math.max(0, nowMs - askedAtMs)
    return { ...lock, longestWaitMs, holders: lock.holders.map(displayed), waiters: lock.waiters.map(displayed) }
  })
}
