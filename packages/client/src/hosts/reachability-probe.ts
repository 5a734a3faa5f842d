// Tells an unreachable server from a slow one, long before the read timeout. The kernel of a paused or busy server still accepts TCP
// connections, and a dead host does not. A probe is such a connection, without TLS, that closes as soon as it opens.
//
//   0 s      a reply is owed, and no byte arrives
//   0.5 s    probe the server
//   0.75 s   probe two other servers; when one opens, the client's own link works, so probe the server once more
//   1 s      if neither has opened, probe the rest: a whole site may be dark
//   2 s      leave
//
// Any byte from the server, and any answer of its kernel, ends the check.

import { formatHost, type HostPort } from '../connect-string.ts'
import { afterDeadline } from '../runtime/deadline.ts'
import type { ClientRuntime, TimerHandle } from '../runtime/runtime.ts'
import type { TransportTarget } from '../transport/transport.ts'
import { AddressResolver } from './address-resolver.ts'
import type { HostList } from './host-list.ts'
import { shuffled } from './shuffled.ts'

const SILENCE_MS = 500
/** The time between two checks of a server that stays silent. Each takes a place in a paused server's accept queue. */
const CHECK_INTERVAL_MS = 3_000
/** Replaces that wait when a byte arrives: short enough for a move within 4 s, but not a probe for every slow reply. */
const RECHECK_MS = 1_500
const WITNESS_DELAY_MS = 250
const FIRST_WITNESS_COUNT = 2
/** If another server needs longer to open, the client's link is too slow or lossy for a verdict. */
const WITNESS_OPEN_MS_MAX = 500
/** Long enough for TCP to repeat a lost SYN, which it does after a second. */
const VERDICT_MS = 1_250

export type ServerList = Pick<HostList, 'others' | 'prefer'>

export interface ProbedConnection {
  readonly server: HostPort
  readonly isAwaitingReply: boolean
  /** Whether all requests in flight could continue on another server. */
  readonly canMove: boolean
  isUnreachable: boolean
  fail(reason: string, cause: unknown): void
}

/** The timers and sockets of one check. */
type Check = (TimerHandle | null)[]

/** When any client of a runtime last began to check an address, and when its kernel last answered. */
interface SharedChecks {
  beganMs: number
  answeredMs: number
}

/** Without sharing, thousands of clients in one process would spend longer on dialling than their server pauses. */
const sharedChecks = new WeakMap<ClientRuntime, Map<string, SharedChecks>>()

function sharedChecksOf(runtime: ClientRuntime, { address, port }: TransportTarget): SharedChecks {
  const byAddress = sharedChecks.get(runtime) ?? new Map<string, SharedChecks>()
  const key = `${address} ${port}`
  const shared = byAddress.get(key) ?? { beganMs: Number.NEGATIVE_INFINITY, answeredMs: Number.NEGATIVE_INFINITY }
  sharedChecks.set(runtime, byAddress.set(key, shared))
  return shared
}

export class ReachabilityProbe {
  readonly #runtime: ClientRuntime
  readonly #servers: ServerList
  readonly #connection: ProbedConnection
  readonly #target: TransportTarget
  /** When the last byte arrived, or the wait for a reply began if that was later. */
  #silentSinceMs = 0
  #isWaiting = false
  #isSilenceChecked = false
  #timer: TimerHandle | null = null
  #check: Check | null = null

  constructor(runtime: ClientRuntime, servers: ServerList, connection: ProbedConnection, target: TransportTarget) {
    this.#runtime = runtime
    this.#servers = servers
    this.#connection = connection
    this.#target = { ...target, tls: null }
  }

  sent(nowMs: number): void {
    if (!this.#isWaiting) this.#silentSinceMs = nowMs
    this.#isWaiting = true
    if (this.#timer === null) this.#watch(SILENCE_MS)
  }

  heard(nowMs: number): void {
    this.#silentSinceMs = nowMs
    this.#isWaiting = false
    if (this.#isSilenceChecked) this.#watch(RECHECK_MS)
    this.#isSilenceChecked = false
    this.#endCheck()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#endCheck()
  }

  #watch(delayMs: number): void {
    this.#timer?.cancel()
    this.#timer = afterDeadline(this.#runtime, delayMs, () => {
      this.#timer = null
      this.#endCheck()
      if (!this.#connection.isAwaitingReply) return
      const leftMs = this.#silentSinceMs + SILENCE_MS - this.#runtime.clock.monotonicMs()
      if (leftMs > 1) return this.#watch(leftMs)
      this.#watch(CHECK_INTERVAL_MS)
      this.#isSilenceChecked = true
      if (this.#connection.canMove) this.#checkUnlessAnswered()
    })
  }

  /** Waits for another client's recent probe instead of sending one. Only an answer is shared: each client reaches its own verdict. */
  #checkUnlessAnswered(): void {
    const shared = sharedChecksOf(this.#runtime, this.#target)
    const nowMs = this.#runtime.clock.monotonicMs()
    const check: Check = []
    this.#check = check
    const { beganMs } = shared
    if (nowMs - beganMs < WITNESS_DELAY_MS) {
      check.push(afterDeadline(this.#runtime, WITNESS_DELAY_MS, () => shared.answeredMs < beganMs && this.#beginCheck(check)))
      return
    }
    shared.beganMs = nowMs
    this.#beginCheck(check)
  }

  #beginCheck(check: Check): void {
    const { server } = this.#connection
    const others = shuffled(this.#servers.others(server), this.#runtime.random)
    const begin = (witnesses: readonly HostPort[]): void => {
      this.#probeServer(check)
      check.push(afterDeadline(this.#runtime, WITNESS_DELAY_MS, () => this.#probeWitnesses(check, witnesses)))
    }
    if (others.length > 0) begin(others)
    // A single name may stand for several servers.
    else this.#findOtherAddresses(check, server, () => begin([server]))
  }

  #probeWitnesses(check: Check, witnesses: readonly HostPort[]): void {
    const { clock } = this.#runtime
    let isLinkUp = false
    let count = 0
    const dial = (witness: HostPort, target: TransportTarget): void => {
      const dialledMs = clock.monotonicMs()
      this.#probe(check, target, (isOpen) => {
        if (!isOpen || isLinkUp || clock.monotonicMs() - dialledMs > WITNESS_OPEN_MS_MAX) return
        isLinkUp = true
        this.#awaitVerdict(check, witness)
      })
    }
    for (const witness of witnesses)
      this.#findOtherAddresses(check, witness, (targets) => {
        for (const target of targets) {
          if (count++ < FIRST_WITNESS_COUNT) dial(witness, target)
          else check.push(afterDeadline(this.#runtime, WITNESS_DELAY_MS, () => isLinkUp || dial(witness, target)))
        }
      })
  }

  #awaitVerdict(check: Check, witness: HostPort): void {
    // The client's link may have returned only after the first probe.
    this.#probeServer(check)
    this.#watch(CHECK_INTERVAL_MS)
    const leave = (): void => {
      if (!this.#connection.canMove) return
      this.#servers.prefer(witness)
      this.#connection.isUnreachable = true
      this.#connection.fail(`the server is unreachable, but ${formatHost(witness)} accepts connections`, null)
    }
    check.push(afterDeadline(this.#runtime, VERDICT_MS, leave))
  }

  /** Calls `found` only if the check is still running, and `server` has an address other than the silent one. */
  #findOtherAddresses(check: Check, server: HostPort, found: (targets: TransportTarget[]) => void): void {
    new AddressResolver(this.#runtime, null).resolve(server, (targets) => {
      const others = targets.filter(({ address, port }) => address !== this.#target.address || port !== this.#target.port)
      if (this.#check === check && others.length > 0) found(others)
    })
  }

  #probeServer(check: Check): void {
    this.#probe(check, this.#target, () => {
      sharedChecksOf(this.#runtime, this.#target).answeredMs = this.#runtime.clock.monotonicMs()
      this.#endCheck()
    })
  }

  /** Calls `onAnswer` unless the host is unreachable. A refusal comes from a live host, and a local error says nothing against it. */
  #probe(check: Check, target: TransportTarget, onAnswer: (isOpen: boolean) => void): void {
    const socket = this.#runtime.transport.connect(target, {
      onOpen: () => {
        socket.destroy()
        if (this.#check === check) onAnswer(true)
      },
      onData: () => undefined,
      onDrain: () => undefined,
      onClose: (error) => {
        if (this.#check === check && error !== null && !isUnreachable(error)) onAnswer(false)
      },
    })
    check.push({ cancel: () => socket.destroy() })
  }

  #endCheck(): void {
    const check = this.#check
    if (check === null) return
    this.#check = null
    for (const step of check) step?.cancel()
  }
}

function isUnreachable(error: Error): boolean {
  return 'code' in error && ['EHOSTUNREACH', 'EHOSTDOWN', 'ENETUNREACH'].includes(String(error.code))
}
