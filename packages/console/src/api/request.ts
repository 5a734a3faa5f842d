import type { Refusal, RefusalCode } from '@tskeeper/server/internal/admin/console/api'

/** A failed API request. The message is shown to the user. */
export class RequestError extends Error {
  /** Null if the server did not respond. */
  readonly code: RefusalCode | null
  /** Whether the server was unreachable or had no leader. A change may have been applied nevertheless. */
  readonly isOutage: boolean

  constructor(code: RefusalCode | null, message: string, isOutage: boolean = code === 'not serving') {
    super(message)
    this.name = 'RequestError'
    this.code = code
    this.isOutage = isOutage
  }

  /** Whether the failure says nothing about the requested data, so that the last reply is still the best knowledge. */
  get isTransient(): boolean {
    return this.code === null || this.code === 'not serving' || this.code === 'busy'
  }
}

const NO_RESPONSE = 'The server is not responding.'
const GATEWAY_STATUSES = [502, 503, 504]

/** Called when the server reports that the user is signed out. */
let onSignedOut = (): void => {}

/** Settles when this tab's latest sign-in has its reply. */
let signingIn: Promise<unknown> = Promise.resolve()

export function setSignedOutHandler(callback: () => void): void {
  onSignedOut = callback
}

export function apiGet<Reply>(
  name: string,
  query: Readonly<Record<string, string | number>> = {},
  signal: AbortSignal | null = null,
): Promise<Reply> {
  const entries = Object.entries(query).map(([key, value]) => [key, String(value)])
  return send(`api/${name}?${new URLSearchParams(entries)}`, { signal })
}

export function apiPost<Reply>(name: string, body: object = {}, signal: AbortSignal | null = null): Promise<Reply> {
  const reply = send<Reply>(`api/${name}`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(body),
    signal,
  })
  if (name === 'sign-in') signingIn = reply.catch(() => {})
  return reply
}

async function send<Reply>(url: string, options: RequestInit, mayRepeat = url !== 'api/sign-in'): Promise<Reply> {
  let response: Response
  try {
    response = await fetch(url, options)
  } catch {
    throw new RequestError(null, NO_RESPONSE, true)
  }
  const reply = (await response.json().catch(() => null)) as Reply | Refusal | null
  if (response.ok && reply !== null) return reply as Reply
  // The reply was cut off, or a reverse proxy has no answer from the server.
  if (reply === null && (response.ok || GATEWAY_STATUSES.includes(response.status)))
    throw new RequestError(null, NO_RESPONSE, true)
  const refusal = reply as Refusal | null
  // A sign-in, also in another tab, may have replaced the cookie while this request was under way.
  if (refusal?.error === 'signed out' && mayRepeat) return signingIn.then(() => send(url, options, false))
  if (refusal?.error === 'signed out') onSignedOut()
  throw new RequestError(refusal?.error ?? null, refusal?.message ?? `The server responded with status ${response.status}.`)
}
