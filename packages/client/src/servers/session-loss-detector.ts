// Decides whether a disconnected client's session is lost: expired, or rolled back with the ensemble's data.
//
// One server's answer proves neither, because a server of another ensemble may have got a listed address. Such a neighbour says
// "expired" if its zxid is higher than the client's, and looks like a restored server if it is lower.
//
//   expired       one server says so, and the client's clock agrees
//                 or two servers say so
//                 or one says so, and every other address says so too, or is behind
//                 or one with local sessions says so, and the session has no ephemeral node: it was probably local, and cannot move
//   rolled back   a majority of the listed servers is behind
//                 or one has been behind for a session timeout
//                 or one that was behind grants the session, or has it while another grants it
//
// The session's own attempts supply the refusals. Probes (`refusal-probe.ts`) add what a refusal omits: the server's zxid, its id,
// whether it has local sessions, and whether it accepts the ensemble's name. Each probe costs a session, so they wait until every server
// has been tried.

import { hexText } from '@tskeeper/protocol/basics'
import { formatHost, type HostPort } from '../connect-string.ts'
import { ZooKeeperError } from '../errors.ts'
import type { SessionCredentials } from '../options.ts'
import { afterDeadline } from '../runtime/deadline.ts'
import type { TimerHandle } from '../runtime/runtime.ts'
import type { Connection } from '../session/connection.ts'
import type { CredentialList } from '../session/credential-list.ts'
import type { SessionSettings } from '../session/session-settings.ts'
import type { TransportTarget } from '../transport/transport.ts'
import { type ProbeResult, RefusalProbe } from './refusal-probe.ts'
import type { ServerSelector } from './server-selector.ts'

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

/** A probe's proof that a server lacks transactions that the client has seen. Later writes there do not undo it. */
interface BehindProof {
  readonly zxid: bigint
  readonly serverId: number | null
  /** Runs for one session timeout from the proof, and is null afterwards. */
  timer: TimerHandle | null
  /** Null until the server has answered. If false, it can never grant the session, so a grant at its address is another server's. */
  hasSession: boolean | null
}

/** What the client has learnt at one address since it was last connected. */
class Evidence {
  readonly target: TransportTarget
  /** The latest attempt here, if its answer was "expired". */
  expiredOn: Connection | null = null
  /** The latest attempt here, if its server does not know the scheme `ensemble`. */
  schemeRefusedOn: Connection | null = null
  /** The result of the latest probe since the address began to answer "expired". */
  probed: ProbeResult | null = null
  behind: BehindProof | null = null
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

  get hasAnswer(): boolean {
    return this.expiredOn !== null || this.schemeRefusedOn !== null || this.behind !== null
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
    return [...this.#evidence.values()].some(
      ({ expiredOn, probe, probed }) => expiredOn !== null && probe !== null && probed === null,
    )
  }

  get hasHeardExpired(): boolean {
    return [...this.#evidence.values()].some(({ expiredOn }) => expiredOn !== null)
  }

  /** Records that the server has answered "expired". Returns whether that settles it. */
  confirmsExpiry(connection: Connection): boolean {
    const evidence = this.#evidenceAt(connection.target as TransportTarget)
    if (evidence.expiredOn === null) evidence.probed = null
    evidence.expiredOn = connection
    if (this.#provenExpiry() !== undefined) return true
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
    // A session proves that its own servers know the scheme.
    return count === listed.length || (this.#isListTried && this.#owner.negotiatedTimeoutMs === 0 && 2 * count > listed.length)
  }

  /** Called when the server has granted a session. Returns the error if that shows a rollback. */
  rollbackShownBy(connection: Connection): ZooKeeperError | null {
    // A server that has the session is no neighbour, so its proof holds for the whole ensemble.
    const restored = [...this.#evidence.values()].find((evidence) => evidence.behind?.hasSession === true)
    const { target, behind } = restored ?? this.#evidenceAt(connection.target as TransportTarget)
    return behind === null || behind.hasSession === false || this.#owner.resumable === null
      ? null
      : this.#rollbackError(target, behind)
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
    const listed = this.#listed()
    const behind = listed.flatMap((evidence) => (evidence?.behind ? [{ target: evidence.target, ...evidence.behind }] : []))
    const isMajority = serverCount(behind) > listed.length - behind.length
    const proof = behind.find(({ timer }) => isMajority || timer === null)
    if (proof !== undefined) return this.#owner.onRolledBack(this.#rollbackError(proof.target, proof))
    const expiry = this.#provenExpiry()
    if (expiry === undefined) this.#startProbes()
    else this.#owner.onExpired(expiredError(expiry.target))
  }

  /** Forgets all answers, and cancels the probes: their zxids may be older than a new connection's replies. */
  reset(): void {
    for (const { probe, behind } of this.#evidence.values()) {
      probe?.stop()
      behind?.timer?.cancel()
    }
    this.#evidence.clear()
    this.#isListTried = false
  }

  #provenExpiry(): Evidence | undefined {
    // The clock says nothing about a session that another client has begun, so each server gets one chance to resume it.
    const isOverdue = this.#owner.negotiatedTimeoutMs === 0 ? this.#isListTried : this.#owner.isSuspect
    const saysExpired = (evidence: Evidence | undefined): evidence is Evidence => {
      if (!evidence?.expiredOn) return false
      if (this.#auth.ensembleNames.length === 0) return true
      const { probed } = evidence
      // A server that gives probes no session must not keep the client suspended for ever.
      return probed !== null && (isOverdue ? !probed.isNameRejected : probed.serverId !== null)
    }
    const listed = this.#listed()
    const refusing = listed.filter(saysExpired)
    const isUnanimous = listed.every((evidence) => evidence?.behind || saysExpired(evidence))
    if (isOverdue || isUnanimous || serverCount(refusing.map(({ probed }) => probed)) >= 2) return refusing[0]
    return this.#owner.mayOwnEphemerals ? undefined : refusing.find(({ probed }) => probed?.hasLocalSessions)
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
    if (serverCount([probed]) > 0) return false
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
    const timer = afterDeadline(runtime, this.#owner.negotiatedTimeoutMs || sessionTimeoutMs, () => {
      proof.timer = null
      this.review()
    })
    const proof: BehindProof = { zxid, serverId, timer, hasSession: null }
    evidence.behind = proof
    evidence.isProbeDue = true
    this.#askOthers(evidence)
  }

  #rollbackError(server: HostPort, { zxid }: BehindProof): ZooKeeperError {
    const reason = `the data of the servers are older (zxid ${hexText(zxid)}) than what this client has seen (zxid ${hexText(this.#owner.lastZxid)})`
    return expiredError(server, `the session is over: ${reason}; they were restored from a backup or deleted`)
  }
}

export function expiredError(server: HostPort, reason = 'the session has expired'): ZooKeeperError {
  return new ZooKeeperError('SESSION_EXPIRED', `${formatHost(server)}: ${reason}`, { wireCode: -112 })
}

/** How many different servers the probes have identified. */
function serverCount(results: readonly (Pick<ProbeResult, 'serverId'> | null)[]): number {
  return new Set(results.flatMap((result) => result?.serverId ?? [])).size
}
