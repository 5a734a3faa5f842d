// The part of the console that exists from startup: its URL and its password. The rest is loaded on the first request.

import type { Database, Identity } from '@tskeeper/core'
import { addressText } from '@tskeeper/protocol/basics'
import type { ServerConfig } from '../../config/server-config.ts'
import type { ClientConnection } from '../../connections/listener/client-connection.ts'
import type { QueueIndexes } from '../../queues/queue-indexes.ts'
import type { NetworkConnection } from '../../runtime/network.ts'
import type { Random } from '../../runtime/runtime.ts'
import type { Authentication } from '../../security/auth/authentication.ts'
import type { MetricSeries } from '../../telemetry/metrics/metric-series.ts'
import type { RecentLogBuffer } from '../recent-log-buffer.ts'

const SECRET_BYTES = 24

/** The parts of the server that the console needs in addition to the `AdminContext`. */
export interface ConsoleServerDeps {
  /** `console.password`, or a token generated at startup. */
  readonly password: string
  readonly authentication: Authentication
  readonly series: MetricSeries
  readonly log: RecentLogBuffer
  readonly database: () => Database
  readonly queues: () => QueueIndexes
  readonly connections: () => Iterable<ClientConnection>
  /** Attaches an in-process client connection with the given identities. */
  readonly acceptClient: (connection: NetworkConnection, identities: readonly Identity[]) => void
}

/** A random, URL-safe secret. */
export function generateUrlSafeSecret(random: Random): string {
  return Buffer.from(random.secretBytes(SECRET_BYTES)).toString('base64url')
}

/**
 * The URL to open in a browser on this machine. A token goes into the fragment, which browsers do not send, so it stays out of
 * proxy logs.
 */
export function consoleUrl({ admin, consolePassword }: ServerConfig, port: number, password: string): string {
  const host = admin.address === '0.0.0.0' ? '127.0.0.1' : admin.address
  const token = consolePassword === null ? `#token=${password}` : ''
  const scheme = admin.tls?.isPlainAccepted === false ? 'https' : 'http'
  return `${scheme}://${addressText({ host, port })}/console/${token}`
}
