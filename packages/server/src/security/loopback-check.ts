// Detects peer ports that are bound to loopback only. This happens because Debian and Ubuntu map a machine's own name to 127.0.1.1.

import type { ServerConfig } from '../config/server-config.ts'
import { lookUpForCommand } from '../runtime/node/command-dns.ts'
import { isLoopback } from './auth/ip-provider.ts'

export const LOOPBACK_REMEDY =
  "Map the name to this machine's network address in /etc/hosts, or set quorumListenOnAllIPs=true in zoo.cfg. Then restart the server."

/** The result of the loopback check at startup, when the ports were bound. A later change of /etc/hosts does not rebind them. */
export const startupLoopbackWarning: { reason: string | null } = { reason: null }

/** Returns a warning if this member's name resolves only to loopback while another member is remote, or else null. Never rejects. */
export async function whyOnLoopbackOnly(
  { isDistributed, membership, myId, quorum }: Pick<ServerConfig, 'isDistributed' | 'membership' | 'myId' | 'quorum'>,
  addressesOf: (host: string) => Promise<readonly string[]> = lookUp,
): Promise<string | null> {
  if (!isDistributed || membership === null || myId === null || quorum.listensOnAllAddresses) return null
  const hosts = membership.members.get(myId)?.addresses.map(({ host }) => host) ?? []
  // A loopback address in the `server.N` line itself is intended, for example behind a proxy.
  if (hosts.some(isLoopback)) return null
  const localAddresses = (await Promise.all(hosts.map(addressesOf))).flat()
  if (localAddresses.length === 0 || !localAddresses.every(isLoopback)) return null
  const everyHost = [...membership.members.values()].flatMap(({ addresses }) => addresses.map(({ host }) => host))
  if ((await Promise.all(everyHost.map((host) => addressesOf(host)))).flat().every(isLoopback)) return null
  return `Server ${myId} listens for the other members on loopback only, because its name ${hosts.join(', ')} resolves to ${localAddresses.join(', ')} on this machine.`
}

export async function lookUp(host: string): Promise<string[]> {
  return (await lookUpForCommand(host).catch(() => [])).map(({ address }) => address)
}
