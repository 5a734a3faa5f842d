/** The leader's answer about a session that a client wants to resume. */
export interface SessionRevalidation {
  readonly isValid: boolean
  /** The zxid at which the leader logged the session's resumption; 0 if the leader does not report it. */
  readonly resumptionZxid: number
  /** Only in lease confirmations: the sessions whose connect requests were queued on any member since the previous confirmation. */
  readonly waitingIds?: readonly bigint[]
}

/**
 * The I/O that the learner state machine requests from its host (the shell), to be performed in call order. During these calls, the shell
 * may call back into the learner only with `stop`, or with `epochStored` as the last step of storing an epoch.
 *
 * - "Durable on return" means: on disk when the call returns.
 * - Packets leave in the order of the calls.
 * - The effects marked WAITS take time. Until the shell calls the named input, the learner `isWaiting` and must get no packets: they
 *   stay in the link.
 * - After `leave` the learner ignores all inputs.
 */
export interface LearnerEffects {
  /**
   * Sends FOLLOWERINFO or OBSERVERINFO, depending on the role. The data is a LearnerInfo with the committed configuration's
   * version.
   */
  sendLearnerInfo(zxid: number, hasAdoptedEpoch: boolean): void
  /** Durably stores the accepted epoch. WAITS for `epochStored`. */
  persistAcceptedEpoch(epoch: number): void
  /** WAITS for `epochStored`. Before this call, the disk has all transactions that the learner has logged. */
  persistCurrentEpoch(epoch: number): void
  /** ACKEPOCH; `epoch` is -1 if the leader must not count it towards the quorum. */
  sendAckEpoch(lastZxid: number, epoch: number): void
  /** ACK of NEWLEADER or UPTODATE. */
  sendAck(zxid: number): void
  /** An ACK for each transaction that was logged with a zxid in (`afterZxid`, `lastZxid`], ascending, in one write. */
  acknowledge(afterZxid: number, lastZxid: number): void

  /** WAITS for `snapshotLoaded`: discard the database, read the raw snapshot and its signature from the stream. */
  loadSnapshot(zxid: number): void
  /**
   * WAITS for `truncated`: truncate the log after `zxid`, durably. Reload the database if it has later transactions. `fingerprint` is
   * that of the leader's transaction with this zxid, null if the leader did not send it. If this server has another transaction with
   * this zxid, or cannot truncate its log, it quarantines all its data and the role ends.
   */
  truncateLog(zxid: number, fingerprint: number | null): void
  /** Reports that the local disk has diverged or is from another cluster: its epoch is later than the serving leader's. `leave` follows. */
  reportForeignDisk(leaderEpoch: number): void
  /**
   * WAITS for `snapshotWritten`: write the database to a snapshot, then sync and rename the file. After `loadSnapshot`, the shell
   * must also remove the old log once the snapshot is on disk. Transactions may be missing between that log and the leader's
   * snapshot, and the zxids would not show the gap. So neither recovery nor learners may read the old log.
   */
  writeSnapshot(): void
  /** Syncs all logged transactions to disk. WAITS for `logFlushed`. */
  flushLog(): void

  /**
   * The learner is ready for the transactions of the synchronisation: create `/zookeeper/config` from the committed configuration.
   * Returns the zxids at the end of the log that the tree lacks. They count as received and logged.
   */
  beginSync(): readonly number[]
  readonly configs: LearnerReconfigEffects

  /** A transaction has arrived. The shell must copy it, because the bytes are valid only during the call. It is not logged yet. */
  receive(zxid: number, bytes: Uint8Array, start: number, end: number): void
  /** Append the received transaction to the log (observers without `syncEnabled`: nothing). The shell reports its sync with `logged`. */
  log(zxid: number): void
  /** Applies the oldest unapplied transaction to the tree, and marks it committed in the in-memory window of recent transactions. */
  apply(zxid: number): void
  /** Skips applying a transaction that the snapshot already contained: drops it, or only marks it committed in the transaction window. */
  skip(zxid: number): void

  /** Whether clients, an unfinished snapshot or the audit log see changes of the tree. It must then get only committed transactions. */
  isTreeObserved(): boolean
  /** Whether this server is an observer without a transaction log that the last seen configuration promotes to a voter. */
  isPromotedWithoutLog?(): boolean
  /** The size limit for transactions that are buffered in memory until the synchronisation ends. */
  backlogBytesMax(): number
  /** Closes client connections kept open during the failover, because the tree is getting transactions that clients must not see yet. */
  dropClients(reason: 'backlog' | 'replaced'): void
  /** Like `apply`, for a transaction that may yet be truncated. Neither the audit log nor an unfinished snapshot may record it. */
  applyUnobserved(zxid: number): void

  /** Stores the cluster ID that a tskeeper leader has sent. */
  adoptClusterId(clusterId: number): void
  /** Called when the synchronisation is complete. Starts processing client requests, and advances the epoch of this server's vote. */
  serve(): void
  /** PING reply with the same zxid and the sessions touched since the last one. */
  sendPingReply(zxid: number): void
  /** Completes the oldest client `sync` request that is waiting for the leader. */
  releaseSync(): void
  /** The leader's answer about a session that has moved to this server. */
  revalidated(sessionId: bigint, answer: SessionRevalidation): void
  /** Logs a harmless problem. `text` is a sentence. */
  report(text: string): void
  /**
   * Ends the role. `isDatabaseBroken`: the tree differs from the log and the snapshots on disk, so the shell must reload it before this
   * server serves or votes. `exitStatus` is not null if the process must end.
   */
  leave(reason: string, isDatabaseBroken: boolean, exitStatus: number | null): void
  /**
   * Called before `leave` if the leader timed out before this server served. With a short tickTime, that happens before a quorum has
   * abandoned the leader.
   */
  joinTimedOut?(): void
}

/** The effects of a learner on the list of members. */
export interface LearnerReconfigEffects {
  /**
   * Stores the configuration text from NEWLEADER as the last seen configuration, durable on return if it is newer.
   * `activateLastSeen` may activate it later.
   */
  adoptLastSeen(bytes: Uint8Array, start: number, end: number): void
  /** A reconfiguration is proposed. The configuration in this transaction becomes the last seen one, durable before the transaction is. */
  adoptProposed(zxid: number, bytes: Uint8Array, start: number, end: number): void
  /**
   * Runs processReconfig for the reconfiguration `zxid` and its designated leader. Returns true if the role or the leader
   * changes.
   */
  activateProposed(zxid: number, designatedLeader: number): boolean
  /**
   * Runs processReconfig for the configuration from NEWLEADER, even if another was proposed later. No leader is designated.
   * Returns true if the role or the leader changes.
   */
  activateLastSeen(): boolean
}

/** The values with which a learner starts. */
export interface LearnerOptions {
  readonly isObserver: boolean
  readonly acceptedEpoch: number
  readonly currentEpoch: number
  /** Zxid of the last transaction in the log. */
  readonly lastZxid: number
  /**
   * There is no snapshot on disk yet, because the data directory comes from an old version that wrote none. The learner then
   * writes a snapshot after any kind of synchronisation.
   */
  readonly isFirstSnapshotNeeded: boolean
  readonly tickTimeMs: number
  readonly initLimitTicks: number
  readonly syncLimitTicks: number
}
