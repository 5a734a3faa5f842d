// Protection against DNS rebinding: an attacker's page can reach this server through a domain that resolves to its address. Such
// requests carry the attacker's domain in `Host`, so only known names are accepted. IP addresses are always safe.

import { isIpv4, type Membership } from '@tskeeper/core'
import type { HttpRequest } from '../../runtime/http.ts'

export interface AllowedHosts {
  /** The machine's host name. */
  readonly hostName: string
  /** Additional names from the configuration, such as that of a reverse proxy. `*` allows every name. */
  readonly names: readonly string[]
  readonly membership: Membership | null
}

/** Whether the header `Host` names this server. */
export function isAllowedHost(header: string, { hostName, names, membership }: AllowedHosts): boolean {
  const host = hostOf(header).toLowerCase()
  if (host.startsWith('[') || isIpv4(host) || host === 'localhost' || host.endsWith('.localhost')) return true
  if (names.some((name) => name === '*' || name.toLowerCase() === host)) return true
  // The match must be exact: anyone can register a domain that starts with this host name.
  if (host === hostName.toLowerCase()) return true
  const members = [...(membership?.members.values() ?? [])]
  return members.some(
    ({ addresses, client }) =>
      client?.host.toLowerCase() === host || addresses.some((address) => address.host.toLowerCase() === host),
  )
}

/** Whether the browser's headers mark the request as same-origin. True for other clients, which send no such headers. */
export function isSameOrigin(request: Pick<HttpRequest, 'header'>): boolean {
  const site = request.header('sec-fetch-site')
  if (site !== null && site !== 'same-origin' && site !== 'none') return false
  const origin = request.header('origin')
  return origin === null || origin.replace(/^https?:\/\//, '') === request.header('host')
}

/**
 * Whether a web page may have sent the request. Over plain HTTP, a page's GET to its own host has neither `Origin` nor
 * `Sec-Fetch-*`. It does have `Accept-Language`, which the page cannot remove. Node's `fetch` also sends `Accept-Language`, but
 * can be told apart because it sends `Sec-Fetch-Mode` without `Sec-Fetch-Site`.
 */
export function isFromBrowser(request: Pick<HttpRequest, 'header'>): boolean {
  const has = (name: string): boolean => request.header(name) !== null
  return has('origin') || has('sec-fetch-site') || (has('accept-language') && !has('sec-fetch-mode'))
}

function hostOf(header: string): string {
  return header.startsWith('[') ? header : header.replace(/:\d*$/, '')
}
