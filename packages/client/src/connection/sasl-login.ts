// Runs the SASL exchange on each new connection of a session, and decides whether a failure is final.

import { callAndLogFailure, inspected, messageOf } from '../callback-errors.ts'
import { formatHost } from '../connect-string.ts'
import { ZooKeeperError } from '../errors.ts'
import { saslOperation } from '../operations/session-operations.ts'
import { afterDeadline } from '../runtime/deadline.ts'
import type { TimerHandle } from '../runtime/runtime.ts'
import type { SaslExchange, SaslMechanism } from '../sasl.ts'
import type { Connection } from './connection.ts'
import { internalRequest } from './request.ts'
import type { SessionSettings } from './session-settings.ts'

type Token = Uint8Array | null

/**
 * The part of the session timeout that a mechanism may take for one token. It is less than the ping interval, because a server
 * that requires SASL refuses a ping before the login.
 */
const TOKEN_SHARE = 1 / 4

/** The login in progress. */
interface Attempt {
  readonly connection: Connection
  readonly tokenTimeoutMs: number
  readonly done: () => void
  /** Null for a synchronous mechanism. */
  exchange: SaslExchange | null
  timer: TimerHandle | null
}

export class SaslLogin {
  readonly #mechanism: SaslMechanism
  readonly #settings: SessionSettings
  readonly #giveUp: (cause: Error) => void
  #attempt: Attempt | null = null
  #firstAttemptAt: number | null = null
  #hasLoggedIn = false
  /** Whether a failure has been logged since the last login. */
  #isFailureLogged = false

  /** Calls `giveUp` if a failure is final. After any other failure it closes the connection, so that the session tries again. */
  constructor(mechanism: SaslMechanism, settings: SessionSettings, giveUp: (cause: Error) => void) {
    this.#mechanism = mechanism
    this.#settings = settings
    this.#giveUp = giveUp
  }

  /** Logs in on a connection whose handshake is complete. Calls `done` on success. */
  start(connection: Connection, sessionTimeoutMs: number, done: () => void): void {
    const attempt: Attempt = { connection, tokenTimeoutMs: sessionTimeoutMs * TOKEN_SHARE, done, exchange: null, timer: null }
    this.#attempt = attempt
    this.#firstAttemptAt ??= this.#settings.runtime.clock.monotonicMs()
    let mechanism = this.#mechanism
    const { host, port } = connection.server
    const send = (token: Token): void => connection.send(internalRequest(saslOperation, token, onReply, refused))
    const onReply = (reply: Token): void =>
      this.#takeToken(
        attempt,
        () => (attempt.exchange ?? mechanism).step(reply),
        (token) => (token === null ? this.#succeed(attempt) : send(token)),
      )
    const refused = (error: ZooKeeperError): void => {
      if (this.#attempt === attempt && error.category !== 'connection') this.#fail(attempt, error, false)
    }
    const first = (): Token | Promise<Token> => {
      mechanism = mechanism.copy?.() ?? mechanism
      attempt.exchange = mechanism.createAsyncExchange?.({ host, port, address: connection.target?.address ?? host }) ?? null
      return (attempt.exchange ?? mechanism).start()
    }
    this.#takeToken(attempt, first, send)
  }

  /** Called when the connection has closed. */
  stop(): void {
    this.#end('interrupted')
  }

  #takeToken(attempt: Attempt, produce: () => Token | Promise<Token>, use: (token: Token) => void): void {
    const failed = (error: unknown): void => {
      if (this.#attempt !== attempt) return
      const reason = messageOf(error)
      const isTemporary = inspected(() => error instanceof Error && Reflect.get(error, 'isTemporary') === true, false)
      this.#fail(attempt, new ZooKeeperError('AUTH_FAILED', `SASL: ${reason}`, { cause: error }), isTemporary)
    }
    let token: Token | Promise<Token>
    try {
      token = produce()
    } catch (error) {
      return failed(error)
    }
    if (attempt.exchange === null) return use(token as Token)
    attempt.timer = afterDeadline(this.#settings.runtime, attempt.tokenTimeoutMs, () => {
      this.#end('interrupted')
      const reason = `SASL: no token within ${Math.round(attempt.tokenTimeoutMs)} ms; with Kerberos, check the KDC and DNS`
      this.#retry(attempt.connection, new ZooKeeperError('TIMEOUT', reason))
    })
    Promise.resolve(token).then((ready) => {
      attempt.timer?.cancel()
      if (this.#attempt === attempt) use(ready)
    }, failed)
  }

  #succeed(attempt: Attempt): void {
    this.#hasLoggedIn = true
    this.#isFailureLogged = false
    this.#end('accepted')
    attempt.done()
  }

  #fail(attempt: Attempt, error: ZooKeeperError, isTemporary: boolean): void {
    this.#end('failed')
    if (attempt.exchange === null) return this.#giveUp(error)
    const message =
      error.cause === undefined ? `${formatHost(attempt.connection.server)} refused the login; its log has the reason` : null
    const cause = message === null ? error : new ZooKeeperError(error.code, `SASL: ${message}`, { wireCode: error.wireCode })
    // Credentials that worked before can work again, for example after a ticket cache was renewed.
    if (isTemporary || this.#hasLoggedIn || this.#hasOldCredential(attempt.exchange)) this.#retry(attempt.connection, cause)
    else this.#giveUp(cause)
  }

  #hasOldCredential({ credentialAgeMs }: SaslExchange): boolean {
    const now = this.#settings.runtime.clock.monotonicMs()
    return (credentialAgeMs ?? 0) > now - (this.#firstAttemptAt ?? now)
  }

  #retry(connection: Connection, error: Error): void {
    // Before the first login, `ConnectErrorReporter` reports the failures.
    if (this.#hasLoggedIn && !this.#isFailureLogged) {
      this.#isFailureLogged = true
      this.#settings.logger.error(`the login failed, and the client goes on trying: ${error.message}`)
    }
    connection.fail(error.message, error)
  }

  #end(outcome: Parameters<SaslExchange['end']>[0]): void {
    const attempt = this.#attempt
    this.#attempt = null
    attempt?.timer?.cancel()
    callAndLogFailure(this.#settings.logger, 'the SASL mechanism threw an exception in end()', () =>
      attempt?.exchange?.end(outcome),
    )
  }
}
