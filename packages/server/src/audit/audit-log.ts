// The audit log records successful and failed changes, and the user behind each. This module is loaded only if auditing is
// enabled.
//
// Lines have Apache's format: time, level and logger name, then tab-separated fields. See docs/operating/audit-log.md.

import { type AclSchemes, type Database } from '@tskeeper/core'
import { truncateMiddle } from '@tskeeper/history/truncate-text'
import { escapeControls } from '@tskeeper/protocol/basics'
import { LogTimestampFormatter } from '../runtime/log-timestamp.ts'
import { processUser } from '../runtime/node/system-info.ts'
import type { Clock, StartOptions } from '../runtime/runtime.ts'
import { type AuditedClient, type AuditResult, AuditTrail, type AuditWriter } from './audit-trail.ts'
import type { AuditedOperation } from './audited-request.ts'
import { RollingFile } from './rolling-file.ts'

const FILE_NAME = 'zookeeper_audit.log'
const FILE_LENGTH_MAX = 10 * 1024 * 1024
const FULL_FILES_MAX = 10
const GATHERING_MS = 50
const WAITING_LENGTH_MAX = 16 * 1024 * 1024

export class AuditLog implements AuditWriter {
  /** The user name for operations of the server itself. */
  readonly serverUser: string
  private readonly file: RollingFile
  private readonly clock: Clock
  private readonly time = new LogTimestampFormatter()

  /** The directory is created when the first line is written. */
  constructor(directory: string, { runtime, logger }: StartOptions) {
    const path = `${directory}/${FILE_NAME}`
    this.serverUser = processUser().username
    this.clock = runtime.clock
    this.file = new RollingFile({
      path,
      lengthMax: FILE_LENGTH_MAX,
      fullFilesMax: FULL_FILES_MAX,
      gatheringMs: GATHERING_MS,
      waitingLengthMax: WAITING_LENGTH_MAX,
      disk: runtime.disk,
      timers: runtime.timers,
      logger,
    })
    logger.info(`ZooKeeper audit is enabled. It is written to ${path}`)
  }

  get problem(): string | null {
    return this.file.problem
  }

  write(client: AuditedClient, action: AuditedOperation, znode: string | null, result: AuditResult): void {
    const start = `${this.time.text(this.clock.nowMs())} ${result === 'failure' ? 'ERROR' : 'INFO'} audit.Slf4jAuditLogger: `
    const who = field('session', client.session) + field('user', client.user) + field('ip', client.ip)
    const what = field('znode', znode) + field('znode_type', action.znodeType) + field('acl', action.acl)
    this.file.append(`${start}${who}operation=${action.operation}\t${what}result=${result}\n`)
  }

  /** Creates an `AuditTrail`, which audits client writes for as long as the server keeps its current role. */
  follow(database: Database, schemes: AclSchemes): AuditTrail {
    return new AuditTrail(this, database, schemes)
  }

  /** Records the start or stop of the server. */
  writeServerEvent(operation: 'serverStart' | 'serverStop', result: AuditResult): void {
    this.write({ session: null, user: this.serverUser, ip: null }, { operation, znodeType: null, acl: null }, null, result)
  }

  /** Resolves when all remaining lines are written. */
  close(): Promise<void> {
    return new Promise((resolve) => this.file.close(resolve))
  }
}

function field(name: string, value: string | null): string {
  return value === null ? '' : `${name}=${escapeControls(truncateMiddle(value))}\t`
}
