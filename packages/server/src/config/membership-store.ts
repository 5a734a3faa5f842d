// Makes each change of the members durable. Zab needs the lists, but not the configuration files. So if those cannot be written,
// the lists go to the data directory until a later attempt succeeds. A method throws only if that fails, too.

import { ConfigError, type Membership, type QuorumVerifier } from '@tskeeper/core'
import { counterOf, silentLogger } from '@tskeeper/protocol/basics'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { TextError } from '@tskeeper/storage/disk/text-file'
import type { TimerHandle, Timers } from '../runtime/runtime.ts'
import type { SideJobs } from '../runtime/side-jobs.ts'
import { portClashOf } from './check-ensemble.ts'
import { DynamicConfigFiles, type DynamicConfigFilesOptions } from './dynamic-config-files.ts'
import { isInForce, isSameList, type MembershipRecord, readRecord, recordPath, writeRecord } from './membership-record.ts'
import { parseProperties } from './properties-file.ts'
import { readMembership } from './read-membership.ts'

export interface MembershipStoreParts extends DynamicConfigFilesOptions {
  readonly timers: Pick<Timers, 'after'>
  readonly sideJobs: SideJobs
  readonly dataDir: string
}

const RETRY_MS = 10_000

export class MembershipStore {
  private readonly parts: MembershipStoreParts
  private readonly files: DynamicConfigFiles
  private committed: Membership
  private next: Membership | null
  /** The last list that is known to be durable in the configuration files. */
  private inFiles: Membership
  private record: MembershipRecord | null
  private needsBackup = false
  private timer: TimerHandle | null = null
  private isStopped = false

  constructor(parts: MembershipStoreParts, committed: Membership, next: Membership | null) {
    this.parts = parts
    this.files = new DynamicConfigFiles(parts)
    this.committed = committed
    this.next = next
    this.record = readRecord(parts.disk, parts.dataDir)
    this.inFiles = this.record === null ? committed : (this.listInFiles() ?? this.record.inFiles)
  }

  /** `isInline` says that the main file lists the members itself. */
  start(isInline: boolean): void {
    this.needsBackup = isInline
    // A failure is reported later, when the main file has to be rewritten.
    failureOf(() => this.backUp())
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  proposed(config: QuorumVerifier): void {
    this.next = config.membership
    this.store(() => {
      this.files.proposed(config)
      // A start ignores the proposal while the main file lists the members itself, as it does after a failed first rewrite.
      if (!isSameList(this.inFiles, this.committed)) this.writeCommitted()
    })
  }

  activated({ membership }: QuorumVerifier): void {
    const clash = portClashOf(membership)
    if (clash !== null) this.parts.logger.warn(`The committed list of members needs a reconfig: ${clash}`)
    this.committed = membership
    if (this.next !== null && this.next.version <= membership.version) this.next = null
    this.store(() => this.writeCommitted())
  }

  nextDone(): void {
    this.next = null
    this.store(() => this.files.nextDone())
  }

  private store(writeChange: () => void): void {
    const record = { inFiles: this.supersededList(), committed: this.committed, proposed: this.next }
    const listed = this.record === null ? null : this.listInFiles()
    const isEdited = listed !== null && !isInForce(record, listed)
    const failure = isEdited ? 'its list was edited' : failureOf(this.record === null ? writeChange : () => this.catchUp())
    if (failure === null) return
    // The first leader only gives the configured list a version. A record of that would overrule the operator's next list.
    if (this.record === null && [this.committed, this.next].every((list) => counterOf(list?.version ?? 0) === 0)) {
      this.parts.logger.warn(`${this.parts.configPath} cannot be written (${failure}). The server keeps running`)
      return
    }
    writeRecord(this.parts.disk, this.parts.dataDir, record)
    this.record = record
    this.failed(failure)
  }

  /** Only a new change supersedes an operator's edit. A change that this member merely learns again does not. */
  private supersededList(): Membership {
    const { record, committed, next } = this
    if (record !== null && (next ?? committed).version <= (record.proposed ?? record.committed).version) return record.inFiles
    const listed = this.listInFiles()
    // After a failed sync, the files may show a committed list and still lose it.
    if (record !== null && listed !== null && isInForce(record, listed)) return record.inFiles
    return listed === null || isSameList(listed, committed) ? this.inFiles : listed
  }

  private backUp(): void {
    if (this.needsBackup) this.files.backUpMainFile()
    this.needsBackup = false
  }

  private writeCommitted(): void {
    this.backUp()
    this.files.activated({ membership: this.committed })
    this.inFiles = this.committed
  }

  /** Writes both lists to the configuration files, and only then removes the record. */
  private catchUp(): void {
    const { disk, dataDir, sideJobs, logger } = this.parts
    if (this.next === null) this.files.nextDone()
    else this.files.proposed({ membership: this.next })
    this.writeCommitted()
    if (disk.exists(recordPath(dataDir))) disk.remove(recordPath(dataDir))
    disk.syncDirectory(dataDir)
    this.record = null
    sideJobs.succeeded('configuration files', logger)
  }

  /** Writes a change that the configuration files lack, now or later. */
  retry(): void {
    if (this.record === null) return
    const listed = this.listInFiles()
    // Never overwrite an operator's edit, finished or not.
    if (listed === null || !isInForce(this.record, listed)) {
      this.retryLater()
      return
    }
    const failure = failureOf(() => this.catchUp())
    if (failure !== null) this.failed(failure)
  }

  private failed(failure: string): void {
    const { sideJobs, logger, configPath, dataDir } = this.parts
    const problem = `The members cannot be written to ${configPath} (${failure}). The server keeps them in ${recordPath(dataDir)}, and tries again`
    sideJobs.failed('configuration files', logger, problem)
    this.retryLater()
  }

  private retryLater(): void {
    this.timer?.cancel()
    if (!this.isStopped) this.timer = this.parts.timers.after(RETRY_MS, () => this.retry())
  }

  /** Null if the files cannot be read. */
  private listInFiles(): Membership | null {
    const { disk, configPath } = this.parts
    try {
      const fileProperties = parseProperties(disk.readFile(configPath), configPath)
      return readMembership({
        disk,
        workingDirectory: process.cwd(),
        configPath: null,
        fileProperties,
        dynamicConfigFile: fileProperties.get('dynamicConfigFile')?.trim() || null,
        isMultiAddressEnabled: true,
        isStandaloneEnabled: false,
        logger: silentLogger,
      }).membership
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
function failureOf(write: () => void): string | null {
  try {
    write()
    return null
  } catch (error) {
    if (!isFileError(error)) throw error
    return error instanceof DiskError ? error.code : 'its text is invalid'
  }
}
