// The cluster's DNS, for pods behind headless services. Like CoreDNS, it caches both positive and negative answers.

import { createSocket, type Socket } from 'node:dgram'
import { CORE, type ControlPlane } from './control-plane.ts'

export const DNS_ADDRESS = '10.0.0.254'
export const DOMAIN = 'default.svc.cluster.local'
const SLICES = CORE.replace('/api/', '/apis/discovery.k8s.io/').concat('/endpointslices')
/** RFC 1035, section 4.1. */
const HEADER_BYTES = 12
const AUTHORITATIVE_ANSWER = 0x8580
const NO_SUCH_NAME = 3
const TYPE_A = 1

interface EndpointSlice {
  readonly metadata: { readonly labels: Readonly<Record<string, string>> }
  readonly endpoints: readonly Endpoint[] | null
}

interface Endpoint {
  readonly hostname?: string
  readonly addresses: readonly string[]
  readonly conditions: { readonly ready: boolean; readonly serving: boolean }
}

/** The current endpoints of a service. Like kube-proxy, it falls back to terminating pods that are still serving. */
export async function endpointsOf(plane: ControlPlane, service: string): Promise<readonly Endpoint[]> {
  const slices = await plane.list<EndpointSlice>(
    `${SLICES}?labelSelector=kubernetes.io/service-name=${encodeURIComponent(service)}`,
  )
  const all = slices.flatMap(({ endpoints }) => endpoints ?? [])
  const ready = all.filter(({ conditions }) => conditions.ready)
  return ready.length > 0 ? ready : all.filter(({ conditions }) => conditions.serving)
}

export class NameServer implements Disposable {
  /** The default of CoreDNS is 30 s. */
  cacheMs = 1000
  readonly #plane: ControlPlane
  readonly #socket: Socket = createSocket('udp4').bind(53, DNS_ADDRESS)
  readonly #cache = new Map<string, { readonly endMs: number; readonly address: Promise<string | undefined> }>()

  constructor(plane: ControlPlane) {
    this.#plane = plane
    this.#socket.on('message', (query, { address, port }) => {
      // A query that fails gets no answer, and the resolver asks again.
      this.#answer(query)
        .then((answer) => this.#socket.send(answer, port, address))
        .catch(() => {})
    })
  }

  async #answer(query: Buffer): Promise<Buffer> {
    const labels: string[] = []
    let end = HEADER_BYTES
    for (let length = query.readUInt8(end++); length > 0; length = query.readUInt8(end++)) {
      labels.push(query.toString('ascii', end, end + length))
      end += length
    }
    const address = await this.#cached(labels.join('.'))
    const answer = Buffer.from(query.subarray(0, end + 4)).fill(0, 6, HEADER_BYTES)
    answer.writeUInt16BE(AUTHORITATIVE_ANSWER | (address === undefined ? NO_SUCH_NAME : 0), 2)
    if (address === undefined || query.readUInt16BE(end) !== TYPE_A) return answer
    answer.writeUInt16BE(1, 6)
    // The answer record repeats the question, followed by the TTL, the length of the address, and the address.
    const data = Buffer.from([0, 0, 0, 30, 0, 4, ...address.split('.').map(Number)])
    return Buffer.concat([answer, answer.subarray(HEADER_BYTES), data])
  }

  #cached(name: string): Promise<string | undefined> {
    const known = this.#cache.get(name)
    if (known !== undefined && known.endMs > Date.now()) return known.address
    const address = this.#lookUp(name)
    this.#cache.set(name, { endMs: Date.now() + this.cacheMs, address })
    return address
  }

  async #lookUp(name: string): Promise<string | undefined> {
    const [pod, service = '', ...domain] = name.split('.')
    if (domain.join('.') !== DOMAIN) return undefined
    return (await endpointsOf(this.#plane, service)).find(({ hostname }) => hostname === pod)?.addresses[0]
  }

  [Symbol.dispose](): void {
    this.#socket.close()
  }
}
