// Calls that only the recipes and our commands need. They are not methods of the client, where they could collide with those of a subclass.

import type { Acl } from '@tskeeper/protocol'
import type { ClaimRequest, JobQuery, Look, QueueReply } from '@tskeeper/protocol/queues'
import type { DataInput } from './data-encoding.ts'
import type { ZooKeeperError } from './errors.ts'
import type { OperationOptions, TransactionOperation } from './options.ts'
import type { AclValue, CreatedNode } from './results.ts'
import type { SessionReport } from './session/session-errors.ts'
import type { Stat } from './stat.ts'

/** A node's Stat, or null if it is missing. Without read permission: `own` for this session's ephemeral node, else `unreadable`. */
export type FoundNode = Stat | null | 'own' | 'unreadable'

/** The reply to a getACL that also asks for the node's kind. A field is null if the server does not report it. */
export interface NodeDescription extends AclValue {
  readonly isContainer: boolean | null
  /** 0 for a node without a TTL. */
  readonly ttlMs: number | null
  /** Whether the node is a container whose value will vanish with its last child. */
  readonly isValueUnpinned: boolean | null
}

/** Checks a node each time that a write is about to be sent: see `WriteGuards`. */
export interface WriteGuard {
  readonly path: string
  /** Whether the write may skip the node check while the current connection stays open. */
  readonly isTrusted: boolean
  /** Returns the error that fails the write, or null to send it. Must not throw. */
  readonly refusal: (found: FoundNode) => ZooKeeperError | null
  /**
   * Like `refusal`, for the node's ACL and kind. The write fails if the node is missing, and is sent if this client may not read the ACL.
   */
  descriptionRefusal?(node: NodeDescription): ZooKeeperError | null
}

/** Observes how a client removes one of its own ephemeral nodes. Its functions must not throw. */
export interface DeletionListener {
  /** The client submits a delete of the node, alone or in a transaction. The returned function gets the request's error, or null. */
  onDelete(): (error: ZooKeeperError | null) => void
  /** A delete, or any part of a transaction, has found the node missing. */
  onMissing?(): void
  /** The client is about to close its session. */
  onClose(): void
}

/**
 * The client option of `zkCli.sh`, which like Apache's shell must add no child that other libraries would list. It is also the option of a
 * `setAcl` of a node that the user has not named. A symbol is not public. It is registered for the same reason as `RECIPE_HOOKS_KEY`.
 */
export const WITHOUT_PINS_OPTION: unique symbol = Symbol.for('tskeeper.client.withoutPins')

/** The option of `setAcl` by which a command, in place of the logger, gets the warning about a refused pin. Its function must not throw. */
export const REFUSED_PIN_OPTION: unique symbol = Symbol('refused pin')

/**
 * The option of `observe` and `observeTree` for the recipes' views, which need the error of a reply above `maxReplyBytes` as their
 * `failure`. The iterator then throws it instead of waiting. It is registered for the same reason as `RECIPE_HOOKS_KEY`.
 */
export const THROWS_IF_TOO_LARGE_OPTION: symbol = Symbol.for('tskeeper.client.throwsIfTooLarge')

/** The requests of a free lock. They skip the checks of arguments and the retry policy, which would cost more than the requests. */
interface LockRequests {
  /** Creates an empty container, whose path is known to be valid. The result has the server's path. */
  createContainer(path: string, acl: readonly Acl[]): Promise<CreatedNode>
  /** A protected create without a deadline. It is repeated after a lost reply, so no other client may delete such nodes. */
  createProtected(
    path: string,
    data: DataInput,
    acl: readonly Acl[],
    mode: 'ephemeral-sequential' | 'persistent-sequential',
  ): Promise<CreatedNode>
  /** Lists a directory whose path is known to be valid. */
  listChildren(path: string): Promise<string[]>
  /** Deletes the guard's node, which cannot have children. */
  deleteEphemeral(guard: WriteGuard): Promise<void>
}

/** The jobs that the leader has claimed for this session. */
export interface Grant {
  /** For each, whether the claim has counted the attempt in the entry's Stat. */
  readonly areCounted: readonly boolean[]
  /** Decoded on demand, because the look behind the claim usually brings them. */
  names(): string[]
}

/** A claim of this session, with its entry. */
export interface HeldJob {
  readonly name: string
  readonly czxid: bigint
  readonly data: Uint8Array
  readonly stat: Stat
}

/** Null if the server lacks the extension. */
export type QueueReading<Answer> = { readonly reply: QueueReply<Answer>; readonly held: readonly HeldJob[] } | null

/** The requests of the queue extension. `entries` is a queue's directory of entries, whose path is known to be valid. */
interface QueueRequests {
  readQueue<Answer>(entries: string, read: JobQuery | Look): Promise<QueueReading<Answer>>
  claimJobs(entries: string, request: ClaimRequest, acl: readonly Acl[]): Promise<Grant>
  /** A transaction whose paths are known to be valid, and whose results nobody needs. */
  endJobs(operations: readonly TransactionOperation[], guard: WriteGuard): Promise<void>
  /**
   * Calls `wake` once, when the member wakes this client's place in the line at `path`, or the connection ends. The returned function
   * cancels that, and with `isLeaving` also tells the member.
   */
  listenInWaitQueue(path: string, wake: () => void): (isLeaving: boolean) => void
}

export interface RecipeHooks extends LockRequests, QueueRequests {
  /** `ClientOptions.name`, or an empty string. */
  readonly name: string
  /** `ClientOptions.recipeTimeoutMs`, or null. */
  readonly recipeTimeoutMs: number | null
  readonly maxReplyBytes: number
  /** False with `WITHOUT_PINS_OPTION`. */
  readonly addsPins: boolean
  /** Runs `call` before the session's next request or `close`, or when it is no longer suspended. Returns a cancel function. */
  defer(call: () => void): () => void
  /** Returns the options that put a call's writes under a guard. */
  guard(guard: WriteGuard): OperationOptions
  /** Sets the node's only listener, for this client and its views. Returns a function that removes it. */
  onDeletion(path: string, listener: DeletionListener): () => void
  /** The rejection handler for public methods: see `SessionErrors`. */
  readonly rethrow: (error: unknown) => never
  /** What the program has learned about the present session. The object stays up to date, and keeps referring to that session. */
  sessionReport(): Readonly<SessionReport>
  /** Calls the listener after each `state` and `suspect` event. Returns a function that removes it. */
  onSessionChange(listener: () => void): () => void
  /** Returns the node's Stat if the client's most recent request was a read of that node, or else null. */
  justRead(path: string): Stat | null
  /** Removes one callback of a one-shot watch. Also removes the server's watch, unless the session needs any watch on that path. */
  forgetWatch(path: string, watch: () => void): void
  /** How many more nodes, or bytes, the hard quota allows below a path. Quotas are stored outside the client's chroot. */
  quotaRoom(path: string, unit?: 'nodes' | 'bytes'): Promise<number>
  /** Whether the server that was asked last has reported its request limit. */
  knowsRequestLimit(): boolean
}

/** A registered symbol, because the recipes may have loaded another copy of this module than the program. */
export const RECIPE_HOOKS_KEY: symbol = Symbol.for('tskeeper.client.hooks')

/** Undefined, despite its type, for an object that the argument rule `client` refuses. */
export function hooksOf(client: object): RecipeHooks {
  return (client as Record<symbol, RecipeHooks>)[RECIPE_HOOKS_KEY] as RecipeHooks
}
