/**
 * The source from which a session's writes are accepted: `LOCAL_SESSION_OWNER` for this server's own clients, or a learner's link on a
 * leader. Owners are compared by identity.
 */
export type SessionOwner = object

/** The owner of the sessions whose clients are connected to this server. */
export const LOCAL_SESSION_OWNER: SessionOwner = Object.freeze({ owner: 'local' })

/**
 * A client session. The connection holds a reference to it, so requests need no lookup by id. `Attachment` is the server's data
 * for the session (the connection), which core never reads.
 */
export class Session<Attachment extends object = object> {
  readonly id: bigint
  /**
   * The timeout in the log and the snapshots. Resuming the session does not change it, but the leader of an ensemble may raise
   * it.
   */
  createdTimeoutMs: number
  /** The timeout in effect, from the connection that last resumed the session. */
  timeoutMs: number
  /** A local session exists only on this server. It has no transactions, and a separate tracker expires it. */
  isLocal = false
  /** True once the session has expired or its close was requested. This is irreversible. */
  isClosing = false
  /** False once the session is out of the tracker. */
  isTracked = true
  /** The source whose requests are accepted. Null until the first request. */
  owner: SessionOwner | null = null
  attachment: Attachment | null = null

  /**
   * The session is guaranteed to live for one timeout from this monotonic time. The server's lease code owns this field and the
   * next two.
   */
  confirmedMs: number = Number.NEGATIVE_INFINITY
  /** Until this monotonic time the server answers the client's reads and pings. */
  leaseEndMs: number = Number.NEGATIVE_INFINITY
  /** Whether the server includes this session when it next renews session leases. */
  isRenewalDue = false

  /** When the session expires, in ticks. The tracker owns this field and all following ones. */
  expiryTick = 0
  /** `expiryTick` includes the extension described at `SessionTracker.unheardUntilMs`. */
  isExpiryExtended = false
  /** The monotonic time at which the client was last known to wait in a queue of connect requests. */
  waitedMs: number | null = null
  /** The session's recent previous owners, and the time until which a partitioned previous owner may still answer the client. */
  left: { readonly owners: Set<SessionOwner | null>; untilMs: number } | null = null
  /** The session's bucket, whose tick is at most `expiryTick`. Null for a closing session. */
  bucket: ExpiryBucket<Attachment> | null = null
  /** Links in the bucket's doubly linked list. */
  previous: Session<Attachment> | null = null
  next: Session<Attachment> | null = null

  constructor(id: bigint, timeoutMs: number) {
    this.id = id
    this.createdTimeoutMs = timeoutMs
    this.timeoutMs = timeoutMs
  }
}

/** The sessions that the tracker checks for expiry at the end of one tick. */
export class ExpiryBucket<Attachment extends object = object> {
  readonly tick: number
  first: Session<Attachment> | null = null
  last: Session<Attachment> | null = null

  constructor(tick: number) {
    this.tick = tick
  }

  append(session: Session<Attachment>): void {
    session.bucket = this
    session.previous = this.last
    session.next = null
    if (this.last === null) this.first = session
    else this.last.next = session
    this.last = session
  }

  unlink(session: Session<Attachment>): void {
    if (session.previous === null) this.first = session.next
    else session.previous.next = session.next
    if (session.next === null) this.last = session.previous
    else session.next.previous = session.previous
    session.bucket = null
    session.previous = null
    session.next = null
  }
}

/** The session timeouts that a server grants. */
export interface SessionTimeoutLimits {
  readonly minMs: number
  readonly maxMs: number
}

export function defaultTimeoutLimits(tickMs: number): SessionTimeoutLimits {
  return { minMs: 2 * tickMs, maxMs: 20 * tickMs }
}

/** Clamps the timeout that a client requests, which may be zero or negative, to the server's limits. */
export function negotiateTimeout(requestedMs: number, limits: SessionTimeoutLimits): number {
  if (requestedMs < limits.minMs) return limits.minMs
  if (requestedMs > limits.maxMs) return limits.maxMs
  return requestedMs
}
