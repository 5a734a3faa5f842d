import { isAnyAddress } from '@tskeeper/core'
import type { ConfiguredPort } from '../runtime/node/listen-errors.ts'
import type { ServerConfig } from './server-config.ts'

/** All fixed ports of this configuration with their setting names. An empty host means all addresses. */
export function listeningPorts(config: ServerConfig): (ConfiguredPort & { readonly host: string })[] {
  const { admin, metricsEndpoint, membership, myId, quorum } = config
  const local = myId === null || !config.isDistributed ? undefined : membership?.members.get(myId)
  const ports: [string, string, number | null][] = [
    ['clientPort', config.clientPortAddress, config.clientPort],
    ['secureClientPort', config.secureClientPortAddress, config.secureClientPort],
    ['admin.serverPort', admin.address, admin.isEnabled ? admin.port : null],
    ['metricsProvider.httpPort', metricsEndpoint.host, metricsEndpoint.isEnabled ? metricsEndpoint.port : null],
    ['metricsProvider.httpsPort', metricsEndpoint.host, metricsEndpoint.secure?.port ?? null],
    ...(local?.addresses ?? []).flatMap(({ host, quorumPort, electionPort }): [string, string, number][] => [
      [`server.${myId} for followers`, quorum.listensOnAllAddresses ? '' : host, quorumPort],
      [`server.${myId} for votes`, quorum.listensOnAllAddresses ? '' : host, electionPort],
    ]),
  ]
  return ports.flatMap(([setting, host, port]) => (port ? [{ setting, host: isAnyAddress(host) ? '' : host, port }] : []))
}
