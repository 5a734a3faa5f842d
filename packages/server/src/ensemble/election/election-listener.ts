import type { Logger } from '@tskeeper/protocol/basics'
import type { ElectionAddress } from '@tskeeper/protocol/server'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import type { Listener, NetworkConnection } from '../../runtime/network.ts'
import type { Runtime, TimerHandle } from '../../runtime/runtime.ts'

/** The exit code of the process if it cannot bind the election port. */
const EXIT_CANNOT_BIND = 14
const RETRY_DELAY_MS = 1000
const ATTEMPTS_MAX_DEFAULT = 3
/**
 * After this server has moved to another machine, DNS may return its old address for a while, so binding fails. Up to this many
 * such failures do not count towards the limit of attempts.
 */
const STALE_ATTEMPTS_MAX = 60
/** While the server waits for its name to resolve, only one in this many attempts is logged. */
const ATTEMPTS_PER_WARNING = 30

export interface ElectionListenerOptions {
  /** Where to listen; an empty host stands for all addresses. */
  readonly address: ElectionAddress
  /** Number of attempts to bind; 0: no limit; negative: the default. */
  readonly electionBindAttemptsMax: number
  readonly isPeerKeepAliveOn: boolean
}

/**
 * Listens on one address. Binding is retried a few times, because another process may still hold the port. If the server's own
 * host name does not resolve, binding is retried forever: in Kubernetes the name may appear in DNS only after the server has
 * started.
 */
export class ElectionListener {
  private readonly options: ElectionListenerOptions
  private readonly attemptsMax: number
  private readonly runtime: Pick<Runtime, 'network' | 'timers'>
  private readonly logger: Logger
  private readonly accept: (connection: NetworkConnection) => void
  private readonly failed: (error: StartupError) => void
  private listener: Listener | null = null
  private retry: TimerHandle | null = null
  private attempts = 0
  /** The attempts that failed because the host name did not resolve to this machine. They are not counted in `attempts`. */
  private nameAttempts = 0
  private isClosed = false

  constructor(
    options: ElectionListenerOptions,
    runtime: Pick<Runtime, 'network' | 'timers'>,
    logger: Logger,
    accept: (connection: NetworkConnection) => void,
    failed: (error: StartupError) => void,
  ) {
    this.options = options
    this.attemptsMax = options.electionBindAttemptsMax < 0 ? ATTEMPTS_MAX_DEFAULT : options.electionBindAttemptsMax
    this.runtime = runtime
    this.logger = logger
    this.accept = accept
    this.failed = failed
    this.bind()
  }

  /** The bound port, or 0 before it is bound. */
  get port(): number {
    return this.listener?.port ?? 0
  }

  close(): void {
    this.isClosed = true
    this.retry?.cancel()
    this.listener?.close(() => {})
  }

  private bind(): void {
    const { address, isPeerKeepAliveOn } = this.options
    this.listener = this.runtime.network.listen(
      { host: address.host, port: address.port, backlog: -1, keepAlive: isPeerKeepAliveOn },
      (connection) => this.take(connection),
      (error) => this.bound(error),
    )
  }

  private take(connection: NetworkConnection): void {
    if (this.isClosed) connection.destroy()
    else this.accept(connection)
  }

  private bound(error: Error | null): void {
    if (this.isClosed) return
    const { host, port } = this.options.address
    const where = `${host === '' ? 'all addresses' : host}, port ${port}`
    if (error === null) {
      this.logger.info(`Listening for the votes of other servers on ${where}`)
      return
    }
    if (this.isNameAwaited(error)) {
      if (this.nameAttempts++ % ATTEMPTS_PER_WARNING === 0)
        this.logger.warn(
          `Cannot listen for votes on ${where} yet: ${error.message}. This server waits until that name resolves to an address of this machine; check its line "server.<id>=<host>:<port>:<port>"`,
        )
    } else if (++this.attempts === this.attemptsMax) {
      // `explainListenError` has already logged the cause.
      const remedy =
        'to use another address, change the host or the last port in the line "server.<id>=<host>:<port>:<port>" of this server, on all members'
      this.failed(
        new StartupError(`cannot listen for votes on ${where}: ${error.message}; ${remedy}`, EXIT_CANNOT_BIND, { cause: error }),
      )
      return
    } else this.logger.warn(`Cannot listen for votes on ${where} yet: ${error.message}`)
    this.retry = this.runtime.timers.after(RETRY_DELAY_MS, () => this.bind())
  }

  private isNameAwaited(error: Error): boolean {
    const code = 'code' in error ? String(error.code) : ''
    if (code === 'ENOTFOUND' || code.startsWith('EAI_')) return true
    const isName = !/^[\d.]+$|:/.test(this.options.address.host)
    return code === 'EADDRNOTAVAIL' && isName && this.nameAttempts < STALE_ATTEMPTS_MAX
  }
}
