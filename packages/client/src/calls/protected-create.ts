// A create that survives connection loss and creates at most one node.
//
// If the reply is lost, the client looks for the node by the unique prefix of its name. If the node is missing, either the
// request never arrived or another client has deleted the node. If the parent's Stat shows that no child was deleted, the client
// sends the create again. Otherwise the outcome is unknown and the call rejects, unless its retry policy repeats ambiguous
// writes.

import { baseName, childPath, parentPath } from '@tskeeper/protocol'
import { type Logger, makeUuid } from '@tskeeper/protocol/basics'
import { whenAborted } from '../abort-listeners.ts'
import { asError } from '../callback-errors.ts'
import { isZooKeeperError, ZooKeeperError } from '../errors.ts'
import { multi } from '../operations/multi-operations.ts'
import { exists, getChildren, getEphemerals } from '../operations/read-operations.ts'
import { deleteNode, isEphemeral } from '../operations/write-operations.ts'
import type { OperationOptions } from '../options.ts'
import type { CreatedNode } from '../results.ts'
import { afterDeadline } from '../runtime/deadline.ts'
import type { Session } from '../session/session.ts'
import type { Stat } from '../stat.ts'
import { isFinalState } from '../state.ts'
import { createParents, type PreparedCreate, sendCreateRequest } from './create.ts'
import { abortableSleep, CallLimits, type RetryContext, retryPolicyOf } from './retry-loop.ts'

/** The name prefix of protected nodes, shared with other ZooKeeper libraries. */
const PROTECTED_PREFIX = '_c_'
/** Delay between retries. */
const RECHECK_MS = 100

/** One protected create. If the caller aborts or times out, a node that was created is deleted in the background. */
export class ProtectedCreate {
  readonly #session: Session
  readonly #context: RetryContext
  readonly #logger: Logger
  readonly #plan: PreparedCreate
  readonly #parent: string
  readonly #prefix: string
  /** Whether the caller has aborted or timed out. */
  #isUnwanted = false

  constructor(session: Session, context: RetryContext, plan: PreparedCreate) {
    this.#session = session
    this.#context = context
    this.#logger = session.settings.logger
    this.#parent = parentPath(plan.serverPath)
    this.#prefix = `${PROTECTED_PREFIX}${makeUuid(context.runtime.random)}-`
    this.#plan = { ...plan, serverPath: childPath(this.#parent, `${this.#prefix}${baseName(plan.serverPath)}`) }
  }

  run(options: OperationOptions | undefined): Promise<CreatedNode> {
    const limits = new CallLimits(this.#context, options)
    const { repeatsAmbiguousWrites } = retryPolicyOf(this.#context, options)
    const created = this.#plan.withParents ? this.#createWithParents(repeatsAmbiguousWrites) : this.create(repeatsAmbiguousWrites)
    const { signal } = options ?? {}
    if (signal === undefined && limits.remainingMs === Number.POSITIVE_INFINITY) return created
    return new Promise((resolve, reject) => {
      const giveUp = (code: 'ABORTED' | 'TIMEOUT', reason: string): void => {
        this.#isUnwanted = true
        stop()
        const message = `create ${this.#plan.path}: ${reason}; if the node was created, the client deletes it (${code})`
        reject(new ZooKeeperError(code, message, { path: this.#plan.path, mayHaveBeenApplied: true, cause: signal?.reason }))
      }
      const onAbort = (): void => giveUp('ABORTED', 'aborted by the caller')
      const timer = afterDeadline(this.#context.runtime, limits.remainingMs, () => giveUp('TIMEOUT', 'no answer in time'))
      const stopListening = whenAborted(signal, onAbort)
      const stop = (): void => {
        timer?.cancel()
        stopListening()
      }
      created.then(stop, stop)
      created.then(
        (node) => (this.#isUnwanted ? this.#deleteUnwanted(node) : resolve(node)),
        (error: unknown) => reject(asError(error)),
      )
      if (signal?.aborted === true) onAbort()
    })
  }

  async #createWithParents(repeatsAmbiguous: boolean): Promise<CreatedNode> {
    try {
      return await this.create(repeatsAmbiguous)
    } catch (error) {
      if (!isZooKeeperError(error, 'NO_NODE')) throw error
    }
    await this.#untilAnswered(() => createParents(this.#session, this.#plan, {}))
    return this.create(repeatsAmbiguous)
  }

  /** Like `run`, without parents, a signal or a deadline. */
  async create(repeatsAmbiguous: boolean): Promise<CreatedNode> {
    for (;;) {
      // If the request is applied, its zxid is greater than this one.
      const sinceZxid = this.#session.lastZxid
      try {
        return await sendCreateRequest(this.#session, this.#plan)
      } catch (error) {
        if (!isZooKeeperError(error) || error.category !== 'connection') throw error
        // The next session must not get an ephemeral node that the program asked for in the expired one.
        if (isZooKeeperError(error.cause, 'SESSION_EXPIRED') && !this.#outlives(error.cause)) throw endedBy(error.cause, error)
        if (error.mayHaveBeenApplied) {
          const found = await this.#find(error)
          if (found !== null) return found
          if (!repeatsAmbiguous && !(await this.#wasNeverThere(sinceZxid, error))) throw this.#unknownOutcome(error)
        } else await abortableSleep(this.#context.runtime, RECHECK_MS)
        if (this.#isUnwanted) throw error
      }
    }
  }

  /**
   * Looks for the node, retrying until a server replies. An empty transaction goes first: writes are applied in order, so its
   * reply proves that an in-flight create has been applied. A sync is not enough, because a leader answers it without waiting for
   * pending commits.
   */
  #find(cause: ZooKeeperError): Promise<CreatedNode | null> {
    return this.#untilKnown(cause, async () => {
      await this.#session.request(multi, null, '', [])
      const path = await this.#findPath()
      if (path === undefined) return null
      const stat = await this.#session.request(exists, this.#plan.path, path, undefined)
      return stat === null ? null : { path, stat }
    })
  }

  async #findPath(): Promise<string | undefined> {
    try {
      const names = await this.#session.request(getChildren, this.#plan.path, this.#parent, undefined).catch(noneIfMissing)
      const name = names.find((one) => one.startsWith(this.#prefix))
      return name === undefined ? undefined : childPath(this.#parent, name)
    } catch (error) {
      if (!isZooKeeperError(error, 'REPLY_TOO_LARGE') || !isEphemeral(this.#plan.body)) throw error
      // Giving up would leave a node that blocks a lock. This query is not the first choice, because servers before 3.6 lack it.
      const prefix = childPath(this.#parent, this.#prefix)
      return (await this.#untilAnswered(() => this.#session.request(getEphemerals, this.#plan.path, prefix, undefined)))[0]
    }
  }

  /** Whether the Stats of the ancestors prove that the missing node was never created. */
  #wasNeverThere(sinceZxid: bigint, cause: ZooKeeperError): Promise<boolean> {
    return this.#untilKnown(cause, async () => {
      for (let path = this.#parent; ; path = parentPath(path)) {
        const stat = await this.#session.request(exists, this.#plan.path, path, undefined)
        if (stat !== null && stat.pzxid > sinceZxid && !hasLostNoChild(path, stat)) return false
        // A newer ancestor may have replaced one that had the node, so its own parent must not have lost a child either.
        if (stat !== null && stat.czxid <= sinceZxid) return true
        if (path === '/') return false
      }
    })
  }

  /** Like `#untilAnswered`, but marks a permanent error, such as session expiry, with `mayHaveBeenApplied`. */
  async #untilKnown<Result>(cause: ZooKeeperError, sendRequest: () => Promise<Result>): Promise<Result> {
    try {
      return await this.#untilAnswered(sendRequest)
    } catch (error) {
      if (!isZooKeeperError(error)) throw error
      throw endedBy(error, cause)
    }
  }

  /** Retries `sendRequest` until a server replies. `sendRequest` must be idempotent. */
  async #untilAnswered<Result>(sendRequest: () => Promise<Result>): Promise<Result> {
    for (;;) {
      try {
        return await sendRequest()
      } catch (error) {
        if (!isZooKeeperError(error) || !(error.isRetryable || this.#outlives(error))) throw error
        await abortableSleep(this.#context.runtime, RECHECK_MS)
      }
    }
  }

  /** Whether the search can continue after session expiry: the node is not ephemeral, and the client renews its session. */
  #outlives(error: ZooKeeperError): boolean {
    return error.code === 'SESSION_EXPIRED' && !isEphemeral(this.#plan.body) && !isFinalState(this.#session.state)
  }

  #unknownOutcome({ wireCode }: ZooKeeperError): ZooKeeperError {
    const { path } = this.#plan
    const known = 'the connection was lost, and the node is missing: either it was not created, or another client has deleted it'
    return new ZooKeeperError('CONNECTION_LOSS', `create ${path}: ${known} (CONNECTION_LOSS)`, {
      path,
      wireCode,
      mayHaveBeenApplied: true,
    })
  }

  async #deleteUnwanted(node: CreatedNode): Promise<void> {
    try {
      await this.#untilAnswered(() => this.#session.request(deleteNode, node.path, node.path, -1))
    } catch (error) {
      if (isZooKeeperError(error, 'NO_NODE') || isFinalState(this.#session.state)) return
      this.#logger.error('could not delete the node of a cancelled create', { path: node.path, error })
    }
  }
}

/**
 * Whether the node has never had a child deleted. After c child creations, servers report `cversion = 2c - numChildren`, which
 * equals `numChildren` only if all children still exist. The formula does not hold for `/` and `/zookeeper`, because c does not
 * include their built-in children.
 */
function hasLostNoChild(path: string, { cversion, numChildren }: Stat): boolean {
  return path !== '/' && path !== '/zookeeper' && cversion === numChildren
}

/** The error for a create whose reply was lost, and whose node cannot be found because of `error`. */
function endedBy(error: ZooKeeperError, { path }: ZooKeeperError): ZooKeeperError {
  return new ZooKeeperError(error.code, error.message, { path, wireCode: error.wireCode, mayHaveBeenApplied: true, cause: error })
}

function noneIfMissing(error: unknown): string[] {
  if (isZooKeeperError(error, 'NO_NODE')) return []
  throw error
}
