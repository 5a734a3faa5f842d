// Accepts Kerberos logins. Steps wait here instead of in the library's process, so that those of closed connections can be dropped,
// and so that a burst of logins on one port does not delay the logins on another.

import { copyStringUnshared, truncateMiddle } from '@tskeeper/history/truncate-text'
import { SaslError } from '@tskeeper/protocol/sasl'
import type { KerberosLibrary, ServiceKey } from './kerberos-package.ts'
import { type SaslServerExchange, type SaslToken, TemporarySaslError } from './mechanism.ts'

const RUNNING_MAX = 16
const TOKEN_BYTES_MAX = 64 * 1024
/** The memory limit for queued login steps. It suffices for more than 10,000 clients with ordinary tickets. */
const WAITING_BYTES_MAX = 32 * 1024 * 1024
const STEP_OVERHEAD_BYTES = 1024
/** Error messages are truncated to this length, because they may quote a name from the client's token. */
const REASON_LENGTH_MAX = 1000

export class KerberosAcceptor {
  private readonly library: KerberosLibrary
  private readonly key: ServiceKey
  /** The functions that start the waiting steps, oldest first. */
  private readonly waiting = new Set<() => void>()
  private waitingBytes = 0
  private running = 0

  constructor(library: KerberosLibrary, key: ServiceKey) {
    this.library = library
    this.key = key
  }

  /** Starts a login exchange. `authorize` may refuse an authenticated principal by rejecting with a `SaslError`. */
  begin(isOpen: () => boolean, authorize?: (principal: string) => Promise<void>): SaslServerExchange {
    const exchange = this.library.accept(this.key)
    const accepting = {
      username: null as string | null,
      step: async (received: SaslToken): Promise<SaslToken> => {
        const length = received?.length ?? 0
        if (length > TOKEN_BYTES_MAX) throw new SaslError(`the token is longer than ${TOKEN_BYTES_MAX} bytes`)
        // Copy the token, because the caller reuses its buffer after this call.
        const token = received === null ? null : new Uint8Array(received)
        await this.turn(length + STEP_OVERHEAD_BYTES)
        let reply: SaslToken
        try {
          if (!isOpen()) throw new SaslError('the connection was closed')
          reply = await exchange.step(token).catch(throwSaslError)
        } finally {
          this.startNext()
        }
        if (exchange.principal !== null) await authorize?.(exchange.principal)
        accepting.username = exchange.principal
        return reply
      },
    }
    return accepting
  }

  private async turn(bytes: number): Promise<void> {
    if (this.running < RUNNING_MAX) {
      this.running++
      return
    }
    if (this.waitingBytes + bytes > WAITING_BYTES_MAX) throw new TemporarySaslError('too many Kerberos logins are waiting')
    this.waitingBytes += bytes
    await new Promise<void>((resolve) => this.waiting.add(resolve))
    this.waitingBytes -= bytes
  }

  private startNext(): void {
    const [next] = this.waiting
    if (next === undefined) this.running--
    else {
      this.waiting.delete(next)
      next()
    }
  }
}

/** Rethrows an error of the Kerberos library as a `SaslError`. */
export function throwSaslError(error: Error & { readonly isTemporary?: boolean }): never {
  const reason = copyStringUnshared(truncateMiddle(error.message, REASON_LENGTH_MAX))
  throw error.isTemporary === true ? new TemporarySaslError(reason) : new SaslError(reason)
}
