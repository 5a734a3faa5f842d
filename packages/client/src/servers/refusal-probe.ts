// Finds out why a server refuses the client. `session-loss-rules.ts` draws the conclusions.
//
// A server closes the connection of a client that has seen a newer zxid, so that the client tries another server. After a
// rollback (a restore or a wipe) every server does so, and the client would search forever. So the probe opens a second
// session with zxid 0 and sends a sync. The sync updates a server that is merely lagging, so its reply carries the ensemble's
// newest zxid.
//
// A reply from an earlier epoch than the client has seen does not prove a rollback, because a local session needs no transaction. A
// leader reports the first zxid of its epoch at once, but its followers reach the epoch only with a transaction. And a deposed leader
// may still answer a sync. So the probe then commits an empty transaction, after which an idle follower also accepts the client.
//
// The probe ends with a read and, pipelined behind it, the close of its session. Closing a global session is a transaction, so the same
// zxid in both replies proves that the server has local sessions. Different zxids prove nothing, because others may write in between.

import { Connection, type ConnectionOwner, defaultXidRange } from '../connection/connection.ts'
import { CredentialList } from '../connection/credential-list.ts'
import { EMPTY_SESSION_PASSWORD, type HandshakeReply } from '../connection/handshake.ts'
import { type AnyRequest, internalRequest, Request } from '../connection/request.ts'
import { SaslLogin } from '../connection/sasl-login.ts'
import type { SessionSettings } from '../connection/session-settings.ts'
import { LastZxid } from '../last-zxid.ts'
import { exists, sync } from '../operations/read-operations.ts'
import { closeSession, noOpWriteOperation } from '../operations/session-operations.ts'
import type { SessionCredentials } from '../options.ts'
import type { TransportTarget } from '../transport/transport.ts'

const BYTES_MAX = 1024 * 1024
/** Timeout of the probe's connection and session. Normally the probe closes the session itself. */
const TIMEOUT_MS = 4_000

interface ProbeRequest {
  readonly target: TransportTarget
  readonly seenZxid: bigint
  /** How long the TCP and TLS handshakes took. */
  readonly handshakeMs: number
  /** Whether the probe logs in as its client does. It names the ensemble in any case. */
  readonly logsIn: boolean
  /** If set, the probe only asks whether the server has this session. */
  readonly session: SessionCredentials | null
}

export interface ProbeResult {
  /** Null if the server did not answer the handshake. */
  readonly isGranted: boolean | null
  readonly isNameRejected: boolean
  /** The top byte of the probe's session id. Null unless the server has accepted the ensemble's name, if there is one. */
  readonly serverId: number | null
  /** The ensemble's newest zxid, or null if the server does not provide it. */
  readonly zxid: bigint | null
  /** False if unknown. */
  readonly hasLocalSessions: boolean
  readonly isLoginRequired: boolean
  readonly loginFailure: Error | null
}

type Done = (result: ProbeResult) => void

export class RefusalProbe implements ConnectionOwner {
  readonly #isResuming: boolean
  readonly #seenEpoch: bigint
  readonly #connection: Connection
  readonly #lastZxid = new LastZxid()
  readonly #auth: CredentialList
  readonly #login: SaslLogin | null
  #stage: 'connecting' | 'naming' | 'logging in' | 'asking' = 'connecting'
  #isGranted: boolean | null = null
  #serverId: number | null = null
  #zxid: bigint | null = null
  #hasLocalSessions = false
  #isLoginRequired = false
  #done: Done | null

  constructor(settings: SessionSettings, auth: CredentialList, request: ProbeRequest, done: Done) {
    const { target, seenZxid, handshakeMs, logsIn, session } = request
    const { runtime, sasl } = settings
    this.#seenEpoch = seenZxid >> 32n
    this.#isResuming = session !== null
    this.#done = done
    this.#auth = new CredentialList(logsIn ? auth.credentials : auth.ensembleNames)
    this.#login = !logsIn || sasl === null ? null : new SaslLogin(sasl, settings, (cause) => this.#connection.close(cause))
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
      timeoutMs: session === null ? timeoutMs : settings.sessionTimeoutMs,
      sessionId: session?.id ?? 0n,
      password: session?.password ?? EMPTY_SESSION_PASSWORD,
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
    this.#isGranted = grant.timeoutMs > 0
    if (!this.#isGranted || grant.isReadOnly || this.#isResuming) return connection.close(new Error('the probe has finished'))
    this.#stage = 'naming'
    this.#auth.presentNames(connection, () => {
      this.#serverId = Number(grant.sessionId >> 56n)
      this.#stage = 'logging in'
      if (this.#login === null) this.#query(connection)
      else this.#login.start(connection, grant.timeoutMs, () => this.#query(connection))
    })
  }

  onAuthReply(connection: Connection, wireCode: number): void {
    if (!this.#auth.onReply(wireCode)) connection.close(new Error('the server refused the credentials'))
  }

  #query(connection: Connection): void {
    // Discard the zxids of the SASL replies, because the server may lag until the sync.
    this.#lastZxid.reset()
    this.#stage = 'asking'
    this.#auth.present(connection, this.#auth.count, () => {})
    const leave = (): void => this.#leave(connection)
    const onReply = (): void => {
      this.#zxid = this.#lastZxid.value > 0n ? this.#lastZxid.value : null
      leave()
    }
    const commit = (): void => {
      if (connection.isOpen) connection.send(internalRequest(noOpWriteOperation, undefined, onReply, leave))
    }
    const synced = (): void => (this.#lastZxid.value >> 32n < this.#seenEpoch ? commit() : onReply())
    connection.send(new Request(sync, null, '/', undefined, null, synced, commit) as unknown as AnyRequest)
  }

  #leave(connection: Connection): void {
    if (!connection.isOpen) return
    let readZxid = 0n
    const onRead = (): void => {
      readZxid = this.#lastZxid.value
      this.#lastZxid.reset()
    }
    const ended = (): void => connection.close(new Error('the probe has finished'))
    const onClose = (): void => {
      this.#hasLocalSessions = this.#lastZxid.value === readZxid
      ended()
    }
    connection.send(new Request(exists, null, '/', undefined, null, onRead, onRead) as unknown as AnyRequest)
    connection.send(internalRequest(closeSession, undefined, onClose, ended))
  }

  onClosed(connection: Connection, error: Error): void {
    this.#login?.stop()
    const done = this.#done
    this.#done = null
    connection.abandonPending('CONNECTION_LOSS', error)
    done?.({
      isGranted: this.#isGranted,
      isNameRejected: this.#stage === 'naming',
      serverId: this.#serverId,
      zxid: this.#zxid,
      hasLocalSessions: this.#hasLocalSessions,
      isLoginRequired: this.#isLoginRequired,
      loginFailure: this.#stage === 'logging in' ? error : null,
    })
  }

  onAuthRequired(): void {
    this.#isLoginRequired = true
  }

  onEvent(): void {}
  onPing(): void {}
  onUnknownOperation(): void {}
  onWatchSet(): void {}
  onConfirmed(): void {}
}
