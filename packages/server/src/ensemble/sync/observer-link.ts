import type { ObserverView } from '../../status/server-view.ts'
import type { QuorumLink } from '../link/quorum-link.ts'

/** A link to an observer, and the state of that observer. */
export interface ObserverLink {
  readonly link: QuorumLink
  readonly serverId: number | null
  /** The observer is synchronised, and gets every transaction. */
  readonly isSynced: boolean
}

/** Describes the link for the admin commands. Returns null if its packets are not counted. */
export function observerViewOf({ link, serverId, isSynced }: ObserverLink): ObserverView | null {
  const { traffic, connection } = link
  if (traffic === null) return null
  const { establishedAtMs, packetsReceived, requestCount, packetsSent, lastZxid } = traffic
  return {
    serverId: serverId ?? -1,
    remoteAddress: connection.remoteAddress,
    remotePort: connection.remotePort,
    isSynced,
    establishedAtMs,
    packetsReceived,
    requestCount,
    packetsSent,
    packetsQueued: traffic.count(link.out),
    queuedBytes: link.out.position,
    lastZxid,
  }
}
