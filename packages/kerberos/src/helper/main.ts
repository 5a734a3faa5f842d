// The entry point of the helper process. Calls that may contact the KDC run in its thread pool, and all others in its main thread.

import type { HelperCalls, HelperReply, HelperRequest } from '../helper-protocol.ts'
import { KerberosError } from '../kerberos-error.ts'
import { KeyMismatch } from './error-hints.ts'
import { Gssapi } from './gssapi.ts'
import { Krb5 } from './krb5.ts'
import { fixKrb5ConfIndentation } from './krb5-conf-indentation.ts'
import { loadGssapiLibrary } from './native-library.ts'
import { TicketCache } from './ticket-cache.ts'

let calls: HelperCalls | null = null

function openCalls(): HelperCalls {
  fixKrb5ConfIndentation()
  const library = loadGssapiLibrary()
  const gssapi = new Gssapi(library)
  const krb5 = new Krb5(library)
  const tickets = new TicketCache(gssapi, krb5)
  // As in Java, accept a matching key even if its key version number is wrong. `ktutil` writes such keys for accounts with a password.
  const accept: HelperCalls['accept'] = (key, token, offer) => {
    try {
      return gssapi.accept(key, token, offer)
    } catch (first) {
      if (!(first instanceof KeyMismatch)) throw first
      try {
        return krb5.withKeysOf(key, (keys) => gssapi.accept(key, token, offer, keys))
      } catch (second) {
        // The first error names the version or the principal that is missing.
        throw second instanceof KeyMismatch ? first : second
      }
    }
  }
  return {
    defaults: () => krb5.defaults(),
    keytabEntries: (keytab) => krb5.keytabEntries(keytab),
    accept,
    initiate: (credentials, service) => tickets.initiate(credentials, service),
    prepare: (credentials, service, isRejected) => tickets.prepare(credentials, service, isRejected),
    wrap: (context, message) => gssapi.wrap(context, message),
    unwrap: (context, token) => gssapi.unwrap(context, token),
  }
}

async function answer({ id, name, parameters }: HelperRequest): Promise<HelperReply> {
  try {
    calls ??= openCalls()
    return { id, failure: null, result: await Reflect.apply(calls[name], calls, parameters) }
  } catch (error) {
    if (error instanceof KerberosError) return { id, failure: error.message, isTemporary: error.isTemporary }
    return { id, failure: String(error), isTemporary: false }
  }
}

/** Exits at once with SIGKILL, because `process.exit` would wait for threads that are blocked on the KDC. */
function end(): void {
  process.kill(process.pid, 'SIGKILL')
}

process.on('message', (request: HelperRequest) => void answer(request).then((reply) => process.send?.(reply)))
process.on('disconnect', end)
process.on('error', end)
// Ignore the signals that a terminal or service manager sends to the whole process group. The parent stops this process.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => {})
