// The names that the package `tskeeper` exported in 0.11.0, without the undocumented `internalChecks`. Users' programs import them.

interface Names {
  readonly values: readonly string[]
  readonly types: readonly string[]
}

const words = (text: string): string[] => text.trim().split(/\s+/)

const PORTABLE: Names = {
  values: words(`
    CREATOR_ALL_ACL OPEN_ACL Perm READ_ACL TransactionBuilder TransactionError ZooKeeper ZooKeeperError afterChange
    afterDeadline connect decodeJson decodeText digestMd5 encodeJson encodeText fromPino isZooKeeperError makeUuid retries
    silentLogger whenAborted`),
  types: words(`
    Acl AclValue AuthCredentials BoundedRetryOptions ChildrenOptions ChildrenValue ClientOptions ClientRuntime ClientState
    Clock CommitFn ConnectOptions CreateKind CreateMode CreateOptions CreatedNode DataInput DeadlineRuntime DeleteOptions
    ErrorCategory ErrorCode FieldsFirstLogger Identity IterationOptions LogFields Logger NodeValue Observation
    ObserveOptions OperationOptions Pem PersistentWatchMode PlainCreateMode Random ReadOperation ReadOptions ReadResult
    ReadableValue ReconfigOptions RemoveWatchesOptions Resolver RetryPolicy SaslExchange SaslMechanism SaslServer Schema
    ServiceRecord SessionCredentials Stat StateChange TimerHandle Timers TlsOptions TracedRequest Tracing
    TransactionCreateOptions TransactionOperation TransactionResult Transport TransportConnection TransportHandler
    TransportTarget TreeObservation TtlCreateMode VersionOptions WatchEvent WatchEventType WatchFn WatchHandle WatchKind
    WatchOptions`),
}

const CLIENT: Names = {
  values: [...PORTABLE.values, 'nodeRuntime', 'nodeTransport'],
  types: PORTABLE.types,
}

const RECIPES: Names = {
  values: words(`
    AtomicCounter AtomicValue Barrier ChildrenCache Configuration DelayQueue DoubleBarrier FifoQueue GiveBackError Group
    LeaderLatch LeaderObserver LeaderSelector Lock MaintainedNode MultiLock NameRegistry NodeCache Partitioner PriorityQueue
    ProgressBoard ProgressReporter ReadWriteLock ReentrantLock ScheduledJob Semaphore ServiceProvider ServiceRegistry
    TakenEntry TreeCache UniqueIds balancers compareSequence decodeInstance encodeInstance integerCodec jobIdOf jsonCodec
    parseSequence schemaCodec textCodec`),
  types: words(`
    AccessOptions Acquirable AtomicValueOptions BalancingView BarrierRound CancelOptions ChildrenView CleanupOptions Codec
    ConfigurationState ConfigurationSubscription Contender DoubleBarrierOptions FailedJob Failure FollowOptions FoundJob
    GiveBackOptions GroupView IfBytes InstanceDescription Job JobContext JobCounts JobHandler JobListOptions JobSelector
    JobState JobWorker LatchState Layout LayoutOptions Lead LeaderInfo LeaderLatchOptions LeaderSelectorOptions Lease
    ListedJob LoadBalancer LockOptions LockSide MaintainedState MultiLease NoCodec PartitionerOptions PauseOptions Period
    PollOptions ProcessOptions Progress ProviderOptions PutOptions QueueArguments QueueLimits QueueOptions Registration
    ScheduledJobOptions SemaphoreOptions ServiceInstance ShardWork StandardSchema TakeSide TypedFailedJob Versioned
    WaitOptions WorkerProgress`),
}

const TESTING: Names = {
  values: ['startEnsemble', 'startServer'],
  types: words(`
    Properties ServerMode StorageOptions TestEnsemble TestEnsembleOptions TestServer TestServerOptions TestTime`),
}

export const EARLIER_EXPORTS: Readonly<Record<string, Names>> = {
  tskeeper: CLIENT,
  'tskeeper/client': CLIENT,
  'tskeeper/client/portable': PORTABLE,
  'tskeeper/recipes': RECIPES,
  'tskeeper/testing': TESTING,
}
