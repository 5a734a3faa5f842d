import { connect } from 'node:net'
import { ControlSession } from '../load/control-session.ts'
import { SocketTransport } from '../load/socket-transport.ts'

/** The address of all measured servers. */
export const LOOPBACK_HOST = '127.0.0.1'

/** The timeout of one connection attempt. It is short because a starting server leaves some connections unanswered. */
const ATTEMPT_TIMEOUT_MS = 300
const SESSION_TIMEOUT_MS = 30000

/** Opens a session and reads a node in it. Returns the time of the answer, or null without one. */
export function probeWithRead(port: number, path: string): Promise<number | null> {
  return probeWithRequest(port, { sessionTimeoutMs: SESSION_TIMEOUT_MS, timeoutMs: ATTEMPT_TIMEOUT_MS }, (control) =>
    control.exists(path),
  )
}

/** Opens a session and runs `request` in it. Returns the time of the answer, or null without one. */
export async function probeWithRequest(
  port: number,
  { sessionTimeoutMs, timeoutMs }: { readonly sessionTimeoutMs: number; readonly timeoutMs: number },
  request: (control: ControlSession) => Promise<void>,
): Promise<number | null> {
  const control = new ControlSession(new SocketTransport([{ host: LOOPBACK_HOST, port }]), sessionTimeoutMs)
  let timer: NodeJS.Timeout | null = null
  try {
    const timeout = new Promise<never>((_resolve, reject) => {
      timer = setTimeout(() => reject(new Error('no answer')), timeoutMs)
    })
    const served = (async (): Promise<number> => {
      await control.open()
      await request(control)
      const repliedMs = performance.now()
      await control.close()
      return repliedMs
    })()
    return await Promise.race([served, timeout])
  } catch {
    // The server refused, closed or did not answer: it is not ready yet. The caller gives up after a while.
    return null
  } finally {
    if (timer !== null) clearTimeout(timer)
    control.destroy()
  }
}

/** The answer to a four-letter word, empty if there is none. */
export function fourLetterReply(port: number, word: string): Promise<string> {
  return new Promise((resolve) => {
    let text = ''
    const socket = connect({ host: LOOPBACK_HOST, port }, () => socket.write(word))
    socket.setTimeout(ATTEMPT_TIMEOUT_MS, () => socket.destroy())
    socket.setEncoding('latin1').on('data', (chunk: string) => {
      text += chunk
    })
    // A starting server refuses connections, so a socket error only closes the socket and the reply stays empty.
    socket.on('error', () => socket.destroy())
    socket.once('close', () => resolve(text))
  })
}

/** Waits. Only for polling real processes and for letting them settle. */
export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
