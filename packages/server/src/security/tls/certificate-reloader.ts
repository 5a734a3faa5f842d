import type { Logger } from '@tskeeper/protocol/basics'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, nullOnError, runBlocking, runNonBlocking } from '@tskeeper/storage/disk/disk-job'
import type { StoreSettings, TlsSettings } from '../../config/tls-settings.ts'
import type { TimerHandle, Timers } from '../../runtime/runtime.ts'
import type { SecureNetwork } from '../../runtime/tls.ts'
import type { CertificateExpiryMonitor } from './certificate-expiry-monitor.ts'
import { loadTlsOptions } from './key-material.ts'

export interface CertificateReloaderDeps {
  readonly settings: TlsSettings
  readonly disk: Disk
  readonly timers: Timers
  readonly logger: Logger
  readonly network: Pick<SecureNetwork, 'renew'>
  /** Receives the new certificates after a reload. */
  readonly watch: Pick<CertificateExpiryMonitor, 'watch'>
}

const INTERVAL_MS = 10_000

/**
 * Polls the key and certificate files, and applies changes to new connections. It compares the contents instead of timestamps,
 * which also detects a symbolic link that was switched to another directory.
 */
export class CertificateReloader {
  /** Why the present files are not in use, or null. */
  problem: string | null = null
  private readonly deps: CertificateReloaderDeps
  private readonly paths: readonly string[]
  private contents: string
  private timer: TimerHandle | null = null

  constructor(deps: CertificateReloaderDeps) {
    this.deps = deps
    const { keyStore, trustStore } = deps.settings
    const pathsOf = ({ path, passwordPath }: StoreSettings): (string | null)[] => [path, passwordPath]
    this.paths = [...pathsOf(keyStore), ...pathsOf(trustStore)].filter((path) => path !== null)
    this.contents = runBlocking(this.read())
  }

  /** Does nothing unless reloading is enabled. */
  start(): void {
    if (!this.deps.settings.isReloaded) return
    this.timer = this.deps.timers.after(INTERVAL_MS, () =>
      runNonBlocking(this.read(), (_error, contents = this.contents) => {
        if (this.timer === null) return
        if (contents !== this.contents) this.reload(contents)
        this.start()
      }),
    )
  }

  stop(): void {
    this.timer?.cancel()
    this.timer = null
  }

  /** Applies the changed files. It reads them synchronously, which is quick because the poll has just read them. */
  private reload(contents: string): void {
    this.contents = contents
    const { settings, disk, logger, network, watch } = this.deps
    try {
      const options = loadTlsOptions(settings, disk)
      network.renew(options)
      logger.info(`Keys and certificates have changed and are used from now on: ${this.paths.join(', ')}`)
      watch.watch(options)
      this.problem = null
    } catch (error) {
      // The files may be only partly updated. The next change triggers another attempt.
      this.problem = 'Keys or certificates have changed and cannot be used: the server keeps the previous ones'
      logger.warn(this.problem, { error })
    }
  }

  /** Returns the combined contents of all files. A missing file is not an error, because an operator may be replacing it. */
  private *read(): DiskJob<string> {
    let contents = ''
    for (const path of this.paths) {
      const bytes = yield* nullOnError(io(this.deps.disk, 'readFile', path))
      contents += `${bytes === null ? 'missing' : Buffer.from(bytes).toString('base64')} `
    }
    return contents
  }
}
