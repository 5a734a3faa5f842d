// Bugs with which members and clients mistake a server of another ensemble for one of their own.

import type { ClientRuntime, TransportHandler, TransportTarget } from '@tskeeper/client'
import { NeighbourGuard } from '@tskeeper/core'
import type { ClusterIdentity } from '@tskeeper/protocol/server'
import { ElectionLinks } from '@tskeeper/server/internal/ensemble/election/election-links'
import { EnsembleAuthProvider } from '@tskeeper/server/internal/security/auth/ensemble-provider'
import { patchMethod } from '../probe/patch-method.ts'
import { SessionHolder } from '../workload/session-holder.ts'
import { type Mutant, methodMutant, OUTAGE } from './mutant.ts'

/** The offsets in a connect response, which begins with its length and the protocol version. */
const TIMEOUT_OFFSET = 8
const SESSION_ID_OFFSET = 12

export const NEIGHBOUR_MUTANTS: readonly Mutant[] = [
  {
    name: 'follows-a-stranger',
    description: "a member ignores cluster IDs, and follows another ensemble's leader",
    breaks: [/^ensembles stay apart: .* accepts epoch/],
    plant: () => trustStrangers(() => true),
  },
  {
    name: 'takes-a-strangers-list',
    description: 'a member checks the cluster ID of a leader or a learner, but not that of a vote',
    breaks: [/^ensembles stay apart: .* has the member list/],
    // Only election messages name their recipient.
    plant: () => trustStrangers(({ recipientId }) => recipientId >= 0),
  },
  methodMutant(
    'gives-up-id-with-data',
    'a member with transactions gives up its cluster ID when a stranger answers at the address of a voter',
    ['ensembles stay apart'],
    NeighbourGuard,
    'mayGiveUpIdFor',
    () => () => true,
  ),
  methodMutant(
    'empty-member-passes-list',
    "an empty member takes a stranger's list, and members with data take it from that one",
    [/^ensembles stay apart: .* has the member list/],
    NeighbourGuard,
    'trustsListOf',
    () => () => true,
  ),
  methodMutant(
    'waits-at-old-address',
    'a member does not call a moved peer back while it still dials its old address',
    OUTAGE,
    ElectionLinks,
    'welcome',
    (original) =>
      function (this: { peers: Map<number, { address: string | null }> }, ...args: unknown[]) {
        for (const peer of this.peers.values()) peer.address = null
        return original.apply(this, args)
      },
  ),
  asksOneServer('one-server-ends-session', 'a client believes the first server that says "expired"', 'expired'),
  asksOneServer('one-server-shows-restore', 'a client takes one server that is behind for a restore', 'probed'),
  methodMutant(
    'any-name-is-accepted',
    'a server accepts the name of another ensemble',
    ['named clients find their ensemble'],
    EnsembleAuthProvider,
    'authenticate',
    () => () => [],
  ),
]

function trustStrangers(isTrusted: (peer: ClusterIdentity) => boolean): () => void {
  return patchMethod(
    NeighbourGuard,
    'relationTo',
    (original) =>
      function (this: NeighbourGuard, peer: ClusterIdentity) {
        const relation = original.call(this, peer)
        return relation === 'foreign' && isTrusted(peer) ? 'same' : relation
      },
  )
}

/**
 * A client that lets one server confirm its own answer. The client's bundle exports no internal classes, so the bug is in its runtime:
 * once a server has said "expired", or has given a probe a session, every name resolves to that server.
 */
function asksOneServer(name: string, description: string, trigger: 'expired' | 'probed'): Mutant {
  const withBug = (holder: SessionHolder, runtime: ClientRuntime): ClientRuntime => {
    let only: string | null = null
    const connect = (target: TransportTarget, handler: TransportHandler) => {
      const onData = handler.onData.bind(handler)
      handler.onData = (bytes, view, length) => {
        handler.onData = onData
        if (holder.heldSinceMs !== null && length >= SESSION_ID_OFFSET + 8) {
          const answer = view.getInt32(TIMEOUT_OFFSET) <= 0 ? 'expired' : 'probed'
          if (answer === trigger && view.getBigInt64(SESSION_ID_OFFSET) !== holder.zk.sessionId) only ??= target.address
        }
        onData(bytes, view, length)
      }
      return runtime.transport.connect(target, handler)
    }
    return {
      ...runtime,
      transport: { connect },
      resolver: { resolve: (host, done) => (only === null ? runtime.resolver.resolve(host, done) : done(null, [only])) },
    }
  }
  return methodMutant(
    name,
    description,
    ['live clients keep their sessions'],
    SessionHolder,
    'runtime',
    (original) =>
      function (this: SessionHolder) {
        return withBug(this, original.call(this) as ClientRuntime)
      },
  )
}
