// Sign-in, sign-out and the session cookie.

import type { HttpRequest } from '../../runtime/http.ts'
import { isSameSecret } from '../../security/auth/hash.ts'
import { PasswordThrottle } from '../password-throttle.ts'
import type { SignOutReply } from './api.ts'
import type { ConsoleDeps, QueryCall } from './api-call.ts'
import { CONSOLE_SESSION_IDLE_MS_MAX, type ConsoleSession } from './console-sessions.ts'
import type { MemberQueryClient } from './members/member-query-client.ts'
import { Refused } from './refused-error.ts'
import type { SignedToken, TokenSigner } from './token-signer.ts'

const COOKIE_PREFIX = 'tskeeper-console-'
/** How long a sign-in token for another member is valid. Browsers use it at once, but the members' clocks may differ. */
const PASS_MS_MAX = 60_000
const OUTDATED_PASS = "The link has expired, or the members' clocks differ by more than a minute. Enter the password."
/** A cookie in use is signed again at this age. */
const RENEWAL_MS = 60_000
/** Ends the value of a `Secure` cookie. A renewal cannot tell the scheme otherwise, because a GET request has no `Origin`. */
const SECURE_MARK = '~secure'

export class SignIn {
  private readonly deps: ConsoleDeps
  private readonly members: MemberQueryClient
  private readonly passwordThrottle: PasswordThrottle
  /**
   * Forged cookies are another way to guess the password. They are counted separately, so that a stale cookie does not delay
   * sign-in.
   */
  private readonly wrongCookies: PasswordThrottle
  /** Signs cookies and sign-in tokens. Null without `console.password`, because a generated password is valid for one process only. */
  private readonly signer: TokenSigner | null
  private readonly openedMs: number

  constructor(deps: ConsoleDeps, signer: TokenSigner | null, members: MemberQueryClient) {
    const { runtime } = deps
    this.deps = deps
    this.members = members
    this.passwordThrottle = new PasswordThrottle(runtime.clock)
    this.wrongCookies = new PasswordThrottle(runtime.clock)
    this.signer = signer
    this.openedMs = runtime.clock.nowMs()
  }

  async findSession(request: HttpRequest): Promise<ConsoleSession | null> {
    const { consoleSessions, signOuts } = this.deps
    const cookie = ownCookie(request)
    const known = consoleSessions.find(sessionIdIn(cookie))
    if (known !== null || this.signer === null || cookie === '') return known
    const token = await this.readCookie(cookie)
    if (this.wrongCookies.refusalOf(request.remoteAddress) !== null) return null
    if (token === null) this.wrongCookies.record(request.remoteAddress)
    // Only sessions from before the restart can be resumed. A newer session that is not in memory has ended.
    if (token === null || token.writtenMs >= this.openedMs || (await this.isRevoked(token))) return null
    // This server may have been down during the sign-out.
    const { answers } = await this.members.gather('isSignedOut', signInQuery(request, token.signInId), { skipsSelf: true })
    // If the write fails, the server asks the members again after its next start.
    if (answers.some(({ reply }) => reply)) await signOuts.add(token.signInId).catch(() => {})
    if (await this.isRevoked(token)) return null
    // A page sends several requests at once. They must all resume the same session.
    return consoleSessions.find(token.subject) ?? consoleSessions.add(token.signInId, token.subject)
  }

  /** Returns null unless the cookie is correctly signed and has not expired. */
  private async readCookie(cookie: string): Promise<SignedToken | null> {
    const [id = '', signed = ''] = cookie.split('~')
    const token = await this.signer?.read('session', signed, CONSOLE_SESSION_IDLE_MS_MAX)
    return token?.subject === id ? token : null
  }

  /** Returns null unless the text is a valid sign-in token from another member. */
  private async readPass(request: HttpRequest, text: string, ageMsMax = PASS_MS_MAX): Promise<SignedToken | null> {
    const pass = (await this.signer?.read('pass', text, ageMsMax)) ?? null
    // Browsers send host names in lower case.
    const isForThisHost = pass !== null && pass.subject.toLowerCase() === request.header('host')?.toLowerCase()
    return isForThisHost && !(await this.isRevoked(pass)) ? pass : null
  }

  private async isRevoked({ subject, signInId, writtenMs }: SignedToken): Promise<boolean> {
    const { signOuts } = this.deps
    return (await signOuts.has(subject, writtenMs)) || signOuts.has(signInId, writtenMs)
  }

  /** The sign-in that the browser already has, here or at another member on this host. */
  private async existingSignInId(request: HttpRequest): Promise<string | undefined> {
    for (const cookie of cookiesOf(request).values()) {
      const known = this.deps.consoleSessions.find(sessionIdIn(cookie))
      if (known !== null) return known.signInId
      const token = await this.readCookie(cookie)
      if (token !== null && !(await this.isRevoked(token))) return token.signInId
    }
    return undefined
  }

  /** A sign-in always changes the session id, so that a copy of the old cookie gains nothing from it (session fixation). */
  private async replaceSession(request: HttpRequest, pass: SignedToken | null): Promise<ConsoleSession> {
    const { consoleSessions, signOuts } = this.deps
    const oldId = sessionIdIn(ownCookie(request))
    const isKnown = consoleSessions.find(oldId) !== null
    // If the write fails, a restart revives the old session, but without users.
    if (isKnown && this.signer !== null) await signOuts.add(oldId).catch(() => {})
    if (pass !== null && (await this.isRevoked(pass))) throw new Refused('signed out', 'You have signed out meanwhile.')
    return consoleSessions.replace(oldId, pass?.signInId ?? (isKnown ? undefined : await this.existingSignInId(request)))
  }

  async signIn(request: HttpRequest, password: string): Promise<{ consoleSession: ConsoleSession; cookie: string }> {
    const { remoteAddress } = request
    const pass = await this.readPass(request, password)
    const isPassOutdated = pass === null && (await this.readPass(request, password, Number.POSITIVE_INFINITY)) !== null
    // No `await` from here to `record`, or parallel guesses would all pass this check.
    const wait = this.passwordThrottle.refusalOf(remoteAddress)
    if (wait !== null) throw new Refused('too many attempts', wait)
    if (pass === null && !isSameSecret(password, this.deps.password)) {
      this.passwordThrottle.record(remoteAddress)
      this.deps.logger.warn(`A wrong password for the console came from ${remoteAddress}`)
      throw new Refused('wrong password', isPassOutdated ? OUTDATED_PASS : 'This is not the password.')
    }
    this.passwordThrottle.forget(remoteAddress)
    const consoleSession = await this.replaceSession(request, pass)
    // A proxy may terminate TLS, so take the scheme from the browser's `Origin`.
    const isSecure = request.header('origin')?.startsWith('https:') === true
    return { consoleSession, cookie: await this.writeCookie(request, consoleSession, isSecure) }
  }

  /** The `Set-Cookie` value that tells a restarted server that the session was in use. Null if none is due. */
  async renewedCookie(request: HttpRequest, consoleSession: ConsoleSession): Promise<string | null> {
    if (this.signer === null) return null
    const cookie = ownCookie(request)
    const token = await this.readCookie(cookie)
    if (token !== null && this.deps.runtime.clock.nowMs() - token.writtenMs < RENEWAL_MS) return null
    return this.writeCookie(request, consoleSession, cookie.endsWith(SECURE_MARK))
  }

  private async writeCookie(request: HttpRequest, { id, signInId }: ConsoleSession, isSecure: boolean): Promise<string> {
    const signed = await this.signer?.write('session', id, signInId)
    const value = signed === undefined ? id : `${id}~${signed}${isSecure ? SECURE_MARK : ''}`
    return `${cookieName(request)}=${value}; Path=/console; HttpOnly; SameSite=Strict${isSecure ? '; Secure' : ''}`
  }

  /** Ends the sign-in at all members. `cookie` is the `Set-Cookie` value that deletes the cookie. */
  async signOut(request: HttpRequest, { signInId }: ConsoleSession): Promise<{ reply: SignOutReply; cookie: string }> {
    const cookie = `${cookieName(request)}=; Path=/console; HttpOnly; SameSite=Strict; Max-Age=0`
    // Do not wait for the survey of the members, which a hanging one delays.
    this.deps.consoleSessions.endSignIn(signInId)
    // A generated password is valid at no other member, and not after a restart.
    if (this.signer === null) return { reply: { absent: [] }, cookie }
    const { absent } = await this.members.gather('signOut', signInQuery(request, signInId))
    return { reply: { absent: absent.filter(({ state }) => state !== 'apache') }, cookie }
  }
}

/** A query about a sign-in. It continues if the browser disconnects. */
function signInQuery({ remoteAddress }: HttpRequest, signInId: string): QueryCall {
  return {
    consoleSession: { identities: [], credentials: [] },
    query: new URLSearchParams({ id: signInId }),
    remoteAddress,
    ended: new AbortController().signal,
  }
}

/** The name includes the port, because browsers share cookies between ports and several members may run on one host. */
function cookieName(request: HttpRequest): string {
  return `${COOKIE_PREFIX}${/:(\d+)$/.exec(request.header('host') ?? '')?.[1] ?? 'web'}`
}

/** The cookies of all consoles on this host, by name. */
function cookiesOf(request: HttpRequest): Map<string, string> {
  const pairs = (request.header('cookie') ?? '').split(';').map((pair) => pair.trim().split('='))
  return new Map(pairs.flatMap(([name = '', value = '']) => (name.startsWith(COOKIE_PREFIX) ? [[name, value]] : [])))
}

function ownCookie(request: HttpRequest): string {
  return cookiesOf(request).get(cookieName(request)) ?? ''
}

function sessionIdIn(cookie: string): string {
  return cookie.split('~')[0] ?? ''
}
