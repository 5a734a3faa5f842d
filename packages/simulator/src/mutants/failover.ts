// Bugs of members that keep their connections through a failover.

import { Learner, RetainedConnections, UnansweredRequests } from '@tskeeper/core'
import {
  ClientConnection,
  ClientFrontend,
  ForwardedRequests,
  LeaderRole,
  Replica,
  SessionHandshakeHandler,
  SessionLeases,
} from '@tskeeper/server/internals'
import { type OriginalMethod, patchMethod } from '../probe/patch-method.ts'
import { type Mutant, masked, methodMutant } from './mutant.ts'
import { BROKEN_LEASE } from './partitions.ts'

interface RequestsFields {
  readonly sender: object | null
  readonly unanswered: ForwardedRequests['unanswered']
}

export const FAILOVER_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'closes-at-election',
    'a member closes connections that it could keep',
    [/^connections are kept: .* opening, wrongly/],
    RetainedConnections,
    'reasonToClose',
    () => () => 'opening',
  ),
  methodMutant(
    'snapshot-for-stray',
    'a former leader with an uncommitted proposal gets a snapshot',
    [/^connections are kept: .* replaced, wrongly/],
    ClientFrontend,
    'hasClients',
    () => () => false,
  ),
  methodMutant(
    'resends-committed',
    "a member sends a write again although it is in the new leader's history",
    ['writes happen once'],
    ForwardedRequests,
    'takeAnswered',
    (original) =>
      function (this: object & RequestsFields, ...call: never[]): unknown {
        return this.sender === null ? null : original.apply(this, call)
      },
  ),
  methodMutant(
    'resends-to-same-leader',
    'a member that rejoins its leader sends the writes again that the leader still has',
    ['writes happen once'],
    UnansweredRequests,
    'hasWritesAt',
    () => () => false,
  ),
  methodMutant(
    'history-fires-nothing',
    "the new leader's history fires no watches",
    ['watch before data', 'watches miss nothing'],
    Learner,
    'applyHistory',
    withoutEvents,
  ),
  masked(
    ['connections are kept'],
    methodMutant(
      'applies-uncommitted',
      'a former leader applies its uncommitted proposals while its clients are connected',
      ['reads are committed', 'no acknowledged write is lost', /^watches miss nothing: .* unexpected event/],
      LeaderRole,
      'stopPipeline',
      (original) =>
        function (this: { readonly deps: { readonly clients: ClientFrontend } }, serving: unknown, done: () => void): void {
          original.call(this, serving, () => {
            this.deps.clients.applyUnapplied()
            done()
          })
        },
    ),
  ),
  {
    name: 'votes-with-tree',
    description: 'a member votes and leads with the last zxid of its tree instead of its log',
    breaks: ['leader completeness', 'total order'],
    plant: () => {
      const ofTree = (name: 'lastZxid' | 'lastTransactionZxid'): (() => void) =>
        patchMethod(
          Replica,
          name,
          () =>
            function (this: Replica): number {
              return this.database[name]
            },
        )
      const undos = [ofTree('lastZxid'), ofTree('lastTransactionZxid')]
      return () => {
        for (const undo of undos) undo()
      }
    },
  },
  methodMutant(
    'lease-without-leader',
    'the leases of a member without a leader renew themselves',
    BROKEN_LEASE,
    SessionLeases,
    'detach',
    (original) =>
      function (this: { grantor: unknown; unconfirmed: unknown[]; readonly active: { isRenewalDue: boolean }[] }): void {
        original.call(this)
        this.grantor = null
        this.unconfirmed = []
        for (const session of this.active) session.isRenewalDue = false
      },
  ),
  methodMutant(
    'sync-without-leader',
    'a member without a leader answers a sync',
    ['linearizable sync'],
    ForwardedRequests,
    'submitSync',
    (original) =>
      function (this: object & RequestsFields & { readonly inProcess: number }, ...call: never[]): void {
        original.apply(this, call)
        if (this.sender === null && this.inProcess === 1) this.unanswered.releaseSync()
      },
  ),
  methodMutant(
    'closes-on-a-pretext',
    'a member that loses its leader takes all sessions for expiring ones',
    [/^connections are kept: .* expiring, wrongly/],
    RetainedConnections,
    'reasonToClose',
    () => () => 'expiring',
  ),
  methodMutant(
    'resends-without-login',
    'a write that is sent again lacks the users of its client',
    ['logins are kept'],
    ForwardedRequests,
    'cursorAt',
    (original) =>
      function (this: ForwardedRequests, request: object): unknown {
        return original.call(this, { ...request, identities: [] })
      },
  ),
  masked(
    ['connections are kept'],
    methodMutant(
      'abandoned-connection-writes',
      'a member keeps a connection that its session has left',
      ['abandoned connections write nothing'],
      SessionHandshakeHandler,
      'resumptionApplied',
      () => () => null,
    ),
  ),
  methodMutant(
    'keeps-half-made-sessions',
    'a member keeps the connections of sessions that are local or not yet created',
    ['ephemerals have a session'],
    RetainedConnections,
    'reasonToClose',
    () => () => null,
  ),
  methodMutant(
    'drops-unanswered',
    'a member does not send its unanswered writes again',
    ['session order', /^recovery: the clients' operations have not ended/],
    ForwardedRequests,
    'sendAgain',
    () => () => {},
  ),
]

function withoutEvents(original: OriginalMethod): () => void {
  return function (this: object): void {
    const undo = patchMethod(ClientConnection, 'notify', () => () => {})
    original.call(this)
    undo()
  }
}
