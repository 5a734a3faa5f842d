// Turns a Kerberos section of the JAAS file, and the Java client's properties, into a SASL mechanism.

import { accessSync, constants, existsSync } from 'node:fs'
import { resolve } from 'node:path'
import type { SaslMechanism } from '@tskeeper/client'
import type { Credentials } from '@tskeeper/kerberos'
import { type KerberosLogin, LoginFileError } from '@tskeeper/server/internal/security/sasl/logins'
import { KERBEROS_MISSING } from '@tskeeper/server/internal/tools'
import { loadKerberos } from './kerberos-package.ts'

interface KerberosSettings {
  readonly properties: ReadonlyMap<string, string>
  readonly canonicalizeHostName: boolean
}

/** Throws `LoginFileError` if the section is incomplete, or Kerberos is not installed. */
export async function kerberosMechanism(
  login: KerberosLogin,
  { properties, canonicalizeHostName }: KerberosSettings,
  workingDirectory: string,
): Promise<SaslMechanism> {
  const problem = (text: string): Error => new LoginFileError(login.path, login.line, `the section ${login.section} ${text}`)
  const found = await loadKerberos()
  if (found === null) throw problem(`asks for Kerberos. ${KERBEROS_MISSING}`)
  const property = (key: string): string | undefined => properties.get(key) || undefined
  const configPath = property('java.security.krb5.conf')
  const configFile = configPath === undefined ? undefined : resolve(workingDirectory, configPath)
  // Report a missing krb5.conf here, because the Kerberos library would ignore it and report only an unknown realm.
  if (configFile !== undefined && !existsSync(configFile))
    throw problem(`asks for Kerberos, but ${configFile} (java.security.krb5.conf) does not exist`)

  const systemKeytab = async (): Promise<string> => {
    const library = new found.Kerberos({ configFile })
    try {
      return (await library.defaults()).keytab.replace(/^FILE:/, '')
    } catch (error) {
      throw error instanceof found.KerberosError ? problem(`asks for Kerberos: ${error.message}`) : error
    } finally {
      library.close()
    }
  }
  const credentials = async (): Promise<Credentials> => {
    const principal = login.principal || undefined
    if (login.usesKeytab && principal !== undefined) {
      const keytab = resolve(workingDirectory, login.keytab || (await systemKeytab()))
      // Prefer a readable keytab to the ticket cache: both give the same principal, but only a keytab can replace an expired ticket.
      if (!login.usesTicketCache || isReadable(keytab)) return { principal, keytab }
    }
    if (login.usesTicketCache) return { principal, ticketCache: login.ticketCache || undefined }
    throw problem('has no credentials: it needs useTicketCache=true, or useKeyTab=true with keyTab="..." and principal="..."')
  }
  return found.kerberos({
    ...(await credentials()),
    configFile,
    serverPrincipal: property('zookeeper.server.principal'),
    serviceName: property('zookeeper.sasl.client.username'),
    serverRealm: property('zookeeper.server.realm'),
    canonicalizeHostName,
  })
}

function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK)
    return true
  } catch {
    return false
  }
}
