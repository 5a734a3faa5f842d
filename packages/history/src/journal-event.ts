// The events in a server's journal. They record what transactions do not, such as client addresses and elections.

/** A journal line without its timestamp. Session ids are hexadecimal strings. */
export type JournalEvent =
  /** The first line of each file identifies the server. A standalone server has the id 0. */
  | { readonly event: 'server'; readonly server: number }
  /** The server started. `log` is the first zxid of its newest log, or 0. Releases before 0.4.0 leave it out. */
  | { readonly event: 'start'; readonly server: number; readonly version: string; readonly log?: number }
  /** The server is stopping; `why` is null for a requested stop. A killed server does not write this line. */
  | { readonly event: 'stop'; readonly why: string | null; readonly log?: number }
  /** The member stopped serving and is looking for a leader. */
  | { readonly event: 'looking'; readonly why: string | null }
  /** The member has a leader, which may be itself. */
  | { readonly event: 'joined'; readonly leader: number; readonly epoch: number }
  /** A client connected, either with a new session or to resume an existing one. */
  | {
      readonly event: 'connected'
      readonly session: string
      readonly client: string
      readonly users: readonly string[]
      readonly isNew: boolean
      readonly timeoutMs: number
    }
  /** The client authenticated. */
  | { readonly event: 'login'; readonly session: string; readonly users: readonly string[] }
  /** The connection closed while the session was still open. `heardMs` is the time of the client's last packet. */
  | {
      readonly event: 'gone'
      readonly session: string
      readonly client: string
      readonly heardMs: number
      readonly by: 'client' | 'server'
    }
  /** This server, as leader or standalone server, expired the session. */
  | { readonly event: 'expired'; readonly session: string; readonly by: 'silence' | 'operator' }
  /** A log sync was slow. */
  | { readonly event: 'slow-disk'; readonly durationMs: number }
  /** The process was not running: it was suspended or starved of CPU. */
  | { readonly event: 'paused'; readonly durationMs: number }
  /** A write was rejected because it would exceed the quota of this path. */
  | { readonly event: 'over-quota'; readonly path: string }

/** A line of a journal. */
export type JournalEntry = JournalEvent & {
  /** The time on this server's clock. */
  readonly ms: number
}

type Check = (value: unknown) => boolean

const isText: Check = (value) => typeof value === 'string'
const isTextOrNull: Check = (value) => value === null || isText(value)
const isTextList: Check = (value) => Array.isArray(value) && value.every(isText)
const isBoolean: Check = (value) => typeof value === 'boolean'
const isNumber: Check = Number.isFinite
const isNumberOrMissing: Check = (value) => value === undefined || isNumber(value)

const FIELDS: { readonly [Event in JournalEvent as Event['event']]: Record<Exclude<keyof Event, 'event'>, Check> } = {
  server: { server: isNumber },
  start: { server: isNumber, version: isText, log: isNumberOrMissing },
  stop: { why: isTextOrNull, log: isNumberOrMissing },
  looking: { why: isTextOrNull },
  joined: { leader: isNumber, epoch: isNumber },
  connected: { session: isText, client: isText, users: isTextList, isNew: isBoolean, timeoutMs: isNumber },
  login: { session: isText, users: isTextList },
  gone: { session: isText, client: isText, heardMs: isNumber, by: isText },
  expired: { session: isText, by: isText },
  'slow-disk': { durationMs: isNumber },
  paused: { durationMs: isNumber },
  'over-quota': { path: isText },
}

const CHECKS = new Map<unknown, [string, Check][]>(
  Object.entries(FIELDS).map(([event, fields]) => [event, Object.entries<Check>({ ms: isNumber, ...fields })]),
)

/** Validates a parsed line. Journals have no checksums, and a corrupt line can still be valid JSON. */
export function isJournalEntry(value: unknown): value is JournalEntry {
  if (typeof value !== 'object' || value === null) return false
  const event: unknown = Reflect.get(value, 'event')
  return CHECKS.get(event)?.every(([name, check]) => check(Reflect.get(value, name))) === true
}
