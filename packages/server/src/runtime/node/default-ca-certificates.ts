// The CAs that TLS trusts if no trust store is configured.

import { NON_ASCII, readText } from '@tskeeper/storage/disk/text-file'

// A static import would load all of `node:fs` in every I/O thread.
const { readFileSync } = process.getBuiltinModule('node:fs')

/**
 * The launchers move the value of NODE_EXTRA_CA_CERTS into this variable. Otherwise Node would load the CAs at every start, which
 * takes 0.1 s and 2 MB, although most servers never need them.
 */
export const EXTRA_AUTHORITIES = 'TSKEEPER_EXTRA_CA_CERTS'

/**
 * Node's root certificates plus those in the file at `path`, in PEM. Null if there is no readable file, so that Node's defaults
 * apply.
 */
export function defaultCaCertificates(path: string | undefined = process.env[EXTRA_AUTHORITIES]): readonly string[] | null {
  if (path === undefined || path === '') return null
  try {
    return [...process.getBuiltinModule('node:tls').rootCertificates, readText(readFileSync(path), path, NON_ASCII)]
  } catch (error) {
    process.emitWarning(`Ignoring the CA certificates in ${path} (NODE_EXTRA_CA_CERTS): ${(error as Error).message}`)
    return null
  }
}
