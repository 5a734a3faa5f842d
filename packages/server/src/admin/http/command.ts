import type { HttpRequest, HttpResponse } from '../../runtime/http.ts'
import type { Scheduler } from '../../runtime/scheduler.ts'
import { SlicedText } from '../../runtime/sliced-text.ts'
import type { CallerPermissions } from '../../security/auth/access-control.ts'
import type { AdminContext } from './admin-context.ts'
import { type JsonValue, jsonChunks, jsonText, type LazyJsonValue } from './json-format.ts'
import type { RateLimit } from './rate-limit.ts'

/** The context of a command, with the rate limits for backup and restore. */
export interface CommandContext extends AdminContext {
  readonly snapshotLimit: RateLimit
  readonly restoreLimit: RateLimit
  /** The running searches of `open_nodes`. */
  readonly searches: { count: number }
}

/** The fields of a command's reply, in output order. A field named `error` reports a failure. */
export type CommandFields = Readonly<Record<string, JsonValue>>

/** Like `CommandFields`, but values may be long and are then generated lazily. */
export type LazyCommandFields = Readonly<Record<string, LazyJsonValue>>

/** One command of the admin server. Its names and its fields are those of Apache's server. */
export interface Command {
  readonly name: string
  readonly aliases: readonly string[]
  /** One line for the documentation. */
  readonly summary: string
  /** The command also works while the server is not serving clients. */
  readonly isAlwaysReady: boolean
  /** The command accepts `POST` as well as `GET`. */
  readonly takesPost: boolean
  /**
   * Runs before authorisation. Returns a response that refuses every caller, for example when the ACLs may be outdated, or null.
   */
  refuseAll?(context: CommandContext): HttpResponse | null
  answer(context: CommandContext, request: HttpRequest, access: CallerPermissions): LazyCommandFields | Promise<HttpResponse>
}

/** Defines a `GET` command that answers synchronously. */
export function defineCommand(
  name: string,
  aliases: readonly string[],
  summary: string,
  answer: (context: CommandContext, request: HttpRequest, access: CallerPermissions) => LazyCommandFields,
  options: { readonly isAlwaysReady?: boolean } = {},
): Command {
  return { name, aliases, summary, isAlwaysReady: options.isAlwaysReady ?? false, takesPost: false, answer }
}

/**
 * A response with `fields`, followed by `command` and `error: null`. If `fields` has its own `error`, that keeps its position.
 */
export function commandResponse(
  name: string,
  fields: CommandFields,
  status = 200,
  headers: Readonly<Record<string, string>> = {},
): HttpResponse {
  return { status, headers: { ...headers, ...JSON_HEADERS }, body: jsonText({ ...fields, ...lastFields(name, fields) }) }
}

/** Like `commandResponse`, but a long body is streamed in slices. */
export function streamedCommandResponse(name: string, fields: LazyCommandFields, scheduler: Scheduler): HttpResponse {
  return {
    status: 200,
    headers: JSON_HEADERS,
    body: slicedBody(jsonChunks({ ...fields, ...lastFields(name, fields) }), scheduler),
  }
}

function lastFields(name: string, fields: LazyCommandFields): CommandFields {
  return 'error' in fields ? { command: name } : { command: name, error: null }
}

/** The response for a command that was not executed. Here the `command` field comes first. */
export function commandFailure(name: string, error: string | null, status = 200): HttpResponse {
  return {
    status,
    headers: JSON_HEADERS,
    body: jsonText({ command: name, error }),
  }
}

const JSON_HEADERS: Readonly<Record<string, string>> = { 'Content-Type': 'application/json' }

/** Returns a short text as one string, so that its length is known, and a long text as a stream of slices. */
function slicedBody(chunks: Iterable<string>, scheduler: Scheduler): string | AsyncIterable<string> {
  const text = new SlicedText(chunks)
  return text.textIfShort() ?? slicesOf(text, scheduler)
}

async function* slicesOf(text: SlicedText, scheduler: Scheduler): AsyncGenerator<string> {
  try {
    while (!text.isDone) {
      yield text.next()
      await scheduler.pause()
    }
  } finally {
    text.stop()
  }
}
