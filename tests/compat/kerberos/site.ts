// Servers, ensembles and logins in a test realm.

import { readFileSync } from 'node:fs'
import { type Credentials, Kerberos } from '../../../packages/kerberos/src/index.ts'
import type { KerberosRealm } from '../../support/kerberos-realm.ts'
import type { EnsembleOptions } from '../../support/process-ensemble.ts'
import { RawClient, RawOp, RawReplyError } from '../../support/raw-client.ts'
import { type ServerConfig, type ServerProcess, startServer } from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'

/** The principal of all servers. Their `server.N` lines have this host. */
export const SERVICE = 'zookeeper/127.0.0.1'

export const PROVIDER: ServerConfig = { 'authProvider.1': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider' }

export function propertiesOf(realm: KerberosRealm, principal: string = SERVICE): Record<string, string> {
  const sections = { Server: principal, QuorumServer: principal, QuorumLearner: principal }
  return {
    'java.security.auth.login.config': realm.writeLoginFile(principal.replace(/\W/g, '_'), sections),
    'java.security.krb5.conf': realm.configFile,
  }
}

export function startKerberosServer(realm: KerberosRealm, config: ServerConfig = {}): Promise<ServerProcess> {
  return startServer({
    target: 'ours',
    config: { ...PROVIDER, ...config },
    systemProperties: propertiesOf(realm),
    environment: { KRB5RCACHEDIR: realm.directory },
  })
}

/** Members that require Kerberos of each other. */
export function ensembleOptions(realm: KerberosRealm, config: ServerConfig = {}): EnsembleOptions {
  const properties = propertiesOf(realm)
  return {
    systemProperties: () => properties,
    config: {
      'quorum.auth.enableSasl': 'true',
      'quorum.auth.learnerRequireSasl': 'true',
      'quorum.auth.serverRequireSasl': 'true',
      'quorum.auth.kerberos.servicePrincipal': 'zookeeper/_HOST',
      ...config,
    },
  }
}

export function untilLogged(server: ServerProcess, line: RegExp): Promise<void> {
  return until(
    () => line.test(server.log()),
    () => `no ${line} in ${server.logTail()}`,
  )
}

/** The process id of a server's Kerberos helper. */
export function helperOf({ pid }: ServerProcess): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ')
  const helper = children.find((child) => child !== '' && readFileSync(`/proc/${child}/cmdline`, 'utf8').includes('kerberos'))
  if (helper === undefined) throw new Error('the server has no Kerberos helper')
  return Number(helper)
}

/** Returns the server's token. Throws a `RawReplyError` if the server refuses. */
export async function sendToken(client: RawClient, token: Uint8Array): Promise<Uint8Array | null> {
  const { err, zxid, body } = await client.request(RawOp.sasl, (out) => out.writeBuffer(token))
  if (err !== 0) throw new RawReplyError('sasl', err, zxid)
  return body.readBuffer()
}

/** Logs in to servers, token by token. It keeps its tickets. */
export class Users implements Disposable {
  readonly kerberos: Kerberos
  private readonly realm: KerberosRealm

  constructor(realm: KerberosRealm) {
    this.realm = realm
    this.kerberos = new Kerberos({ configFile: realm.configFile })
  }

  credentialsOf(principal: string): Credentials {
    return { principal, keytab: this.realm.keytabOf(principal) }
  }

  async logIn({ host, port }: ServerProcess, user: string | Credentials, service: string = SERVICE): Promise<RawClient> {
    const exchange = this.kerberos.initiate(typeof user === 'string' ? this.credentialsOf(user) : user, service)
    let token: Uint8Array | null = await exchange.start()
    const client = await RawClient.connect(host, port)
    try {
      while (token !== null) token = await exchange.step(await sendToken(client, token))
      return client
    } catch (error) {
      client.destroy()
      throw error
    }
  }

  /** The user's `sasl` id on the server. */
  async idOn(server: ServerProcess, user: string | Credentials, service?: string): Promise<string | undefined> {
    const client = await this.logIn(server, user, service)
    const identities = await client.whoAmI()
    await client.close()
    return identities.find(({ scheme }) => scheme === 'sasl')?.user ?? undefined
  }

  [Symbol.dispose](): void {
    this.kerberos.close()
  }
}
