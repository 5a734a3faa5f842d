import type { Transport } from './transport.ts'

/**
 * A transport that opens real TCP connections repeats its `connect` under this key, so that a copy with another `connect` does not count.
 * A custom transport may tunnel, or demand TLS. The symbol is global for the simulator's transport.
 */
export const DIRECT_CONNECT: symbol = Symbol.for('tskeeper.directConnect')

export function canProbeThrough(transport: Transport): boolean {
  return Reflect.get(transport, DIRECT_CONNECT) === transport.connect
}
