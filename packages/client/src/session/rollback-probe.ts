// Detects that the ensemble's data was rolled back: restored from a backup, or wiped.
//
// A server closes the connection of a client that has seen a newer zxid, so that the client tries another server. After a
// rollback every server does so, and the client would search forever. So a client that has tried all servers opens a second
// session with zxid 0 and sends a sync. The sync updates a server that is merely lagging, so its reply carries the ensemble's
// newest zxid. A deposed leader cannot answer, because a new session needs a quorum.

import { sync } from '../operations/read-operations.ts'
import { closeSession } from '../operations/session-operations.ts'
import type { AuthCredentials } from '../options.ts'
import type { TransportTarget } from '../transport/transport.ts'
import { AuthList } from './auth-list.ts'
import { Connection, type ConnectionOwner, plainXids } from './connection.ts'
import { NO_PASSWORD, type SessionGrant } from './handshake.ts'
import { LastZxid } from './last-zxid.ts'
import { type AnyRequest, ownRequest, Request } from './request.ts'
import { SaslLogin } from './sasl-login.ts'
import type { SessionSettings } from './session-settings.ts'

const BYTES_MAX = 1024 * 1024
/** Timeout of the probe's connection and session. Normally the probe closes the session itself. */
const TIMEOUT_MS = 4_000

/** `zxid` is null if this server does not provide it. */
type Done = (zxid: bigint | null, isLoginRequired: boolean, loginFailure: Error | null) => void

/** Asks one server for the ensemble's newest zxid. */
export class RollbackProbe implements ConnectionOwner {
  readonly #connection: Connection
  readonly #lastZxid = new LastZxid()
  readonly #auth: AuthList
  readonly #login: SaslLogin | null
  #stage: 'connecting' | 'logging in' | 'asking' = 'connecting'
  #isLoginRequired = false
  #done: Done | null

  /** With `credentials`, the probe logs in as its client does. */
  constructor(settings: SessionSettings, credentials: readonly AuthCredentials[] | null, target: TransportTarget, done: Done) {
    const { runtime, sasl } = settings
    this.#done = done
    this.#auth = new AuthList(credentials ?? [])
    this.#login =
      credentials === null || sasl === null ? null : new SaslLogin(sasl, settings, (cause) => this.#connection.close(cause))
    const context = {
      runtime,
      requestBytesMax: BYTES_MAX,
      replyBytesMax: BYTES_MAX,
      lastZxid: this.#lastZxid,
      xids: plainXids(),
    }
    // A login must end before the first ping, so it needs as much time as the client's own.
    const timeoutMs = this.#login === null ? TIMEOUT_MS : Math.max(settings.sessionTimeoutMs, TIMEOUT_MS)
    this.#connection = new Connection(context, this, target, {
      lastZxid: 0n,
      timeoutMs,
      sessionId: 0n,
      password: NO_PASSWORD,
      acceptsReadOnly: false,
    })
    this.#connection.limit(timeoutMs)
    this.#connection.open(target)
  }

  /** Cancels the probe without calling back. */
  stop(): void {
    this.#done = null
    this.#connection.close(new Error('the probe was cancelled'))
  }

  onGrant(connection: Connection, grant: SessionGrant): void {
    if (grant.timeoutMs <= 0) return connection.close(new Error('no session'))
    this.#stage = 'logging in'
    if (this.#login === null) this.#ask(connection)
    else this.#login.start(connection, grant.timeoutMs, () => this.#ask(connection))
  }

  #ask(connection: Connection): void {
    // The replies of a login do not count, because the server may still lag.
    this.#lastZxid.reset()
    this.#stage = 'asking'
    this.#auth.present(connection, () => {})
    // An error reply carries a zxid, too, so both outcomes are handled alike.
    const answered = (): void => {
      if (connection.isOpen) connection.send(ownRequest(closeSession, undefined, ended, ended))
    }
    const ended = (): void => connection.close(new Error('the probe has finished'))
    connection.send(new Request(sync, null, '/', undefined, null, answered, answered) as unknown as AnyRequest)
  }

  onClosed(connection: Connection, error: Error): void {
    this.#login?.stop()
    const { value } = this.#lastZxid
    const done = this.#done
    this.#done = null
    connection.abandonPending('CONNECTION_LOSS', error)
    const zxid = this.#stage === 'asking' && value > 0n ? value : null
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
