// Keeps the replies to the writes of clients that ask for it, so that any member can repeat a reply that was lost with its connection.
// The protocol's `write-outcomes.ts` defines the query and its reply. The records do not share the pages of `RecentChanges`,
// where they would more than halve the number of small changes that a disconnected watcher can catch up on:
//
//    0 int length of the record    4 double zxid    12 long session id    20 int xid    24 int error code
//   28 int count | ids of the ACLs that protect the created paths | buffer body of the reply

import { ByteWriter, ErrorCode, isKeptXid, Op, OUTCOMES_END_ALLOWING_PROBES, txnCxid } from '@tskeeper/protocol/server'
import type { AclList } from '../acl/acl-table.ts'
import { copyInt64, writeSlice } from '../lib/byte-area.ts'
import { STAT_BYTES } from '../nodes/node-fields.ts'
import type { DatabaseState } from './database-state.ts'
import { CHANGE_PAGE_BYTES, PageRing, type RecentChangesPage } from './recent-changes-page.ts'

const OutcomeField = { LENGTH: 0, ZXID: 4, SESSION: 12, XID: 20, CODE: 24, ACL_COUNT: 28, ACL_IDS: 32 } as const

/** The Stat may be followed by a request for a pin. */
const SET_OUTCOME_BYTES_MAX = OutcomeField.ACL_IDS + 4 + STAT_BYTES + 4
/** A query searches at most this many pages, so that it cannot keep the server busy. */
const PAGES_PER_REPLY = 16
/** The space for outcomes, relative to the change buffer. By default it holds 40,000 results of `set`. */
const SHARE = 1 / 2
/** With a single page, an eviction would also drop the newest outcomes. */
const PAGE_COUNT_MIN = 2

export class WriteOutcomes {
  private readonly database: DatabaseState
  private readonly body = new ByteWriter(256)
  /** Receives the results of a multi whose client is not connected to this server. */
  private readonly multiResults = new ByteWriter(256)
  private readonly parentAcls = new Map<number, AclList>()
  private readonly ring: PageRing

  constructor(database: DatabaseState) {
    this.database = database
    const pageCountMax = Math.max(PAGE_COUNT_MIN, Math.ceil(database.recent.pageCountMax * SHARE))
    this.ring = new PageRing(pageCountMax, (page) => this.drop(page))
  }

  /** Call it before the transaction at `start` is applied. Returns true if `record` must be called afterwards. */
  begin(view: DataView, start: number): boolean {
    if (!isKeptXid(txnCxid(view, start))) return false
    const { recent, multi, type } = this.database
    if (recent.pageCountMax === 0 || type === Op.createSession || type === Op.closeSession || type === Op.reconfig) return false
    recent.parentAcls = this.parentAcls
    this.multiResults.reset()
    multi.results ??= this.multiResults
    return true
  }

  /** Records the result of the transaction at `start`, which has just been applied. */
  record(view: DataView, start: number): void {
    const { database, parentAcls } = this
    const { recent, multi, type } = database
    if (type === Op.setData && database.code === ErrorCode.OK) this.appendSet(view, start)
    // Record nothing for SESSIONMOVED, so that the client resends the write. It came through the old server and was not executed.
    else if (database.code !== ErrorCode.SESSION_MOVED) this.append(view, start)
    if (multi.results === this.multiResults) multi.results = null
    recent.parentAcls = null
    if (parentAcls.size > 0) parentAcls.clear()
  }

  /** The reply to the most frequent write has a bound, so it goes straight into the page. */
  private appendSet(txn: DataView, start: number): void {
    const out = this.pageWithHeader(txn, start, ErrorCode.OK, SET_OUTCOME_BYTES_MAX, 0).records
    const lengthAt = out.position
    const at = lengthAt - OutcomeField.ACL_IDS
    out.position += 4
    this.database.writeResult(Op.setData, out)
    out.view.setInt32(at + OutcomeField.LENGTH, out.position - at)
    out.view.setInt32(lengthAt, out.position - lengthAt - 4)
  }

  private append(txn: DataView, start: number): void {
    const { database, body, parentAcls } = this
    const { type } = database
    // A multi reports its errors in the body. A create2 may be logged as a create, so every create gets a Stat.
    const code = type === Op.multi ? ErrorCode.OK : database.code
    body.reset()
    if (code === ErrorCode.OK) database.writeResult(type === Op.create ? Op.create2 : type, body)
    const size = OutcomeField.ACL_IDS + 4 * parentAcls.size + 4 + body.position
    if (size > CHANGE_PAGE_BYTES) {
      this.pageWithHeader(txn, start, code, OutcomeField.ACL_IDS + 4, 0).records.writeInt(-1)
      return
    }
    const page = this.pageWithHeader(txn, start, code, size, parentAcls.size)
    if (parentAcls.size > 0) for (const [id, list] of parentAcls) keepAcl(page, id, list)
    page.records.writeInt(body.position)
    writeSlice(page.records, body, 0, body.position)
  }

  /** Starts a record of `size` bytes, up to its ACL ids. */
  private pageWithHeader(txn: DataView, start: number, code: number, size: number, aclCount: number): RecentChangesPage {
    const { appliedZxid } = this.database
    const page = this.ring.pageWithSpace(size)
    const { view, position: at } = page.records
    view.setInt32(at + OutcomeField.LENGTH, size)
    view.setFloat64(at + OutcomeField.ZXID, appliedZxid)
    copyInt64(txn, start, view, at + OutcomeField.SESSION)
    view.setInt32(at + OutcomeField.XID, txnCxid(txn, start))
    view.setInt32(at + OutcomeField.CODE, code)
    view.setInt32(at + OutcomeField.ACL_COUNT, aclCount)
    page.records.position = at + OutcomeField.ACL_IDS
    if (appliedZxid > page.lastZxid) page.lastZxid = appliedZxid
    return page
  }

  /** Notes whose outcomes are lost with this page. All other sessions can still learn that a write was not applied. */
  private drop(page: RecentChangesPage): void {
    const { recent, sessions } = this.database
    const { view, position } = page.records
    recent.outcomesAfter = Math.max(recent.outcomesAfter, page.lastZxid)
    eachOutcome(page, (at, next) => {
      // Only a session's last outcome counts, and lookups by bigint are slow enough to show in the rate of pipelined writes.
      if (next < position && isSameSession(view, at, next)) return
      const sessionId = view.getBigInt64(at + OutcomeField.SESSION)
      if (sessions.has(sessionId)) recent.droppedOutcomes.set(sessionId, view.getFloat64(at + OutcomeField.ZXID))
    })
  }

  /**
   * Writes the reply to a session's query for its write results after `since`. A session's password can be derived from its id, so the
   * caller may be unauthenticated. A created path is therefore included only if `mayKnowChildren` accepts the parent's ACL of that time.
   */
  buildReply(sessionId: bigint, since: number, mayKnowChildren: (parentAcl: AclList) => boolean, out: ByteWriter): void {
    const { database } = this
    const { recent } = database
    if (recent.pageCountMax === 0 || !database.sessions.has(sessionId) || since > database.lastZxid) return
    const retainedAfter = Math.max(recent.outcomesOfSessionAfter(sessionId), database.exactAfter)
    out.writeBoolean(since >= retainedAfter)
    const restAt = out.position
    out.writeNumber(OUTCOMES_END_ALLOWING_PROBES)
    const after = Math.max(since, retainedAfter)
    const pages = this.ring.pages.filter((page) => page.lastZxid > after)
    for (const [index, page] of pages.entries()) {
      const isAnyWritten = writeOutcomes(page, sessionId, after, mayKnowChildren, out)
      if (index + 1 === pages.length || (!isAnyWritten && index + 1 < PAGES_PER_REPLY)) continue
      out.view.setBigInt64(restAt, BigInt(page.lastZxid))
      return
    }
  }
}

function eachOutcome(page: RecentChangesPage, visit: (at: number, end: number) => void): void {
  const { view, position } = page.records
  for (let at = 0, end = 0; at < position; at = end) {
    end = at + view.getInt32(at + OutcomeField.LENGTH)
    visit(at, end)
  }
}

function isSameSession(view: DataView, one: number, other: number): boolean {
  const a = one + OutcomeField.SESSION
  const b = other + OutcomeField.SESSION
  return view.getInt32(a + 4) === view.getInt32(b + 4) && view.getInt32(a) === view.getInt32(b)
}

function keepAcl(page: RecentChangesPage, id: number, list: AclList): void {
  page.keepAcl(id, list)
  page.records.writeInt(id)
}

/** Writes the session's outcomes after `since` that are in this page. Returns false if there are none. */
function writeOutcomes(
  page: RecentChangesPage,
  sessionId: bigint,
  since: number,
  mayKnow: (acl: AclList) => boolean,
  out: ByteWriter,
): boolean {
  const { records } = page
  const { view } = records
  const begin = out.position
  const verdicts = new Map<number, boolean>()
  const mayKnowAcl = (id: number): boolean => {
    if (!verdicts.has(id)) verdicts.set(id, mayKnow(page.acls.get(id) as AclList))
    return verdicts.get(id) === true
  }
  eachOutcome(page, (at, end) => {
    if (view.getFloat64(at + OutcomeField.ZXID) <= since) return
    if (view.getBigInt64(at + OutcomeField.SESSION) !== sessionId) return
    out.writeInt(view.getInt32(at + OutcomeField.XID))
    out.writeInt(view.getInt32(at + OutcomeField.CODE))
    const bodyAt = at + OutcomeField.ACL_IDS + 4 * view.getInt32(at + OutcomeField.ACL_COUNT)
    let isDisclosed = true
    for (let idAt = at + OutcomeField.ACL_IDS; isDisclosed && idAt < bodyAt; idAt += 4)
      isDisclosed = mayKnowAcl(view.getInt32(idAt))
    if (isDisclosed) writeSlice(out, records, bodyAt, end - bodyAt)
    else out.writeInt(-1)
  })
  return out.position > begin
}
