// The console's HTTP responses, all with security headers.

import type { HttpResponse } from '../../runtime/http.ts'

type Headers = Readonly<Record<string, string>>

/** The page may load resources only from its own origin, and may not be framed. */
const PROTECTIVE_HEADERS: Headers = {
  'Content-Security-Policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'X-Content-Type-Options': 'nosniff',
  'X-Frame-Options': 'DENY',
  'Referrer-Policy': 'no-referrer',
  'Cross-Origin-Opener-Policy': 'same-origin',
  'Cross-Origin-Resource-Policy': 'same-origin',
}

export function response(
  status: number,
  type: string,
  body: NonNullable<HttpResponse['body']>,
  headers: Headers = {},
): HttpResponse {
  return { status, headers: { ...PROTECTIVE_HEADERS, 'Content-Type': type, 'Cache-Control': 'no-store', ...headers }, body }
}

export function jsonResponse(status: number, value: unknown, headers: Headers = {}): HttpResponse {
  return response(status, 'application/json', JSON.stringify(value), headers)
}

export function textResponse(status: number, text: string, headers: Headers = {}): HttpResponse {
  return response(status, 'text/plain; charset=utf-8', text, headers)
}

/** Server-sent events. */
export function eventStreamResponse(events: AsyncIterable<string>): HttpResponse {
  // The header stops proxies from buffering the events.
  return { ...response(200, 'text/event-stream', events, { 'X-Accel-Buffering': 'no' }), isEndless: true }
}
