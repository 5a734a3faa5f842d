// Probes a client port without a session: tests whether it is open, and sends four-letter words.

import type { Socket } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import { addressText, serverNameOption } from '@tskeeper/protocol/basics'
import { awaitLookup, connectForCommand } from '@tskeeper/server/internal/runtime/node/command-dns'
import { CommandError } from '../command/command-error.ts'
import { clientAddresses, type HostPort } from './member-endpoints.ts'

/** A server that takes longer than this to answer counts as down. */
const TIMEOUT_MS = 5000

export type ClientAddress = Omit<HostPort, 'isSecure'> & { readonly isSecure: boolean }

/** The result of sending a four-letter word. */
export interface FourLetterResult {
  /** The connection was established, including the TLS handshake if there was one. */
  readonly isConnected: boolean
  /** Empty if the server sent nothing. */
  readonly text: string
  /** The peer accepted the connection, and closed it without an answer or a TLS handshake, as a server does at its limits. */
  readonly isDropped?: boolean
}

/** Sends a four-letter word. Never rejects. `tls` applies only to a secure address. */
export async function sendFourLetterWord(
  address: ClientAddress,
  word: string,
  tls: ConnectionOptions = {},
): Promise<FourLetterResult> {
  const { host, isSecure } = address
  const connectTls = isSecure ? (await import('node:tls')).connect : null
  await awaitLookup(host)
  let plain: Socket
  try {
    plain = await connectForCommand(address, AbortSignal.timeout(TIMEOUT_MS))
  } catch (error) {
    return { isConnected: false, text: '', isDropped: isReset(error as Error) }
  }
  const socket = connectTls?.({ ...tls, socket: plain, host, ...serverNameOption(host) }) ?? plain
  return new Promise((resolve) => {
    let isConnected = !isSecure
    let hasFailed = false
    let text = ''
    socket.setEncoding('utf8')
    socket.setTimeout(TIMEOUT_MS, () => socket.destroy(new Error('timeout')))
    socket.on('error', (error) => {
      if (!isReset(error)) hasFailed = true
      socket.destroy()
    })
    socket.on('secureConnect', () => {
      isConnected = true
    })
    socket.on('data', (chunk: string) => {
      text += chunk
    })
    socket.on('close', () => resolve({ isConnected, text, isDropped: !hasFailed && text === '' && !(isSecure && isConnected) }))
    socket.write(word)
  })
}

/** A reset means that the peer accepted the connection, even if it arrives before the `connect` event. */
function isReset({ code }: NodeJS.ErrnoException): boolean {
  return code === 'ECONNRESET' || code === 'EPIPE'
}

/** Throws a `CommandError` unless one of the servers accepts a TCP connection. A client would keep trying until its deadline. */
export async function requireReachableServer(connectString: string): Promise<void> {
  const probes = (await clientAddresses(connectString.trim(), 'A server')).map(async (address) => {
    const problem = await tcpConnectProblem(address.host, address.port)
    if (problem !== null) throw new Error(`The server at ${addressText(address)} is unreachable: ${problem}.`)
  })
  await Promise.any(probes).catch(({ errors }: AggregateError) => {
    throw new CommandError(errors.map((error: Error) => error.message).join('\n'))
  })
}

const PROBE_TIMEOUT_MS = 3000

/** The problem of a host whose name got no answer. Unlike an unknown name, it says nothing about the server. */
export const DNS_PROBLEM = 'the host name cannot be resolved, because DNS does not answer'

/** Descriptions of the most common socket errors. */
const PROBLEMS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'the connection was closed',
  EHOSTUNREACH: 'the host is unreachable',
  ENETUNREACH: 'the host is unreachable',
  ENOTFOUND: 'the host name cannot be resolved',
  EAI_AGAIN: DNS_PROBLEM,
}

/** Opens and closes a TCP connection. Returns null on success, and otherwise the reason for the failure. */
export async function tcpConnectProblem(host: string, port: number): Promise<string | null> {
  await awaitLookup(host)
  return connectForCommand({ host, port }, AbortSignal.timeout(PROBE_TIMEOUT_MS)).then((socket) => {
    socket.destroy()
    return null
  }, reasonOf)
}

function reasonOf({ name, code = '', message }: NodeJS.ErrnoException): string {
  if (name === 'AbortError') return `no answer within ${PROBE_TIMEOUT_MS / 1000} s, possibly because of a firewall`
  return PROBLEMS[code] ?? message
}
