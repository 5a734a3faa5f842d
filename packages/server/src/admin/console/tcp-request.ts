import { utf8Bytes } from '@tskeeper/protocol/server'
import type { NetworkConnection } from '../../runtime/network.ts'
import type { Runtime } from '../../runtime/runtime.ts'

export interface PortAddress {
  readonly host: string
  readonly port: number
}

export interface TcpRequestLimits {
  readonly timeoutMs: number
  readonly replyBytesMax: number
  /** Closes the connection, which tells the peer to stop its work. */
  readonly ended?: AbortSignal
}

/** The exchange timed out. */
export class NoAnswerError extends Error {}

/** Sends `request` and reads until the peer closes the connection. Rejects on a timeout or if the answer is too long. */
export function tcpRequest(
  { network, timers }: Pick<Runtime, 'network' | 'timers'>,
  { host, port }: PortAddress,
  request: string,
  { timeoutMs, replyBytesMax, ended }: TcpRequestLimits,
): Promise<string> {
  return new Promise((resolve, reject) => {
    ended?.throwIfAborted()
    const decoder = new TextDecoder()
    let reply = ''
    let byteCount = 0
    let connection: NetworkConnection | null = null
    const conclude = (settle: () => void): void => {
      timer.cancel()
      ended?.removeEventListener('abort', cancel)
      attempt.cancel()
      connection?.destroy()
      settle()
    }
    const fail = (error: Error): void => conclude(() => reject(error))
    const cancel = (): void => fail(new Error('the query was cancelled'))
    ended?.addEventListener('abort', cancel)
    const timer = timers.after(timeoutMs, () => fail(new NoAnswerError(`no answer within ${timeoutMs} ms`)))
    const attempt = network.connect(
      { host, port, timeoutMs, noDelay: true, keepAlive: false },
      {
        onData(bytes, _view, length) {
          byteCount += length
          reply += decoder.decode(bytes.subarray(0, length), { stream: true })
          if (byteCount > replyBytesMax) fail(new Error('the answer is too long'))
        },
        onDrain() {},
        onEnd: () => conclude(() => resolve(reply)),
        onClose: (error) => conclude(() => (error === null ? resolve(reply) : reject(error))),
      },
      (error, opened) => {
        if (opened === null) {
          fail(error ?? new Error('no connection'))
          return
        }
        connection = opened
        const bytes = utf8Bytes(request)
        opened.write(bytes, bytes.length)
      },
    )
  })
}
