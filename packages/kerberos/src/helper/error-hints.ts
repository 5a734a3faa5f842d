// Adds a remedy to the library's error messages.

import { constants } from 'node:os'
import { KerberosError } from '../kerberos-error.ts'

/** The library's error codes count from this number. The first 128 are those of RFC 4120, section 7.5.9. */
const BASE = -1765328384

const CLOCKS = 'synchronize the clocks of the client, the server and the KDC'
const OWN_KEY = "the keytab's key differs from the KDC's: export the current key to the keytab"
const SERVICE_KEY =
  "compare the key versions of `klist -k` and `kvno`: add the current key to the server's keytab, or let the client get a new ticket"
const SERVICE_NAME = "the client must ask for the server's principal: check its host name and `zookeeper.server.principal`"
const KDC = 'check that the KDC runs, and that krb5.conf names it'
const NO_TICKET = 'run kinit, or log in from a keytab'
const KEYTAB = "check the keytab's principals with `klist -k`"

const KDC_UNAVAILABLE = [
  BASE + 29, // KDC_ERR_SVC_UNAVAILABLE
  BASE + 156, // KRB5_KDC_UNREACH
  BASE + 220, // KRB5_REALM_CANT_RESOLVE
]

const COMMON: ReadonlyArray<readonly [number, string]> = [
  [BASE + 33, CLOCKS], // KRB_AP_ERR_TKT_NYV
  [BASE + 37, CLOCKS], // KRB_AP_ERR_SKEW
  [BASE + 181, KEYTAB], // KRB5_KT_NOTFOUND
  [BASE + 224, 'set default_realm in krb5.conf, or write the principal with its realm'], // KRB5_CONFIG_NODEFREALM
  [constants.errno.ENOENT, 'check the path'],
  [constants.errno.EACCES, "give this process's user access to the file"],
]

const INITIATOR: typeof COMMON = [
  ...COMMON,
  ...KDC_UNAVAILABLE.map((code) => [code, KDC] as const),
  [BASE + 6, "create the client's principal in the KDC, or correct its name"], // KDC_ERR_C_PRINCIPAL_UNKNOWN
  [BASE + 7, "create the service's principal in the KDC, or correct its name"], // KDC_ERR_S_PRINCIPAL_UNKNOWN
  [BASE + 14, 'the KDC, the keytab and krb5.conf need a common encryption type'], // KDC_ERR_ETYPE_NOSUPP
  [BASE + 18, 'unlock the principal in the KDC'], // KDC_ERR_CLIENT_REVOKED
  [BASE + 23, 'give the principal a new key, and export it to the keytab'], // KDC_ERR_KEY_EXPIRED
  [BASE + 24, OWN_KEY], // KDC_ERR_PREAUTH_FAILED
  [BASE + 31, OWN_KEY], // KRB_AP_ERR_BAD_INTEGRITY
  [BASE + 154, 'add the realm and its KDC to krb5.conf'], // KRB5_REALM_UNKNOWN
  [BASE + 210, KEYTAB], // KRB5_PREAUTH_FAILED
]

const REMEDIES: Record<GssapiRole, ReadonlyMap<number, string>> = {
  acceptor: new Map([
    ...COMMON,
    [BASE + 31, SERVICE_KEY], // KRB_AP_ERR_BAD_INTEGRITY
    [BASE + 32, `the client must get a new ticket; if it has one, ${CLOCKS}`], // KRB_AP_ERR_TKT_EXPIRED
    [BASE + 34, 'the same token was sent before, and each login needs a new one'], // KRB_AP_ERR_REPEAT
    [BASE + 35, SERVICE_NAME], // KRB_AP_ERR_NOT_US
    [BASE + 44, SERVICE_KEY], // KRB_AP_ERR_BADKEYVER
    [BASE + 45, KEYTAB], // KRB_AP_ERR_NOKEY
    [BASE + 144, SERVICE_NAME], // KRB5KRB_AP_WRONG_PRINC
    [BASE + 230, SERVICE_KEY], // KRB5_KT_KVNONOTFOUND
  ]),
  keytabInitiator: new Map([
    ...INITIATOR,
    // A ticket that the KDC has just issued looks expired only to a clock that is ahead.
    [BASE + 32, CLOCKS], // KRB_AP_ERR_TKT_EXPIRED
    [BASE + 141, KEYTAB], // KRB5_CC_NOTFOUND
    [BASE + 195, KEYTAB], // KRB5_FCC_NOFILE
  ]),
  cacheInitiator: new Map([
    ...INITIATOR,
    [BASE + 32, `${NO_TICKET}; if the ticket is new, ${CLOCKS}`], // KRB_AP_ERR_TKT_EXPIRED
    [BASE + 141, `${NO_TICKET} that has this principal`], // KRB5_CC_NOTFOUND
    [BASE + 195, NO_TICKET], // KRB5_FCC_NOFILE
  ]),
}

const NO_FITTING_KEY = [
  BASE + 31, // KRB_AP_ERR_BAD_INTEGRITY
  BASE + 35, // KRB_AP_ERR_NOT_US
  BASE + 44, // KRB_AP_ERR_BADKEYVER
  BASE + 45, // KRB_AP_ERR_NOKEY
  BASE + 230, // KRB5_KT_KVNONOTFOUND
]

/** The library has found no key that decrypts a ticket. */
export class KeyMismatch extends KerberosError {}

export type GssapiRole = 'acceptor' | 'keytabInitiator' | 'cacheInitiator'

/** `code` is a minor status of GSSAPI or an error code of libkrb5, and `cause` is the library's text for it. */
export function kerberosErrorOf(role: GssapiRole, action: string, code: number, cause: string): KerberosError {
  const remedy = REMEDIES[role].get(code)
  return new (NO_FITTING_KEY.includes(code) ? KeyMismatch : KerberosError)(
    `cannot ${action}: ${cause}${remedy === undefined ? '' : `; ${remedy}`}`,
    KDC_UNAVAILABLE.includes(code),
  )
}
