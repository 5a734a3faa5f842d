// The complete plan of a run, made from its seed: the servers, the faults and the clients' operations. A plan stays valid if
// items are removed from it, which the shrinker relies on.

import type { Relocation } from '../world/address-pool.ts'
import type { PortBlockMode } from '../world/virtual-network.ts'
import type { BaseSettings } from './base-settings.ts'

/** The number of keys that all clients write. */
export const SHARED_KEY_COUNT = 3

/**
 * The events that can trigger a fault: a server sends a vote, accepts an epoch, acknowledges NEWLEADER, gets a quorum, begins to serve, is
 * asked to resume a session, moves or changes a stored snapshot, or proposes a transaction.
 */
export const FAULT_TRIGGER_EVENTS = [
  'vote',
  'promise',
  'newleader',
  'established',
  'serving',
  'resumption',
  'snapshot',
  'proposal',
] as const
export type FaultTriggerEvent = (typeof FAULT_TRIGGER_EVENTS)[number]

/** A fault waits for the event, but at most for `withinMs`, and strikes `delayMs` later. */
export interface FaultTrigger {
  /** The triggering event. `reply` is the acknowledgement of an operator's command. */
  readonly event: FaultTriggerEvent | 'reply'
  /** If set, only an event on this server triggers the fault. */
  readonly server?: number
  readonly withinMs: number
  readonly delayMs: number
}

interface Timing {
  readonly atMs: number
  readonly durationMs: number
  readonly aim?: FaultTrigger
  /**
   * Overrides the fault's server: the server of the event, one with this role at that moment, the server of the preceding fault, or a
   * follower other than that one.
   */
  readonly target?: 'subject' | 'leader' | 'follower' | 'same' | 'other-follower'
  /** The fault continues after `durationMs`, until a healthy quorum has served clients in spite of it. */
  readonly isLasting?: boolean
  /** While the fault lasts, neither a supervisor nor the end of another fault restarts the server. */
  readonly staysDown?: boolean
}

/** The latest time at which a fault's `durationMs` can end, including the wait for its trigger. */
export function faultEndMs({ atMs, durationMs, aim }: Fault): number {
  return atMs + durationMs + (aim === undefined ? 0 : aim.withinMs + aim.delayMs)
}

export const CORRUPTION_KINDS = ['deleted', 'emptied', 'cut', 'flipped', 'zeroed'] as const

/** The steps in which a server replaces or removes a file, each with the operation of the disk that can fail in it. */
export const CONFIG_FILE_WRITE_STEPS = {
  create: 'open',
  write: 'write',
  datasync: 'sync',
  rename: 'rename',
  remove: 'remove',
  syncDirectory: 'sync',
} as const

/** Corruption of one file of a kind, or of all. `choice` is the seed for the file and the offset. */
export interface FileCorruption {
  readonly files: 'logs' | 'snapshots' | 'records' | 'epochs' | 'markers' | 'log-volume'
  readonly areAll: boolean
  readonly way: (typeof CORRUPTION_KINDS)[number]
  readonly choice: number
}

/** A program that holds an ephemeral node. A busy one also reads it all the time. */
export interface SessionHolderPlan {
  readonly timeoutMs: number
  readonly isBusy: boolean
  /** The program begins at this server and writes all the time, with or without `retryWrites`. Its waits and moves are checked. */
  readonly writer?: { readonly server: number; readonly retries: boolean }
}

/** A fault that affects one of the scenario's session holders. */
export type SessionHolderFault = { readonly holder: number } & (
  | { readonly kind: 'slow-lookups' | 'slow-handshakes'; readonly extraMs: number }
  | { readonly kind: 'narrow-downlink'; readonly bytesPerMs: number }
  /** The session holder sends `count` concurrent reads of its 1 kB node. */
  | { readonly kind: 'read-burst'; readonly count: number }
  | { readonly kind: 'pause-holder' | 'kill-holder' | 'unplug-holder' }
)

/** A second ensemble with the same ids and ports. */
export interface NeighbourPlan {
  /** Both ensembles list the same short host names, as in two namespaces. */
  readonly hasSameNames: boolean
  readonly isReconfigEnabled: boolean
  /** See `AddressPool`. */
  readonly areFreeAddressesSilent: boolean
  /** Each ensemble has an `ensembleAuthName`, and the clients that use host names send it. */
  readonly areEnsemblesNamed: boolean
}

/** A member is killed and loses its address. It restarts after `downMs`, or else at the end. Its name is wrong until the end. */
export type RelocationFault = Relocation & { readonly downMs?: number }

/** An event in the second ensemble. `neighbour` is the id of its member. */
export type NeighbourFault = { readonly neighbour: number } & (
  | ({ readonly kind: 'relocate-neighbour' } & RelocationFault)
  /** The member is down, or gets the leadership, or is listed again, which gives the list a new version. */
  | { readonly kind: 'kill-neighbour' | 'elect-neighbour' | 'reconfigure-neighbour' }
  | { readonly kind: 'load-neighbour'; readonly writeCount: number }
)

/** A fault that starts at `atMs` and lasts for `durationMs`. */
export type Fault = Timing &
  (
    | { readonly kind: 'crash' | 'kill' | 'pause' | 'hang' | 'stop'; readonly server: number }
    | SessionHolderFault
    | NeighbourFault
    | ({ readonly kind: 'relocate'; readonly server: number } & RelocationFault)
    /** Like `crash`, but the machine resets no connection and refuses none until it is back. */
    | { readonly kind: 'power-off'; readonly server: number }
    /** As under a CPU limit, the process runs for `runMs` and then stands still for `stallMs`, again and again. */
    | { readonly kind: 'throttle'; readonly server: number; readonly runMs: number; readonly stallMs: number }
    /** The running server reaches neither members nor clients. */
    | { readonly kind: 'unplug'; readonly server: number }
    | { readonly kind: 'backup'; readonly server: number }
    /** The delay of the server's messages to the others grows by `growth` milliseconds in each millisecond. */
    | { readonly kind: 'congestion'; readonly server: number; readonly growth: number }
    /** The current leader is killed or stopped. */
    | { readonly kind: 'depose'; readonly way: 'kill' | 'stop' }
    /** An operator asks `server` for another leader: `to`, or any if that is 0. */
    | { readonly kind: 'move-leader'; readonly server: number; readonly to: number }
    /** The power of all servers fails. */
    | { readonly kind: 'blackout' }
    /** The servers restart one after the other, as in an upgrade. */
    | { readonly kind: 'rolling-restart' }
    /** The power fails at the server's disk change number `change`, counted from the start of the fault. */
    | { readonly kind: 'crash-in-write'; readonly server: number; readonly change: number }
    /** The server leaves the ensemble or becomes an observer, and returns when the fault ends. */
    | { readonly kind: 'reconfigure'; readonly server: number; readonly becomesObserver: boolean }
    /** These servers leave in one reconfiguration. The ensemble grows again when the fault ends. */
    | { readonly kind: 'shrink'; readonly servers: readonly number[] }
    /**
     * Drops the messages from these servers to the others, and also in the other direction unless `isOneWay`. Clients are not
     * affected.
     */
    | { readonly kind: 'partition'; readonly servers: readonly number[]; readonly isOneWay: boolean }
    /**
     * Partitions or pauses one server for each of `roles`, chosen by its role at that moment. Clients still reach it. A `hang` pauses only
     * the main thread.
     */
    | {
        readonly kind: 'isolate'
        readonly roles: readonly ('leader' | 'follower' | 'observer')[]
        readonly way: 'both' | 'outgoing' | 'incoming' | 'pause' | 'hang'
      }
    | { readonly kind: 'cut'; readonly from: number; readonly to: number; readonly isOneWay: boolean }
    | { readonly kind: 'reset'; readonly from: number; readonly to: number }
    | { readonly kind: 'slow-link'; readonly from: number; readonly to: number; readonly extraMs: number }
    /** Delays the messages from other servers to this server by `extraMs`. */
    | { readonly kind: 'lag'; readonly server: number; readonly extraMs: number }
    | { readonly kind: 'cut-client'; readonly client: number; readonly server: number }
    /** Delays the messages from all servers to this client by `extraMs`. */
    | { readonly kind: 'late-replies'; readonly client: number; readonly extraMs: number }
    /** The client's messages reach no server. Replies that are under way still arrive. */
    | { readonly kind: 'mute-client'; readonly client: number }
    /** The client loses its connection and looks for another server. */
    | { readonly kind: 'reset-client'; readonly client: number }
    /** Like `reset-client`, but the client's messages are also delayed, and its next connection breaks after receiving `bytes`. */
    | { readonly kind: 'flaky-client'; readonly client: number; readonly extraMs: number; readonly bytes: number }
    /**
     * The client's connection drops replies, then also holds requests back, and breaks after `silentMs` at the client's end only. Its
     * next `handshakeCount` connections hold their handshakes back and break, too. The servers get the held bytes when the fault ends.
     */
    | { readonly kind: 'late-bytes'; readonly client: number; readonly silentMs: number; readonly handshakeCount: number }
    | { readonly kind: 'clock-jump'; readonly server: number; readonly jumpMs: number }
    /**
     * A sync takes up to `syncMs`, or exactly that if `isSteady`. With `callMs`, the other calls are slow too, and a blocking one pauses
     * the server.
     */
    | {
        readonly kind: 'slow-disk'
        readonly server: number
        readonly syncMs: number
        readonly callMs?: number
        readonly isSteady?: boolean
      }
    /** These calls return only when the fault is over. A blocking one pauses the server until then. */
    | { readonly kind: 'hung-disk'; readonly server: number; readonly calls: 'syncs' | 'all' }
    | { readonly kind: 'failing-disk'; readonly server: number; readonly operation: 'write' | 'sync' | 'rename' }
    /** This step fails each time, for the configuration files whose names contain `file`. */
    | {
        readonly kind: 'failing-config'
        readonly server: number
        readonly file: string
        readonly step: keyof typeof CONFIG_FILE_WRITE_STEPS
      }
    | { readonly kind: 'full-disk'; readonly server: number; readonly spareBytes: number }
    /** The running server finds that it may not write to its directories, which delays a repair. */
    | { readonly kind: 'unwritable'; readonly server: number }
    /** The server is at its memory limit. This needs `Settings.freeMemoryBytes`. */
    | { readonly kind: 'full-memory'; readonly server: number }
    /** Another program occupies the server's quorum port. The server cannot become the leader, unless it already listens there. */
    | { readonly kind: 'taken-port'; readonly server: number }
    /** No server can resolve the server's name, itself included. */
    | { readonly kind: 'unknown-name'; readonly server: number }
    /** The server can listen on its quorum port, but neither new nor existing connections get through. */
    | { readonly kind: 'blocked-port'; readonly server: number; readonly way: PortBlockMode }
    /** A firewall forgets the existing election connections and drops their packets forever. */
    | { readonly kind: 'forgotten-links' }
    /** Every lookup of a name fails, or gets no answer. */
    | { readonly kind: 'no-name-server'; readonly isHanging: boolean }
    /** One server creates a backup at the start, and another one restores it at the end. */
    | { readonly kind: 'restore'; readonly server: number; readonly to: number }
    /** The server has a separate volume for its logs, but starts without the `dataLogDir` setting. */
    | { readonly kind: 'forgotten-logs'; readonly server: number }
    /** At the start an operator copies the log directory; at the end the server is started once with that copy as its `dataLogDir`. */
    | { readonly kind: 'outdated-logs'; readonly server: number }
    /**
     * The server's files are corrupted at the end. Unless it keeps `running`, it goes down at the start, and returns after the corruption.
     */
    | {
        readonly kind: 'damage'
        readonly server: number
        readonly state: 'running' | 'stop' | 'kill' | 'crash'
        readonly harms: readonly FileCorruption[]
      }
    /** Deletes all logs, and all snapshots unless `areSnapshotsKept`. Occurs only in saved scenarios. */
    | { readonly kind: 'deleted-files'; readonly server: number; readonly areSnapshotsKept: boolean }
    /** The volume with the logs is lost, the one with the snapshots is not. */
    | { readonly kind: 'lost-logs'; readonly server: number }
    /** The server's volume is lost, and it starts with an empty one. */
    | { readonly kind: 'empty-disk'; readonly server: number }
    /** At the start an operator copies the server's volume; at the end the copy replaces the volume. */
    | { readonly kind: 'older-disk'; readonly server: number }
    /** The server starts with the volume of another installation, which is this number of epochs ahead. Apache's has no cluster ID. */
    | { readonly kind: 'foreign-disk'; readonly server: number; readonly epochsAhead: number; readonly hasNoId?: boolean }
    /** The server leaves the ensemble, serves a client in standalone mode for a while, and rejoins with the resulting data. */
    | { readonly kind: 'strayed-disk'; readonly server: number }
    /**
     * The server starts with a copy of another member's volume. If they are swapped, the other member gets this server's volume.
     */
    | { readonly kind: 'copied-disk'; readonly server: number; readonly source: number; readonly isSwapped: boolean }
  )

export const TREE_READ_KINDS = [
  'data',
  'exists',
  'children',
  'children-and-stat',
  'acl',
  'descendants',
  'ephemerals',
  'usage',
  'multi',
] as const
export type TreeReadKind = (typeof TREE_READ_KINDS)[number]

export const COUNTER_WRITE_KINDS = [
  'set',
  'set-wrong-version',
  'create',
  'create-existing',
  'delete',
  'acl',
  'multi',
  'multi-wrong-version',
] as const
export type CounterWriteKind = (typeof COUNTER_WRITE_KINDS)[number]

export const LOCK_MODES = ['read', 'write', 'downgrade', 'multi'] as const

/** An operation of a client, `waitMs` after the start of the preceding one. */
export type Operation = { readonly waitMs: number } & (
  | { readonly kind: 'create' | 'create-ephemeral' | 'delete' }
  | { readonly kind: 'get' | 'get-watched' | 'sync-get' | 'linearizable-get' | 'set' | 'set-version'; readonly key: number }
  /** A node with this number of bytes, which may be more than a server accepts. */
  | { readonly kind: 'create-large'; readonly bytes: number }
  | { readonly kind: 'get-created' }
  | { readonly kind: 'multi'; readonly keys: readonly number[]; readonly fails: boolean }
  | { readonly kind: 'lock'; readonly holdMs: number }
  /** Holds the lock of `keys`. Only `multi` has several keys. */
  | {
      readonly kind: 'lease'
      readonly way: (typeof LOCK_MODES)[number]
      readonly keys: readonly number[]
      readonly holdMs: number
    }
  | { readonly kind: 'close' }
  /** Creates a container, or a TTL node if `ttlMs` is set. The related operations use the newest such node or its children. */
  | { readonly kind: 'make-reaped'; readonly ttlMs: number }
  | { readonly kind: 'fill-reaped' | 'empty-reaped' | 'touch-reaped' | 'get-reaped' }
  /** Replaces the newest container or TTL node with a persistent node. */
  | { readonly kind: 'replace-reaped' }
  | { readonly kind: 'put' }
  /** Takes an entry from the queue and works on it. */
  | { readonly kind: 'take'; readonly workMs: number }
  /** Takes part in a leader election: `lead` uses a `LeaderLatch`, and `select` uses a `LeaderSelector`. */
  | { readonly kind: 'lead' | 'select'; readonly holdMs: number }
  /** `publish` writes a `Configuration`, and `lock-below` takes a lock whose parent is that node. */
  | { readonly kind: 'publish' | 'lock-below'; readonly key: number }
  /** `post` creates a protected node under a shared parent, the board. `clear-board` keeps deleting the board's children for a while. */
  | { readonly kind: 'post' }
  | { readonly kind: 'clear-board'; readonly holdMs: number; readonly parent?: 'kept' | 'deleted' | 'replaced' }
  /** `guard` restricts a shared node's ACL to some clients; the `guarded-` operations try to access it. `choice` is the random seed. */
  | { readonly kind: 'guard' | 'guarded-get' | 'guarded-set'; readonly choice: number }
  /** A read that a server without a quorum may answer. */
  | { readonly kind: 'read-only-get'; readonly key: number }
  /** Creates parents with `width` children each, and deletes them again. */
  | { readonly kind: 'tree-cycle'; readonly width: number; readonly isEphemeral: boolean; readonly isLastKept: boolean }
  /** Sets a hard quota on the subtree that `tree-cycle` uses. */
  | { readonly kind: 'tree-quota'; readonly countMax: number }
  /** Sets the data or ACL of a node from `tree-cycle`. `choice` selects the node. */
  | { readonly kind: 'tree-set' | 'tree-acl'; readonly choice: number }
  | { readonly kind: 'tree-read'; readonly choice: number; readonly read: TreeReadKind; readonly isWatched: boolean }
  /** Requests with ClickHouse Keeper's extensions, or an ordinary write to the same nodes. `choice` is the random seed. */
  | { readonly kind: 'keeper-burst' | 'keeper-plain'; readonly choice: number }
  /** `churn` makes `count` changes to a few shared paths; `pipeline` sends concurrent calls for a private node. `choice` is the seed. */
  | { readonly kind: 'churn'; readonly choice: number; readonly count: number }
  | { readonly kind: 'pipeline'; readonly choice: number }
  | RoamingSessionOperation
  | LargeSessionOperation
  /** A write to the shared counter or its sequential children. `deadlineMs` replaces the usual deadline. */
  | { readonly kind: 'count'; readonly write: CounterWriteKind; readonly deadlineMs: number | null }
)

/** The session creates ephemeral nodes, makes `writeCount` writes so that a snapshot begins, and ends. */
export interface LargeSessionOperation {
  readonly kind: 'large-session'
  readonly nodeCount: number
  readonly pathBytes: number
  readonly writeCount: number
}

/** An operation of a raw session, which numbers its requests from 1 on each connection. A client can have several such sessions. */
export type RoamingSessionOperation = {
  readonly session?: number
} /** Abandons the connection, and moves to `server`. With `timeoutMs` it asks for that timeout, and sends no pings. */ & (
  | { readonly kind: 'roam-connect'; readonly server: number; readonly timeoutMs?: number }
  /** Ends the connection, or makes the server end it for a frame that is too long. */
  | { readonly kind: 'roam-die' | 'roam-garble' }
  /** `roam-late-set` is a write on the session's most recently abandoned connection. `roam-own` creates an ephemeral node. */
  | { readonly kind: 'roam-set' | 'roam-late-set' | 'roam-get' | 'roam-sync-get' | 'roam-own'; readonly key: number }
)

/** Optional settings. A missing one has the servers' default. */
export interface OptionalScenarioSettings {
  /** See `shrinkSchedulerLimits`. In a saved scenario without this field, it follows from the seed. */
  readonly hasSmallLimits?: boolean
  /** The first client watches the whole tree. In a saved scenario without this field, it follows from the seed. */
  readonly isTreeWatched?: boolean
  readonly syncLimit?: number
  /** A supervisor restarts a server this long after it has exited by itself. */
  readonly restartMs?: number
  /** `leader.silenceLimitMs=0`: only `syncLimit` and `initLimit` end a role, so an election may take longer than five seconds. */
  readonly isFailoverSlow?: boolean
  /** `minSessionTimeout`. Learners and I/O threads report their sessions eight times in this period. */
  readonly minSessionTimeoutMs?: number
  /** The servers purge old files every second. */
  readonly isPurged?: boolean
  /** `syncEnabled=false`. */
  readonly areObserversUnlogged?: boolean
  /** The servers have `db.autocreate=false`, and an operator creates their files `initialize` at this time. */
  readonly initializesAtMs?: number
  /** Of two voters, the one that the quorum oracle allows to continue alone. */
  readonly favouredServer?: number
  /** The number of committed transactions that a member keeps in memory. */
  readonly windowLength?: number
  /** `snapshotSizeFactor=0`: a leader sends its log instead of a snapshot, however long it is. */
  readonly isLogPreferred?: boolean
  /** The fixed cost that each write charges to its server's `WriteBudget`, regardless of its size. */
  readonly writeCost?: number
  /** `globalOutstandingLimit` and `requestThrottleLimit`. */
  readonly outstandingLimit?: number
  readonly throttleLimit?: number
  /** The size of each socket's send buffer. */
  readonly sendBufferBytes?: number
  /** The rate of each connection between members, in each direction, until the faults are over. */
  readonly linkBytesPerMs?: number
  /** The servers have a `memoryLimit`, and each measurement finds this much free memory for data. */
  readonly freeMemoryBytes?: number
  /** Each client authenticates, and creates nodes that only its user may change. */
  readonly hasLogins?: boolean
  readonly isAudited?: boolean
  /** The server with `keepConnections=false`. */
  readonly closingServer?: number
  /** All servers have `leaderServes=no`. */
  readonly isLeaderIdle?: boolean
  /** A background snapshot sleeps this long after each node. */
  readonly snapshotPauseMs?: number
  /** Keep the snapshot slice size if `shrinkSchedulerLimits` has reduced it. Otherwise `snapshotPauseMs` makes each slice one node. */
  readonly keepsSlowSlices?: boolean
}

/** A writer connects to each of `servers`, and sends all its writes `waitMs` later. Every member has a quiet reader. */
export interface WriteBurstPlan {
  readonly connectMs: number
  readonly waitMs: number
  readonly servers: readonly number[]
  readonly writeCount: number
  readonly writeBytes: number
}

export interface Scenario {
  readonly seed: number
  /** The features from which the generator has made the scenario. They have no effect on the run. */
  readonly features?: readonly string[]
  /** Servers 1 to `voterCount` vote, the others observe. One voter without observers is a standalone server. */
  readonly voterCount: number
  readonly observerCount: number
  /** The speed of each server's clock. */
  readonly clockRates: readonly number[]
  /** The number of transactions between two snapshots of a server. */
  readonly snapCount: number
  readonly isSnapshotForced: boolean
  /** The servers have configuration files of their own, and their members may change. */
  readonly isReconfigEnabled: boolean
  readonly traits: BaseSettings
  readonly settings?: OptionalScenarioSettings
  readonly faults: readonly Fault[]
  readonly clients: readonly (readonly Operation[])[]
  readonly neighbour?: NeighbourPlan
  readonly burst?: WriteBurstPlan
  /** The faults are so mild that no running member may close the connection of a session that has not moved. */
  readonly mustKeepConnections?: boolean
  /** At `calmMs`, every session that has been silent for longer than this must have expired. */
  readonly silenceMsMax?: number
  /** The duration of the idle time at the end, in which no session may end. */
  readonly idleMs: number
  /** The memory limit of each server, against which its buffers for catching up are checked. */
  readonly memoryLimits?: readonly number[]
  /** The servers that begin with the restricted root ACL of `tskeeper init`. */
  readonly closedRoots?: readonly number[]
  /** The time at which all faults are over. */
  readonly calmMs: number
  /** How long after `calmMs` the run keeps checking availability. Faults with `isLasting` stay active meanwhile. */
  readonly judgedMs?: number
  /** The clients whose sessions `SessionOracle` checks, until `calmMs + judgedMs`. */
  readonly holders?: readonly SessionHolderPlan[]
}

export function hasOperation({ clients }: Scenario, kind: Operation['kind']): boolean {
  return clients.some((plan) => plan.some((operation) => operation.kind === kind))
}
