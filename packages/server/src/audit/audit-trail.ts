// Tracks each client write from request to outcome. A transaction, especially an error transaction, does not show what the client
// requested. So the request's details are kept until its reply. Replies come in request order.

import {
  type AclSchemes,
  canonicalIpText,
  changesPerStep,
  type Database,
  type Identity,
  runRemainingSteps,
  type Steps,
  whoAmI,
} from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { endsWithQueueMarker } from '@tskeeper/protocol/queues'
import { ByteReader, ErrorCode, Op, TXN_HEADER_SIZE, txnSessionId, txnType, utf8Read } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import { redactSecretUserNames } from '../security/auth/digest-provider.ts'
import { type AuditedChange, type AuditedOperation, auditedChangesOf, isAudited, loggedChangesOf } from './audited-request.ts'

const EPHEMERAL_DELETION: AuditedOperation = {
  operation: 'ephemeralZNodeDeletionOnSessionCloseOrExpire',
  znodeType: null,
  acl: null,
}
const FAILED_MULTI: AuditedOperation = { operation: 'multiOperation', znodeType: null, acl: null }

/** The originator of an operation. Null fields are omitted from the line. */
export interface AuditedClient {
  /** The session id in hexadecimal; null for an operation outside any session. */
  readonly session: string | null
  readonly user: string
  readonly ip: string | null
}

export type AuditResult = 'success' | 'failure' | 'invoked'

/** Writes the lines of a trail: see `AuditLog`. */
export interface AuditWriter {
  readonly serverUser: string
  write(client: AuditedClient, action: AuditedOperation, znode: string | null, result: AuditResult): void
}

interface AuditedRequest {
  readonly op: number
  readonly xid: number
  readonly client: AuditedClient
  /** Null if the leader rewrites the request, so that only the transaction tells. */
  readonly changes: Iterable<AuditedChange | null> | null
}

/** The audit state of one connection. */
interface ConnectionTrail {
  /** Derived from `identities`, and valid until that array is replaced, which happens when the client adds an identity. */
  client: AuditedClient
  identities: readonly Identity[]
  /** The unanswered requests, oldest first. */
  readonly requests: AuditedRequest[]
}

export class AuditTrail {
  private readonly log: AuditWriter
  private readonly database: Database
  private readonly schemes: AclSchemes
  /** A weak map, so that unanswered requests are released with their connection. */
  private readonly trails = new WeakMap<ClientConnection, ConnectionTrail>()
  /** Reads the current or most recently applied transaction, which begins at `start`. */
  private readonly transaction = new ByteReader(new Uint8Array(0))
  private start = 0

  constructor(log: AuditWriter, database: Database, schemes: AclSchemes) {
    this.log = log
    this.database = database
    this.schemes = schemes
  }

  /** Notes a client's write request. Consumes the request's record. */
  requested(connection: ClientConnection, { op, xid, record }: RequestCursor): void {
    if (!isAudited(op)) return
    const trail = this.trailOf(connection)
    const changes = op === Op.multi && endsWithQueueMarker(record) ? null : auditedChangesOf(op, record)
    trail.requests.push({ op, xid, client: trail.client, changes })
  }

  private trailOf(connection: ClientConnection): ConnectionTrail {
    const { identities } = connection
    let trail = this.trails.get(connection)
    if (trail === undefined) {
      trail = { client: this.clientOf(connection), identities, requests: [] }
      this.trails.set(connection, trail)
    } else if (trail.identities !== identities) {
      trail.client = this.clientOf(connection)
      trail.identities = identities
    }
    return trail
  }

  private clientOf(connection: ClientConnection): AuditedClient {
    const users = whoAmI(redactSecretUserNames(connection.identities), this.schemes).map(({ user }) => user)
    return {
      session: hexText(connection.session?.id ?? 0n),
      user: users.filter((user) => user !== '').join(','),
      ip: canonicalIpText(connection.socket.remoteAddress),
    }
  }

  /** Call before applying the transaction `bytes[start, end)`. */
  applying(bytes: Uint8Array, view: DataView, start: number, end: number): void {
    const steps = this.applyingInSteps(bytes, view, start, end)
    if (steps !== null) runRemainingSteps(steps)
  }

  /** Like `applying`, but returns the work as steps, or null if there are no lines to write. */
  applyingInSteps(bytes: Uint8Array, view: DataView, start: number, end: number): Steps | null {
    this.transaction.reset(bytes, view, start, end)
    this.start = start
    return txnType(view, start) === Op.closeSession ? this.sessionEnds(txnSessionId(view, start)) : null
  }

  private *sessionEnds(sessionId: bigint): Steps {
    const { log, database } = this
    const server = { session: hexText(sessionId), user: log.serverUser, ip: null }
    const step = changesPerStep(database.tree)
    let count = 0
    for (const node of database.tree.ephemerals.get(sessionId) ?? []) {
      log.write(server, EPHEMERAL_DELETION, database.tree.path(node), 'success')
      if (++count % step === 0) yield
    }
  }

  /** Logs the outcome of a request. `code` defaults to the result of the most recently applied transaction. */
  answered(connection: ClientConnection, op: number, xid: number, code: number = this.database.code): void {
    runRemainingSteps(this.answeredInSteps(connection, op, xid, code))
  }

  *answeredInSteps(connection: ClientConnection, op: number, xid: number, code: number = this.database.code): Steps {
    const requests = this.trails.get(connection)?.requests ?? []
    const index = requests.findIndex((candidate) => candidate.op === op && candidate.xid === xid)
    const request = requests.splice(0, index + 1)[index]
    if (request === undefined) return
    if (code === ErrorCode.OK) yield* this.succeeded(request)
    else this.failed(request)
  }

  private *succeeded({ client, changes }: AuditedRequest): Steps {
    const paths = this.database.type === Op.multi ? this.pathsOfOps() : [this.pathAt(this.start + TXN_HEADER_SIZE)].values()
    const { bytes, end } = this.transaction
    const step = changesPerStep(this.database.tree)
    let count = 0
    for (const change of changes ?? loggedChangesOf(new ByteReader(bytes.subarray(this.start + TXN_HEADER_SIZE, end)))) {
      const { value: path = change?.znode ?? null } = paths.next()
      if (change !== null && path !== null) this.log.write(client, change, path, 'success')
      if (++count % step === 0) yield
    }
  }

  private failed({ op, client, changes }: AuditedRequest): void {
    if (op === Op.multi) this.log.write(client, FAILED_MULTI, null, 'failure')
    else for (const change of changes ?? []) if (change !== null) this.log.write(client, change, change.znode, 'failure')
  }

  /** Yields the path of each op in the current multi (the first field of its record), or null for a check op, which changes nothing. */
  private *pathsOfOps(): Generator<string | null, undefined> {
    const { transaction } = this
    transaction.position = this.start + TXN_HEADER_SIZE
    for (let left = transaction.readCount(8); left > 0; left--) {
      const type = transaction.readInt()
      transaction.readSlice()
      yield type === Op.check ? null : this.pathAt(transaction.sliceStart)
    }
  }

  private pathAt(position: number): string {
    const { bytes, view } = this.transaction
    return utf8Read(bytes, position + 4, position + 4 + view.getInt32(position))
  }
}
