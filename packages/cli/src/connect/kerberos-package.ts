import type * as KerberosPackage from '@tskeeper/kerberos'
import { findPackage, importPackage, isKerberosPackage, KERBEROS_PACKAGE } from '@tskeeper/server/internal/tools'

/** Loads the optional package, which cannot be bundled because it starts a helper process. Null if it is not installed. */
export async function loadKerberos(): Promise<typeof KerberosPackage | null> {
  const url = findPackage(KERBEROS_PACKAGE)
  const found = url === null ? null : await importPackage(url)
  return isKerberosPackage(found) ? (found as typeof KerberosPackage) : null
}
