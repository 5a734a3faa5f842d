import { AclSchemes, Database, SessionTracker, TransactionPreparer } from '@tskeeper/core'
import { bareHexText } from '@tskeeper/protocol/basics'
import {
  ByteReader,
  ByteWriter,
  ErrorCode,
  type MultiPart,
  Op,
  TXN_HEADER_SIZE,
  TXN_TYPE_AT,
  TXN_ZXID_AT,
  writeMultiRequest,
} from '@tskeeper/protocol/server'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { TxnLog } from '@tskeeper/storage/log/txn-log'
import { expect, test, vi } from 'vitest'
import { FixedRandom, ManualClock, ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import type { ClientConnection } from '../../src/connections/listener/client-connection.ts'
import { RequestCursor } from '../../src/connections/listener/request-cursor.ts'
import type { ServerContext } from '../../src/context/server-context.ts'
import { LearnerRequestHandler } from '../../src/ensemble/leader/learner-requests.ts'
import { DEFAULT_SCHEDULER_LIMITS, Scheduler } from '../../src/runtime/scheduler.ts'
import { ServerMetrics } from '../../src/telemetry/metrics/server-metrics.ts'
import { CommitStage } from '../../src/writes/commit-stage.ts'
import { ForwardedRequests } from '../../src/writes/forwarded-requests.ts'
import { applyLogTail, LearnerPipeline, type LearnerPipelineDeps } from '../../src/writes/learner-pipeline.ts'
import { ProposingPipeline } from '../../src/writes/proposing-pipeline.ts'
import { ReceivedBatch } from '../../src/writes/received-batch.ts'
import { type Replication, standaloneReplication } from '../../src/writes/replication.ts'

const EPOCH_START = 2 ** 32
const SESSION = 7n
const LINK = {}
const OTHER_LINK = {}

/** A pipeline whose learners and disk the test controls. Requests are submitted as if forwarded by a learner. */
class Workbench {
  readonly events: string[] = []
  readonly database = new Database({
    hashSeed: 1,
    isDigestEnabled: true,
    areExtendedTypesEnabled: false,
    hasOldTtlNodes: false,
  })
  readonly preparer: TransactionPreparer
  readonly tracker = new SessionTracker<ClientConnection>(1000)
  readonly clock = new ManualClock()
  readonly metrics = new ServerMetrics()
  readonly timers = new ManualTimers()
  readonly disk = new MemoryDisk()
  readonly commits: CommitStage
  readonly pipeline: ProposingPipeline
  readonly requests: LearnerRequestHandler
  changeBeganMs = 0
  /** Called while a batch is being proposed. */
  onProposed: () => void = () => {}

  constructor(lastZxid = EPOCH_START, isLeader = true) {
    this.database.createReservedNodes()
    this.database.lastZxid = lastZxid
    this.disk.makeDirectory('/data')
    const { clock, metrics } = this
    this.preparer = new TransactionPreparer(this.database, {
      schemes: new AclSchemes([]),
      isAclSkipped: true,
      isQuotaEnforced: false,
      isCloseSessionListed: true,
      isReconfigEnabled: false,
      onQuotaExcess: () => {},
    })
    const log = new TxnLog({
      disk: this.disk,
      directory: '/data',
      clock,
      timers: this.timers,
      random: new FixedRandom(0),
      logger: new RecordingLogger(),
      preallocationBytes: 0,
      isSyncForced: true,
      snapCount: 100_000,
      snapSizeLimitBytes: 0,
      fileSizeLimitBytes: 0,
      fsyncWarningThresholdMs: 1000,
      onSynced: () => {},
    })
    this.commits = new CommitStage({
      onCleanupDue: () => {},
      clock,
      scheduler: Scheduler.of(this, { ...DEFAULT_SCHEDULER_LIMITS, stepsPerTurn: 1 }),
      database: this.database,
      metrics,
      audit: null,
      sliceHooks: {
        before: (nowMs) => {
          this.changeBeganMs = nowMs
        },
        after: () => {},
      },
      onSessionCreated: () => {},
      onSessionResumed: () => {},
      onSessionClosed: () => {},
    })
    const context = { runtime: { clock, timers: this.timers }, metrics } as unknown as ServerContext
    this.pipeline = new ProposingPipeline(context, {
      database: this.database,
      preparer: this.preparer,
      commits: this.commits,
      log,
      replication: isLeader ? this.replication() : standaloneReplication(null, (zxid) => this.pipeline.commit(zxid)),
      onAppended: () => {},
      onCommitted: () => this.events.push('committed'),
      onFailure: (error) => this.events.push(`failed: ${error.message}`),
    })
    this.requests = new LearnerRequestHandler({
      pipeline: this.pipeline,
      tracker: this.tracker,
      clock,
      metrics,
      mayBeLocalElsewhere: () => false,
      readableBytesOf: () => 1024,
      onSync: () => {},
      onResumed: () => {},
      confirm: () => {},
      onTouched: () => {},
    })
    this.tracker.add(SESSION, 10_000, 0)
  }

  private replication(): Replication {
    return {
      isAlone: false,
      zxidMax: EPOCH_START + DEFAULT_SCHEDULER_LIMITS.epochLength,
      answering: () => {},
      checkSession: () => ErrorCode.OK,
      propose: (batch) => {
        this.events.push(`proposed ${bareHexText(batch.firstZxid)} to ${bareHexText(batch.lastZxid)}`)
        this.onProposed()
      },
      synced: (zxid) => this.events.push(`synced ${bareHexText(zxid)}`),
      exhausted: () => this.events.push('exhausted'),
    }
  }

  create(path: string, owner: object = LINK): void {
    const out = new ByteWriter()
    out.writeString(path)
    out.writeBuffer(null)
    out.writeInt(1)
    out.writeInt(31)
    out.writeString('world')
    out.writeString('anyone')
    out.writeInt(0)
    this.submit(Op.create, out, owner)
  }

  submit(op: number, out: ByteWriter, owner: object = LINK): void {
    const request = new RequestCursor()
    request.sessionId = SESSION
    request.xid = 1
    request.op = op
    request.record = new ByteReader(out.toBytes())
    this.requests.submit(owner, request)
  }

  /** Runs all callbacks that are scheduled on the event loop. */
  turn(): void {
    this.timers.run()
  }

  takeEvents(): string[] {
    return this.events.splice(0)
  }
}

test('the writes of one turn are proposed together before they are synced, and applied only when they are committed', () => {
  const bench = new Workbench()
  bench.create('/a')
  bench.create('/b')
  expect(bench.takeEvents()).toEqual([])
  bench.turn()
  expect(bench.takeEvents()).toEqual(['proposed 100000001 to 100000002'])
  bench.create('/c')
  bench.turn()
  expect(bench.takeEvents()).toEqual(['proposed 100000003 to 100000003'])
  bench.disk.completeSyncs()
  expect(bench.takeEvents()).toEqual(['synced 100000002', 'synced 100000003'])
  expect(bench.database.find('/a')).toBe(0)
  bench.pipeline.commit(EPOCH_START + 1)
  expect([bench.database.find('/a') > 0, bench.database.find('/b') > 0]).toEqual([true, false])
  bench.pipeline.commit(EPOCH_START + 3)
  expect(bench.database.find('/c')).toBeGreaterThan(0)
  expect(bench.pipeline.inProcess).toBe(0)
  expect(bench.preparer.view.size).toBe(0)
})

test('the latency of the leader’s own acknowledgement runs from proposal to sync, even if the followers commit first', () => {
  const bench = new Workbench()
  const { proposalAckCreationLatencyMs, quorumAckLatencyMs, serverWriteCommittedTimeMs, commitProcessTimeMs } =
    bench.metrics.quorum
  bench.create('/a')
  bench.create('/b')
  bench.turn()
  bench.clock.advance(3)
  bench.create('/c')
  bench.turn()
  bench.pipeline.commit(EPOCH_START + 3)
  expect([quorumAckLatencyMs.count, quorumAckLatencyMs.max, proposalAckCreationLatencyMs.count]).toEqual([3, 3, 0])
  expect([serverWriteCommittedTimeMs.count, commitProcessTimeMs.count]).toEqual([3, 2])
  bench.clock.advance(4)
  bench.disk.completeSyncs()
  // The first sync covers the first two proposals, and the third proposal has waited for 4 ms.
  expect([proposalAckCreationLatencyMs.count, proposalAckCreationLatencyMs.sum]).toEqual([3, 7 + 7 + 4])
})

test('a request over a link that does not own the session becomes a SESSION_MOVED transaction', () => {
  const bench = new Workbench()
  bench.create('/mine')
  bench.create('/stolen', OTHER_LINK)
  bench.turn()
  bench.pipeline.commit(EPOCH_START + 2)
  expect(bench.database.code).toBe(ErrorCode.SESSION_MOVED)
  expect([bench.database.find('/mine') > 0, bench.database.find('/stolen')]).toEqual([true, 0])
})

test('no transaction gets the counter 0xffffffff: the epoch ends, and later writes are dropped', () => {
  const bench = new Workbench(EPOCH_START + 0xfffffffd)
  bench.create('/last')
  bench.create('/one-too-many')
  bench.create('/another')
  bench.turn()
  expect(bench.takeEvents()).toEqual(['exhausted', 'proposed 1fffffffe to 1fffffffe'])
  bench.pipeline.commit(EPOCH_START + 0xfffffffe)
  expect([bench.database.find('/last') > 0, bench.database.find('/one-too-many')]).toEqual([true, 0])
})

test('when the server fails while a batch is proposed, nothing of that batch is in the log', () => {
  const bench = new Workbench()
  bench.create('/logged')
  bench.turn()
  bench.disk.completeSyncs()
  const sizeBefore = bench.disk.size('/data/log.100000001')
  bench.onProposed = () => bench.pipeline.abandon()
  bench.create('/refused')
  bench.turn()
  bench.create('/too-late')
  bench.turn()
  bench.disk.completeSyncs()
  expect(bench.takeEvents()).toEqual(['proposed 100000001 to 100000001', 'synced 100000001', 'proposed 100000002 to 100000002'])
  expect(bench.disk.list('/data').map((name) => bench.disk.size(`/data/${name}`))).toEqual([sizeBefore])
})

test('when the role ends, logged writes are handed back after their sync, and unproposed writes are dropped', () => {
  const bench = new Workbench()
  bench.create('/logged')
  bench.turn()
  bench.create('/gathered')
  const stopped = vi.fn()
  bench.pipeline.stop(({ zxids }) => stopped(zxids))
  expect(stopped).not.toHaveBeenCalled()
  bench.disk.completeSyncs()
  expect(stopped.mock.calls).toEqual([[[EPOCH_START + 1]]])
  bench.turn()
  expect([bench.database.find('/logged'), bench.database.find('/gathered'), bench.database.lastZxid]).toEqual([0, 0, EPOCH_START])
  expect(bench.preparer.view.size).toBe(0)
  expect(bench.takeEvents()).toEqual(['proposed 100000001 to 100000001'])
})

test('a sync is not answered between the last change of a long multi and its reply', () => {
  const bench = new Workbench()
  const { clock, commits, database, timers } = bench
  const answer = vi.spyOn(commits, 'answer').mockImplementation(() => {})
  const syncs = new ForwardedRequests(commits, clock)
  const out = new ByteWriter()
  writeMultiRequest(out, Array<MultiPart>(12_000).fill({ op: Op.setData, request: { path: '/', data: null, version: -1 } }))
  bench.submit(Op.multi, out)
  bench.turn()
  syncs.submitSync({} as ClientConnection, new RequestCursor())
  bench.pipeline.commit(EPOCH_START + 1)
  while (database.unfinished !== null) timers.turn()
  syncs.unanswered.releaseSync()
  expect(answer).not.toHaveBeenCalled()
  bench.turn()
  syncs.unanswered.replyToReleased()
  expect(answer).toHaveBeenCalledOnce()
})

test.each(['leader', 'learner'])('a new %s sets the time before it answers a sync that the lost leader has left', (role) => {
  const bench = new Workbench()
  const { clock, commits, database, metrics } = bench
  const answeredMs: number[] = []
  vi.spyOn(commits, 'answer').mockImplementation(() => void answeredMs.push(bench.changeBeganMs))
  vi.spyOn(commits, 'finish').mockImplementation(() => {})
  const requests = new ForwardedRequests(commits, clock)
  requests.submitSync({} as ClientConnection, new RequestCursor())
  requests.submit({} as ClientConnection, Object.assign(new RequestCursor(), { op: Op.create }))
  requests.detach()
  const refusal = Buffer.alloc(TXN_HEADER_SIZE + 4)
  refusal.writeBigInt64BE(BigInt(EPOCH_START + 1), TXN_ZXID_AT)
  refusal.writeInt32BE(Op.error, TXN_TYPE_AT)
  refusal.writeInt32BE(ErrorCode.NODE_EXISTS, TXN_HEADER_SIZE)
  const unapplied = new ReceivedBatch()
  unapplied.add(EPOCH_START + 1, refusal, 0, refusal.length)

  if (role === 'leader') applyLogTail(unapplied, commits, requests, 1500, () => {})
  else {
    const idle = { window: { commit() {} }, times: { applied() {} }, flow: { mayPause: false } }
    const deps = { ...idle, database, commits, requests, unapplied } as unknown as LearnerPipelineDeps
    new LearnerPipeline({ metrics } as ServerContext, deps).apply(EPOCH_START + 1, 1500)
  }

  expect(answeredMs).toEqual([1500])
  expect(database.lastZxid).toBe(EPOCH_START + 1)
})

test('a standalone server commits a batch when its own sync ends, and collects the next batch meanwhile', () => {
  const bench = new Workbench(0, false)
  bench.create('/a')
  bench.create('/b')
  bench.turn()
  bench.create('/c')
  bench.turn()
  expect([bench.metrics.log.requestsQueued, bench.database.lastZxid, bench.pipeline.inProcess]).toEqual([2, 0, 3])
  bench.pipeline.whenIdle(() => bench.events.push('idle'))
  bench.disk.completeSyncs()
  expect(bench.takeEvents()).toEqual(['committed', 'committed', 'idle'])
  expect([bench.database.lastZxid, bench.pipeline.inProcess, bench.metrics.quorum.proposals]).toEqual([3, 0, 0])
})

test('a standalone server has no epoch that could run out of zxids', () => {
  const bench = new Workbench(0xfffffffe, false)
  bench.create('/a')
  bench.create('/b')
  bench.turn()
  bench.disk.completeSyncs()
  expect(bench.database.lastZxid).toBe(EPOCH_START)
})
