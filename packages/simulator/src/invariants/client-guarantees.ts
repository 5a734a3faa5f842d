// Checks the guarantees for clients: it compares each answer with the committed transactions.

import { hexText } from '@tskeeper/protocol/basics'
import type { NodeHistory, NodeSeenByClient } from './node-history.ts'
import { Violation } from './violation.ts'

/** The client's view of one session. */
export class SessionView {
  readonly who: string
  /** The latest zxid that this session has seen in a reply. */
  lastSeen = 0
  /** The acknowledged writes: the position of each in the session's order, and its zxid. */
  readonly answeredWrites: { readonly number: number; readonly zxid: number }[] = []
  readonly watches: ArmedWatch[] = []
  private writeCount = 0

  constructor(who: string) {
    this.who = who
  }

  nextWrite(): number {
    return this.writeCount++
  }
}

/** A watch that a read has set, and the mzxid that the read returned. */
export interface ArmedWatch {
  readonly path: string
  readonly mzxid: number
  hasFired: boolean
}

/** What the clients knew when a request was sent. */
export interface ClientStateAtSend {
  readonly session: SessionView
  /** The newest transaction that the session has seen. */
  readonly lastSeen: number
  /** The zxid of the newest write that was acknowledged to any client. */
  readonly newestAcknowledged: number
  /** The write's position in its session's order; -1 for reads and for writes that the client library retries. */
  readonly write: number
}

/** An acknowledged write of a persistent node. `data` is null after a delete. */
export interface PersistentWrite {
  readonly path: string
  readonly data: string | null
  readonly zxid: number
}

export class ClientGuarantees {
  private readonly nodes: NodeHistory
  private newestAcknowledged = 0
  /** The sessions that a server has reported as expired. */
  private readonly ended = new Map<bigint, string>()
  /** Maps the value of each acknowledged write to its zxid. */
  readonly acknowledged: Map<string, number> = new Map()
  /** The last acknowledged write of each path, unless a delete with an unknown outcome may have removed the node. */
  readonly lasting: Map<string, PersistentWrite> = new Map()

  constructor(nodes: NodeHistory) {
    this.nodes = nodes
  }

  beginRequest(session: SessionView, isOrderedWrite: boolean): ClientStateAtSend {
    return {
      session,
      lastSeen: session.lastSeen,
      newestAcknowledged: this.newestAcknowledged,
      write: isOrderedWrite ? session.nextWrite() : -1,
    }
  }

  /** Checks the answer of a write. `data` is a value that no other write uses. */
  wrote(baseline: ClientStateAtSend, data: string, zxid: number): void {
    const { session } = baseline
    const writer = this.nodes.writerOf(data)
    if (writer !== zxid) {
      const truth = writer === null ? 'no committed transaction did that' : `${hexText(writer)} did`
      throw new Violation(
        'no acknowledged write is lost',
        `${session.who} was told that ${hexText(zxid)} wrote ${data}, but ${truth}`,
      )
    }
    if (zxid <= baseline.newestAcknowledged) {
      throw new Violation(
        'linearizable writes',
        `${session.who} got the zxid ${hexText(zxid)} for a write that it sent after ${hexText(baseline.newestAcknowledged)} was acknowledged`,
      )
    }
    if (baseline.write >= 0) this.checkOrder(baseline, zxid)
    this.acknowledged.set(data, zxid)
    this.acknowledge(zxid)
    session.lastSeen = Math.max(session.lastSeen, zxid)
  }

  mustLast(write: PersistentWrite): void {
    if (write.zxid > (this.lasting.get(write.path)?.zxid ?? 0)) this.lasting.set(write.path, write)
  }

  lastingAfter(zxid: number): PersistentWrite[] {
    return [...this.lasting.values()].filter((write) => write.zxid > zxid)
  }

  private checkOrder({ session, write }: ClientStateAtSend, zxid: number): void {
    for (const other of session.answeredWrites) {
      if (other.number < write !== other.zxid < zxid) {
        throw new Violation(
          'session order',
          `${session.who} has its writes ${hexText(other.zxid)} and ${hexText(zxid)} in the wrong order`,
        )
      }
    }
    session.answeredWrites.push({ number: write, zxid })
  }

  /**
   * Checks the answer to a delete of a path that no other client deletes. `upTo` is the newest zxid that the session has seen,
   * including this answer.
   */
  deleted(baseline: ClientStateAtSend, path: string, upTo: number): void {
    if (!this.nodes.wasDeleted(path, baseline.lastSeen, upTo)) {
      throw new Violation(
        'no acknowledged write is lost',
        `${baseline.session.who} was told that ${path} was deleted, but no committed transaction deleted it`,
      )
    }
    this.acknowledge(this.nodes.model.lastChange(path))
    baseline.session.lastSeen = Math.max(baseline.session.lastSeen, upTo)
  }

  /**
   * Checks the reply to a read. `upTo` is the newest zxid that the session has seen by now. For a linearizable read, or one after
   * a sync, `sinceSync` is the newest write that had been acknowledged to any client when that call began.
   */
  read(baseline: ClientStateAtSend, path: string, seen: NodeSeenByClient | null, upTo: number, sinceSync: number): void {
    const { session, lastSeen } = baseline
    const to = Math.max(upTo, lastSeen)
    this.nodes.checkRead(session.who, path, seen, { from: lastSeen, to }, 'sequential reads')
    if (sinceSync > lastSeen)
      this.nodes.checkRead(session.who, path, seen, { from: sinceSync, to: Math.max(to, sinceSync) }, 'linearizable sync')
    this.checkWatches(session, path, seen)
    session.lastSeen = Math.max(session.lastSeen, upTo)
  }

  /** Checks that a client gets the watch event for a change before it reads the change. */
  private checkWatches(session: SessionView, path: string, seen: NodeSeenByClient | null): void {
    for (const watch of session.watches) {
      if (watch.path !== path || watch.hasFired) continue
      // A restored node has an old zxid, so a server treats it as unchanged when the client sets the watch again.
      if (seen !== null && seen.mzxid < this.nodes.restoredAt) continue
      if (seen === null || seen.mzxid > watch.mzxid) {
        const what = seen === null ? 'is gone' : `has changed by ${hexText(seen.mzxid)}`
        throw new Violation(
          'watch before data',
          `${session.who} sees that ${path} ${what}, but the watch that it set at ${hexText(watch.mzxid)} has not fired`,
        )
      }
    }
  }

  /**
   * Records that a server reported the session as expired. A leader does so as soon as it decides to close the session. If it
   * loses the leadership before the commit, the next leader must close the session.
   */
  expired(session: SessionView, sessionId: bigint): void {
    this.ended.set(sessionId, session.who)
  }

  /** Checks, after all timeouts, that every session reported as expired was really closed. */
  checkEnded(): void {
    for (const [sessionId, who] of this.ended) {
      if (!this.nodes.isAlive(sessionId)) continue
      throw new Violation('sessions end', `${who} was told that its session is over, but no committed transaction closes it`)
    }
  }

  private acknowledge(zxid: number): void {
    this.newestAcknowledged = Math.max(this.newestAcknowledged, zxid)
  }
}
