// Opens sessions at the client port, with the result of `ConnectSettings`.

import { type ClientOptions, isZooKeeperError, type Logger, silentLogger, ZooKeeper } from '@tskeeper/client'
import { addressText } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'
import type { HostPort } from './member-endpoints.ts'
import { serverCount } from './options.ts'
import type { ConnectSettings, SessionSettings } from './settings.ts'

const CONNECT_DEADLINE_MS = 15_000
const TLS_PORT_ADVICE = 'Name the TLS port. For plain text, set zookeeper.client.secure=false, and give no PEM files'

export interface SessionTarget extends SessionSettings {
  readonly servers: string
}

/** Returns a connected client, which the caller closes. Throws a `CommandError` that names the servers. */
export async function openSession(settings: ConnectSettings, named?: string, options: ClientOptions = {}): Promise<ZooKeeper> {
  const servers = named ?? (await settings.servers())
  const target = await preflightTls({ ...(await settings.session()), servers })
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
  const { servers } = target
  await settings.checkPlainLogin(target.options, servers)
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
    throw error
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
 * causes if servers are running but none accepts TLS.
 */
export async function preflightTls(target: SessionTarget): Promise<SessionTarget> {
  const { tls } = target.options
  if (tls === undefined) return target
  const [{ sendFourLetterWordOverTls }, { sendFourLetterWord }, { clientAddresses }, { parseSrvrAnswer }] = await Promise.all([
    import('./tls-connection.ts'),
    import('./four-letter-client.ts'),
    import('./member-endpoints.ts'),
    import('@tskeeper/server/internal/tools'),
  ])
  /** Resolves if TLS works. Rejects with the cause, or with null if the server is down. */
  const probe = async (address: HostPort): Promise<void> => {
    const reply = await sendFourLetterWordOverTls(address, 'srvr', tls)
    if (typeof reply === 'string') return
    const fail = (problem: string | null): Promise<void> =>
      Promise.reject<void>(problem && `No TLS with ${addressText(address)}: ${problem}`)
    if (reply.kind !== 'no TLS') return fail(reply.kind === 'refused' ? reply.message : null)
    const { text } = await sendFourLetterWord({ ...address, isSecure: false }, 'srvr')
    // A port that ignores `srvr` may be a proxy to a restarting server. Treat it as down, so the client retries.
    const isServer = ['report', 'not serving'].includes(parseSrvrAnswer(text).kind)
    return fail(isServer ? `it has no TLS, but your settings ask for it. ${TLS_PORT_ADVICE}` : null)
  }
  // Ignore an invalid connect string and servers that are down: the client reports the former and waits for the latter.
  const addresses = await clientAddresses(target.servers, 'A server').catch(() => [])
  const causes = await Promise.any(addresses.map(probe)).then(
    () => [],
    ({ errors }: AggregateError) => (errors as (string | null)[]).filter((cause) => cause !== null),
  )
  if (causes.length > 0) throw new CommandError(causes.join('\n'))
  return target
}
