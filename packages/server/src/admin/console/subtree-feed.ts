// Streams the changes below a node to one page, using a persistent recursive watch of an in-process client. Such a watch also
// reports readable nodes below unreadable ones, so the feed checks each path again.

import type { Database } from '@tskeeper/core'
import { AddWatchMode, ErrorCode, EventType, Op, parentPath, writeAddWatchRequest } from '@tskeeper/protocol/server'
import type { Clock, Timers } from '../../runtime/runtime.ts'
import type { CallerPermissions } from '../../security/auth/access-control.ts'
import type { ChangeKind, ChangesEvent, TreeChange } from './api.ts'
import { type AcceptClient, InnerConnectionLost, InProcessClient, type InProcessClientOwner } from './in-process-client.ts'

export interface SubtreeFeedDeps {
  readonly acceptClient: AcceptClient
  readonly database: () => Database
  readonly access: CallerPermissions
  readonly clock: Clock
  readonly timers: Timers
}

/** The feed pings also while changes arrive, because only requests keep a session alive. */
const PINGS_PER_TIMEOUT = 3
/** The changes queued for a slow page. Further changes are only counted. */
const WAITING_MAX = 500

const KINDS: Readonly<Record<number, ChangeKind>> = {
  [EventType.nodeCreated]: 'created',
  [EventType.nodeDeleted]: 'deleted',
  [EventType.nodeDataChanged]: 'changed',
}

/** Yields server-sent events until `ended` aborts or the session ends. The first event is sent at once and has no changes. */
export async function* streamSubtreeChanges(
  path: string,
  who: InProcessClientOwner,
  ended: AbortSignal,
  deps: SubtreeFeedDeps,
): AsyncGenerator<string> {
  try {
    yield* follow(path, who, ended, deps)
  } catch (error) {
    // End the stream quietly if the connection is lost. The page reconnects, and then gets an error message if there is no leader.
    if (!(error instanceof InnerConnectionLost)) throw error
  }
}

async function* follow(
  path: string,
  who: InProcessClientOwner,
  ended: AbortSignal,
  deps: SubtreeFeedDeps,
): AsyncGenerator<string> {
  const { acceptClient, access, clock, timers } = deps
  const waiting: TreeChange[] = []
  let missedCount = 0
  let wake = (): void => {}
  const client = await InProcessClient.open(acceptClient, who, timers)
  client.onEvent = ({ type, path: changed }) => {
    const kind = KINDS[type]
    if (kind === undefined || changed === null) return
    if (waiting.length < WAITING_MAX) waiting.push({ path: changed, kind, timeMs: clock.nowMs() })
    else missedCount++
    wake()
  }
  client.onLost = () => wake()
  const leave = (): void => wake()
  ended.addEventListener('abort', leave)
  try {
    const write = (out: Parameters<typeof writeAddWatchRequest>[0]): void =>
      writeAddWatchRequest(out, { path, mode: AddWatchMode.persistentRecursive })
    if ((await client.request(Op.addWatch, write)).code !== ErrorCode.OK) return
    const pingIntervalMs = client.timeoutMs / PINGS_PER_TIMEOUT
    let pingDueMs = clock.monotonicMs() + pingIntervalMs
    yield eventText({ changes: [], missedCount: 0 })
    while (!ended.aborted && !client.isLost) {
      const untilPingMs = pingDueMs - clock.monotonicMs()
      if (untilPingMs <= 0) {
        if (!access.maySee(path)) return
        await client.request(Op.ping, () => {})
        pingDueMs = clock.monotonicMs() + pingIntervalMs
        continue
      }
      if (waiting.length > 0) {
        const event = visibleEvent(waiting.splice(0), missedCount, path, deps)
        missedCount = 0
        if (event.changes.length + event.missedCount > 0) yield eventText(event)
        continue
      }
      await new Promise<void>((resolve) => {
        const ping = timers.after(Math.ceil(untilPingMs), resolve)
        wake = () => {
          ping.cancel()
          resolve()
        }
      })
    }
  } finally {
    ended.removeEventListener('abort', leave)
    await client.close()
  }
}

/**
 * Filters changes by ACL. The ACL of a deleted parent can no longer be checked. If the parent's deletion is among the visible
 * changes, the parent was readable, so the changes of its children are shown. Otherwise they are only counted.
 */
function visibleEvent(
  changes: readonly TreeChange[],
  missedCount: number,
  top: string,
  { database, access }: SubtreeFeedDeps,
): ChangesEvent {
  const deleted = new Set<string>()
  const visible: TreeChange[] = []
  let unknownCount = 0
  for (const change of changes.toReversed()) {
    const { path, kind } = change
    if (!access.maySee(path, top)) continue
    if (path === top || deleted.has(parentPath(path)) || database().find(parentPath(path)) !== 0) {
      visible.push(change)
      if (kind === 'deleted') deleted.add(path)
    } else unknownCount++
  }
  return { changes: visible.reverse(), missedCount: missedCount + unknownCount }
}

function eventText(event: ChangesEvent): string {
  return `event: changes\ndata: ${JSON.stringify(event)}\n\n`
}
