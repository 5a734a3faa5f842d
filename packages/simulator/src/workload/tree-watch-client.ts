// Watches the whole tree for the lifetime of a session. Between two gap events, it must receive every committed change exactly
// once and in order, however often the connection breaks.

import type { WatchEvent, ZooKeeper } from '@tskeeper/client'
import { PIN_NAME } from '@tskeeper/protocol'
import { hexText } from '@tskeeper/protocol/basics'
import type { CommittedChange, NodeHistory } from '../invariants/node-history.ts'
import { Violation } from '../invariants/violation.ts'

const KINDS: Readonly<Record<string, string>> = { created: 'create', changed: 'set', deleted: 'delete' }
const INVARIANT = 'watches miss nothing'

export class TreeWatchClient {
  private readonly who: string
  private readonly nodes: NodeHistory
  /** The transaction of the last event; null at the start and after a gap. */
  private zxid: number | null = null
  /** The changes of that transaction whose events are still missing. Servers may delete a session's nodes in any order. */
  private owed: string[] = []

  constructor(who: string, nodes: NodeHistory) {
    this.who = who
    this.nodes = nodes
  }

  /** `guard` ends the run if its action throws. */
  start(zk: ZooKeeper, guard: (action: () => void) => void): void {
    // If the request fails, this session has no watch.
    zk.addWatch('/', 'persistent-recursive', (event) => guard(() => this.check(event))).catch(() => {})
  }

  private check({ type, path, zxid }: WatchEvent): void {
    if (type === 'gap') this.zxid = null
    const kind = KINDS[type]
    // Skip events without a zxid: they belong to one-shot watches that the client re-registered after a reconnect.
    if (kind === undefined || zxid === null || path.startsWith('/zookeeper/')) return
    if (Number(zxid) !== this.zxid) this.advance(Number(zxid))
    const index = this.owed.indexOf(`${kind} ${path}`)
    if (index < 0) throw new Violation(INVARIANT, `${this.who} got an unexpected event: ${kind} ${path} of ${hexText(zxid)}`)
    this.owed.splice(index, 1)
  }

  private advance(zxid: number): void {
    const { changes } = this.nodes
    const last = this.zxid
    if (last !== null) {
      if (zxid < last)
        throw new Violation(INVARIANT, `${this.who} got events out of order: ${hexText(zxid)} after ${hexText(last)}`)
      const missed = this.owed[0] ?? formatChanges(changes.filter((change) => change.zxid > last && change.zxid < zxid))[0]
      if (missed !== undefined)
        throw new Violation(INVARIANT, `${this.who} missed ${missed} between ${hexText(last)} and ${hexText(zxid)}`)
    }
    this.zxid = zxid
    this.owed = formatChanges(changes.filter((change) => change.zxid === zxid))
  }
}

/** Describes the changes that a program must see. The client hides the recipes' pins from recursive watches. */
function formatChanges(changes: readonly CommittedChange[]): string[] {
  return changes.filter(({ path }) => !path.endsWith(`/${PIN_NAME}`)).map(({ kind, path }) => `${kind} ${path}`)
}
