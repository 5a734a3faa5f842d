// Quorum TLS for up to four members with host names. Each certificate names only its member's host, and no address.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const FILE = new URL('golden/tls/hostnames.json', import.meta.url)

export function certifiedHostOf(id: number): string {
  return `zk${id}.members.test`
}

/** Writes the stores of one member into `directory`, and returns its settings. */
export function writeMemberStores(directory: string, id: number): Record<string, string> {
  const pems = JSON.parse(readFileSync(FILE, 'utf8')) as Record<string, string>
  const keyStore = join(directory, `key-${id}.pem`)
  const trustStore = join(directory, `trust-${id}.pem`)
  writeFileSync(keyStore, pems[`zk${id}`] ?? '')
  // The certificates are self-signed.
  writeFileSync(trustStore, [1, 2, 3, 4].map((each) => pems[`zk${each}`]?.replace(/^.*(?=-----BEGIN CERTIFICATE)/s, '')).join(''))
  return { sslQuorum: 'true', 'ssl.quorum.keyStore.location': keyStore, 'ssl.quorum.trustStore.location': trustStore }
}
