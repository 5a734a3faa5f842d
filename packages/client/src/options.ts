import type { Acl } from '@tskeeper/protocol'
import type { Logger } from '@tskeeper/protocol/basics'
import type { DataInput } from './data-encoding.ts'
import type { ZooKeeperError } from './errors.ts'
import type { ClientRuntime, Random } from './runtime/runtime.ts'
import type { SaslMechanism } from './sasl.ts'
import type { TlsOptions } from './transport/tls-options.ts'
import type { WatchFn } from './watch/watch-event.ts'

/** Options of a client. All have defaults. */
export interface ClientOptions {
  /**
   * Tells people which program this is, such as `billing-7f9c`. It is the default data of the client's nodes in locks, semaphores and
   * elections, so `tskeeper locks`, the console and `LeaderObserver` show it. A queue shows it as the worker of a running job. It
   * identifies nothing, and replicas may share it. A value that is no string of at most 200 characters is ignored
   * with a warning. None by default.
   */
  readonly name?: string
  /**
   * The requested session timeout: how long servers keep the session without hearing from the client. Servers may grant a
   * different value. 30,000 by default.
   */
  readonly sessionTimeoutMs?: number
  /**
   * Timeout of one connection attempt, from the DNS lookup to the server's answer. If it is set, nothing outlasts its attempt.
   *
   * By default, a single server gets the session timeout. With several, the client moves on after one second, and doubles that with
   * each round, up to the session timeout divided by the number of servers. Each attempt looks up and dials afresh. The oldest
   * TCP or TLS handshake with each address continues meanwhile for up to that maximum, and a slow lookup without limit. The client
   * uses the first connection that opens. Once two servers have accepted a connection but not answered in time, answers get
   * that maximum from the second round on, but at most half of the time that the session has left.
   */
  readonly connectTimeoutMs?: number
  /** Whether the client may use a read-only server (one that has lost its quorum) until it finds a server that accepts writes. */
  readonly readOnly?: boolean
  /** An existing session to resume. */
  readonly session?: SessionCredentials
  /** Credentials to send on each new connection. */
  readonly auth?: readonly AuthCredentials[]
  /** The SASL mechanism that authenticates each new connection, such as `digestMd5('bob', 'secret')` or `kerberos()`. */
  readonly sasl?: SaslMechanism
  /**
   * Retry policy of operations that do not set their own. `retries.none` by default. Each retry is a new call, which does not
   * keep its place among the others: a read may see your later writes.
   */
  readonly retry?: RetryPolicy
  /**
   * Maximum request size in bytes, 1,048,575 by default. A longer request rejects with `REQUEST_TOO_LARGE`, as does one above the limit
   * that a tskeeper server reports. For Apache's servers, set it to their `jute.maxbuffer`.
   */
  readonly maxPacketBytes?: number
  /**
   * Maximum reply size in bytes. Listing very many children needs a large reply. 64 MiB by default.
   *
   * A longer reply ends the connection, and its call rejects with `REPLY_TOO_LARGE`. Write results need 256 KiB, so a smaller
   * limit turns `retryWrites` off, and is refused together with `retryWrites: true`.
   */
  readonly maxReplyBytes?: number
  /** Deadline in milliseconds of operations that do not set their own. None by default. */
  readonly requestTimeoutMs?: number
  /**
   * Deadline in milliseconds of your calls of recipes that wait only for servers, unless they set their own: `tryAcquire`, a queue's
   * `put`, `poll`, `cancel` and inspection, and the calls that read or write a value, a counter, an id, a gate or a list once. None by
   * default, so they wait through an outage. If a write times out, its error may have `mayHaveBeenApplied`.
   *
   * It does not cover waits for other clients, caches and maintained nodes, the recipes' own calls as in `process` and schedules,
   * or `acknowledge`, `retry`, `fail`, `release` and `close`. In the handler of a job or a schedule, pass its `signal` to exempt
   * a call. Elsewhere, pass `deadlineMs: Infinity`.
   */
  readonly recipeTimeoutMs?: number
  /**
   * Whether the client starts a new session when its session expires. Persistent watches and `observe` continue in the new
   * session and report a gap. Ephemeral nodes, one-shot watches and pending requests are lost. False by default.
   */
  readonly renewSession?: boolean
  /**
   * Whether calls that are in flight when the connection breaks continue once the session has resumed. True by default. If false,
   * they reject with `CONNECTION_LOSS` at once.
   *
   * A write settles with its real result, and is sent again only if it was not applied. It rejects with `CONNECTION_LOSS` if no
   * server knows its outcome, as Apache's never do. A read is sent again, unless a later write of the session may have changed its
   * result or the events of its watch. Then it rejects with `CONNECTION_LOSS`, too.
   *
   * The client sends unanswered requests again in their order, before any newer request. All wait for up to one session timeout from
   * when the client gives up its connection, even if `isSuspect` is true. `requestTimeoutMs` shortens the wait.
   * To notice a lost connection at once, listen for the state `suspended`.
   *
   * A request is sent again at most five times while it is the oldest unanswered one, because it may be what ends the
   * connections. From the second time on, the other requests wait for its reply. After the fifth time it rejects with
   * `CONNECTION_LOSS`, and so do the other unanswered requests. If a member's records of results have a gap, the client
   * reconnects once to ask the next member.
   */
  readonly retryWrites?: boolean
  /**
   * Without a logger, the client reports errors, mistakes of the program, an expired session, lost claims, invalid configurations and
   * refused pins as warnings of the platform (on Node, of `process`), and drops all other messages. Of each of the last four it reports at
   * most five a minute. `silentLogger` drops all messages. If the logger throws, the client passes the entry again with its fields as text.
   */
  readonly logger?: Logger
  /** If present, every connection is encrypted. */
  readonly tls?: TlsOptions
  /** The client's clock, timers, random numbers and connections. The platform's own by default. */
  readonly runtime?: ClientRuntime
}

/** Id and password of a session, with which a client can resume it. */
export interface SessionCredentials {
  readonly id: bigint
  /** 16 bytes. */
  readonly password: Uint8Array
}

/** An identity for access control lists, such as scheme `digest` and auth `user:password`. */
export interface AuthCredentials {
  readonly scheme: string
  readonly auth: string | Uint8Array
}

/** Decides whether a failed operation is tried again, and when. */
export interface RetryPolicy {
  /**
   * The pause before the next attempt, in milliseconds, or null to give up.
   * `attempt` is the number of attempts made so far (1 after the first), `elapsedMs` the time since the first began.
   */
  nextDelayMs(attempt: number, elapsedMs: number, error: ZooKeeperError, random: Random): number | null
  /**
   * Whether to also retry writes that may already have taken effect. If false, the client retries only reads and writes that
   * certainly had no effect. A protected create can usually determine the outcome itself.
   *
   * A repeated write may see the effect of the first attempt: a `create` finds its own node (`NODE_EXISTS`), a `delete` finds
   * nothing (`NO_NODE`), and a `set` with a version finds its own change (`BAD_VERSION`). Such an error has `mayHaveBeenApplied`.
   */
  readonly repeatsAmbiguousWrites: boolean
}

/** Options of every operation. */
export interface OperationOptions {
  /**
   * Cancels the operation: the promise rejects with `ABORTED`. The server may still carry out a request that was already sent.
   */
  readonly signal?: AbortSignal
  /** Milliseconds from the call until the promise rejects with `TIMEOUT`, including all retries. */
  readonly deadlineMs?: number
  /** Decides whether and when the client tries again. */
  readonly retry?: RetryPolicy
}

/** Options of reads. */
export interface ReadOptions extends OperationOptions {
  /**
   * Whether the read must see every write that any client completed before the call. This costs a round trip to a quorum, plus a
   * no-op write if the leader runs Apache ZooKeeper. Without a quorum the call waits or rejects. False by
   * default: the server answers from its own copy, which may be stale.
   *
   * The client sends a second request, the fence, just before the read. Reads that start together share one fence, and each retry
   * has a new one. The first such read of a connection takes one more round trip to learn which fence the server needs, and later
   * requests, except `addAuth`, wait behind it. If the fence fails, the read rejects with the same code and sets no watch. A
   * read-only server refuses it with `NOT_READ_ONLY`.
   */
  readonly linearizable?: boolean
}

/** Options of reads that can set a watch. */
export interface WatchOptions extends ReadOptions {
  /** Called once, at the first change after the read. */
  readonly watch?: WatchFn
}

/** Options of `children` and `childrenWithStat`. */
export interface ChildrenOptions extends WatchOptions {
  /**
   * Also lists `_tskeeper_pin`, the child that keeps a container that holds a value. For tools that copy trees.
   *
   * Recursive watches leave the pin out, too. Exports and other libraries show it, and `numChildren` and `getAllChildrenNumber`
   * count it.
   */
  readonly withPin?: boolean
}

/** Options of `removeWatches`. */
export interface RemoveWatchesOptions extends OperationOptions {
  /** If there is no connection, remove the watches from the client immediately instead of waiting for one. */
  readonly local?: boolean
}

/** Options of `set`, `setAcl` and `delete`. */
export interface VersionOptions extends OperationOptions {
  /** The version that the node must have. The default, -1, matches any version. */
  readonly version?: number
}

/** Options of `delete`. */
export interface DeleteOptions extends VersionOptions {
  /**
   * Also deletes all descendants, one by one, including nodes that other clients create meanwhile. This is not atomic: other
   * clients may see a partial tree. `version` is checked before the first deletion and again with the last. If the call fails
   * after a deletion, its error has `mayHaveBeenApplied`.
   */
  readonly recursive?: boolean
  /** Succeed if the node does not exist. */
  readonly missingOk?: boolean
}

/** Kinds of nodes without a time to live. */
export type PlainCreateMode = 'persistent' | 'ephemeral' | 'persistent-sequential' | 'ephemeral-sequential' | 'container'

/** Kinds of nodes with a time to live. */
export type TtlCreateMode = 'ttl' | 'ttl-sequential'

/** Kinds of nodes. */
export type CreateMode = PlainCreateMode | TtlCreateMode

/** The create mode. `ttlMs` is required for the two TTL modes and not allowed for the others. */
export type CreateKind =
  | { readonly mode?: PlainCreateMode; readonly ttlMs?: never }
  | {
      readonly mode: TtlCreateMode
      /** Milliseconds without a change after which the node is deleted, if it has no children; at most 1,099,511,627,775. */
      readonly ttlMs: number
    }

/** Options of `create`. */
export type CreateOptions = OperationOptions &
  CreateKind & {
    /** Access control list of the node. By default everyone may do everything. */
    readonly acl?: readonly Acl[]
    /**
     * Creates missing parents as persistent nodes without data, with the same access control list. If the call then fails, they stay, and
     * its error names them.
     */
    readonly withParents?: boolean
    /**
     * Prefixes the node's name with `_c_<uuid>-`, so that the client can find the node if the connection is lost before the reply
     * arrives. The call then keeps trying until the session ends or the deadline passes, and creates at most one node. With
     * `renewSession`, the search for a non-ephemeral node continues in the next session. Rejects with `CONNECTION_LOSS` if the
     * node is missing but another client may have deleted it.
     *
     * That happens in directories where other clients create and delete all the time. The error has `mayHaveBeenApplied`, but the
     * node does not exist. If a second node does no harm, call again. Otherwise put the create into a transaction that also sets
     * a node of your own with its current `version`, so that the server refuses a repetition.
     *
     * If the call is aborted or its deadline passes, the client deletes the node if the server created it.
     */
    readonly protected?: boolean
  }

/** The mode and ACL of a node that a transaction creates. */
export type TransactionCreateOptions = CreateKind & { readonly acl?: readonly Acl[] }

/** One operation of a transaction. */
export type TransactionOperation =
  | ({ readonly type: 'create'; readonly path: string; readonly data?: DataInput } & TransactionCreateOptions)
  | { readonly type: 'set'; readonly path: string; readonly data: DataInput; readonly version?: number }
  | { readonly type: 'delete'; readonly path: string; readonly version?: number }
  | { readonly type: 'check'; readonly path: string; readonly version: number }

/** One read of a `multiRead`. */
export type ReadOperation = { readonly type: 'get' | 'children'; readonly path: string }

/** Options of `reconfig`: either the changes, or the whole new membership. */
export type ReconfigOptions = OperationOptions & {
  /** The version that the current configuration must have. The default, -1n, matches any version. */
  readonly fromVersion?: bigint
} & (
    | {
        /** Servers to add or to change, each as `server.<id>=...`. */
        readonly joining?: readonly string[]
        /** Ids of servers to remove. */
        readonly leaving?: readonly (string | number)[]
        readonly members?: never
      }
    | {
        /** All servers of the new configuration, each as `server.<id>=...`. */
        readonly members: readonly string[]
        readonly joining?: never
        readonly leaving?: never
      }
  )

/** Options of the iterators. */
export interface IterationOptions {
  /** Ends the iteration. */
  readonly signal?: AbortSignal
}

/** Options of `observe`. */
export interface ObserveOptions extends IterationOptions {
  /** If false, skip the values missed while disconnected and continue with the latest one. True by default. */
  readonly resume?: boolean
}
