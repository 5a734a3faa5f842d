// Reconstructs the connections of a session from the servers' journals.

import type { ServerEntry } from './journal-reader.ts'

export interface SessionClient {
  /** Address and port. */
  readonly client: string
  /** The authenticated identities, such as `digest:app`. */
  users: readonly string[]
  /** The id of the server that had the connection: 0 for a standalone server, null if unknown. */
  readonly server: number | null
  readonly sinceMs: number
  /** The time of the client's last packet. Known only after the connection closed. */
  heardMs: number | null
  /** When the connection closed, and which side closed it. */
  endedMs: number | null
  endedBy: 'client' | 'server' | null
}

/** The client's address for display. Clients of the web console have the browser's address and port 0. */
export function formatClientAddress({ client }: SessionClient): string {
  return client.endsWith(':0') ? `${client.slice(0, -2)} in the console` : client
}

/** Groups the session events by hexadecimal session id. */
export function journalEntriesBySession(entries: readonly ServerEntry[]): Map<string, ServerEntry[]> {
  const sessions = new Map<string, ServerEntry[]>()
  for (const entry of entries) {
    if (!('session' in entry)) continue
    const sessionEntries = sessions.get(entry.session) ?? []
    sessionEntries.push(entry)
    sessions.set(entry.session, sessionEntries)
  }
  return sessions
}

/** The connections of a session, oldest first. `session` is the hexadecimal id. */
export function clientsOf(session: string, entries: readonly ServerEntry[]): SessionClient[] {
  const clients: SessionClient[] = []
  for (const entry of entries) {
    if (!('session' in entry) || entry.session !== session) continue
    const onServer = clients.findLast(({ server }) => server === entry.writer)
    if (entry.event === 'connected') {
      const { client, users, ms } = entry
      clients.push({ client, users, server: entry.writer, sinceMs: ms, heardMs: null, endedMs: null, endedBy: null })
    } else if (onServer === undefined) continue
    else if (entry.event === 'login') onServer.users = entry.users
    else if (entry.event === 'gone' && entry.client === onServer.client) {
      onServer.heardMs = entry.heardMs
      onServer.endedMs = entry.ms
      onServer.endedBy = entry.by
    }
  }
  return clients
}
