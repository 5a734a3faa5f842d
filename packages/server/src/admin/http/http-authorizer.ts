// Authenticates and authorises HTTP requests by the rule of their route. The `Authorization` header lists logins, each a
// ZooKeeper scheme and its credentials: `digest user:password`, `sasl user:password`, or `ip`.

import type { Identity } from '@tskeeper/core'
import type { HttpRequest } from '../../runtime/http.ts'
import type { CallerPermissions } from '../../security/auth/access-control.ts'
import { PasswordThrottle } from '../password-throttle.ts'
import type { AdminContext } from './admin-context.ts'
import { isAllowedHost, isFromBrowser, isSameOrigin } from './host-header-check.ts'

/**
 * - `public`: figures for probes and monitoring. Needs no login and accepts any host name.
 * - `open`: needs no login. With this and all following rules a browser must use a known host name, to prevent DNS rebinding.
 * - `filtered`: a login is optional, and the answer contains only what the caller may see. A failed login is ignored.
 * - `reader`: like `filtered`, but the caller must have the login that the client port requires.
 * - `administrator`: the caller must have all permissions on the root.
 * - `console`: every client must use a known host name. The console has its own sign-in.
 */
export const ACCESS_RULES = ['public', 'open', 'filtered', 'reader', 'administrator', 'console'] as const
export type AccessRule = (typeof ACCESS_RULES)[number]

export interface AccessDenial {
  readonly status: 401 | 403 | 429
  readonly error: string
}

/** A caller may need two logins: the SASL login that the server requires, and the user named in the ACLs. */
const LOGINS_MAX = 2

export class HttpAuthorizer {
  /** Counts wrong user passwords, both at the admin routes and in the console. */
  readonly passwordThrottle: PasswordThrottle
  /**
   * Counts wrong passwords at routes that need no login. They are kept separate so that a monitor with an outdated password does
   * not block backups from the same address.
   */
  private readonly wrongOptionalPasswords: PasswordThrottle
  private readonly context: AdminContext
  private hostName: string | null = null

  constructor(context: AdminContext) {
    this.context = context
    this.passwordThrottle = new PasswordThrottle(context.runtime.clock)
    this.wrongOptionalPasswords = new PasswordThrottle(context.runtime.clock)
  }

  admit(request: HttpRequest, rule: AccessRule): CallerPermissions | AccessDenial {
    const refusal = this.refusalOfSender(request, rule)
    if (refusal !== null) return refusal
    switch (rule) {
      case 'public':
      case 'open':
      case 'console':
        return this.context.accessControl.of([], clientAddress(request, this.context))
      case 'filtered':
        return this.logInIfPossible(request)
      case 'reader':
      case 'administrator':
        return this.logIn(request, rule)
    }
  }

  private refusalOfSender(request: HttpRequest, rule: AccessRule): AccessDenial | null {
    const host = request.header('host') ?? ''
    const needsAllowedHost = rule === 'console' || (rule !== 'public' && isFromBrowser(request))
    if (needsAllowedHost && !this.isAllowedHost(host)) {
      const error = `This server does not accept the host name ${host}. If the name is right, add it to console.hosts in the configuration.`
      return { status: 403, error }
    }
    // Other sites, such as other members and the Prometheus target list, may link to read-only pages.
    const isLink = request.method === 'GET' && request.header('sec-fetch-mode') === 'navigate'
    if (isSameOrigin(request) || (isLink && (rule === 'public' || (rule === 'console' && !request.path.includes('/api/')))))
      return null
    return { status: 403, error: 'Cross-origin requests are not allowed.' }
  }

  private isAllowedHost(host: string): boolean {
    const { config, view } = this.context
    this.hostName ??= view.environment().hostName
    return isAllowedHost(host, {
      hostName: this.hostName,
      names: config.consoleHosts,
      membership: view.ensemble?.membership ?? null,
    })
  }

  /** Ignores a failed login. Scripts and proxies may send unrelated credentials to these commands, and must keep working. */
  private logInIfPossible(request: HttpRequest): CallerPermissions {
    const address = clientAddress(request, this.context)
    const header = loginsIn(request)
    const proven = /^(digest|sasl) /.test(header) ? this.identitiesIn(header, address, this.wrongOptionalPasswords) : []
    return this.accessOf('error' in proven ? [] : proven, address)
  }

  private logIn(request: HttpRequest, rule: 'reader' | 'administrator'): CallerPermissions | AccessDenial {
    const { accessControl } = this.context
    const address = clientAddress(request, this.context)
    const header = loginsIn(request)
    if (header === '') return { status: 401, error: 'Auth info is missing for the command' }
    const proven = this.identitiesIn(header, address, this.passwordThrottle)
    if ('error' in proven) return proven
    const access = this.accessOf(proven, address)
    if (rule === 'reader' ? access.missingLogin === null : access.mayAdminister()) return access
    const passwords = proven.filter(({ scheme }) => scheme === 'digest')
    // `identitiesIn` has already counted a wrong password of a known user.
    if (passwords.length > 0 && !accessControl.areKnown(passwords) && !accessControl.isWrongPassword(passwords))
      this.countWrong(address, this.passwordThrottle)
    return access.missingLogin === null
      ? { status: 403, error: 'Not authorized' }
      : { status: 401, error: loginAdvice(access.missingLogin) }
  }

  private accessOf(proven: readonly Identity[], address: string): CallerPermissions {
    const { accessControl } = this.context
    return accessControl.of([...proven, ...(accessControl.logIn('ip', null, address) ?? [])], address)
  }

  private identitiesIn(header: string, address: string, passwordThrottle: PasswordThrottle): readonly Identity[] | AccessDenial {
    const { accessControl } = this.context
    const notAuthenticated: AccessDenial = { status: 401, error: 'Not authenticated' }
    const words = header.split(' ')
    if (words.length > 2 * LOGINS_MAX || (words.length > 1 && words.length % 2 === 1)) return notAuthenticated
    const identities: Identity[] = []
    for (let at = 0; at < words.length; at += 2) {
      const [scheme = '', data = null] = words.slice(at)
      const hasPassword = scheme === 'digest' || scheme === 'sasl'
      const wait = hasPassword ? passwordThrottle.refusalOf(address) : null
      if (wait !== null) return { status: 429, error: wait }
      const added = accessControl.logIn(scheme, data, address) ?? []
      // As at the client port, a wrong `digest` password is not an error. It just grants nothing.
      if (hasPassword && (added.length === 0 || accessControl.isWrongPassword(added))) this.countWrong(address, passwordThrottle)
      if (added.length === 0) return notAuthenticated
      identities.push(...added)
    }
    return identities
  }

  private countWrong(address: string, passwordThrottle: PasswordThrottle): void {
    passwordThrottle.record(address)
    this.context.logger.warn(`A wrong password for the admin server came from ${address}`)
  }
}

/** Decodes the `Authorization` header as UTF-8, which most tools send, or else as Latin-1, as Apache's admin server does. */
function loginsIn(request: HttpRequest): string {
  const header = request.header('authorization') ?? ''
  const text = Buffer.from(header, 'latin1').toString('utf8')
  return (text.includes('\uFFFD') ? header : text).trim()
}

function loginAdvice(missingLogin: string): string {
  const schemes = missingLogin.split(' or ').filter((scheme) => scheme === 'sasl' || scheme === 'digest')
  const ways = schemes.map((scheme) => `'${scheme} USER:PASSWORD'`)
  if (missingLogin.includes('x509')) ways.push('a client certificate (admin.forceHttps and admin.needClientAuth)')
  const advice = [...ways, "the super user's 'digest USER:PASSWORD'"].join(', or ')
  return `Clients of this server must log in with ${missingLogin}. Send ${advice}; commands take a login from TSKEEPER_AUTH or --auth`
}

/**
 * The client's IP address. Any client can send `X-Forwarded-For`, so the header counts only if the configuration trusts it. Only
 * its last address is used, because the proxy appends that one.
 */
export function clientAddress(request: HttpRequest, { config }: Pick<AdminContext, 'config'>): string {
  const forwarded = config.admin.isForwardedAddressTrusted ? request.header('x-forwarded-for') : null
  return forwarded?.split(',').at(-1)?.trim() || request.remoteAddress
}
