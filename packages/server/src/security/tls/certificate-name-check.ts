// Applies the members' check of host names to this member's own certificates, for `tskeeper doctor`. Apache's 3.9 skips that check
// by default, so the certificates of a running ensemble may fail it.

import { isAnyAddress } from '@tskeeper/core'
import type { Disk } from '@tskeeper/storage/disk/disk'
import type { ServerConfig } from '../../config/server-config.ts'
import { outgoingTls, type TlsSettings } from '../../config/tls-settings.ts'
import type { MemberHosts } from '../../runtime/network.ts'
import { lookUpForCommand } from '../../runtime/node/command-dns.ts'
import { type TlsPeer, verifyPeerHostname } from '../../runtime/node/peer-hostname.ts'
import { loadTlsOptions } from './key-material.ts'

/** Returns the reason for a refusal, or null. Throws a `StartupError` if a store is unusable. */
export async function whyOwnNameIsRefused({ peerTls, membership, myId }: ServerConfig, disk: Disk): Promise<string | null> {
  const member = myId === null ? undefined : membership?.members.get(myId)
  if (member === undefined || !peerTls?.isServerNameChecked) return null
  const isSeenAsClient = peerTls.isClientNameChecked && peerTls.clientCertificate !== 'none'
  for (const { host } of member.addresses) {
    // Skip a wildcard address: the other members' `server.N` lines have this member's real address.
    if (isAnyAddress(host)) continue
    const addresses = (await lookUpForCommand(host).catch(() => [])).map(({ address }) => address)
    const members: MemberHosts = { lookUp: async (isWanted) => (isWanted(host) ? [{ name: host, addresses, error: null }] : []) }
    const reason =
      (await whyRefused(peerTls, { host, members }, addresses, disk)) ??
      (isSeenAsClient ? await whyRefused(outgoingTls(peerTls), { host: null, members }, addresses, disk) : null)
    if (reason !== null) return reason
  }
  return null
}

/** Returns why the certificate fails hostname verification, or null. One matching address is enough, as a connection may use any. */
async function whyRefused(
  tls: TlsSettings,
  peer: Omit<TlsPeer, 'address'>,
  addresses: readonly string[],
  disk: Disk,
): Promise<string | null> {
  const options = loadTlsOptions(tls, disk)
  if (options.identity === null) return null
  const certificate = new (process.getBuiltinModule('node:crypto').X509Certificate)(options.identity.certificates)
  const failures = await Promise.all(
    addresses.map((address) =>
      verifyPeerHostname(certificate, { ...peer, address }, options).then(
        () => null,
        (error: Error) => error.message,
      ),
    ),
  )
  return failures.length === 0 || failures.includes(null)
    ? null
    : `${tls.keyStore.key}.location=${tls.keyStore.path}: ${failures[0]}`
}
