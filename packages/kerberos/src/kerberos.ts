import { HelperProcess } from './helper-process.ts'
import type { Credentials, KerberosDefaults, KeytabEntry, ServiceKey } from './helper-protocol.ts'
import { type ClientExchange, GssapiClient, GssapiServer, type ServerExchange } from './sasl-exchanges.ts'

export interface KerberosOptions {
  /** The path of `krb5.conf`. The default is `KRB5_CONFIG`, or else `/etc/krb5.conf`. */
  readonly configFile?: string | undefined
}

/**
 * The system's Kerberos library. The first call starts a helper process, which does not keep the program alive and exits with it.
 * Every promise rejects with a `KerberosError`, also if the library is not installed.
 */
export class Kerberos {
  private readonly helper: HelperProcess

  constructor(options: KerberosOptions = {}) {
    this.helper = new HelperProcess(options.configFile)
  }

  defaults(): Promise<KerberosDefaults> {
    return this.helper.call('defaults')
  }

  /** Lists a keytab without its keys. The default is the system's keytab. */
  keytabEntries(keytab?: string): Promise<KeytabEntry[]> {
    return this.helper.call('keytabEntries', keytab)
  }

  /** Begins to accept one login. The keytab is read for each login, and the KDC is never contacted. */
  accept(key: ServiceKey): ServerExchange {
    return new GssapiServer(this.helper, key)
  }

  /**
   * Begins one login to `service`, such as `zookeeper/zk1.example.com`. Without a realm, the service is in the realm that
   * `[domain_realm]` gives its host, or else in the default realm, or else in the client's. The host is not resolved.
   */
  initiate(credentials: Credentials, service: string): ClientExchange {
    return new GssapiClient(this.helper, credentials, service)
  }

  /**
   * Gets a ticket for `service` in advance, so that a later login does not need the KDC. With a keytab, it replaces a ticket that
   * is past half of its life, or that the service has rejected (`isRejected`). Returns the milliseconds until the next call is due.
   */
  prepare(credentials: Credentials, service: string, isRejected = false): Promise<number> {
    return this.helper.call('prepare', credentials, service, isRejected)
  }

  /** Ends the helper process. Pending and later calls fail. */
  close(): void {
    this.helper.close()
  }
}
