// Answers the queries of a client that has resumed its session: which events its watches missed, and what became of its unanswered
// writes. `watch-resumption.ts` and `write-outcomes.ts` in the protocol package have the formats.

import {
  type AclList,
  type AclSchemes,
  type Database,
  isAllowedByAcl,
  MissedEventsWriter,
  type ResumedWatches,
} from '@tskeeper/core'
import { type ByteReader, type ByteWriter, decodeResumePoint, Perm } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { MemberApi, ServingContext } from '../sessions/serving-context.ts'

/**
 * Limits how many pages of recent changes the server reads for all clients together, to about a fifth of the thread's time.
 * Clients beyond the limit are told that their events have a gap. After an election, serving all clients matters more than
 * replaying their events.
 */
const PAGES_PER_MS = 1
/** Each connection may read this many pages regardless of the rate. That costs about as much as connecting. */
const FREE_PAGES = 2

export class WatchResumption {
  private readonly database: Database
  private readonly schemes: AclSchemes
  private readonly skipAcl: boolean
  private readonly juteMaxBuffer: number
  private readonly member: MemberApi | null
  /** The connections that have used their free pages. */
  private readonly served = new WeakSet<ClientConnection>()
  private pageCredit = 0
  private creditedMs = Number.NEGATIVE_INFINITY

  constructor({ config, database, endpoints, member }: ServingContext) {
    this.database = database
    this.schemes = endpoints.authentication.schemes
    this.skipAcl = config.skipAcl
    this.juteMaxBuffer = config.juteMaxBuffer
    this.member = member
    // The tree is exactly at `lastZxid`, because a server serves clients only after it has replayed all transactions.
    database.recent.settle(database.lastZxid)
  }

  /**
   * Writes the outcomes of the session's unanswered writes and the request limit, if the valid setWatches record at `input` asks for them.
   */
  writeOutcomes(connection: ClientConnection, input: ByteReader, out: ByteWriter): void {
    const { session, identities } = connection
    const since = decodeResumePoint(input.readLong())
    if (!hasNoOneShotWatches(input)) return
    const acceptsRelease = input.remaining() > 0 && input.readBoolean()
    const wantsLimit = input.remaining() > 0 && input.readBoolean()
    // Behind an observer master, a write from a session's old connection could still be applied after the session has moved here.
    if (since !== null && session !== null && this.member?.isBehindObserverMaster !== true) {
      const mayKnowChildren = (acl: AclList): boolean =>
        isAllowedByAcl(acl, Perm.read | Perm.create, identities, this.schemes, this.skipAcl)
      const start = out.position
      this.database.outcomes.buildReply(session.id, Number(since), mayKnowChildren, out)
      connection.canRecoverWrites = out.position > start && acceptsRelease
    }
    if (wantsLimit) out.writeInt(this.juteMaxBuffer)
  }

  /** Writes the missed events for the valid setWatches2 record at `input`. Its watches were just set, so no event is lost. */
  writeEvents(connection: ClientConnection, input: ByteReader, out: ByteWriter, nowMs: number): void {
    const { session, identities } = connection
    const since = decodeResumePoint(input.readLong())
    if (since === null || session === null || !hasNoOneShotWatches(input)) return
    const watches: ResumedWatches = {
      sessionId: session.id,
      since: Number(since),
      persistent: readPaths(input),
      recursive: readPaths(input),
      mayRead: (acl) => isAllowedByAcl(acl, Perm.read, identities, this.schemes, this.skipAcl),
    }
    const earned = Math.max(0, nowMs - this.creditedMs) * PAGES_PER_MS
    this.pageCredit = Math.min(this.database.recent.pageCountMax, this.pageCredit + earned)
    this.creditedMs = nowMs
    const freePages = this.served.has(connection) ? 0 : FREE_PAGES
    this.served.add(connection)
    const events = new MissedEventsWriter(this.database, watches, out)
    events.write(this.pageCredit + freePages)
    this.pageCredit -= Math.max(0, events.pageCount - freePages)
  }
}

function hasNoOneShotWatches(input: ByteReader): boolean {
  return input.readInt() === 0 && input.readInt() === 0 && input.readInt() === 0
}

function readPaths(input: ByteReader): string[] {
  return Array.from({ length: input.readCount(4) }, () => input.readString() ?? '')
}
