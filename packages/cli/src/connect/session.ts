// Opens sessions at the client port, with the result of `ConnectSettings`.

import { type ClientOptions, isZooKeeperError, type Logger, silentLogger, ZooKeeper } from '@tskeeper/client'
import { addressText } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'
import type { HostPort } from './member-endpoints.ts'
import { pathOnServer, serverCount } from './options.ts'
import type { ConnectSettings, SessionSettings } from './settings.ts'

const CONNECT_DEADLINE_MS = 15_000
const TLS_PORT_ADVICE = 'Name the TLS port, or take TLS out of the settings for this command'

export interface SessionTarget extends SessionSettings {
  readonly servers: string
}

/** Returns a connected client, which the caller closes. Throws a `CommandError` that names the servers. */
export async function openSession(
  settings: ConnectSettings,
  servers: string = settings.servers,
  options: ClientOptions = {},
): Promise<ZooKeeper> {
  const target = await preflightTls(settings, { ...(await settings.session()), servers })
  return connectTo(settings, target, options).catch((error: unknown) => {
    throw toConnectError(servers, error)
  })
}

export function toConnectError(servers: string, error: unknown): unknown {
  if (!isZooKeeperError(error)) return error
  const message = error.message.includes(servers) ? error.message : `Cannot connect to ${servers}: ${error.message}`
  return new CommandError(message, { cause: error.code })
}

/** Like `openSession`, but without the TLS preflight or error conversion, for commands that explain client errors themselves. */
export async function connectTo(
  settings: ConnectSettings,
  target: SessionTarget,
  options: ClientOptions = {},
  { deadlineMs = CONNECT_DEADLINE_MS, signal }: { readonly deadlineMs?: number; readonly signal?: AbortSignal } = {},
): Promise<ZooKeeper> {
  const { servers, isSaslOptional } = target
  const hopeless = new AbortController()
  let failedCount = 0
  const logger = connectFailureLogger(() => {
    if (++failedCount !== serverCount(servers) || client.sessionId !== 0n || target.options.tls !== undefined) return
    void tlsOnlyReason(servers).then((cause) => cause !== null && hopeless.abort(new CommandError(cause)))
  })
  const client: ZooKeeper = new ZooKeeper(servers, { ...target.options, logger, ...options })
  try {
    return await client.connect({ deadlineMs, signal: AbortSignal.any([hopeless.signal, ...(signal ? [signal] : [])]) })
  } catch (error) {
    await client.close({ deadlineMs: 2000 })
    hopeless.signal.throwIfAborted()
    if (!isSaslOptional || !isZooKeeperError(error) || !(error.code === 'AUTH_FAILED' || /SASL: /.test(error.message)))
      throw error
    settings.warn(`the session has no login, because that of java.security.auth.login.config fails: ${error.message}`)
    const { sasl: _sasl, ...anonymous } = target.options
    return connectTo(settings, { servers, options: anonymous }, options, { deadlineMs, ...(signal && { signal }) })
  }
}

/** A logger that extracts failed attempts and lost connections from the client's debug messages. */
export function connectFailureLogger(onFailure: (failure: string) => void): Logger {
  return {
    ...silentLogger,
    debug: (_message, fields) => {
      const { error, server } = fields ?? {}
      if (!(error instanceof Error) || typeof server !== 'string') return
      onFailure(error.message.startsWith(server) ? error.message : `${server}: ${error.message}`)
    },
  }
}

/** Returns an error message if all reachable servers accept only TLS; otherwise null. */
export async function tlsOnlyReason(servers: string): Promise<string | null> {
  const [{ sendFourLetterWord }, { clientAddresses }] = await Promise.all([
    import('./four-letter-client.ts'),
    import('./member-endpoints.ts'),
  ])
  const probes = (await clientAddresses(servers, 'A server').catch(() => [])).map(async (address) => {
    // Append a newline, because a TLS port waits for a fifth byte before it closes the connection.
    const { isConnected, isDropped, text } = await sendFourLetterWord({ ...address, isSecure: false }, 'srvr\n')
    if (!isConnected && !isDropped) return []
    const reply = /\w/.test(text)
      ? null
      : await (await import('./tls-connection.ts')).sendFourLetterWordOverTls(address, 'srvr', {})
    return typeof reply === 'string' || reply?.kind === 'refused' ? [addressText(address)] : [null]
  })
  const names = (await Promise.all(probes)).flat()
  if (names.length === 0 || names.includes(null)) return null
  return `${names.join(',')} accepts only TLS. Name its authority with --ca FILE, and your certificate with --cert FILE --key FILE`
}

/**
 * Tests TLS before opening a session, because a client would retry a failing handshake until its deadline. Throws a `CommandError` with the
 * causes if servers are running but none accepts TLS. With `mayBePlain`, falls back to plain text instead, but only for loopback ports that
 * have no TLS and answer `srvr`, and never after a refused certificate.
 */
export async function preflightTls(settings: ConnectSettings, target: SessionTarget): Promise<SessionTarget> {
  const { tls, ...options } = target.options
  if (tls === undefined) return target
  const [{ sendFourLetterWordOverTls }, { sendFourLetterWord }, { clientAddresses, isOnLoopback }, { parseSrvrAnswer }] =
    await Promise.all([
      import('./tls-connection.ts'),
      import('./four-letter-client.ts'),
      import('./member-endpoints.ts'),
      import('@tskeeper/server/internal/tools'),
    ])
  type Failure = { readonly name: string; readonly problem: string | null } | null
  /** Resolves if TLS works. Rejects with null if the server is down, or with `problem: null` if plain text is allowed instead. */
  const probe = async (address: HostPort): Promise<void> => {
    const reply = await sendFourLetterWordOverTls(address, 'srvr', tls)
    if (typeof reply === 'string') return
    const fail = (problem: string | null): Promise<void> => Promise.reject<void>({ name: addressText(address), problem })
    if (reply.kind !== 'no TLS') return reply.kind === 'refused' ? fail(reply.message) : Promise.reject<void>(null)
    const { text } = await sendFourLetterWord({ ...address, isSecure: false }, 'srvr')
    // A port that ignores `srvr` may be a proxy to a restarting server. Unless `mayBePlain`, treat it as down, so the client retries.
    if (!['report', 'not serving'].includes(parseSrvrAnswer(text).kind))
      return settings.mayBePlain ? fail('it answers neither TLS nor srvr') : Promise.reject<void>(null)
    const isAllowed = settings.mayBePlain && (await isOnLoopback(address.host))
    return fail(isAllowed ? null : `it has no TLS, but your settings ask for it. ${TLS_PORT_ADVICE}`)
  }
  // Ignore an invalid connect string and servers that are down: the client reports the former and waits for the latter.
  const addresses = await clientAddresses(target.servers, 'A server').catch(() => [])
  const failures = await Promise.any(addresses.map(probe)).then(
    () => [],
    ({ errors }: AggregateError) => (errors as Failure[]).filter((failure) => failure !== null),
  )
  const causes = failures.flatMap(({ name, problem }) => (problem === null ? [] : [`No TLS with ${name}: ${problem}`]))
  if (target.tlsFault !== undefined && (failures.length === 0 || causes.length > 0)) throw target.tlsFault
  if (failures.length === 0) return target
  if (causes.length > 0) throw new CommandError(causes.join('\n'))
  const names = failures.map(({ name }) => name).join(',')
  settings.warn(`${names} has no TLS, so the session is in plain text. ${TLS_PORT_ADVICE}`)
  return { servers: names + pathOnServer(target.servers, '/').replace(/^\/$/, ''), options }
}
