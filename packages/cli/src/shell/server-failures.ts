import { type ClientRuntime, type Logger, nodeRuntime, silentLogger } from '@tskeeper/client'
import { connectFailureLogger } from '../connect/session.ts'

/**
 * Client options that report a server once all addresses of its name have failed. The client logs a failure for each address, and
 * a name such as localhost often has one without a listener.
 */
export function reportServerFailures(
  onFailure: (failure: string) => void,
  runtime: ClientRuntime = nodeRuntime(),
): { readonly logger: Logger; readonly runtime: ClientRuntime } {
  const addressCounts = new Map<string, number>()
  const failures = new Map<string, string[]>()
  const resolve: ClientRuntime['resolver']['resolve'] = (host, done) =>
    runtime.resolver.resolve(host, (error, addresses) => {
      addressCounts.set(host, addresses.length)
      done(error, addresses)
    })
  const debug: Logger['debug'] = (message, fields) => {
    const server = fields?.['server']
    if (typeof server !== 'string') return
    if (message === 'connecting') failures.delete(server)
    connectFailureLogger((failure) => {
      const all = [...(failures.get(server) ?? []), failure]
      failures.set(server, all)
      if (all.length < (addressCounts.get(server.replace(/:\d+$/, '')) ?? 1)) return
      failures.delete(server)
      // An address with a listener tells more about the cause.
      onFailure(all.find((each) => !each.includes('ECONNREFUSED')) ?? failure)
    }).debug(message, fields)
  }
  return { logger: { ...silentLogger, debug }, runtime: { ...runtime, resolver: { ...runtime.resolver, resolve } } }
}
