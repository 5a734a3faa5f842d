import { type ClientRuntime, type Logger, nodeRuntime, silentLogger } from '@tskeeper/client'
import { connectFailureLogger } from '../connect/session.ts'

/** Enough for the two round trips of a distant server, at 2 s each. */
const TIMEOUT_MS_MIN = 5000

/**
 * Client options that report a server once all addresses of its name have failed. The client logs a failure for each address, and
 * a name such as localhost often has one without a listener.
 */
export function reportServerFailures(
  onFailure: (failure: string) => void,
  isOnlyServer: boolean,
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
      if (isOnlyServer && all.length > 1 && mayBeDistant(all)) return
      // An address with a listener tells more about the cause.
      onFailure(all.find((each) => !each.includes('ECONNREFUSED')) ?? failure)
    }).debug(message, fields)
  }
  return { logger: { ...silentLogger, debug }, runtime: { ...runtime, resolver: { ...runtime.resolver, resolve } } }
}

/**
 * The client gives an only address the whole session timeout, but begins with short timeouts if there are several. So a further,
 * unusable address must not make the shell give up on a server that has not answered yet.
 */
function mayBeDistant(failures: readonly string[]): boolean {
  const isShortTimeout = (failure: string): boolean => Number(/no answer within (\d+) ms/.exec(failure)?.[1]) < TIMEOUT_MS_MIN
  const isUnroutable = (failure: string): boolean =>
    /ENETUNREACH|EHOSTUNREACH|EADDRNOTAVAIL|EAFNOSUPPORT|EACCES|EINVAL/.test(failure)
  return failures.some(isShortTimeout) && failures.every((failure) => isShortTimeout(failure) || isUnroutable(failure))
}
