// A simple model of a server's watches, for sessions that keep their connection. The oracle gives it the reads and the writes in the
// order of their zxids, and compares the events that follow from them with those that the clients got.

import { hexText } from '@tskeeper/protocol/basics'
import { parentOf } from '../../packages/core/test/tree/tree-model.ts'
import type { Outcome } from '../../packages/core/test/txn/model-server.ts'
import type { Operation, RecordedEvent, RecordedRead } from './history.ts'

const EventType = { created: 1, deleted: 2, dataChanged: 3, childrenChanged: 4 } as const

/** The watched paths of one session. */
interface Watches {
  readonly data: Set<string>
  readonly children: Set<string>
  readonly persistent: Set<string>
  readonly recursive: Set<string>
}

export class WatchModel {
  readonly #sessions = new Map<bigint, Watches>()
  readonly #expected: RecordedEvent[] = []
  /**
   * The zxid of each session's last read. Events up to that zxid must have arrived; later ones may be lost when the session
   * closes.
   */
  readonly #lastReadZxids = new Map<bigint, number>()

  register({ sessionId, request, error, zxid }: RecordedRead): void {
    this.#lastReadZxids.set(sessionId, zxid)
    if (request.op === 'addWatch') {
      this.#watchesOf(sessionId)[request.isRecursive ? 'recursive' : 'persistent'].add(request.path)
      return
    }
    // Only exists watches a node that is not there.
    if (!('watch' in request) || !request.watch || (error !== 0 && request.op !== 'exists')) return
    this.#watchesOf(sessionId)[request.op === 'exists' || request.op === 'getData' ? 'data' : 'children'].add(request.path)
  }

  /** Fires the watches of a write that succeeded. */
  apply(operation: Operation, outcome: Outcome, zxid: number): void {
    if (operation.kind === 'multi') {
      for (const [index, part] of operation.parts.entries()) this.apply(part, outcome.parts[index] as Outcome, zxid)
    } else if (operation.kind === 'create') this.#fireWithParent(EventType.created, outcome.path ?? operation.path, zxid)
    else if (operation.kind === 'delete') this.#fireWithParent(EventType.deleted, operation.path, zxid)
    else if (operation.kind === 'setData') this.#fire(EventType.dataChanged, operation.path, zxid)
  }

  closeSession(sessionId: bigint, ephemerals: readonly string[], zxid: number): void {
    this.#sessions.delete(sessionId)
    for (const path of ephemerals) this.#fireWithParent(EventType.deleted, path, zxid)
  }

  /** One sentence for each event that is missing, unexpected or out of order. The events of one transaction may come in any order. */
  compare(received: readonly RecordedEvent[]): string[] {
    const differences: string[] = []
    const lastZxids = new Map<bigint, number>()
    for (const event of received) {
      if (event.zxid < (lastZxids.get(event.sessionId) ?? 0)) differences.push(`OUT OF ORDER: ${describe(event)}`)
      lastZxids.set(event.sessionId, event.zxid)
    }
    const surpluses = new Map<string, number>()
    const count = (events: readonly RecordedEvent[], step: number): void => {
      for (const event of events) {
        if (event.zxid > (this.#lastReadZxids.get(event.sessionId) ?? Number.POSITIVE_INFINITY)) continue
        const text = describe(event)
        surpluses.set(text, (surpluses.get(text) ?? 0) + step)
      }
    }
    count(received, 1)
    count(this.#expected, -1)
    for (const [text, surplus] of surpluses)
      if (surplus !== 0) differences.push(`${surplus > 0 ? 'UNEXPECTED' : 'LOST'}: ${text}`)
    return differences
  }

  #fireWithParent(type: number, path: string, zxid: number): void {
    this.#fire(type, path, zxid)
    this.#fire(EventType.childrenChanged, parentOf(path), zxid)
  }

  /** A session gets one event for a change, however many of its watches match. */
  #fire(type: number, path: string, zxid: number): void {
    const isOfChildren = type === EventType.childrenChanged
    for (const [sessionId, { data, children, persistent, recursive }] of this.#sessions) {
      const matches = [
        !isOfChildren && data.delete(path),
        (isOfChildren || type === EventType.deleted) && children.delete(path),
        persistent.has(path),
        !isOfChildren && hasSelfOrAncestor(recursive, path),
      ]
      if (matches.includes(true)) this.#expected.push({ sessionId, type, path, zxid })
    }
  }

  #watchesOf(sessionId: bigint): Watches {
    let watches = this.#sessions.get(sessionId)
    if (watches === undefined) {
      watches = { data: new Set(), children: new Set(), persistent: new Set(), recursive: new Set() }
      this.#sessions.set(sessionId, watches)
    }
    return watches
  }
}

function hasSelfOrAncestor(paths: ReadonlySet<string>, path: string): boolean {
  return paths.has(path) || (path !== '/' && hasSelfOrAncestor(paths, parentOf(path)))
}

function describe({ sessionId, type, path, zxid }: RecordedEvent): string {
  return `the event of type ${type} for ${path} at zxid ${zxid} (session ${hexText(sessionId)})`
}
