// Sign-in, sign-out and the session cookie.

import type { Logger } from '@tskeeper/protocol/basics'
import type { HttpRequest } from '../../runtime/http.ts'
import { PasswordThrottle } from '../password-throttle.ts'
import type { ConsoleDeps } from './api-call.ts'
import { CONSOLE_SESSION_IDLE_MS_MAX, type ConsoleSession, ConsoleSessions } from './console-sessions.ts'
import { Refused } from './refused-error.ts'
import type { TokenSigner } from './token-signer.ts'

/** How long a sign-in token for another member is valid. Browsers use it at once, but the members' clocks may differ. */
const PASS_MS_MAX = 60_000

export class SignIn {
  private readonly logger: Logger
  readonly consoleSessions: ConsoleSessions
  private readonly passwordThrottle: PasswordThrottle
  /**
   * Forged cookies are another way to guess the password. They are counted separately, so that a stale cookie does not delay
   * sign-in.
   */
  private readonly wrongCookies: PasswordThrottle
  /** Signs cookies and sign-in tokens. Null without `console.password`, because a generated password is valid for one process only. */
  private readonly signer: TokenSigner | null
  private readonly openedMs: number
  /** Resumed sessions that have signed out since the restart. Their cookies are still correctly signed, but must be refused. */
  private readonly endedIds = new Set<string>()

  constructor({ password, runtime, logger }: ConsoleDeps, signer: TokenSigner | null) {
    this.logger = logger
    this.consoleSessions = new ConsoleSessions(password, runtime.clock, runtime.random)
    this.passwordThrottle = new PasswordThrottle(runtime.clock)
    this.wrongCookies = new PasswordThrottle(runtime.clock)
    this.signer = signer
    this.openedMs = runtime.clock.nowMs()
  }

  async findSession(request: HttpRequest): Promise<ConsoleSession | null> {
    const cookie = cookieOf(request)
    const [id = ''] = cookie.split('~')
    const known = this.consoleSessions.find(id)
    if (known !== null || this.signer === null || cookie === '') return known
    const signedToken = await this.signer.read('session', cookie.slice(id.length + 1), CONSOLE_SESSION_IDLE_MS_MAX)
    if (this.wrongCookies.refusalOf(request.remoteAddress) !== null) return null
    if (signedToken === null) this.wrongCookies.record(request.remoteAddress)
    // Only sessions from before the restart can be resumed. A newer session that is not in memory has ended.
    const isFromBefore =
      signedToken !== null && signedToken.subject === id && signedToken.writtenMs < this.openedMs && !this.endedIds.has(id)
    // A page sends several requests at once. They must all resume the same session, so that a sign-out ends all of them.
    return isFromBefore ? (this.consoleSessions.find(id) ?? this.consoleSessions.add(id)) : null
  }

  /** Whether the text is a sign-in token from another member. */
  private async isPass(request: HttpRequest, text: string): Promise<boolean> {
    const pass = (await this.signer?.read('pass', text, PASS_MS_MAX)) ?? null
    // Browsers send host names in lower case.
    return pass !== null && pass.subject.toLowerCase() === request.header('host')?.toLowerCase()
  }

  async signIn(request: HttpRequest, password: string): Promise<{ consoleSession: ConsoleSession; cookie: string }> {
    const { remoteAddress } = request
    const isPass = await this.isPass(request, password)
    // No `await` from here to `record`, or parallel guesses would all pass this check.
    const wait = this.passwordThrottle.refusalOf(remoteAddress)
    if (wait !== null) throw new Refused('too many attempts', wait)
    const consoleSession = isPass ? this.consoleSessions.add(null) : this.consoleSessions.begin(password)
    if (consoleSession === null) {
      this.passwordThrottle.record(remoteAddress)
      this.logger.warn(`A wrong password for the console came from ${remoteAddress}`)
      throw new Refused('wrong password', 'This is not the password.')
    }
    this.passwordThrottle.forget(remoteAddress)
    // A proxy may terminate TLS, so take the scheme from the browser's `Origin`.
    const isEncrypted = request.header('origin')?.startsWith('https:') === true
    const signature = this.signer === null ? '' : `~${await this.signer.write('session', consoleSession.id)}`
    const cookie = `${cookieName(request)}=${consoleSession.id}${signature}; Path=/console; HttpOnly; SameSite=Strict${isEncrypted ? '; Secure' : ''}`
    return { consoleSession, cookie }
  }

  /** Returns the `Set-Cookie` value that deletes the cookie. */
  signOut(request: HttpRequest, consoleSession: ConsoleSession): string {
    this.consoleSessions.end(consoleSession)
    if (consoleSession.isResumed) this.endedIds.add(consoleSession.id)
    // Delete the cookie: it is still correctly signed, so it could resume the session after a restart.
    return `${cookieName(request)}=; Path=/console; HttpOnly; SameSite=Strict; Max-Age=0`
  }
}

/** The name includes the port, because browsers share cookies between ports and several members may run on one host. */
function cookieName(request: HttpRequest): string {
  return `tskeeper-console-${/:(\d+)$/.exec(request.header('host') ?? '')?.[1] ?? 'web'}`
}

function cookieOf(request: HttpRequest): string {
  const pairs = (request.header('cookie') ?? '').split(';').map((pair) => pair.trim().split('='))
  const name = cookieName(request)
  return pairs.find(([each]) => each === name)?.[1] ?? ''
}
