// The server's view of the optional package that calls the system's Kerberos library. The package documents the methods.

import { SERVER_VERSION } from '../../config/version.ts'

export const KERBEROS_PACKAGE = '@tskeeper/kerberos'

export const KERBEROS_MISSING: string =
  `Kerberos needs the package ${KERBEROS_PACKAGE} ${SERVER_VERSION}: install it with npm next to tskeeper, or name ` +
  'its node_modules directory in NODE_PATH. A git address installs the main package instead. In a clone, ' +
  '"npm run tarball" makes the right tarball (see docs/using/install.md)'

/** Detects a wrong install: `npm install NAME@GIT_URL` installs tskeeper's main package under the Kerberos package's name. */
export function isKerberosPackage(module: unknown): boolean {
  return typeof (module as Partial<KerberosPackage> | null)?.Kerberos === 'function'
}

export interface KerberosPackage {
  readonly Kerberos: new (options: { readonly configFile?: string | undefined }) => KerberosLibrary
}

export interface ServiceKey {
  readonly principal: string
  readonly keytab?: string | undefined
}

export interface KerberosCredentials {
  readonly principal?: string | undefined
  readonly keytab?: string | undefined
  readonly ticketCache?: string | undefined
}

/** Its promises reject with an `Error`, whose `isTemporary` is true if a later attempt may succeed. */
export interface KerberosLibrary {
  defaults(): Promise<{ readonly realm: string | null; readonly keytab: string }>
  keytabEntries(keytab?: string): Promise<ReadonlyArray<{ readonly principal: string; readonly version: number }>>
  accept(key: ServiceKey): { readonly principal: string | null; step(token: Uint8Array | null): Promise<Uint8Array | null> }
  initiate(
    credentials: KerberosCredentials,
    service: string,
  ): { start(): Promise<Uint8Array>; step(token: Uint8Array | null): Promise<Uint8Array | null> }
  prepare(credentials: KerberosCredentials, service: string, isRejected?: boolean): Promise<number>
  close(): void
}
