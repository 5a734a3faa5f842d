// Keeps a member that cannot bind its quorum port from being elected again and again. It lets others lead until the port is free.

import type { QuorumVerifier } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import type { Runtime, TimerHandle } from '../../runtime/runtime.ts'

/** The retry interval is short, because this server may have the newest data and be the only possible leader. */
const RETRY_MS = 1000

export interface QuorumPortBindMonitorDeps {
  readonly runtime: Pick<Runtime, 'network' | 'timers'>
  readonly logger: Logger
  readonly serverId: number
  readonly listensOnAllAddresses: boolean
  readonly configuration: () => QuorumVerifier
  /** Called when the port can be bound again. */
  readonly onFree: () => void
}

export class QuorumPortBindMonitor {
  /** The reason why this server is not a candidate in elections, or null. */
  problem: string | null = null
  private readonly deps: QuorumPortBindMonitorDeps
  private timer: TimerHandle | null = null

  constructor(deps: QuorumPortBindMonitorDeps) {
    this.deps = deps
  }

  /** Call when this server was elected but could not listen. */
  failed(problem: string): void {
    if (problem !== this.problem)
      this.deps.logger.warn(
        `${problem}: this server lets others lead and tries again every second. See which program has the port (ss -ltnp), and whether the name in the server's own line resolves to an address of this machine`,
      )
    this.problem = problem
    this.timer?.cancel()
    this.timer = this.deps.runtime.timers.after(RETRY_MS, () => this.tryPorts())
  }

  stop(): void {
    this.timer?.cancel()
  }

  /** Tries to bind each address. One success is enough to lead. */
  private tryPorts(): void {
    const { runtime, serverId, listensOnAllAddresses, configuration } = this.deps
    const addresses = configuration().member(serverId)?.addresses ?? []
    let waiting = addresses.length
    let reason = 'the configuration does not name this server'
    let isFree = false
    const settle = (): void => {
      if (waiting > 0 || this.problem === null) return
      if (isFree) this.succeeded()
      else this.failed(reason)
    }
    for (const { host, quorumPort } of addresses) {
      const listener = runtime.network.listen(
        { host: listensOnAllAddresses ? '' : host, port: quorumPort, backlog: -1, keepAlive: false },
        (connection) => connection.destroy(),
        (error) => {
          const settled = (): void => {
            waiting--
            settle()
          }
          if (error === null) {
            isFree = true
            listener.close(settled)
          } else {
            reason = `Cannot listen for learners on ${host}:${quorumPort} (${error.message})`
            settled()
          }
        },
      )
    }
    settle()
  }

  private succeeded(): void {
    this.problem = null
    this.deps.logger.info('The port for learners can be bound again: this server stands for election')
    this.deps.onFree()
  }
}
