// An API request from a signed-in operator, and the dependencies of its handler.

import type { Identity } from '@tskeeper/core'
import type { HttpResponse } from '../../runtime/http.ts'
import type { HistoryQueryGate } from '../history-query-gate.ts'
import type { AdminContext } from '../http/admin-context.ts'
import type { PasswordThrottle } from '../password-throttle.ts'
import type { ConsoleServerDeps } from './console-access.ts'
import type { ConsoleSession, ConsoleSessions } from './console-sessions.ts'
import { Refused } from './refused-error.ts'
import { checkedPath, type RequestBody } from './request-body.ts'
import { jsonResponse } from './responses.ts'
import type { SignOuts } from './sign-outs.ts'

export interface ConsoleDeps extends ConsoleServerDeps, Omit<AdminContext, 'console' | 'data' | 'memory'> {
  readonly historyQueryGate: HistoryQueryGate
  /** Counts wrong user passwords. Wrong console passwords are counted separately. */
  readonly passwordThrottle: PasswordThrottle
  readonly consoleSessions: ConsoleSessions
  readonly signOuts: SignOuts
}

export interface ApiCall {
  readonly consoleSession: ConsoleSession
  readonly query: URLSearchParams
  readonly body: RequestBody
  readonly remoteAddress: string
  /** Aborts when the browser disconnects or the operator loses access. */
  readonly ended: AbortSignal
}

/** The parts of a call that a read-only handler needs. */
export interface ReadOnlyCall {
  readonly query: URLSearchParams
  readonly identities: readonly Identity[]
  readonly remoteAddress: string
  readonly ended: AbortSignal
}

/** The parts of a call that a query to the members needs. */
export interface QueryCall extends Omit<ApiCall, 'consoleSession' | 'body'> {
  readonly consoleSession: Pick<ConsoleSession, 'identities' | 'credentials'>
}

export function readOnlyCallOf({ query, consoleSession, remoteAddress, ended }: QueryCall): ReadOnlyCall {
  return { query, identities: consoleSession.identities, remoteAddress, ended }
}

export type ApiHandler = (call: ApiCall) => HttpResponse | Promise<HttpResponse>

/** Handlers by method and name, such as `GET node`. They may throw `Refused`. */
export type ApiHandlers = Readonly<Record<string, ApiHandler>>

/** Wraps `reply` in a handler that sends its result as JSON. */
export function jsonHandler(reply: (call: ApiCall) => unknown): ApiHandler {
  return async (call) => jsonResponse(200, await reply(call))
}

export function pathParameter(query: URLSearchParams): string {
  return checkedPath(query.get('path') ?? '/')
}

/** Reads a required non-negative integer, such as a zxid or a time. Throws `Refused` if it is missing or invalid. */
export function requiredIntegerParameter(query: URLSearchParams, name: string): number {
  const text = query.get(name) ?? ''
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text)
  throw new Refused('bad request', `${name} must be a whole number from 0 to ${Number.MAX_SAFE_INTEGER}, not "${text}".`)
}

export function integerOrDefault(text: string | null, otherwise: number): number {
  return text !== null && /^\d{1,9}$/.test(text) ? Number(text) : otherwise
}
