// The SASL mechanism for `@tskeeper/client`. The types repeat the client's, so that this package does not depend on it.

import { CanonicalNames } from './canonical-names.ts'
import type { Credentials } from './helper-protocol.ts'
import { Kerberos, type KerberosOptions } from './kerberos.ts'
import { KerberosError } from './kerberos-error.ts'
import type { ClientExchange } from './sasl-exchanges.ts'

export interface KerberosLoginOptions extends Credentials, KerberosOptions {
  /** The principal of all servers, such as `zookeeper/ensemble`. The default is `serviceName/host` for each server. */
  readonly serverPrincipal?: string | undefined
  /** The first part of the servers' principals. The default is `zookeeper`. */
  readonly serviceName?: string | undefined
  /** The servers' realm. The default is the realm that `krb5.conf` gives the host, or else the default realm. */
  readonly serverRealm?: string | undefined
  /** Whether the host in a server's principal comes from a reverse DNS lookup, as in Java. True by default. */
  readonly canonicalizeHostName?: boolean | undefined
}

interface Server {
  readonly host: string
  readonly address: string
  readonly port: number
}

/** A value for the client's option `sasl`. */
export interface KerberosMechanism {
  createAsyncExchange(server: Server): ClientExchange & { end(outcome: 'accepted' | 'failed' | 'interrupted'): void }
  /** Throws, because a Kerberos login cannot be synchronous. */
  start(): never
  /** Throws, as `start` does. */
  step(): never
}

const OPTION_TYPES: Readonly<Record<keyof KerberosLoginOptions, 'string' | 'boolean'>> = {
  principal: 'string',
  keytab: 'string',
  ticketCache: 'string',
  configFile: 'string',
  serverPrincipal: 'string',
  serviceName: 'string',
  serverRealm: 'string',
  canonicalizeHostName: 'boolean',
}

/** One helper process for each `krb5.conf`, however many mechanisms a program creates. */
const libraries = new Map<string | undefined, Kerberos>()

/**
 * Logs in with Kerberos: from a keytab if one is given, otherwise from a ticket cache. Throws a `TypeError` for invalid options.
 *
 *     connect('zk1.example.com:2181', { sasl: kerberos({ principal: 'app', keytab: '/etc/app.keytab' }) })
 */
export function kerberos(options: KerberosLoginOptions = {}): KerberosMechanism {
  checkOptions(options)
  const { principal, keytab, ticketCache, configFile } = options
  const credentials = { principal, keytab, ticketCache }
  const library = libraries.get(configFile) ?? new Kerberos({ configFile })
  libraries.set(configFile, library)
  const serviceOf = servicePrincipals(options)
  return {
    createAsyncExchange(server) {
      let started: { readonly service: string; readonly exchange: ClientExchange } | null = null
      return {
        get credentialAgeMs() {
          return started?.exchange.credentialAgeMs ?? null
        },
        async start() {
          const service = await serviceOf(server)
          const exchange = library.initiate(credentials, service)
          const token = await exchange.start()
          started = { service, exchange }
          return token
        },
        async step(token) {
          if (started === null) throw new KerberosError('the exchange has not been started')
          return started.exchange.step(token)
        },
        end(outcome) {
          // The server may have a new key, so replace the ticket. If that fails, the next login reports the error.
          if (outcome === 'failed' && started !== null && keytab !== undefined)
            library.prepare(credentials, started.service, true).catch(() => {})
        },
      }
    },
    start: refuseSynchronousUse,
    step: refuseSynchronousUse,
  }
}

function refuseSynchronousUse(): never {
  throw new KerberosError('a Kerberos login is asynchronous: use a version of @tskeeper/client that calls createAsyncExchange')
}

function checkOptions(options: KerberosLoginOptions): void {
  if (typeof options !== 'object' || options === null)
    throw new TypeError("kerberos: the options must be an object, such as { principal: 'app', keytab: '/etc/app.keytab' }")
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(OPTION_TYPES, name))
      throw new TypeError(`kerberos: there is no option ${name}; the options are ${Object.keys(OPTION_TYPES).join(', ')}`)
    const type = OPTION_TYPES[name as keyof KerberosLoginOptions]
    if (value === undefined || (typeof value === type && value !== '')) continue
    const form = type === 'string' ? 'a string that is not empty' : 'true or false'
    throw new TypeError(`kerberos: ${name} must be ${form}, not ${value === '' ? 'an empty string' : `of type ${typeof value}`}`)
  }
  if (options.keytab === undefined) return
  if (options.principal === undefined) throw new TypeError(`kerberos: the keytab ${options.keytab} needs the option principal`)
  if (options.ticketCache !== undefined) throw new TypeError('kerberos: give either keytab or ticketCache, not both')
}

/** Returns a function that gives the principal of a server. */
function servicePrincipals(options: KerberosLoginOptions): (server: Server) => Promise<string> {
  const { serverPrincipal, serviceName = 'zookeeper', serverRealm, canonicalizeHostName = true } = options
  const names = new CanonicalNames()
  const hostOf = async ({ host, address, port }: Server): Promise<string> =>
    canonicalizeHostName ? ((await names.of(address, port)) ?? host) : host
  return async (server) => {
    const name = serverPrincipal ?? `${serviceName}/${(await hostOf(server)).toLowerCase().replace(/\.$/, '')}`
    return serverRealm === undefined || name.includes('@') ? name : `${name}@${serverRealm}`
  }
}
