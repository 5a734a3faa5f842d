// Keeps a write of a recipe or of `put` from hitting a successor: another node at the same path. The protocol has no write that depends on
// a node's owner or czxid, so the session reads the node just before it sends the write, also when `retryWrites` sends it again. Later
// requests wait meanwhile, which keeps the order of calls. One race remains: the node is replaced between that read and the write.
//
// Even the first attempt waits for the read instead of pipelining it. If both replies were lost, the client could not tell whether a node
// newer than its last zxid is the intended one or a successor.
//
// An operation with `prepare` is held back in the same way, until its own requests are done. A guard replaces those requests.

import { Op } from '@tskeeper/protocol'
import type { Connection } from '../connection/connection.ts'
import { type AnyRequest, Request, RequestStatus, type WriteGuardWithServerPath } from '../connection/request.ts'
import { ZooKeeperError } from '../errors.ts'
import type { Operation, PreparingSender } from '../operations/operation.ts'
import { describeNode, exists, getEphemerals, sync } from '../operations/read-operations.ts'
import type { FoundNode } from '../recipe-hooks.ts'
import { writeOpsOf } from './write-tracker.ts'

/** A `plain create` makes a node that is no container, or fails. Either way, `prepare` comes to the same result before it as after it. */
type Change = 'plain create' | 'other'

const PLAIN_CREATES: ReadonlySet<number> = new Set([Op.create, Op.create2, Op.createTTL])

/** The checks of guarded writes on one connection. */
export class WriteGuards {
  readonly #connection: Connection
  readonly #onChecked: () => void
  #pendingCount = 0
  /** The nodes that the held writes create, delete or give an ACL. Null once no further check may join the pending ones. */
  #changing: Map<string, Change> | null = null

  /** `onChecked` is called when the requests that `admit` has held back can be sent. */
  constructor(connection: Connection, onChecked: () => void) {
    this.#connection = connection
    this.#onChecked = onChecked
  }

  get isChecking(): boolean {
    return this.#pendingCount > 0
  }

  /** Whether the check of a later write can still join the pending ones. */
  get isBatchOpen(): boolean {
    return this.#changing !== null
  }

  /** Marks the write's guard as checked, so that the write may be sent on this connection. */
  pass(request: AnyRequest): void {
    request.passedGuards = this
  }

  /** Returns whether the request may be sent now, and starts its check if it needs one. */
  admit(request: AnyRequest): boolean {
    const { guard, operation } = request
    const isDue = (guard !== null || operation.prepare !== undefined) && request.passedGuards !== this
    if (this.#pendingCount === 0) {
      if (!isDue) return true
      this.#changing = new Map()
    }
    // Batch guard checks into one round trip, but never send a check ahead of an earlier request that may change its result.
    if (isDue && this.#mayChangeResult(request)) this.#changing = null
    if (this.#changing === null || !operation.isWrite) return false
    for (const { op, serverPath } of writeOpsOf(operation.op, request.serverPath, request.body)) {
      if (op === Op.setData || op === Op.check) continue
      const isPlainCreate = PLAIN_CREATES.has(op) && !this.#changing.has(serverPath)
      this.#changing.set(serverPath, isPlainCreate ? 'plain create' : 'other')
    }
    if (!isDue) return false
    this.#pendingCount += 1
    this.pass(request)
    if (guard === null) void this.#prepare(request)
    else this.#check(request, guard)
    return false
  }

  async #prepare(request: AnyRequest): Promise<void> {
    const connection = this.#connection
    const send: PreparingSender = (operation, { path, serverPath }, body) =>
      new Promise((resolve, reject) => {
        if (connection.isOpen && request.status !== RequestStatus.settled)
          connection.send(new Request(operation, path, serverPath, body, null, resolve, reject) as unknown as AnyRequest)
        else reject(new ZooKeeperError('ABORTED', `${request.subject}: the call or its connection has ended`))
      })
    try {
      await request.operation.prepare?.(send, request)
    } catch (error) {
      this.#refuse(request, error as ZooKeeperError)
    }
    this.#endCheck()
  }

  /** Fails the write only while the connection is open. Otherwise it stays queued, and is checked again on the next connection. */
  #refuse(request: AnyRequest, error: ZooKeeperError): void {
    if (this.#connection.isOpen && request.status !== RequestStatus.settled) request.fail(error)
  }

  #endCheck(): void {
    // Close the batch of checks, because a batch that kept growing would delay its first write forever.
    this.#changing = null
    this.#pendingCount -= 1
    if (this.#pendingCount === 0 && this.#connection.isOpen) this.#onChecked()
  }

  #mayChangeResult({ guard, serverPath }: AnyRequest): boolean {
    const changes = this.#changesOf(guard?.serverPath ?? serverPath)
    return guard === null ? changes.includes('other') : changes.length > 0
  }

  #changesOf(serverPath: string): Change[] {
    // Also match the path without its sequence number, which is how a sequential create names it.
    return [serverPath, serverPath.replace(/\d{10}$/, '')].flatMap((path) => this.#changing?.get(path) ?? [])
  }

  #check(request: AnyRequest, guard: WriteGuardWithServerPath): void {
    const { path, serverPath } = guard
    const connection = this.#connection
    const read = <T>(operation: Operation<undefined, T>, done: (result: T) => void, failed: typeof refuse): void =>
      connection.send(new Request(operation, path, serverPath, undefined, null, done, failed) as unknown as AnyRequest)
    const refuse = (error: ZooKeeperError): void => this.#refuse(request, error)
    const finish = (error: ZooKeeperError | null): void => {
      if (error !== null) refuse(error)
      this.#endCheck()
    }
    const judge = (found: FoundNode): void => finish(request.status === RequestStatus.settled ? null : guard.refusal(found))
    // Sync before reading the node, because the connected server may lag.
    read(sync, () => undefined, refuse)
    if (guard.descriptionRefusal !== undefined) {
      const failed = (error: ZooKeeperError): void => {
        if (error.code !== 'NO_AUTH') refuse(error)
      }
      read(
        describeNode,
        (node) => {
          const error = guard.descriptionRefusal?.(node)
          if (error) refuse(error)
        },
        failed,
      )
    }
    read(exists, judge, (error) => {
      if (error.code !== 'NO_AUTH') return finish(error)
      // If the node is unreadable, check its ownership with getEphemerals, which needs no permission.
      read(getEphemerals, (paths) => judge(paths.includes(serverPath) ? 'own' : 'unreadable'), finish)
    })
  }
}
