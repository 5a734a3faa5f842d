// Detects that the ensemble's data was rolled back: restored from a backup, or wiped.
//
// A server closes the connection of a client that has seen a newer zxid, so that the client tries another server. After a
// rollback every server does so, and the client would search forever. So a client that has tried all servers opens a second
// session with zxid 0 and sends a sync. The sync updates a server that is merely lagging, so its reply carries the ensemble's
// newest zxid.
//
// A reply from an earlier epoch than the client has seen does not prove a rollback, because a local session needs no transaction. A
// leader reports the first zxid of its epoch at once, but its followers reach the epoch only with a transaction. And a deposed leader
// may still answer a sync. So the probe then commits an empty transaction, after which an idle follower also accepts the client.

import { formatHost } from '../connect-string.ts'
import { sync } from '../operations/read-operations.ts'
import { closeSession, noOpWriteOperation } from '../operations/session-operations.ts'
import type { AuthCredentials } from '../options.ts'
import type { TransportTarget } from '../transport/transport.ts'
import { Connection, type ConnectionOwner, defaultXidRange } from './connection.ts'
import { CredentialList } from './credential-list.ts'
import { EMPTY_SESSION_PASSWORD, type HandshakeReply } from './handshake.ts'
import { LastZxid } from './last-zxid.ts'
import { type AnyRequest, internalRequest, Request } from './request.ts'
import { SaslLogin } from './sasl-login.ts'
import type { SessionSettings } from './session-settings.ts'

const BYTES_MAX = 1024 * 1024
/** Timeout of the probe's connection and session. Normally the probe closes the session itself. */
const TIMEOUT_MS = 4_000

const PAUSE_MS_MIN = 1000

/** A server's refusal of the client. */
interface Refusal {
  readonly target: TransportTarget
  readonly seenZxid: bigint
  /** How long the TCP and TLS handshakes took. */
  readonly handshakeMs: number
}

/** Runs the probes of one client, one at a time. */
export class RollbackDetector {
  readonly #settings: SessionSettings
  readonly #auth: CredentialList
  #probe: RollbackProbe | null = null
  /** Whether probes authenticate. They do so only once a server has demanded it, because a login is one more step that can fail. */
  #logsIn = false
  /** The delay after a probe fails to authenticate, because each failure leaks a session. It doubles up to the session timeout. */
  #pauseMs = 0
  #nextProbeMs = Number.NEGATIVE_INFINITY

  constructor(settings: SessionSettings, auth: CredentialList) {
    this.#settings = settings
    this.#auth = auth
  }

  get canProbe(): boolean {
    return this.#probe === null && this.#settings.runtime.clock.monotonicMs() >= this.#nextProbeMs
  }

  /** Calls `done` with the ensemble's newest zxid, or with null if the server does not provide it. */
  probe(refusal: Refusal, done: (zxid: bigint | null) => void): void {
    const { logger, runtime, sessionTimeoutMs } = this.#settings
    const credentials = this.#logsIn ? this.#auth.credentials : null
    this.#probe = new RollbackProbe(this.#settings, credentials, refusal, (zxid, isLoginRequired, loginFailure) => {
      this.#logsIn ||= isLoginRequired
      this.#probe = null
      if (loginFailure !== null) {
        logger.error(
          `${formatHost(refusal.target)} refuses the session, and the login to find out why failed; check the credentials: ${loginFailure.message}`,
        )
        this.#pauseMs = Math.min(2 * this.#pauseMs || PAUSE_MS_MIN, sessionTimeoutMs)
        this.#nextProbeMs = runtime.clock.monotonicMs() + this.#pauseMs
      }
      done(zxid)
    })
  }

  /** Cancels a running probe without calling back. */
  stop(): void {
    this.#probe?.stop()
    this.#probe = null
    this.#pauseMs = 0
  }
}

type Done = (zxid: bigint | null, isLoginRequired: boolean, loginFailure: Error | null) => void

/** Asks one server for the ensemble's newest zxid. */
class RollbackProbe implements ConnectionOwner {
  readonly #seenEpoch: bigint
  readonly #connection: Connection
  readonly #lastZxid = new LastZxid()
  readonly #auth: CredentialList
  readonly #login: SaslLogin | null
  #stage: 'connecting' | 'logging in' | 'asking' | 'answered' = 'connecting'
  #isLoginRequired = false
  #done: Done | null

  /** With `credentials`, the probe logs in as its client does. */
  constructor(settings: SessionSettings, credentials: readonly AuthCredentials[] | null, refusal: Refusal, done: Done) {
    const { target, seenZxid, handshakeMs } = refusal
    const { runtime, sasl } = settings
    this.#seenEpoch = seenZxid >> 32n
    this.#done = done
    this.#auth = new CredentialList(credentials ?? [])
    this.#login =
      credentials === null || sasl === null ? null : new SaslLogin(sasl, settings, (cause) => this.#connection.close(cause))
    const context = {
      runtime,
      requestBytesMax: BYTES_MAX,
      replyBytesMax: BYTES_MAX,
      lastZxid: this.#lastZxid,
      xids: defaultXidRange(),
    }
    // With SASL, request at least the client's session timeout, because the login must finish before the first ping.
    const timeoutMs = this.#login === null ? TIMEOUT_MS : Math.max(settings.sessionTimeoutMs, TIMEOUT_MS)
    this.#connection = new Connection(context, this, target, {
      lastZxid: 0n,
      timeoutMs,
      sessionId: 0n,
      password: EMPTY_SESSION_PASSWORD,
      acceptsReadOnly: false,
    })
    this.#connection.limit(Math.max(timeoutMs, 3 * handshakeMs))
    this.#connection.open(target)
  }

  /** Cancels the probe without calling back. */
  stop(): void {
    this.#done = null
    this.#connection.close(new Error('the probe was cancelled'))
  }

  onGrant(connection: Connection, grant: HandshakeReply): void {
    if (grant.timeoutMs <= 0) return connection.close(new Error('no session'))
    this.#stage = 'logging in'
    if (this.#login === null) this.#query(connection)
    else this.#login.start(connection, grant.timeoutMs, () => this.#query(connection))
  }

  #query(connection: Connection): void {
    // Discard the zxids of the SASL replies, because the server may lag until the sync.
    this.#lastZxid.reset()
    this.#stage = 'asking'
    this.#auth.present(connection, () => {})
    const ended = (): void => connection.close(new Error('the probe has finished'))
    const leave = (): void => {
      if (connection.isOpen) connection.send(internalRequest(closeSession, undefined, ended, ended))
    }
    const onReply = (): void => {
      this.#stage = 'answered'
      leave()
    }
    const commit = (): void => {
      if (connection.isOpen) connection.send(internalRequest(noOpWriteOperation, undefined, onReply, leave))
    }
    const synced = (): void => (this.#lastZxid.value >> 32n < this.#seenEpoch ? commit() : onReply())
    connection.send(new Request(sync, null, '/', undefined, null, synced, commit) as unknown as AnyRequest)
  }

  onClosed(connection: Connection, error: Error): void {
    this.#login?.stop()
    const { value } = this.#lastZxid
    const done = this.#done
    this.#done = null
    connection.abandonPending('CONNECTION_LOSS', error)
    const zxid = this.#stage === 'answered' && value > 0n ? value : null
    done?.(zxid, this.#isLoginRequired, this.#stage === 'logging in' ? error : null)
  }

  onAuthRequired(): void {
    this.#isLoginRequired = true
  }

  onEvent(): void {}
  onPing(): void {}
  onUnknownOperation(): void {}
  onAuthReply(): void {}
  onWatchSet(): void {}
  onConfirmed(): void {}
}
