// Converts the results of history queries to the types of the console's API.

import type { PagedChange } from '@tskeeper/history/change-page'
import type { ServerEntry } from '@tskeeper/history/journal-reader'
import { clientsOf, formatClientAddress, type SessionClient } from '@tskeeper/history/session-clients'
import { hexText } from '@tskeeper/protocol/basics'
import type { ClientView, PastChange, PastDeed } from '../api.ts'
import { aclView } from '../tree-reader.ts'

/** Converts a logged change to its API form, and identifies its client from the journal entries in `journalBySession`. */
export function changeView(change: PagedChange, journalBySession: ReadonlyMap<string, readonly ServerEntry[]>): PastChange {
  const { zxid, part, path, timeMs, sessionId, ending, isBeforeLogs } = change
  const view = { zxid, part, path, timeMs, deed: mutationView(change) }
  if (sessionId === 0n) return { ...view, author: isBeforeLogs ? 'unknown' : 'servers' }
  const session = hexText(sessionId)
  const clients = clientsOf(session, journalBySession.get(session) ?? [])
  // Fall back to the first connection: its server's clock may be ahead of the leader's.
  const client = clients.findLast(({ sinceMs }) => sinceMs <= timeMs) ?? clients[0]
  return { ...view, author: { ...clientView(session, client), ending } }
}

export function clientView(session: string, client: SessionClient | undefined): ClientView {
  return {
    session,
    address: client === undefined ? null : formatClientAddress(client),
    users: client?.users ?? [],
    server: client?.server || null,
  }
}

export function base64Of(data: Uint8Array | null): string | null {
  return data === null ? null : Buffer.from(data).toString('base64')
}

function mutationView({ deed, dataLength }: PagedChange): PastDeed {
  switch (deed.type) {
    case 'created':
      return { type: 'created', kind: deed.kind, data: base64Of(deed.data), dataLength }
    case 'set':
      return { type: 'set', version: deed.version, data: base64Of(deed.data), dataLength }
    case 'acl-set':
      return { type: 'acl-set', acl: aclView(deed.acl) }
    case 'deleted':
      return deed
  }
}
