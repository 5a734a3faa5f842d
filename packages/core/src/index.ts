/**
 * Internal: these exports may change in any version.
 *
 * The deterministic logic of the server. It uses no clock, timer, socket or file.
 *
 * @packageDocumentation
 */

export { assert, Ring, SeededRandom } from '@tskeeper/protocol/basics'
export { isAllowedByAcl } from './acl/acl-check.ts'
export { type AclScheme, AclSchemes } from './acl/acl-scheme.ts'
export { type AclList, AclTable, isPlaceholderAcl, OPEN_ACL_ID } from './acl/acl-table.ts'
export { addIdentity, hasScheme, type Identity, superIdentity, whoAmI } from './acl/auth-id.ts'
export { digestScheme, maskAcl } from './acl/digest-scheme.ts'
export { AclInheritancePaths } from './acl/inheritance.ts'
export { canonicalIpText } from './acl/ip-address.ts'
export { ipScheme } from './acl/ip-scheme.ts'
export { x509Scheme } from './acl/x509-scheme.ts'
export { BackupAbortedError } from './database/backup-cursor.ts'
export { Database, type DatabaseObserver } from './database/database.ts'
export { beginBackup, beginSnapshot, DatabaseRestorer } from './database/database-snapshot.ts'
export { EphemeralDeletion } from './database/ephemeral-deletion.ts'
export { initialRootAclOf, restrictInitialRootAcl } from './database/initial-root-acl.ts'
export {
  changeCountOf,
  changesPerStep,
  ephemeralCountOf,
  isLongTransaction,
  LongTransaction,
} from './database/long-transaction.ts'
export { MissedEventsWriter, type ResumedWatches } from './database/missed-events.ts'
export type { OriginalMultiOp } from './database/multi-applier.ts'
export { RecentChanges } from './database/recent-changes.ts'
export { PageRing } from './database/recent-changes-page.ts'
export {
  EphemeralChecksums,
  endRestoredSessions,
  restoreDependsOnLiveSessions,
  SESSION_CLOSE_POLICIES,
  type SessionClosePolicy,
  type SessionRestorePlan,
} from './database/restored-sessions.ts'
export type {
  SnapshotAclList,
  SnapshotDigest,
  SnapshotSession,
  SnapshotSource,
  SnapshotTarget,
} from './database/snapshot-io.ts'
export { isNeverUsedTree, markRestored, restoreMarkOf } from './database/stored-restore-mark.ts'
export { WriteOutcomes } from './database/write-outcomes.ts'
export {
  applyDiskRecordChange,
  checkDiskForDataLoss,
  currentEpochAtStart,
  type DiskDataLoss,
  type DiskIntegrityRecord,
  type DiskLoadFindings,
  type DiskVerdict,
  EMPTY_DISK_INTEGRITY_RECORD,
  type EpochFileContent,
  type Epochs,
  type ForeignDiskUseEvidence,
  isClusterIdUnused,
  type LastDiskUser,
  mergeDiskRecordCopies,
  type RecordChange,
  recoverEpochs,
} from './election/data-loss-check.ts'
export {
  AckEpochZxidSentinel,
  type ElectionDiskFindings,
  epochAfterLogLoss,
  knowsOfLostData,
  mayLead,
  mayVote,
} from './election/disk-status.ts'
export { DiskVotingPolicy, isNewDiskVote } from './election/disk-voting-policy.ts'
export type { ElectionEffects, ElectionParticipation } from './election/election-effects.ts'
export type { ElectionConfiguration } from './election/electorate.ts'
export { ExcludedCandidates } from './election/excluded-candidates.ts'
export { FastLeaderElection } from './election/fast-leader-election.ts'
export { type ClusterRelation, NeighbourGuard, type NotificationOrigin } from './election/neighbour-guard.ts'
export type { DecidedVote, Vote } from './election/vote.ts'
export { type ByteArea, byteAreaOf, hasNul, hasSameBytes, setNativeCopy, writeSlice } from './lib/byte-area.ts'
export { nearestExistingPath } from './lib/nearest-path.ts'
export { NodeSet } from './lib/node-set.ts'
export type { MemoryLayoutChange } from './lib/page-memory.ts'
export { runRemainingSteps, type Steps, YIELD_TO_EVENT_LOOP } from './lib/stepwise-work.ts'
export { ElectionBackoff } from './member/election-backoff.ts'
export { RestoreEpochSkipper } from './member/epoch-skip.ts'
export { LeaderController, type LeaderShell } from './member/leader-controller.ts'
export { LearnerController, type LearnerShell } from './member/learner-controller.ts'
export type { DataConflict, MemberEffects, MemberRuntimeState, ServingStartTask } from './member/member-effects.ts'
export { MemberLifecycle } from './member/member-lifecycle.ts'
export type { RoleContext } from './member/role-context.ts'
export { ConfigError, JAVA_INTEGER_MAX, JAVA_INTEGER_MIN, parseBoundedInteger } from './membership/config-error.ts'
export { bracketedHost, expandIpv6, isAnyAddress, isIpv4, remoteAddressText } from './membership/ip-literal.ts'
export {
  MemberReplacements,
  mayMembershipPredateReplacement,
  parseReplacement,
  type Replacement,
  replacementPath,
} from './membership/member-replacements.ts'
export {
  formatMembership,
  isMembershipKey,
  type Membership,
  membershipLines,
  parseMembership,
  parseMembershipText,
  participants,
} from './membership/membership.ts'
export { makeQuorumVerifier, mayNeedRemovedVoter, type QuorumVerifier } from './membership/quorum-verifier.ts'
export {
  collidesWithPeerPort,
  epochToExceedForReconfig,
  IMPORTED_EPOCH_MAX,
  LeaderReconfigValidator,
  type ReconfigValidator,
} from './membership/reconfig.ts'
export {
  type ClientAddress,
  formatClientEndpoint,
  isArchive,
  type Member,
  type MemberAddress,
  type MemberRole,
  parseRole,
} from './membership/server-line.ts'
export { serverNames } from './membership/server-names.ts'
export { ChangeHints } from './nodes/change-hints.ts'
export type { Crc32 } from './nodes/node-digest.ts'
export * as NodeField from './nodes/node-fields.ts'
export { SEQUENCE_MAX, type SequenceCounter } from './nodes/sequence-counters.ts'
export {
  defaultTimeoutLimits,
  LOCAL_SESSION_OWNER,
  negotiateTimeout,
  Session,
  type SessionOwner,
  type SessionTimeoutLimits,
} from './session/session.ts'
export { SessionIdSource, type SessionIdsInUse } from './session/session-id.ts'
export { type SessionIdleTime, SessionIdleTimes } from './session/session-idle-times.ts'
export { passwordMatches, SESSION_PASSWORD_LENGTH, writeSessionPassword } from './session/session-password.ts'
export { SessionCheckResult, SessionTracker } from './session/session-tracker.ts'
export { CrossThreadTreeReader } from './tree/cross-thread-tree-reader.ts'
export { DataTree } from './tree/data-tree.ts'
export type { LongRead } from './tree/long-read-tracker.ts'
export { NewNode } from './tree/new-node.ts'
export { ephemeralsOwnedBy, type NodeWalkRange, nodesBelow, PointInTimeWalk } from './tree/point-in-time-walk.ts'
export { CHANGE_COST_IN_NODE_VISITS, NODE_VISITS_PER_TIME_SLICE } from './tree/read-operations.ts'
export type { TreeChangeListener } from './tree/tree-interfaces.ts'
export { TreeWalk } from './tree/tree-walk.ts'
export type { MemoryHeadroom, MultiContext, Requester, TooLongTransaction } from './txn/change-preparer.ts'
export { ClickHouseKeeperPreparer, KEEPER_EXTENSIONS_IDENTITY } from './txn/keeper/keeper-preparer.ts'
export { countMultiOps, estimateMultiOps, firstEphemeralOpIndex, opsLoggedAsOtherType, skipMultiOp } from './txn/multi-layout.ts'
export { TransactionPreparer } from './txn/preparer.ts'
export { DeferredEvents } from './watch/deferred-events.ts'
export { WATCH_PERSISTENT, WATCH_RECURSIVE, WATCH_STANDARD, type Watcher } from './watch/watcher.ts'
export {
  ArchiveLag,
  type ArchiveLeaderVerdict,
  judgeLeaderForArchive,
  judgeSnapshotForArchive,
  type TreeHistoryMarkers,
  treeHistoryMarkersOf,
} from './zab/archive-observer.ts'
export { Broadcast } from './zab/broadcast.ts'
export { COMMITTED_ENTRIES_MIN, CommittedWindow } from './zab/committed-window.ts'
export { EpochAckDiskTracker } from './zab/epoch-ack-disk-tracker.ts'
export { FastHeartbeats } from './zab/fast-heartbeats.ts'
export {
  compareHistories,
  type FingerprintLookupResult,
  type HistoryRelation,
  type LeaderJoinAttempt,
  type LearnerHistory,
  type LocalHistoryView,
  lastHeldZxidUpTo,
  mayDifferInRootAcl,
  transactionFingerprint,
} from './zab/history-comparison.ts'
export { Leader } from './zab/leader.ts'
export type { LeaderConfigs, LeaderEffects } from './zab/leader-effects.ts'
export { FAST_HEARTBEAT_INTERVAL_MS } from './zab/leader-liveness.ts'
export { LeaderTransfer } from './zab/leader-transfer.ts'
export { LeadershipConfirmationRounds } from './zab/leadership-confirmation-rounds.ts'
export { Learner } from './zab/learner.ts'
export type { LearnerEffects, LearnerReconfigEffects, SessionRevalidation } from './zab/learner-effects.ts'
export { LearnerSync, type LearnerSyncKind, type LearnerSyncSink } from './zab/learner-sync.ts'
export { ObserverMaster, type ObserverMasterEffects } from './zab/observer-master.ts'
export { isRollCall } from './zab/packet-data.ts'
export { PartitionDetector } from './zab/partition-detector.ts'
export { processReconfig, type ReconfigOutcome } from './zab/process-reconfig.ts'
export { ReachableVoters } from './zab/reachable-voters.ts'
export { ReplacedDiskFence } from './zab/replaced-disk-fence.ts'
export {
  isZxidLostByRestore,
  lastEpochSkippedByRestore,
  planRestore,
  type RestoreRequest,
  SKIPPED_EPOCHS,
  skippedEpochsProblem,
} from './zab/restore-epoch-rules.ts'
export {
  FAILOVER_CLOSE_REASONS,
  type FailoverCloseReason,
  hasSessionMoved,
  LEADERLESS_TIMEOUT_MS,
  type LeaderTerm,
  type RetainedConnectionEffects,
  RetainedConnections,
} from './zab/retained-connections.ts'
export { ServerJoinTimes } from './zab/server-join-times.ts'
export { type UnansweredRequest, UnansweredRequests } from './zab/unanswered-requests.ts'
