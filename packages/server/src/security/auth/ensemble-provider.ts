import type { AclScheme, Identity } from '@tskeeper/core'
import { utf8Read } from '@tskeeper/protocol/server'
import type { SecurityMetrics } from '../../telemetry/metrics/server-metrics.ts'
import type { AuthProvider } from './auth-provider.ts'

const aclScheme: AclScheme = {
  name: 'ensemble',
  countsForAuth: false,
  isValid: () => false,
  matches: () => false,
  displayUser: (id) => id,
}

/**
 * The `ensemble` scheme: a client names the ensemble that it expects, so that it cannot connect to the wrong one. The scheme
 * grants no identity. On a mismatch the server disconnects without a reply, so the client tries its next server instead of ending
 * its session.
 */
export class EnsembleAuthProvider implements AuthProvider {
  readonly scheme: string = aclScheme.name
  readonly aclScheme: AclScheme = aclScheme
  readonly refusesSilently = true
  private readonly names: readonly string[] | null
  private readonly metrics: SecurityMetrics

  /** `names` are the accepted names of this ensemble; null accepts any name. */
  constructor(names: readonly string[] | null, metrics: SecurityMetrics) {
    this.names = names
    this.metrics = metrics
  }

  authenticate(data: Uint8Array | null): readonly Identity[] | null {
    if (this.names === null || data === null || data.length === 0) {
      this.metrics.ensembleAuthSkipped++
      return []
    }
    if (this.names.includes(utf8Read(data, 0, data.length))) {
      this.metrics.ensembleAuthSuccess++
      return []
    }
    this.metrics.ensembleAuthFailures++
    return null
  }
}
