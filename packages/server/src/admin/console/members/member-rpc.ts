// Queries between the consoles of two members: one POST to the admin port. This module has both the client and the server side.
//
// Query and reply are encrypted with the console's password, because the port is guessed and may not use TLS. A query is bound to
// its target member, and a reply to its query. The password grants no access to the tree: the query carries the operator's
// credentials, and the target member verifies them.

import { addressText } from '@tskeeper/protocol/basics'
import { type HttpTlsSettings, outgoingTls } from '../../../config/tls-settings.ts'
import type { HttpRequest, HttpResponse } from '../../../runtime/http.ts'
import type { Network } from '../../../runtime/network.ts'
import type { Runtime } from '../../../runtime/runtime.ts'
import { isLoopback } from '../../../security/auth/ip-provider.ts'
import { PasswordThrottle } from '../../password-throttle.ts'
import type { ConsoleDeps } from '../api-call.ts'
import { generateUrlSafeSecret } from '../console-access.ts'
import { Refused } from '../refused-error.ts'
import { bodyStringField, readJsonBody } from '../request-body.ts'
import { textResponse } from '../responses.ts'
import { type PortAddress, tcpRequest } from '../tcp-request.ts'
import type { TokenSigner } from '../token-signer.ts'
import { LOCAL_QUERY_HANDLERS, type MemberQueryReplies } from './local-query-handlers.ts'

export interface MemberQuery<Name extends keyof MemberQueryReplies> {
  readonly name: Name
  readonly query: string
  readonly credentials: readonly string[]
  /** The operator's address. */
  readonly visitorAddress: string
}

interface Envelope extends MemberQuery<keyof MemberQueryReplies> {
  readonly nonce: string
  readonly sentMs: number
}

type Outcome<Reply> = { readonly reply: Reply } | { readonly refusal: string }

const QUERY_BYTES_MAX = 64 * 1024
const REPLY_BYTES_MAX = 8 << 20
const TIMEOUT_MS = 3000
/** The timeout for slow queries: history queries read from disk and may be queued, and `top` measures for two seconds. */
const SLOW_TIMEOUT_MS = 10_000
/** Limits the time in which a recorded query can be replayed. A replay only causes work: the attacker cannot read the reply. */
const AGE_MS_MAX = 5 * 60_000

export class MemberRpc {
  private readonly deps: ConsoleDeps
  private readonly signer: TokenSigner
  private readonly network: AdminNetwork
  /** Throttles members' wrong passwords separately from sign-ins, so that a misconfigured member does not lock operators out. */
  private readonly passwordThrottle: PasswordThrottle

  constructor(deps: ConsoleDeps, signer: TokenSigner) {
    this.deps = deps
    this.signer = signer
    this.passwordThrottle = new PasswordThrottle(deps.runtime.clock)
    this.network = new AdminNetwork(deps.config.admin.tls, deps.runtime)
  }

  /** Rejects with `Refused` if the member refuses the query, and with another error if it cannot be reached. */
  async sendQuery<Name extends keyof MemberQueryReplies>(
    id: number,
    address: PortAddress,
    memberQuery: MemberQuery<Name>,
    ended: AbortSignal,
  ): Promise<MemberQueryReplies[Name]> {
    const { random, clock, timers } = this.deps.runtime
    const envelope: Envelope = { ...memberQuery, nonce: generateUrlSafeSecret(random), sentMs: clock.nowMs() }
    const body = JSON.stringify({ sealed: await this.signer.seal(`question to ${id}`, JSON.stringify(envelope), random) })
    // With HTTP/1.0 the response is not chunked, and ends when the connection closes.
    const head = `POST /console/api/member HTTP/1.0\r\nHost: ${addressText(address)}\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`
    const limits = {
      timeoutMs: ['journal', 'past', 'top'].includes(memberQuery.name) ? SLOW_TIMEOUT_MS : TIMEOUT_MS,
      replyBytesMax: REPLY_BYTES_MAX,
      ended,
    }
    const text = await this.network.use((network) => tcpRequest({ network, timers }, address, `${head}\r\n\r\n${body}`, limits))
    const opened = await this.signer.unseal(`reply to ${envelope.nonce}`, text.slice(text.indexOf('\r\n\r\n')).trim())
    if (opened === null)
      throw new Error(STATUS_PROBLEMS[/^HTTP\/1\.\d (\d+)/.exec(text)?.[1] ?? ''] ?? 'no console of this ensemble answers there')
    const outcome = JSON.parse(opened) as Outcome<MemberQueryReplies[Name]>
    if ('refusal' in outcome) throw new Refused('not allowed', outcome.refusal)
    return outcome.reply
  }

  async answer(request: HttpRequest): Promise<HttpResponse> {
    const { view, runtime } = this.deps
    const sealed = bodyStringField(await readJsonBody(request, QUERY_BYTES_MAX), 'sealed')
    const opened = view.ensemble === null ? null : await this.signer.unseal(`question to ${view.ensemble.serverId}`, sealed)
    const wait = this.passwordThrottle.refusalOf(request.remoteAddress)
    if (wait !== null) throw new Refused('too many attempts', wait)
    if (opened === null) {
      this.passwordThrottle.record(request.remoteAddress)
      throw new Refused('wrong password', 'Only members with the same console.password may ask this.')
    }
    const envelope = JSON.parse(opened) as Envelope
    const outcome = await this.reply(envelope, request)
    return textResponse(200, await this.signer.seal(`reply to ${envelope.nonce}`, JSON.stringify(outcome), runtime.random))
  }

  private async reply(
    { name, query, credentials, visitorAddress, sentMs }: Envelope,
    { remoteAddress: memberAddress, ended }: HttpRequest,
  ): Promise<Outcome<unknown>> {
    const { accessControl, runtime } = this.deps
    const ageMs = Math.abs(runtime.clock.nowMs() - sentMs)
    if (ageMs > AGE_MS_MAX)
      return { refusal: `Its clock differs by ${Math.round(ageMs / 1000)} s; the limit is ${AGE_MS_MAX / 1000} s.` }
    if (!Object.hasOwn(LOCAL_QUERY_HANDLERS, name) || typeof visitorAddress !== 'string')
      return { refusal: `Its release does not support the query ${name}.` }
    // The operator counts as a loopback client only if both the operator and the asking member connected over loopback.
    const remoteAddress = isLoopback(memberAddress) ? visitorAddress : memberAddress
    const identities = credentials.flatMap((each) => accessControl.logInOperator(each, remoteAddress))
    try {
      return {
        reply: await LOCAL_QUERY_HANDLERS[name](this.deps, {
          query: new URLSearchParams(query),
          identities,
          remoteAddress,
          ended,
        }),
      }
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return { refusal: error.message }
    }
  }
}

const STATUS_PROBLEMS: Readonly<Record<string, string>> = {
  401: 'it has no console.password',
  403: 'its console.password differs',
  404: "it has no console: the console is disabled, or the server is Apache's",
  413: 'the query is too long for it',
  429: 'too many wrong passwords came from this address: its console.password differs from that of this server, or of another member at this address',
}

// Connects to the admin ports of other members, assuming that they use the same TLS settings as this server.

/**
 * After a failure the keys are reloaded, since they may have been renewed. Reloading is slow, so it happens at most this often.
 */
const REREAD_MS_MIN = 60_000
const PURPOSE = { name: 'HTTPS', need: 'other members are queried over HTTPS', settings: 'ssl.quorum.*' }

class AdminNetwork {
  private readonly settings: HttpTlsSettings | null
  private readonly runtime: Runtime
  private secure: Promise<Network> | null = null
  private readMs = 0

  constructor(settings: HttpTlsSettings | null, runtime: Runtime) {
    this.settings = settings
    this.runtime = runtime
  }

  async use<Result>(act: (network: Network) => Promise<Result>): Promise<Result> {
    const { settings, runtime } = this
    if (settings === null || settings.isPlainAccepted) return act(runtime.network)
    try {
      this.secure ??= this.open(settings)
      return await act(await this.secure)
    } catch (error) {
      if (runtime.clock.monotonicMs() - this.readMs > REREAD_MS_MIN) this.secure = null
      throw error
    }
  }

  private async open(settings: HttpTlsSettings): Promise<Network> {
    this.readMs = this.runtime.clock.monotonicMs()
    const { openSecureNetwork } = await import('../../../security/tls/tls-network-setup.ts')
    // This network only makes outgoing connections, so the gate for incoming handshakes is never used.
    return (await openSecureNetwork(outgoingTls(settings), PURPOSE, this.runtime, { begin: () => false, end: () => {} })).network
  }
}
