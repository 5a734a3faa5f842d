// Explains why listening on a port failed. One error code, such as EADDRINUSE, can have several causes.

import { networkInterfaces } from 'node:os'
import { addressText } from '@tskeeper/protocol/basics'
import { readSystemFile } from './cgroup-limits.ts'

/** A configured port, and the name of its setting. */
export interface ConfiguredPort {
  readonly setting: string
  readonly port: number
}

/** An error from `net.Server.listen`. */
interface ListenError extends Error {
  readonly code: string
  readonly address: string
  readonly port: number
}

/** Returns a message with the address, the reason and the remedy; null if the error is not a known listen error. */
export function explainListenError(error: unknown, configured: readonly ConfiguredPort[]): string | null {
  const found = findListenError(error)
  if (found === null) return null
  const { code, address, port } = found
  const name = addressText({ host: address, port })
  if (code === 'EADDRINUSE') return `Address already in use: ${name}. ${explainPortInUse(port, configured)}`
  if (code === 'EADDRNOTAVAIL')
    return `Cannot listen on ${name}: this machine has no address ${address}. It has ${localAddresses().join(', ')}; use 0.0.0.0 for all of them`
  if (code !== 'EACCES') return null
  return port < 1024
    ? `Cannot listen on ${name}: ports below 1024 require root privileges. Use a higher port`
    : `Cannot listen on ${name}: permission denied. Check the system's security policy (SELinux, AppArmor) and its reserved ports`
}

function findListenError(error: unknown): ListenError | null {
  for (let current = error; current instanceof Error; current = current.cause)
    if ('code' in current && 'address' in current && 'port' in current) return current as ListenError
  return null
}

function explainPortInUse(port: number, configured: readonly ConfiguredPort[]): string {
  const settings = configured.filter((each) => each.port === port).map(({ setting }) => setting)
  if (settings.length > 1)
    return `The configuration gives port ${port} to ${settings.join(' and ')}: each needs a port of its own`
  if (isUsedByConnection(port)) {
    return (
      `The port has no listener, but a connection from this machine uses it as its local port. Start again when that connection has closed. To keep the port free, ` +
      `choose one outside of net.ipv4.ip_local_port_range or add it to net.ipv4.ip_local_reserved_ports`
    )
  }
  return `Another process listens there; ss -ltnp shows which one`
}

const LISTENING = '0A'

/** Whether the port is the local end of a connection and has no listener. False on systems without `/proc/net/tcp`. */
export function isUsedByConnection(port: number): boolean {
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, '0')}`
  const states = ['/proc/net/tcp', '/proc/net/tcp6']
    .flatMap((file) => readSystemFile(file).split('\n'))
    .map((line) => line.trim().split(/\s+/))
    .flatMap(([, local, , state]) => (local?.endsWith(suffix) === true ? [state] : []))
  return states.length > 0 && !states.includes(LISTENING)
}

/** True if listening on this address would fail. It judges only IPv4, whose addresses have one spelling. */
export function isNonLocalAddress(address: string): boolean {
  if (/^127\.|:/.test(address) || readSystemFile('/proc/sys/net/ipv4/ip_nonlocal_bind').trim() === '1') return false
  // Node omits the interfaces that have no carrier.
  const routes = readSystemFile('/proc/net/fib_trie').replace(/\s+/g, ' ')
  return !localAddresses().includes(address) && !routes.includes(` ${address} /32 host LOCAL`)
}

function localAddresses(): string[] {
  return Object.values(networkInterfaces()).flatMap((addresses) => (addresses ?? []).map(({ address }) => address))
}
