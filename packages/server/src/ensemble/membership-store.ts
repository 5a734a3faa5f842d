// Makes each reconfiguration durable. Zab needs the member lists, but not the configuration files. So if those cannot be written, the lists
// go to the data directory until a later attempt succeeds. The server fails only if that fails, too.
//
// A serving member stores the lists in the background, and pauses its transaction log meanwhile. So its disk always looks like that of a
// lagging follower: no transaction is logged or acknowledged before the lists that preceded it. A member that is not serving stores them
// synchronously.

import { ConfigError, type Membership, type QuorumVerifier } from '@tskeeper/core'
import { counterOf, silentLogger } from '@tskeeper/protocol/basics'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, runBlocking, runNonBlocking } from '@tskeeper/storage/disk/disk-job'
import { directoryOf } from '@tskeeper/storage/disk/file-names'
import { TextError } from '@tskeeper/storage/disk/text-file'
import { type TxnLog } from '@tskeeper/storage/log/txn-log'
import { portClashOf } from '../config/check-ensemble.ts'
import { DynamicConfigFiles, type DynamicConfigFilesOptions } from '../config/dynamic-config-files.ts'
import {
  isMembershipRecordActive,
  isSameMemberList,
  type MembershipFallbackRecord,
  readMembershipRecord,
  recordPath,
  writeMembershipRecord,
} from '../config/membership-fallback-file.ts'
import { parseProperties } from '../config/properties-file.ts'
import { readMembership } from '../config/read-membership.ts'
import type { BackgroundTaskMonitor } from '../runtime/background-task-monitor.ts'
import type { TimerHandle, Timers } from '../runtime/runtime.ts'

export interface MembershipStoreDeps extends DynamicConfigFilesOptions {
  readonly timers: Pick<Timers, 'after'>
  readonly backgroundTasks: BackgroundTaskMonitor
  readonly dataDir: string
  /** Returns the transaction log to pause during background writes; null until the member has adopted its leader's epoch. */
  readonly servingLog: () => HeldLog | null
  /** Called if a background write fails. A synchronous write throws instead. */
  readonly onFailure: (error: Error) => void
}

type HeldLog = Pick<TxnLog, 'hold' | 'release'>

const RETRY_MS = 10_000

export class MembershipStore {
  onProgress: () => void = () => {}
  private readonly deps: MembershipStoreDeps
  private readonly files: DynamicConfigFiles
  private committed: Membership
  private next: Membership | null
  /** The last list that is known to be durable in the configuration files. */
  private inFiles: Membership
  private record: MembershipFallbackRecord | null
  private needsBackup = false
  private timer: TimerHandle | null = null
  private isStopped = false
  /** The queued disk jobs. The first one is running. */
  private readonly jobs: DiskJob[] = []
  private readonly waiters: (() => void)[] = []
  /** Whether `.dynamic.next` may exist. It lets `nextDone`, which every election calls, avoid disk access. */
  private mayHaveNext: boolean

  constructor(deps: MembershipStoreDeps, committed: Membership, next: Membership | null) {
    this.deps = deps
    this.files = new DynamicConfigFiles(deps)
    this.committed = committed
    this.next = next
    this.mayHaveNext = next !== null || deps.disk.exists(this.files.nextPath)
    this.record = readMembershipRecord(deps.disk, deps.dataDir)
    this.inFiles = this.record === null ? committed : (runBlocking(this.listInFiles()) ?? this.record.inFiles)
  }

  /** Syncs the directories at startup, and backs up the main file if it lists the members itself (`isInline`). */
  start(isInline: boolean): void {
    const { disk, configPath, dataDir } = this.deps
    // Sync the directory, because a killed process may have left a rename only in the page cache.
    const sync = io(disk, 'syncDirectory', directoryOf(configPath))
    // Treat a failed sync as a failed write, because the member will acknowledge the loaded member list proposal without storing it again.
    runBlocking(failureOf(this.next === null || this.record !== null ? sync : this.store({ next: this.next }, sync)))
    runBlocking(failureOf(io(disk, 'syncDirectory', dataDir)))
    this.needsBackup = isInline
    // A failure is reported later, when the main file has to be rewritten.
    runBlocking(failureOf(this.backUp()))
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  proposed(config: QuorumVerifier): void {
    this.mayHaveNext = true
    this.run(this.store({ next: config.membership }, this.writeProposed(config)))
  }

  activated({ membership }: QuorumVerifier): void {
    const clash = portClashOf(membership)
    if (clash !== null) this.deps.logger.warn(`The committed list of members needs a reconfig: ${clash}`)
    this.run(this.store({ committed: membership }, this.writeCommitted()))
  }

  nextDone(): void {
    if (!this.mayHaveNext) return
    this.mayHaveNext = false
    this.run(this.store({ next: null }, this.files.nextDone()))
  }

  /** Calls back, perhaps at once, when all changes are durable. The next vote or role, and the reply to a reconfig, must wait for that. */
  whenIdle(onIdle: () => void): void {
    if (this.jobs.length === 0) onIdle()
    else this.waiters.push(onIdle)
  }

  private run(job: DiskJob): void {
    const log = this.deps.servingLog()
    if (this.jobs.length === 0 && log === null) runBlocking(job)
    else if (this.jobs.push(job) === 1 && log !== null) this.runInBackground(log)
  }

  private runInBackground(log: HeldLog): void {
    const { jobs, deps } = this
    function* all(): DiskJob {
      for (; jobs[0] !== undefined; jobs.shift()) yield* jobs[0]
    }
    const done = (error: Error | null): void => {
      if (error !== null) return deps.onFailure(error)
      log.release()
      for (const onIdle of this.waiters.splice(0)) this.whenIdle(onIdle)
    }
    runNonBlocking(all(), done, (call, answer) => {
      log.hold()
      this.onProgress()
      call.later((...outcome) => this.isStopped || answer(...outcome))
    })
  }

  private *store(change: { committed: Membership } | { next: Membership | null }, writeChange: DiskJob): DiskJob {
    if ('next' in change) this.next = change.next
    else {
      this.committed = change.committed
      if (this.next !== null && this.next.version <= this.committed.version) this.next = null
    }
    const record = { inFiles: yield* this.supersededList(), committed: this.committed, proposed: this.next }
    const listed = this.record === null ? null : yield* this.listInFiles()
    const isEdited = listed !== null && !isMembershipRecordActive(record, listed)
    const failure = isEdited ? 'its list was edited' : yield* failureOf(this.record === null ? writeChange : this.catchUp())
    if (failure === null) return
    // The first leader only adds a version to the configured member list. Write no membership record for that, because the record would
    // override the operator's next edit.
    if (this.record === null && [this.committed, this.next].every((list) => counterOf(list?.version ?? 0) === 0)) {
      this.deps.logger.warn(`${this.deps.configPath} cannot be written (${failure}). The server keeps running`)
      return
    }
    yield* writeMembershipRecord(this.deps.disk, this.deps.dataDir, record)
    this.record = record
    this.failed(failure)
  }

  /**
   * Returns the configured member list that the record in the data directory overrides. A new reconfiguration overrides an operator's edit,
   * but a resent one does not.
   */
  private *supersededList(): DiskJob<Membership> {
    const { record, committed, next } = this
    if (record !== null && (next ?? committed).version <= (record.proposed ?? record.committed).version) return record.inFiles
    const listed = yield* this.listInFiles()
    // Keep the recorded list: after a failed sync, the files may show a committed list that is not durable.
    if (record !== null && listed !== null && isMembershipRecordActive(record, listed)) return record.inFiles
    return listed === null || isSameMemberList(listed, committed) ? this.inFiles : listed
  }

  private *backUp(): DiskJob {
    if (this.needsBackup) yield* this.files.backUpMainFile()
    this.needsBackup = false
  }

  private *writeProposed(config: QuorumVerifier): DiskJob {
    yield* this.files.proposed(config)
    // Startup ignores the proposal while the main file lists the members inline, so write the committed list too. This happens after a
    // failed first rewrite, or if a reconfiguration precedes this member's first join.
    const isJoiningLate = this.committed.version === 0 && counterOf(config.version) !== 0
    if (isJoiningLate || !isSameMemberList(this.inFiles, this.committed)) yield* this.writeCommitted()
  }

  private *writeCommitted(): DiskJob {
    yield* this.backUp()
    yield* this.files.activated({ membership: this.committed })
    this.inFiles = this.committed
  }

  /** Writes both lists to the configuration files, and only then removes the record. */
  private *catchUp(): DiskJob {
    const { disk, dataDir, backgroundTasks, logger } = this.deps
    yield* this.next === null ? this.files.nextDone() : this.files.proposed({ membership: this.next })
    yield* this.writeCommitted()
    if (yield* io(disk, 'exists', recordPath(dataDir))) yield* io(disk, 'remove', recordPath(dataDir))
    yield* io(disk, 'syncDirectory', dataDir)
    this.record = null
    backgroundTasks.succeeded('configuration files', logger)
  }

  /** Retries, now or later, to write a reconfiguration that is missing from the configuration files. */
  retry(): void {
    this.run(this.tryCatchUp())
  }

  private *tryCatchUp(): DiskJob {
    if (this.record === null) return
    const listed = yield* this.listInFiles()
    // Never overwrite an operator's edit, finished or not.
    if (listed === null || !isMembershipRecordActive(this.record, listed)) {
      this.retryLater()
      return
    }
    const failure = yield* failureOf(this.catchUp())
    if (failure !== null) this.failed(failure)
  }

  private failed(failure: string): void {
    const { backgroundTasks, logger, configPath, dataDir } = this.deps
    const problem = `The members cannot be written to ${configPath} (${failure}). The server keeps them in ${recordPath(dataDir)}, and tries again`
    backgroundTasks.failed('configuration files', logger, problem)
    this.retryLater()
  }

  private retryLater(): void {
    this.timer?.cancel()
    if (!this.isStopped) this.timer = this.deps.timers.after(RETRY_MS, () => this.retry())
  }

  /** Reads the member list from the configuration files; null if they cannot be read. */
  private *listInFiles(): DiskJob<Membership | null> {
    const { configPath, disk } = this.deps
    try {
      const fileProperties = parseProperties(yield* io(disk, 'readFile', configPath), configPath)
      const { membership } = yield* readMembership({
        disk,
        workingDirectory: process.cwd(),
        configPath: null,
        fileProperties,
        dynamicConfigFile: fileProperties.get('dynamicConfigFile')?.trim() || null,
        isMultiAddressEnabled: true,
        isStandaloneEnabled: false,
        logger: silentLogger,
      })
      return membership
    } catch (error) {
      if (!isFileError(error)) throw error
      return null
    }
  }
}

function isFileError(error: unknown): boolean {
  return error instanceof DiskError || error instanceof ConfigError || error instanceof TextError
}

/** Returns why `write` failed, or null. A parser's message is left out, because it may quote a password. */
function* failureOf(write: DiskJob): DiskJob<string | null> {
  try {
    yield* write
    return null
  } catch (error) {
    if (!isFileError(error)) throw error
    return error instanceof DiskError ? error.code : 'its text is invalid'
  }
}
