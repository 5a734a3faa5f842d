import type { ServerContext } from '../context/server-context.ts'
import type { Replica } from '../persistence/replica.ts'
import type { ServerEndpoints } from '../serving/endpoints.ts'
import type { EnsembleMembership } from './ensemble-membership.ts'

/** The dependencies that a member's client side shares with its roles. Their `runtime` has the network for links between members. */
export interface MemberDeps extends ServerContext {
  readonly replica: Replica
  readonly endpoints: ServerEndpoints
  readonly serverId: number
  readonly membership: EnsembleMembership
  /** Called on a fatal error. The server must stop. */
  readonly onFailure: (error: Error) => void
}

/** The first byte of a server's session ids. */
export function sessionIdPrefixOf(serverId: number): number {
  return ((serverId % 256) + 256) % 256
}
