// Loads the Kerberos package, and checks the Kerberos sections of a login file against their keytabs. It does not contact the KDC.

import type { KerberosSettings } from '../../config/sasl-settings.ts'
import type { Runtime } from '../../runtime/runtime.ts'
import { checkAcceptingLogin, checkConnectingLogin, type KerberosLogin, loginFileErrorAt } from './jaas-section.ts'
import {
  isKerberosPackage,
  KERBEROS_MISSING,
  KERBEROS_PACKAGE,
  type KerberosCredentials,
  type KerberosLibrary,
  type KerberosPackage,
  type ServiceKey,
} from './kerberos-package.ts'

export class KerberosCredentialLoader {
  readonly library: KerberosLibrary
  readonly defaultRealm: string | null
  private readonly defaultKeytab: string

  /** Loads the Kerberos package. Errors refer to the login section `first`. */
  static async open(first: KerberosLogin, { configFile }: KerberosSettings, runtime: Runtime): Promise<KerberosCredentialLoader> {
    const url = runtime.findPackage?.(KERBEROS_PACKAGE) ?? null
    const found: unknown = url === null ? null : await (runtime.importPackage?.(url) ?? import(url))
    if (!isKerberosPackage(found)) throw loginFileErrorAt(first, `asks for Kerberos. ${KERBEROS_MISSING}`)
    // Check that krb5.conf exists, because the Kerberos library would ignore a missing file.
    if (configFile !== null && !runtime.disk.exists(configFile))
      throw new Error(`${configFile}: there is no such file (java.security.krb5.conf)`)
    const { Kerberos } = found as KerberosPackage
    const library = new Kerberos({ configFile: configFile ?? undefined })
    try {
      return new KerberosCredentialLoader(library, await library.defaults())
    } catch (error) {
      library.close()
      throw loginFileErrorAt(first, `asks for Kerberos: ${(error as Error).message}`)
    }
  }

  constructor(library: KerberosLibrary, defaults: Awaited<ReturnType<KerberosLibrary['defaults']>>) {
    this.library = library
    this.defaultRealm = defaults.realm
    this.defaultKeytab = defaults.keytab
  }

  /** Returns the service key for a server-side JAAS section. */
  async serviceKeyOf(login: KerberosLogin): Promise<ServiceKey> {
    checkAcceptingLogin(login)
    return this.keyOf(login)
  }

  /** Returns the credentials for a client-side JAAS section. Prefers a keytab to a ticket cache, because a keytab does not expire. */
  async credentialsOf(login: KerberosLogin): Promise<KerberosCredentials> {
    checkConnectingLogin(login)
    if (login.usesKeytab) return this.keyOf(login)
    return { principal: login.principal ?? undefined, ticketCache: login.ticketCache ?? undefined }
  }

  private async keyOf(login: KerberosLogin): Promise<ServiceKey> {
    const name = login.principal ?? ''
    if (!name.includes('@') && this.defaultRealm === null)
      throw loginFileErrorAt(login, `has the principal "${name}" without a realm: add @REALM, or set default_realm in krb5.conf`)
    const principal = name.includes('@') ? name : `${name}@${this.defaultRealm}`
    const keytab = login.keytab ?? this.defaultKeytab
    const entries = await this.library.keytabEntries(keytab).catch((error: Error) => {
      throw loginFileErrorAt(login, `cannot be used: ${error.message}`)
    })
    const found = new Set(entries.map((entry) => entry.principal))
    if (found.has(principal)) return { principal, keytab }
    const others = found.size === 0 ? 'no keys' : `keys only for ${[...found].join(', ')}`
    throw loginFileErrorAt(login, `has the principal ${principal}, but the keytab ${keytab} has ${others}`)
  }
}
