// A leader's view of the archives in its list of members, from their reports. An archive on another site may be out of the operator's
// reach, and a stopped one cannot be asked at all.

import { ArchiveLag, isArchive } from '@tskeeper/core'
import type { ByteReader } from '@tskeeper/protocol/server'
import type { ArchiveReadings, RestorableTimeRange } from '../../telemetry/metrics/metric-readings.ts'
import { readArchiveReport } from '../link/archive-packets.ts'
import type { RoleDeps } from '../role.ts'

export class ArchiveMonitor {
  private readonly deps: RoleDeps
  private readonly sinceMs: number
  private readonly reports = new Map<number, { readonly lag: ArchiveLag; readonly history: RestorableTimeRange }>()

  constructor(deps: RoleDeps) {
    this.deps = deps
    this.sinceMs = deps.runtime.clock.monotonicMs()
  }

  reported(serverId: number, syncedZxid: number, data: ByteReader): void {
    const { replica, runtime } = this.deps
    const lag = this.reports.get(serverId)?.lag ?? new ArchiveLag(this.sinceMs)
    lag.reported(syncedZxid, replica.database.lastTransactionZxid, runtime.clock.monotonicMs())
    this.reports.set(serverId, { lag, history: readArchiveReport(data) })
  }

  get readings(): ArchiveReadings[] {
    const { membership, replica, runtime } = this.deps
    return [...membership.committed.membership.members.values()].filter(isArchive).map(({ id }) => {
      const { lag = new ArchiveLag(this.sinceMs), history = { gaps: [] } } = this.reports.get(id) ?? {}
      const lagMs = Math.round(lag.durationMs(runtime.clock.monotonicMs()))
      return { id, lagCount: lag.count(replica.database.lastTransactionZxid), lagMs, ...history }
    })
  }
}
