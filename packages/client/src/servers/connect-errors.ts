import { type Logger } from '@tskeeper/protocol/basics'
import { inspected } from '../callback-errors.ts'
import { formatHost, type HostPort } from '../connect-string.ts'
import { ZooKeeperError } from '../errors.ts'
import type { TimerHandle, Timers } from '../runtime/runtime.ts'

/** If there is no first session after this time, the client logs the connection errors. */
const ALARM_MS = 5_000

const ADVICE: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nothing listens there: is a server running, and is this its client port?',
  ENOTFOUND: 'unknown host name: is it spelt right?',
  EAI_AGAIN: 'the DNS server does not answer',
}

/**
 * Keeps each server's last connection error. If the first session takes long, the client logs these errors, so that a user who
 * mistyped an address learns why nothing happens.
 */
export class ConnectErrorReporter {
  readonly #logger: Logger
  readonly #timers: Timers
  /** The last error of each server, in the order in which they happened. */
  #errors: readonly { readonly server: string; readonly error: Error }[] = []
  #alarm: TimerHandle | null = null

  constructor(logger: Logger, timers: Timers) {
    this.#logger = logger
    this.#timers = timers
  }

  /** One sentence for each server that failed; empty if none did. */
  get text(): string {
    return this.#errors.map(({ server, error }) => describe(server, error)).join('; ')
  }

  /** Starts the timer for the log message. Called at the first attempt. */
  begin(): void {
    this.#alarm = this.#timers.after(ALARM_MS, () => {
      this.#alarm = null
      const reasons = this.text === '' ? 'no attempt has ended yet' : this.text
      this.#logger.error(`no session after ${ALARM_MS / 1_000} seconds, and the client goes on trying: ${reasons}`)
    })
  }

  record(server: HostPort, error: Error): void {
    const name = formatHost(server)
    this.#errors = [...this.#errors.filter((known) => known.server !== name), { server: name, error }]
  }

  /** Clears the errors and the timer. Called when a connection is ready or the client ends. */
  end(): void {
    this.#errors = []
    this.#alarm?.cancel()
    this.#alarm = null
  }
}

/** Explains a connection that closed while the ensemble's name was unanswered, which is how servers reject a name. */
export function nameNotAcceptedError(cause: Error): ZooKeeperError {
  const message = `${cause.message}; it has not accepted the ensemble's name (ensembleAuthName), and may belong to another ensemble`
  return new ZooKeeperError('CONNECTION_LOSS', message, { wireCode: -4, cause })
}

/** Whether the host has answered that no server listens. */
export function isRefusedByHost(error: Error): boolean {
  return inspected(() => codeOf(error), null) === 'ECONNREFUSED'
}

function describe(server: string, error: Error): string {
  const advice = ADVICE[inspected(() => codeOf(error), null) ?? '']
  const text = error.message.startsWith(server) ? error.message : `${server}: ${error.message}`
  return advice === undefined ? text : `${text} (${advice})`
}

/** The platform's code of the error, or of one of its causes. */
function codeOf(error: Error): string | null {
  const seen = new Set<Error>()
  for (let cause: unknown = error; cause instanceof Error && !seen.has(cause); cause = cause.cause) {
    seen.add(cause)
    const code: unknown = Reflect.get(cause, 'code')
    if (typeof code === 'string' && code in ADVICE) return code
  }
  return null
}
