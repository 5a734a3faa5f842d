/**
 * Internal: these exports may change in any version.
 *
 * The server's own parts, for the simulator, which inspects running servers and plants bugs in them.
 *
 * @packageDocumentation
 */

export { LogCursor } from '@tskeeper/storage/log/log-cursor'
export { TxnLog } from '@tskeeper/storage/log/txn-log'
export { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
export { SyncJudge, type SyncReport } from './admin/member-sync.ts'
export { ChildrenCache } from './connections/children-cache.ts'
export { ClientConnection } from './connections/listener/client-connection.ts'
export { IoConnection } from './connections/threads/io-connection.ts'
export { IoThread, type IoThreadData } from './connections/threads/io-thread.ts'
// A server imports this module dynamically. The simulator must preload it, because virtual time would advance during the import.
export { IoThreads, openIoThreads } from './connections/threads/io-threads.ts'
export { ReadPermit } from './connections/threads/read-permit.ts'
export { SharedReads } from './connections/threads/shared-reads.ts'
export { ThreadConnection } from './connections/threads/thread-connection.ts'
export type { MainMessage } from './connections/threads/thread-messages.ts'
export { TreeVersion, TreeVersionReader } from './connections/threads/tree-version.ts'
export { ContentWalk } from './requests/keeper/keeper-list.ts'
export { ReadAnswers } from './requests/read-answers.ts'
export { SessionLeases } from './requests/session-leases.ts'
export { SessionService } from './requests/session-service.ts'
export { ClientSide } from './roles/quorum/client-side.ts'
export { ElectionLinks } from './roles/quorum/election/election-links.ts'
export { ElectionListener } from './roles/quorum/election/election-listener.ts'
export { MemberLimits } from './roles/quorum/feeding/member-limits.ts'
export { ObserverService } from './roles/quorum/feeding/observer-service.ts'
export { SyncSender } from './roles/quorum/feeding/sync-sender.ts'
export { LeaderRole } from './roles/quorum/leader/leader-role.ts'
export { LeadingPort } from './roles/quorum/leader/leading-port.ts'
export { OwnDiskCheck } from './roles/quorum/leader/own-disk-check.ts'
export { LeaderLivenessCheck } from './roles/quorum/learner/leader-liveness-check.ts'
export { LearnerRole } from './roles/quorum/learner/learner-role.ts'
export { TouchedSessions } from './roles/quorum/link/learner-packets.ts'
export { MemberAddresses } from './roles/quorum/link/member-addresses.ts'
export { QuorumLink } from './roles/quorum/link/quorum-link.ts'
export { NewDiskPermission } from './roles/quorum/new-disk-permission.ts'
export { OwnLineage } from './roles/quorum/own-lineage.ts'
export { DEFAULT_LIMITS, type Limits, Scheduler } from './runtime/scheduler.ts'
export { Endpoints } from './serving/endpoints.ts'
export { Replica } from './serving/replica.ts'
export { SnapshotService } from './serving/snapshot-service.ts'
export type { ServerView } from './telemetry/server-view.ts'
export type { ObservedReplica, ObservedRuntime, StateObserver } from './telemetry/state-observer.ts'
// Preloaded for the same reason as `IoThreads`.
export { Tracing } from './telemetry/tracing/tracing.ts'
// Preloaded, too.
export { AuditLog } from './writes/audit/audit-log.ts'
export { ContainerReaper } from './writes/container-reaper.ts'
export { ForwardedRequests } from './writes/forwarded-requests.ts'
export { LearnerPipeline } from './writes/learner-pipeline.ts'
export { MemoryGuard, reserveOf } from './writes/memory-guard.ts'
export { ProposingPipeline } from './writes/proposing-pipeline.ts'
export { WriteQueue } from './writes/write-queue.ts'
