// Warns before a certificate expires, which would lock all clients out. Also warns if no configured cipher suite fits the certificate.

import type { X509Certificate } from 'node:crypto'
import type { Logger } from '@tskeeper/protocol/basics'
import type { TlsSettings } from '../../config/tls-settings.ts'
import { formatCertificateSubject } from '../../runtime/certificates/subject-name.ts'
import type { Clock, TimerHandle, Timers } from '../../runtime/runtime.ts'
import type { TlsOptions } from '../../runtime/tls.ts'
import type { SecurityMetrics } from '../../telemetry/metrics/server-metrics.ts'
import { excludesTls13 } from './cipher-suites.ts'

const DAY_MS = 86_400_000
/** Daily warnings begin this many days before the expiry. */
const WARNED_DAYS = 30
/** The maximum number of certificates in one warning. A trust store can hold hundreds of expired ones. */
const NAMED_MAX = 3

/** The listener that a certificate is used for, or `servers_outgoing` for connections to other members. */
export type CertificateUse = 'clients' | 'servers' | 'servers_outgoing' | 'admin' | 'metrics'

const AUDIENCES: Readonly<Record<CertificateUse, string>> = {
  clients: 'clients',
  servers: 'the other servers',
  servers_outgoing: 'the servers that it connects to',
  admin: 'clients of the admin server',
  metrics: 'metrics clients',
}

export interface CertificateExpiryMonitorDeps {
  readonly use: CertificateUse
  readonly settings: TlsSettings
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: SecurityMetrics
}

export class CertificateExpiryMonitor {
  private readonly deps: CertificateExpiryMonitorDeps
  private localCertificates: readonly X509Certificate[] = []
  private trusted: readonly X509Certificate[] = []
  private timer: TimerHandle | null = null

  constructor(deps: CertificateExpiryMonitorDeps) {
    this.deps = deps
  }

  /** Starts watching these certificates instead of any earlier ones. */
  watch({ identity, authorities, ciphers, versionMax, settingPrefix = 'ssl.' }: TlsOptions): void {
    const { X509Certificate } = process.getBuiltinModule('node:crypto')
    const read = (pem: string): X509Certificate => new X509Certificate(pem)
    this.localCertificates = (identity?.certificates.match(/-----BEGIN[^]+?-----END.*/g) ?? []).map(read)
    this.trusted = authorities?.map(read) ?? []
    const { use, metrics, logger } = this.deps
    if (versionMax === 'TLSv1.3' && excludesTls13(ciphers)) {
      const problem = `No suite in ${settingPrefix}ciphersuites fits TLS 1.3, the only version for ${AUDIENCES[use]}`
      logger.warn(`${problem}, so all suites of TLS 1.3 are accepted: add one, such as TLS_AES_256_GCM_SHA384`)
    } else if (excludesTls13(ciphers)) {
      const advice = 'Clients that offer only that version, as recent Java clients do by default, cannot connect'
      logger.warn(`${settingPrefix}ciphersuites has no suite of TLS 1.3, so that version is off. ${advice}`)
    }
    // Register a function, so that each scrape sees the current number of days.
    metrics.certificateDaysLeft.set(use, () =>
      Math.min(...this.localCertificates.map((certificate) => this.daysLeft(certificate))),
    )
    this.stop()
    this.warnDaily()
  }

  stop(): void {
    this.timer?.cancel()
  }

  private warnDaily(): void {
    const { use, settings, logger } = this.deps
    const { keyStore, trustStore, isReloaded } = settings
    const expiring = this.localCertificates.filter((certificate) => this.daysLeft(certificate) < WARNED_DAYS)
    if (expiring.length > 0) {
      const remedy = isReloaded ? 'replace it' : 'replace it and restart this server'
      logger.warn(
        `A certificate that this server presents to ${AUDIENCES[use]} ${this.list(expiring)}; it is in ${keyStore.key}.location=${keyStore.path}: ${remedy}`,
      )
    }
    const trusted = this.trusted.filter((certificate) => this.daysLeft(certificate) < WARNED_DAYS)
    if (trusted.length > 0)
      logger.warn(`A trusted certificate ${this.list(trusted)}; it is in ${trustStore.key}.location=${trustStore.path}`)
    this.timer = this.deps.timers.after(DAY_MS, () => this.warnDaily())
  }

  /** Formats certificates in order of expiry: "expires in 2 days (CN=zk1, on 2026-12-24)". */
  private list(certificates: readonly X509Certificate[]): string {
    const [first, ...others] = [...certificates].sort((one, other) => endOf(one) - endOf(other))
    if (first === undefined) return ''
    const days = this.daysLeft(first)
    const when =
      days < 0 ? 'has expired' : days === 0 ? 'expires within a day' : `expires in ${days} ${days === 1 ? 'day' : 'days'}`
    const names = [first, ...others.slice(0, NAMED_MAX - 1)].map(
      (certificate) =>
        `${formatCertificateSubject(certificate.raw)}, on ${new Date(endOf(certificate)).toISOString().slice(0, 10)}`,
    )
    const more = others.length + 1 - names.length
    return `${when} (${names.join('; ')}${more > 0 ? `; and ${more} more` : ''})`
  }

  private daysLeft(certificate: X509Certificate): number {
    return Math.floor((endOf(certificate) - this.deps.clock.nowMs()) / DAY_MS)
  }
}

function endOf(certificate: X509Certificate): number {
  return Date.parse(certificate.validTo)
}
