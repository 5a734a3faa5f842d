// Hostname verification: decides whether a trusted certificate belongs to the host at the other end of a connection.

import type { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { isCertificateFor } from '@tskeeper/protocol/basics'
import { type MemberHosts, peerAddress } from '../network.ts'
import type { TlsOptions } from '../tls.ts'
import { namesOfAddress } from './node-dns.ts'

export interface TlsPeer {
  /** The name or address that was dialled; null for an incoming connection. */
  readonly host: string | null
  readonly address: string
  /** Absent unless the connection is between ensemble members. */
  readonly members?: MemberHosts | undefined
}

/**
 * Throws unless the certificate is for the dialled host, the peer's address, or a name of that address. The members' names come
 * first, because their addresses are cached and an election must not depend on DNS. Other names need a reverse lookup.
 */
export async function verifyPeerHostname(
  certificate: X509Certificate,
  { host, address, members }: TlsPeer,
  { areNamesLookedUp, settingPrefix = 'ssl.' }: Pick<TlsOptions, 'areNamesLookedUp' | 'settingPrefix'>,
): Promise<void> {
  const tried = new Set([host ?? address, address])
  if ([...tried].some((name) => isCertificateFor(certificate, name))) return
  const failures: string[] = []
  if (areNamesLookedUp) {
    // As in Java, the subject's name cannot vouch for this address if the certificate lists other addresses.
    const subject = certificate.subjectAltName?.includes('IP Address:') ? 'never' : 'default'
    const isForName = (name: string): boolean =>
      isIP(name) === 0 && certificate.checkHost(name.replace(/\.$/, ''), { subject }) !== undefined
    for (const { name, addresses, error } of (await members?.lookUp(isForName)) ?? []) {
      if (addresses.some((each) => peerAddress(each) === address)) return
      const last = addresses.length === 0 ? '' : `, and its last known address is ${addresses.join(', ')}`
      if (error !== null) failures.push(`the lookup of ${name} failed (${error.message})${last}`)
    }
    for await (const name of namesOfAddress(address, (failure) => failures.push(failure))) {
      if (isForName(name)) return
      tried.add(name)
    }
  }
  const names = certificate.subjectAltName ?? certificate.subject
  if (failures.length > 0)
    throw new Error(
      `cannot check whether ${address} is a host of its certificate (${names}): ${failures.join('; ')}; check DNS and the hosts file`,
    )
  const narrower =
    host === null ? `, or only that of incoming connections with ${settingPrefix}clientHostnameVerification=false` : ''
  throw new Error(
    `the certificate is for ${names}, not for ${[...tried].join(', ')}: ` +
      `issue one for that host, or turn the check off with ${settingPrefix}hostnameVerification=false${narrower}`,
  )
}
