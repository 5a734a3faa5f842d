// Decides whether the server listens on IPv6. `listenOnIPv4Only` applies to every port. Without it the server obeys Java's flag, as
// Apache's does, but the flag is often inherited from a launcher, so it yields where the configuration shows a need for IPv6.

import { isAnyAddress, type Member } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import type { ServerConfig } from './server-config.ts'
import type { Settings } from './settings.ts'

export const IPV4_PROPERTY = 'java.net.preferIPv4Stack'

type Ipv4Settings = Pick<ServerConfig, 'isIpv4Only' | 'ipv4Exemptions'>

export function readIpv4Settings(settings: Settings, local: Member | null, logger: Logger): Ipv4Settings {
  const isIpv4Only = settings.boolean('listenOnIPv4Only')
  const hasFlag = settings.systemProperties.get(IPV4_PROPERTY)?.toLowerCase() === 'true'
  if (!hasFlag || settings.isSet('listenOnIPv4Only')) return { isIpv4Only, ipv4Exemptions: [] }
  const addresses = [
    ['client', settings.address('clientPortAddress'), local?.client?.host],
    ['secureClient', settings.address('secureClientPortAddress'), local?.secureClient?.host],
    ['admin', settings.address('admin.serverAddress')],
    ['metrics', settings.address('metricsProvider.httpHost')],
  ] as const
  const explicit = addresses.filter(([, ...hosts]) => hosts.some(isIpv6Wildcard)).map(([listener]) => listener)
  const closed = addresses.map(([listener]) => listener).filter((listener) => !explicit.includes(listener))
  logger.info(
    `-D${IPV4_PROPERTY}=true closes IPv6 on these ports: ${[...closed, 'quorum and election'].join(', ')}. The last two keep it while a member has no IPv4 address. For clients that use IPv6, set listenOnIPv4Only=false`,
  )
  return { isIpv4Only: true, ipv4Exemptions: [...explicit, 'peers'] }
}

/** True for `::` in any spelling. */
export function isIpv6Wildcard(host = ''): boolean {
  return host.includes(':') && isAnyAddress(host.replace(/^\[(.*)\]$/, '$1'))
}

export function listensOnIpv4Only(config: Ipv4Settings, listener: Ipv4Settings['ipv4Exemptions'][number]): boolean {
  return config.isIpv4Only && !config.ipv4Exemptions.includes(listener)
}
