// Recipes for coordination on top of a client. The doc comment of each has its guarantees and failure modes.

export { Barrier } from './barrier/barrier.ts'
export { type BarrierRound, DoubleBarrier, type DoubleBarrierOptions } from './barrier/double-barrier.ts'
export { ChildrenCache, type ChildrenView } from './cache/children-cache.ts'
export { NodeCache } from './cache/node-cache.ts'
export { TreeCache } from './cache/tree-cache.ts'
export type { FollowOptions } from './cache/watched-cache.ts'
export {
  Configuration,
  type ConfigurationState,
  type ConfigurationSubscription,
} from './configuration/configuration.ts'
export { type BalancingView, balancers, type LoadBalancer } from './discovery/load-balancing.ts'
export { decodeInstance, encodeInstance, type ServiceInstance } from './discovery/service-instance.ts'
export { ServiceProvider } from './discovery/service-provider.ts'
export {
  type InstanceDescription,
  type ProviderOptions,
  type Registration,
  ServiceRegistry,
} from './discovery/service-registry.ts'
export { type LatchState, LeaderLatch, type LeaderLatchOptions } from './election/leader-latch.ts'
export { LeaderObserver } from './election/leader-observer.ts'
export { type Lead, LeaderSelector, type LeaderSelectorOptions } from './election/leader-selector.ts'
export type { LeaderInfo } from './election/leadership.ts'
export { Group, type GroupView } from './group/group.ts'
export { MaintainedNode, type MaintainedState } from './group/maintained-node.ts'
export type { Acquirable, Lease } from './lock/lease.ts'
export { type Contender, Lock, type LockOptions } from './lock/lock.ts'
export { type MultiLease, MultiLock } from './lock/multi-lock.ts'
export { type LockSide, ReadWriteLock } from './lock/read-write-lock.ts'
export { ReentrantLock } from './lock/reentrant-lock.ts'
export { Semaphore, type SemaphoreOptions } from './lock/semaphore.ts'
export { NameRegistry } from './naming/name-registry.ts'
export { UniqueIds } from './naming/unique-ids.ts'
export type { AccessOptions } from './nodes/acl-options.ts'
export { Partitioner, type PartitionerOptions, type ShardWork } from './partition/partitioner.ts'
export { type Progress, ProgressBoard, ProgressReporter, type WorkerProgress } from './progress/progress.ts'
export { CallError } from './queue/calls/call-error.ts'
export type { Failure } from './queue/failure-reasons.ts'
export type { CancelOptions } from './queue/inspect/cancel-jobs.ts'
export type { JobSelector } from './queue/inspect/find-jobs.ts'
export type { FailedJob, FoundJob, JobCounts, TypedFailedJob } from './queue/inspect/job-inspection.ts'
export { type JobListOptions, type JobState, type JobWorker, jobIdOf, type ListedJob } from './queue/inspect/job-listing.ts'
export type { CallOptions, IfBytes, Job, NoCodec, PutOptions, QueueArguments, QueueOptions } from './queue/job-queue.ts'
export type { QueueLimits } from './queue/queue-limits.ts'
export { DelayQueue, FifoQueue, type PauseOptions, type PollOptions, PriorityQueue, type TakeSide } from './queue/queues.ts'
export type { AttemptEnd } from './queue/take/attempt-end.ts'
export { GiveBackError, type GiveBackOptions } from './queue/take/give-back-error.ts'
export { TakenEntry } from './queue/take/taken-entry.ts'
export { type JobContext, type JobHandler, type ProcessOptions } from './queue/take/worker.ts'
export { type Period, ScheduledJob, type ScheduledJobOptions } from './schedule/scheduled-job.ts'
export type { CleanupOptions, WaitOptions } from './session/cancellation.ts'
export { AtomicCounter } from './value/atomic-counter.ts'
export { AtomicValue, type AtomicValueOptions, type Versioned } from './value/atomic-value.ts'
export { type Codec, integerCodec, jsonCodec, type StandardSchema, schemaCodec, textCodec } from './value/codec.ts'
export type { Layout, LayoutOptions } from './wait-queue/node-name-layout.ts'
export { compareSequence, parseSequence } from './wait-queue/sequence.ts'
