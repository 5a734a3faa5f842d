import { connect, createServer } from 'node:net'
import { ControlSession } from '../load/control-session.ts'
import { SocketTransport } from '../load/socket-transport.ts'

/** The address of all measured servers. */
export const HOST = '127.0.0.1'

/** The timeout of one connection attempt. It is short because a starting server leaves some connections unanswered. */
const ATTEMPT_TIMEOUT_MS = 300
const SESSION_TIMEOUT_MS = 30000
/** The range stays below 32768, where Linux's ephemeral ports begin. Suites that run in parallel use separate ranges. */
const [PORT_MIN, PORT_MAX] = portRange(process.env['TSKEEPER_TEST_PORTS'] ?? '12000-32000')

/** Ports that this process has given to servers, including servers that are down. */
const given = new Set<number>()

/** Returns a free port below the ephemeral range, so that no outgoing connection takes it while its server is down. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = PORT_MIN + Math.floor(Math.random() * (PORT_MAX - PORT_MIN))
    if (given.has(port)) continue
    // Reserved before the probe, so that a concurrent caller does not get it too.
    given.add(port)
    if (await isFree(port)) return port
    given.delete(port)
  }
}

function portRange(text: string): readonly [number, number] {
  const [min = 0, max = 0] = text.split('-').map(Number)
  if (min > 0 && max > min && max <= 65536) return [min, max]
  throw new Error(`TSKEEPER_TEST_PORTS=${text}: two ports are expected, as in 12000-22000`)
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createServer()
    probe.once('error', () => resolve(false))
    probe.listen(port, HOST, () => probe.close(() => resolve(true)))
  })
}

/** Opens a session and reads a node in it. Returns the time of the answer, or null without one. */
export function tryRead(port: number, path: string): Promise<number | null> {
  return tryRequest(port, { sessionTimeoutMs: SESSION_TIMEOUT_MS, timeoutMs: ATTEMPT_TIMEOUT_MS }, (control) =>
    control.exists(path),
  )
}

/** Opens a session and runs `request` in it. Returns the time of the answer, or null without one. */
export async function tryRequest(
  port: number,
  { sessionTimeoutMs, timeoutMs }: { readonly sessionTimeoutMs: number; readonly timeoutMs: number },
  request: (control: ControlSession) => Promise<void>,
): Promise<number | null> {
  const control = new ControlSession(new SocketTransport([{ host: HOST, port }]), sessionTimeoutMs)
  let timer: NodeJS.Timeout | null = null
  try {
    const timeout = new Promise<never>((_resolve, reject) => {
      timer = setTimeout(() => reject(new Error('no answer')), timeoutMs)
    })
    const served = (async (): Promise<number> => {
      await control.open()
      await request(control)
      const answeredMs = performance.now()
      await control.close()
      return answeredMs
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
export function fourLetterAnswer(port: number, word: string): Promise<string> {
  return new Promise((resolve) => {
    let text = ''
    const socket = connect({ host: HOST, port }, () => socket.write(word))
    socket.setTimeout(ATTEMPT_TIMEOUT_MS, () => socket.destroy())
    socket.setEncoding('latin1').on('data', (piece: string) => {
      text += piece
    })
    // No server listens while it starts: the answer is empty.
    socket.on('error', () => socket.destroy())
    socket.once('close', () => resolve(text))
  })
}

/** Waits. Only for polling real processes and for letting them settle. */
export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
