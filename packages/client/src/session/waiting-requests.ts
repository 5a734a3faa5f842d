import { ByteWriter } from '@tskeeper/protocol'
import {
  type AnyRequest,
  type NoReplyErrorCode,
  RequestStatus,
  requestEncodingError,
  requestTooLargeError,
} from '../connection/request.ts'

/** Bytes before a request's body: xid and type. */
const HEADER_SIZE = 8
const SWEEP_LENGTH_MIN = 32

/** Requests that wait for a connection, or that the session holds back while it is connected, in call order. */
export class UnsentRequestQueue {
  readonly #lengthMax: number
  /** The requests that precede `#requests`, oldest last, so that taking or returning the oldest takes constant time. */
  #front: AnyRequest[] = []
  #requests: AnyRequest[] = []
  /** The queue length at which timed-out and aborted requests are next purged. */
  #sweepLength = SWEEP_LENGTH_MIN

  constructor(lengthMax: number) {
    this.#lengthMax = lengthMax
  }

  get oldest(): AnyRequest | undefined {
    return this.#front.findLast(isUnsettled) ?? this.#requests.find(isUnsettled)
  }

  isSettingWatch(serverPath: string): boolean {
    const isSetting = (request: AnyRequest): boolean => isUnsettled(request) && request.isSettingWatch(serverPath)
    return this.#front.some(isSetting) || this.#requests.some(isSetting)
  }

  /** Queues a request. It is encoded now, because the caller may modify its data later. */
  add(request: AnyRequest): void {
    const out = new ByteWriter()
    try {
      request.operation.encode(out, request)
    } catch (error) {
      return request.fail(requestEncodingError(request, error))
    }
    const length = out.position + HEADER_SIZE
    if (length > this.#lengthMax) return request.fail(requestTooLargeError(request, length, this.#lengthMax))
    request.encoded = out.toBytes()
    if (this.#front.length + this.#requests.length >= this.#sweepLength) {
      this.#requests = [...this.take()]
      this.#sweepLength = SWEEP_LENGTH_MIN + 2 * this.#requests.length
    }
    this.#requests.push(request)
  }

  /** Queues requests of a lost connection, ahead of all that were made since. */
  prepend(requests: readonly AnyRequest[]): void {
    for (const request of [...requests].reverse()) this.#front.push(request)
  }

  /** Offers the requests to `trySend` in order. Those that it declines stay queued, and end the offers unless `looksAhead`. */
  send(trySend: (request: AnyRequest) => boolean, looksAhead: () => boolean): void {
    const declined: AnyRequest[] = []
    for (let request = this.#shift(); request !== undefined; request = this.#shift()) {
      if (!isUnsettled(request) || trySend(request)) continue
      declined.push(request)
      if (!looksAhead()) break
    }
    this.prepend(declined)
  }

  #shift(): AnyRequest | undefined {
    if (this.#front.length === 0) this.#front = this.#requests.splice(0).reverse()
    return this.#front.pop()
  }

  /** Fails all queued requests. */
  abandon(code: NoReplyErrorCode, cause: Error | null): void {
    for (const request of this.take()) request.abandon(code, false, cause)
  }

  /** Empties the queue and yields the unsettled requests. Requests added during the iteration stay queued. */
  *take(): IterableIterator<AnyRequest> {
    const taken = this.#front.splice(0).reverse().concat(this.#requests)
    this.#requests = []
    for (const request of taken) {
      if (isUnsettled(request)) yield request
    }
  }
}

function isUnsettled({ status }: AnyRequest): boolean {
  return status !== RequestStatus.settled
}
