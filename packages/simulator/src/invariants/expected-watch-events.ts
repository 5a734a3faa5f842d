// Tracks the watches of one connection, and checks that all events up to a zxid are sent before a reply with that zxid. The reply
// may reveal the change, and after a reconnect the client asks only for later events.

import { hexText } from '@tskeeper/protocol/basics'
import { AddWatchMode, type ByteReader, ErrorCode, EventType, Op } from '@tskeeper/protocol/server'
import type { CommittedChange } from './node-history.ts'
import { parentOf } from './tree-model.ts'
import { Violation } from './violation.ts'

type WatchKind = 'data' | 'children' | 'persistent' | 'recursive'

/** The lists of setWatches2, in their order; setWatches has the first three. */
const RENEWED_KINDS: readonly WatchKind[] = ['data', 'data', 'children', 'persistent', 'recursive']
const EVENT_TYPES = { create: EventType.nodeCreated, set: EventType.nodeDataChanged, delete: EventType.nodeDeleted } as const

export class ExpectedWatchEvents {
  private readonly server: string
  private readonly changes: readonly CommittedChange[]
  /** The index of the first change that is newer than all replies so far. */
  private nextChange = 0
  /** By "kind path": the zxid after which the watch must report changes. */
  private readonly watches = new Map<string, number>()
  /** Sent events that have not yet been matched with a change. */
  private readonly sent: { readonly type: number; readonly path: string }[] = []

  constructor(server: string, changes: readonly CommittedChange[]) {
    this.server = server
    this.changes = changes
  }

  eventSent(type: number, path: string): void {
    this.sent.push({ type, path })
    if (type !== EventType.nodeChildrenChanged) this.watches.delete(`data ${path}`)
    if (type === EventType.nodeChildrenChanged || type === EventType.nodeDeleted) this.watches.delete(`children ${path}`)
  }

  /** Throws unless the events of all changes up to `zxid` were sent. */
  replySent(zxid: number): void {
    for (let change = this.changes[this.nextChange]; change && change.zxid <= zxid; change = this.changes[++this.nextChange]) {
      const { kind, path } = change
      if (this.watches.size === 0 || kind === 'restore') continue
      const own = [`data ${path}`, `persistent ${path}`, ...(kind === 'delete' ? [`children ${path}`] : [])]
      this.fire([...own, ...ancestry(path).map((above) => `recursive ${above}`)], EVENT_TYPES[kind], path, change, zxid)
      const parent = parentOf(path)
      if (kind !== 'set')
        this.fire([`children ${parent}`, `persistent ${parent}`], EventType.nodeChildrenChanged, parent, change, zxid)
    }
  }

  /** Records the watches that an answered request has set or removed. */
  answered(op: number, request: ByteReader, zxid: number, code: number): void {
    if (op === Op.removeWatches) {
      const path = request.readString()
      for (const kind of RENEWED_KINDS) this.watches.delete(`${kind} ${path}`)
      return
    }
    if (code !== ErrorCode.OK && (op !== Op.exists || code !== ErrorCode.NO_NODE)) return
    if (op === Op.getData || op === Op.exists || op === Op.getChildren || op === Op.getChildren2) {
      const path = request.readString()
      if (request.readBoolean()) this.watches.set(`${op === Op.getData || op === Op.exists ? 'data' : 'children'} ${path}`, zxid)
    } else if (op === Op.addWatch) {
      const path = request.readString()
      this.watches.set(`${request.readInt() === AddWatchMode.persistent ? 'persistent' : 'recursive'} ${path}`, zxid)
    } else if (op === Op.setWatches || op === Op.setWatches2)
      this.renewed(request, op === Op.setWatches ? 3 : RENEWED_KINDS.length)
  }

  /** Records watches that the client set again. The server may have set them in slices, later than the zxid of its reply. */
  private renewed(request: ByteReader, listCount: number): void {
    const since = this.changes.at(-1)?.zxid ?? 0
    request.readLong()
    for (const kind of RENEWED_KINDS.slice(0, listCount)) {
      for (let count = request.readInt(); count > 0; count--) {
        const path = request.readString()
        const hasFired = isOneShot(kind) && this.sent.some((event) => event.path === path)
        if (!hasFired) this.watches.set(`${kind} ${path}`, since)
      }
    }
  }

  /**
   * Checks that the event for a change was sent. A connection gets one event, however many of its watches the change triggers.
   */
  private fire(candidates: readonly string[], type: number, path: string, change: CommittedChange, replyZxid: number): void {
    const fired = candidates.filter((watch) => (this.watches.get(watch) ?? change.zxid) < change.zxid)
    if (fired.length === 0) return
    const index = this.sent.findIndex((event) => event.type === type && event.path === path)
    // A one-shot watch that is still set has not fired, because its event would have removed it.
    if (index < 0 || fired.some(isOneShot)) {
      const event = `the event of ${hexText(change.zxid)} (${change.kind} ${change.path}) for the watch "${fired[0]}"`
      throw new Violation('watch before data', `${this.server} sends a reply at ${hexText(replyZxid)} before ${event}`)
    }
    this.sent.splice(index, 1)
  }
}

function isOneShot(watch: string): boolean {
  return watch.startsWith('data') || watch.startsWith('children')
}

/** The path and all paths above it. */
function ancestry(path: string): string[] {
  return path === '/' ? [path] : [path, ...ancestry(parentOf(path))]
}
