import type { TlsRuntime } from '../tls.ts'

/** Loads the TLS code when a server first uses it. */
export const lazyNodeTls: TlsRuntime = {
  secure: async (options, gate) => new (await import('./node-tls.ts')).NodeSecureNetwork(options, gate),
}
