// Derives periods of server problems from journal events.

import type { ServerEntry } from './journal-reader.ts'

export interface ServerTrouble {
  /**
   * - `no leader`: the server was looking for a leader, because of `why`.
   * - `stopped`: an operator stopped it, or it failed because of `why`.
   * - `killed`: it ended without a `stop` event.
   * - `paused`: the process was not running.
   * - `slow disk`: a log sync lasted for this period.
   */
  readonly type: 'no leader' | 'stopped' | 'killed' | 'paused' | 'slow disk'
  /** The server id: 0 for a standalone server, null if unknown. */
  readonly server: number | null
  readonly fromMs: number
  /** Null if the journal does not record the end. */
  toMs: number | null
  readonly why: string | null
  /** For `stopped` and `killed`: a server without a journal, such as Apache's, ran on the directory within this period. */
  readonly isTakenOver?: boolean
}

/** Returns all problems, sorted by start time. `entries` must be sorted by time. */
export function incidentsFromJournal(entries: readonly ServerEntry[]): ServerTrouble[] {
  const incidents: ServerTrouble[] = []
  const open = new Map<string, ServerTrouble>()
  const begin = (incident: ServerTrouble): void => {
    const key = `${incident.type} ${incident.server}`
    // Keep the incident that is already open, because a server may try several leaders before it joins one.
    if (open.has(key)) return
    open.set(key, incident)
    incidents.push(incident)
  }
  const end = (type: ServerTrouble['type'], server: number | null, ms: number): boolean => {
    const key = `${type} ${server}`
    const incident = open.get(key)
    if (incident !== undefined) incident.toMs = ms
    return open.delete(key)
  }
  const lastPauses = new Map<number | null, ServerTrouble>()
  // Each timer that was due during a pause records it, so overlapping periods are one pause.
  const pause = (server: number | null, fromMs: number, toMs: number): void => {
    const last = lastPauses.get(server)
    if (last !== undefined && fromMs < (last.toMs ?? fromMs)) {
      Object.assign(last, { fromMs: Math.min(last.fromMs, fromMs), toMs })
      return
    }
    const incident: ServerTrouble = { type: 'paused', server, fromMs, toMs, why: null }
    lastPauses.set(server, incident)
    incidents.push(incident)
  }
  for (const entry of entries) {
    const { ms, writer: server } = entry
    switch (entry.event) {
      case 'looking':
        begin({ type: 'no leader', server, fromMs: ms, toMs: null, why: entry.why })
        break
      case 'joined':
        end('no leader', server, ms)
        break
      case 'stop':
        end('no leader', server, ms)
        begin({
          type: 'stopped',
          server,
          fromMs: ms,
          toMs: null,
          why: entry.why,
          ...(entry.isTakenOver === true ? { isTakenOver: true } : {}),
        })
        break
      case 'start':
        end('no leader', server, ms)
        if (!end('stopped', server, ms) && entry.lastSignMs !== undefined)
          incidents.push({ type: 'killed', server, fromMs: entry.lastSignMs, toMs: ms, why: null })
        break
      case 'paused':
        pause(server, ms - entry.durationMs, ms)
        break
      case 'slow-disk':
        incidents.push({ type: 'slow disk', server, fromMs: ms - entry.durationMs, toMs: ms, why: null })
        break
      default:
    }
  }
  return incidents.sort((left, right) => left.fromMs - right.fromMs)
}

/** Allows for transactions that are dated shortly after the journal's last entry. */
const MARGIN_MS = 1000

/**
 * Whether another server used the data directory during the incident. `loggedMs` is the time of a transaction that no journal accounts for.
 * That is evidence only for a standalone server, which logs nothing while it is down; an ensemble member catches up later.
 */
export function isTakenOver(incident: ServerTrouble, loggedMs: number | null): boolean {
  const { type, server, fromMs, toMs } = incident
  if (incident.isTakenOver === true) return true
  if (server !== 0 || loggedMs === null || (type !== 'stopped' && type !== 'killed')) return false
  return loggedMs > fromMs + MARGIN_MS && (toMs === null || loggedMs < toMs)
}
