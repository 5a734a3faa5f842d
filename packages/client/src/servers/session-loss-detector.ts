// Collects the evidence that a disconnected client's session is lost, and tells the session when `session-loss-rules.ts` finds it proven.
//
// The session's own attempts supply the refusals. Probes (`refusal-probe.ts`) add what a refusal omits: the server's zxid, its id,
// whether it has local sessions, and whether it accepts the ensemble's name. Each probe costs a session, so they wait until every server
// has been tried.

import { hexText } from '@tskeeper/protocol/basics'
import { formatHost, type HostPort } from '../connect-string.ts'
import type { Connection } from '../connection/connection.ts'
import type { CredentialList } from '../connection/credential-list.ts'
import type { SessionSettings } from '../connection/session-settings.ts'
import { ZooKeeperError } from '../errors.ts'
import type { SessionCredentials } from '../options.ts'
import { afterDeadline } from '../runtime/deadline.ts'
import type { TimerHandle } from '../runtime/runtime.ts'
import type { TransportTarget } from '../transport/transport.ts'
import { type ProbeResult, RefusalProbe } from './refusal-probe.ts'
import type { ServerSelector } from './server-selector.ts'
import {
  type BehindProof,
  type Expiry,
  provenExpiry,
  provenRollback,
  type Rollback,
  rollbackShownByGrant,
  type ServerEvidence,
} from './session-loss-rules.ts'

const PROBE_PAUSE_MS_MIN = 1_000
/** How often a server is checked for local sessions. A write at the wrong moment hides them from one probe. */
const LOCAL_SESSION_PROBES_MAX = 5

/** The part of the session that the detector uses. */
export interface SessionLossOwner {
  readonly lastZxid: bigint
  readonly isSuspect: boolean
  readonly mayOwnEphemerals: boolean
  /** 0 until a server has granted the session to this client. */
  readonly negotiatedTimeoutMs: number
  /** The session that the client asks servers for, or null if it asks for a new one. */
  readonly resumable: SessionCredentials | null
  onExpired(cause: ZooKeeperError): void
  onRolledBack(cause: ZooKeeperError): void
}

/** The evidence at one address, and the state of its probes. */
class Evidence implements ServerEvidence {
  readonly target: TransportTarget
  /** The latest attempt here, if its answer was "expired". */
  expiredOn: Connection | null = null
  /** The latest attempt here, if its server does not know the scheme `ensemble`. */
  schemeRefusedOn: Connection | null = null
  probed: ProbeResult | null = null
  behind: BehindProof | null = null
  /** Sets `behind.hasLasted`. */
  behindTimer: TimerHandle | null = null
  probe: RefusalProbe | null = null
  /** How many probes have followed an answer of "expired". */
  probeCount = 0
  /** Whether the latest attempt was refused, and no probe has followed it. */
  isProbeDue = false
  /** The delay after a probe fails to authenticate, because each failure leaks a session. It doubles up to the session timeout. */
  pauseMs = 0
  nextProbeMs = Number.NEGATIVE_INFINITY
  /** Each address may suspend the backoff only once. */
  hasHurried = false

  constructor(target: TransportTarget) {
    this.target = target
  }

  get saysExpired(): boolean {
    return this.expiredOn !== null
  }

  get hasAnswer(): boolean {
    return this.saysExpired || this.schemeRefusedOn !== null || this.behind !== null
  }
}

export class SessionLossDetector {
  readonly #owner: SessionLossOwner
  readonly #settings: SessionSettings
  readonly #auth: CredentialList
  readonly #selector: ServerSelector
  readonly #evidence = new Map<string, Evidence>()
  #isListTried = false
  /** Whether probes authenticate. They do so only once a server has demanded it, because a login is one more step that can fail. */
  #logsIn = false

  constructor(owner: SessionLossOwner, settings: SessionSettings, auth: CredentialList, selector: ServerSelector) {
    this.#owner = owner
    this.#settings = settings
    this.#auth = auth
    this.#selector = selector
  }

  /** Whether a new answer of "expired" awaits its probe. */
  get isCheckingExpiry(): boolean {
    return [...this.#evidence.values()].some(({ saysExpired, probe, probed }) => saysExpired && probe !== null && probed === null)
  }

  get hasHeardExpired(): boolean {
    return [...this.#evidence.values()].some(({ saysExpired }) => saysExpired)
  }

  /** Records that the server has answered "expired". Returns whether that settles it. */
  confirmsExpiry(connection: Connection): boolean {
    const evidence = this.#evidenceAt(connection.target as TransportTarget)
    if (evidence.expiredOn === null) evidence.probed = null
    evidence.expiredOn = connection
    if (this.#provenExpiry() !== null) return true
    this.#askOthers(evidence)
    return false
  }

  /**
   * Records that the server does not know the scheme `ensemble`, like a neighbour with the default settings. Returns whether that
   * holds for all listed servers, or for a majority once all were tried.
   */
  confirmsUnknownScheme(connection: Connection): boolean {
    this.#evidenceAt(connection.target as TransportTarget).schemeRefusedOn = connection
    const listed = this.#listed()
    const count = listed.filter((evidence) => evidence?.schemeRefusedOn).length
    // A majority is enough only before the first session, because a session proves that its own servers know the scheme.
    return count === listed.length || (this.#isListTried && this.#owner.negotiatedTimeoutMs === 0 && 2 * count > listed.length)
  }

  /** Called when the server has granted a session. Returns the error if that shows a rollback. */
  rollbackShownBy(connection: Connection): ZooKeeperError | null {
    const granting = this.#evidenceAt(connection.target as TransportTarget)
    const rollback = rollbackShownByGrant(granting, [...this.#evidence.values()])
    return rollback === null || this.#owner.resumable === null ? null : this.#rollbackError(rollback)
  }

  onAttemptFailed(connection: Connection): void {
    if (connection.target === null) return
    const evidence = this.#evidenceAt(connection.target)
    if (evidence.expiredOn !== connection) evidence.expiredOn = null
    if (evidence.schemeRefusedOn !== connection) evidence.schemeRefusedOn = null
    evidence.isProbeDue = evidence.expiredOn !== null || (connection.wasTurnedAway && this.#owner.lastZxid > 0n)
    this.#startProbes()
  }

  /** Called after each failed attempt once every server has been tried. */
  onListTried(): void {
    this.#isListTried = true
    this.review()
  }

  /** Tells the owner if the session is lost. Otherwise starts the probes that may show it. */
  review(): void {
    const rollback = provenRollback(this.#listed())
    if (rollback !== null) return this.#owner.onRolledBack(this.#rollbackError(rollback))
    const expiry = this.#provenExpiry()
    if (expiry === null) this.#startProbes()
    else this.#owner.onExpired(expiredError(expiry.server))
  }

  /** Forgets all answers, and cancels the probes: their zxids may be older than a new connection's replies. */
  reset(): void {
    for (const { probe, behindTimer } of this.#evidence.values()) {
      probe?.stop()
      behindTimer?.cancel()
    }
    this.#evidence.clear()
    this.#isListTried = false
  }

  #provenExpiry(): Expiry | null {
    return provenExpiry(this.#listed(), {
      // The clock says nothing about a session that another client has begun, so each server gets one chance to resume it.
      isOverdue: this.#owner.negotiatedTimeoutMs === 0 ? this.#isListTried : this.#owner.isSuspect,
      namesEnsemble: this.#auth.ensembleNames.length > 0,
      mayOwnEphemerals: this.#owner.mayOwnEphemerals,
    })
  }

  /**
   * The evidence for each listed server. A name may stand for many servers, but its IPv4 and IPv6 addresses lead to the same ones,
   * and often only one family works. So the family with more answers represents the name.
   */
  #listed(): (Evidence | undefined)[] {
    const answerCount = (keys: string[]): number => keys.filter((key) => this.#evidence.get(key)?.hasAnswer).length
    const keys = this.#selector.addresses.flatMap((addresses) => {
      const v4 = addresses.filter(({ host }) => !host.includes(':')).map(formatHost)
      const v6 = addresses.filter(({ host }) => host.includes(':')).map(formatHost)
      return v4.length === 0 || answerCount(v6) > answerCount(v4) ? v6 : v4
    })
    return [...new Set(keys)].map((key) => this.#evidence.get(key))
  }

  #evidenceAt(target: TransportTarget): Evidence {
    const key = formatHost({ host: target.address, port: target.port })
    const evidence = this.#evidence.get(key) ?? new Evidence(target)
    this.#evidence.set(key, evidence)
    return evidence
  }

  #askOthers(evidence: Evidence): void {
    if (!evidence.hasHurried) this.#selector.hurry()
    evidence.hasHurried = true
  }

  #startProbes(): void {
    const nowMs = this.#settings.runtime.clock.monotonicMs()
    for (const evidence of this.#evidence.values()) {
      if (evidence.isProbeDue && evidence.probe === null && nowMs >= evidence.nextProbeMs && this.#needsProbe(evidence))
        this.#probe(evidence)
    }
  }

  #needsProbe({ expiredOn, behind, probed, probeCount }: Evidence): boolean {
    if (expiredOn === null)
      return behind === null
        ? this.#isListTried && this.#mayAskForZxid
        : behind.hasSession === null && this.#owner.resumable !== null
    if (this.#isListTried && !this.#owner.mayOwnEphemerals && probeCount < LOCAL_SESSION_PROBES_MAX) return true
    if (probed !== null && probed.serverId !== null) return false
    if (this.#auth.ensembleNames.length > 0) return true
    return this.#isListTried && this.#listed().filter((evidence) => evidence?.expiredOn).length >= 2
  }

  /** One probe at a time until there is a proof, because their own sessions raise the zxid, and could hide a small rollback. */
  get #mayAskForZxid(): boolean {
    const all = [...this.#evidence.values()]
    return all.some(({ behind }) => behind !== null) || all.every(({ probe }) => probe === null)
  }

  #probe(evidence: Evidence): void {
    const { target, behind, expiredOn } = evidence
    // Only a server that is behind is asked for the client's session. At any other, this could take it from the client's connection.
    const session = behind !== null && expiredOn === null ? this.#owner.resumable : null
    const request = {
      target,
      session,
      seenZxid: this.#owner.lastZxid,
      handshakeMs: this.#selector.handshakeMs,
      logsIn: this.#logsIn,
    }
    evidence.isProbeDue = false
    evidence.probe = new RefusalProbe(this.#settings, this.#auth, request, (result) => {
      evidence.probe = null
      if (behind !== null && session !== null) behind.hasSession = result.isGranted
      else this.#record(evidence, result)
      this.review()
    })
  }

  #record(evidence: Evidence, result: ProbeResult): void {
    const { logger, runtime, sessionTimeoutMs } = this.#settings
    const { zxid, serverId, loginFailure } = result
    evidence.probed = result
    if (evidence.expiredOn !== null) evidence.probeCount++
    if (result.isLoginRequired && !this.#logsIn) this.#logsIn = evidence.isProbeDue = true
    if (loginFailure !== null) {
      logger.error(
        `${formatHost(evidence.target)} refuses the session, and the login to find out why failed; check the credentials: ${loginFailure.message}`,
      )
    }
    if (loginFailure !== null || result.isNameRejected) {
      evidence.pauseMs = Math.min(2 * evidence.pauseMs || PROBE_PAUSE_MS_MIN, sessionTimeoutMs)
      evidence.nextProbeMs = runtime.clock.monotonicMs() + evidence.pauseMs
    }
    if (zxid === null || zxid >= this.#owner.lastZxid || evidence.behind !== null) return
    const proof: BehindProof = { zxid, serverId, hasLasted: false, hasSession: null }
    evidence.behind = proof
    evidence.behindTimer = afterDeadline(runtime, this.#owner.negotiatedTimeoutMs || sessionTimeoutMs, () => {
      proof.hasLasted = true
      this.review()
    })
    evidence.isProbeDue = true
    this.#askOthers(evidence)
  }

  #rollbackError({ server, zxid }: Rollback): ZooKeeperError {
    const reason = `the data of the servers are older (zxid ${hexText(zxid)}) than what this client has seen (zxid ${hexText(this.#owner.lastZxid)})`
    return expiredError(server, `the session is over: ${reason}; they were restored from a backup or deleted`)
  }
}

export function expiredError(server: HostPort, reason = 'the session has expired'): ZooKeeperError {
  return new ZooKeeperError('SESSION_EXPIRED', `${formatHost(server)}: ${reason}`, { wireCode: -112 })
}
