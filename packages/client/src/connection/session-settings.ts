import { FRAME_LENGTH_MAX_DEFAULT, OUTCOMES_BYTES_MAX } from '@tskeeper/protocol'
import type { Logger } from '@tskeeper/protocol/basics'
import { ZooKeeperError } from '../errors.ts'
import type { AuthCredentials, ClientOptions, RetryPolicy, SessionCredentials } from '../options.ts'
import { WITHOUT_PINS_OPTION } from '../recipe-hooks.ts'
import { retries } from '../retry.ts'
import type { ClientRuntime } from '../runtime/runtime.ts'
import type { SaslMechanism } from '../sasl.ts'
import type { TlsOptions } from '../transport/tls-options.ts'
import { clientLogger } from '../warning-logger.ts'

const SESSION_TIMEOUT_MS_DEFAULT = 30_000
/**
 * Replies may be larger than requests, because all children of a node arrive in one frame. The limit keeps a corrupt length
 * prefix from making the client wait for gigabytes.
 */
const REPLY_BYTES_MAX = 64 * 1024 * 1024

/** The options of a client with every default filled in. */
export interface SessionSettings {
  readonly runtime: ClientRuntime
  readonly logger: Logger
  readonly name: string
  readonly sessionTimeoutMs: number
  readonly connectTimeoutMs: number | null
  readonly readOnly: boolean
  readonly session: SessionCredentials | null
  readonly auth: readonly AuthCredentials[]
  readonly sasl: SaslMechanism | null
  readonly retry: RetryPolicy
  readonly maxPacketBytes: number
  readonly maxReplyBytes: number
  readonly requestTimeoutMs: number | null
  readonly recipeTimeoutMs: number | null
  readonly renewSession: boolean
  readonly retryWrites: boolean
  readonly addsPins: boolean
  readonly tls: TlsOptions | null
}

/** Fills in the defaults. */
export function resolveSessionSettings(options: ClientOptions, runtime: ClientRuntime): SessionSettings {
  const { session } = options
  const maxReplyBytes = options.maxReplyBytes ?? REPLY_BYTES_MAX
  const canReceiveOutcomes = maxReplyBytes >= OUTCOMES_BYTES_MAX
  const retryWrites = options.retryWrites ?? canReceiveOutcomes
  if (retryWrites && !canReceiveOutcomes) {
    throw new ZooKeeperError(
      'BAD_ARGUMENTS',
      `options.maxReplyBytes is ${maxReplyBytes}, but retryWrites needs at least ${OUTCOMES_BYTES_MAX}`,
    )
  }
  return {
    runtime,
    logger: clientLogger(options.logger, runtime),
    name: options.name ?? '',
    sessionTimeoutMs: options.sessionTimeoutMs ?? SESSION_TIMEOUT_MS_DEFAULT,
    connectTimeoutMs: options.connectTimeoutMs ?? null,
    readOnly: options.readOnly ?? false,
    session: session === undefined ? null : { id: session.id, password: Uint8Array.from(session.password) },
    auth: options.auth ?? [],
    sasl: options.sasl ?? null,
    retry: options.retry ?? retries.none,
    maxPacketBytes: options.maxPacketBytes ?? FRAME_LENGTH_MAX_DEFAULT,
    maxReplyBytes,
    recipeTimeoutMs: options.recipeTimeoutMs ?? null,
    requestTimeoutMs: options.requestTimeoutMs ?? null,
    renewSession: options.renewSession ?? false,
    retryWrites,
    addsPins: !(WITHOUT_PINS_OPTION in options),
    tls: options.tls ?? null,
  }
}
