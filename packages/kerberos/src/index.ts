export type { Credentials, KerberosDefaults, KeytabEntry, ServiceKey } from './calls.ts'
export type { ClientExchange, ServerExchange } from './exchanges.ts'
export { Kerberos, type KerberosOptions } from './kerberos.ts'
export { KerberosError } from './kerberos-error.ts'
