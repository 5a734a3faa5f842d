// Bugs in sessions, watches, syncs and reads.

import { type WatchOptions, ZooKeeper } from '@tskeeper/client'
import { Database, type DataTree, NodeField } from '@tskeeper/core'
import { ErrorCode, Op } from '@tskeeper/protocol/server'
import { ChildrenCache, ClientConnection, ForwardedRequests, TouchedSessions, WriteBudget } from '@tskeeper/server/internals'
import { type OriginalMethod, patchMethod } from '../probe/patch-method.ts'
import { type Mutant, masked, methodMutant } from './mutant.ts'

export const CLIENT_MUTANTS: readonly Mutant[] = [
  masked(
    ['equal digests'],
    methodMutant(
      'ephemerals-stay',
      'ephemeral nodes are not deleted when their session ends',
      ['ephemerals go with their session'],
      Database,
      'applyRecord',
      (original) =>
        function (this: Database, ...call: never[]): unknown {
          if (this.type !== Op.closeSession) return original.apply(this, call)
          this.sessions.delete(this.sessionId)
          return ErrorCode.OK
        },
    ),
  ),
  methodMutant(
    'sessions-not-reported',
    'a learner does not tell the leader which sessions are active',
    ['sessions last their timeout', 'sessions live with their clients'],
    TouchedSessions,
    'write',
    () => () => {},
  ),
  {
    name: 'late-watches',
    description: 'watch events are sent after later replies',
    breaks: ['watch before data'],
    plant: () => delayEvents(),
  },
  methodMutant(
    'cut-events',
    'the rest of a partly written shared event is dropped',
    ['watch before data', 'watches miss nothing'],
    ClientConnection,
    'sharedEventsOffered',
    () =>
      function (this: ClientConnection): void {
        this.sharedEvents = null
      },
  ),
  methodMutant(
    'reply-passes-shared-event',
    'a reply overtakes a queued shared event',
    ['watch before data'],
    ClientConnection,
    'replies',
    (original) =>
      function (this: ClientConnection): unknown {
        const { sharedEvents } = this
        // The bug does not apply while an event is partly sent.
        if (sharedEvents === null || sharedEvents.byteOffset > 0) return original.call(this)
        this.sharedEvents = null
        const out = original.call(this)
        this.sharedEvents = sharedEvents
        return out
      },
  ),
  methodMutant(
    'local-sync',
    'a learner answers a sync without asking the leader',
    ['linearizable sync'],
    ForwardedRequests,
    'submitSync',
    (original) =>
      function (this: ForwardedRequests, ...args: never[]): void {
        const sender = this['sender']
        // Leave out the syncs that would overtake a pending request, so that stale reads are the only harm.
        if (sender?.pipeline !== null || this.inProcess > 0) return void original.apply(this, args)
        this['sender'] = Object.create(sender, { sendSync: { value: () => {} } })
        original.apply(this, args)
        this['sender'] = sender
        this.unanswered.releaseSync()
      },
  ),
  methodMutant(
    'read-without-fence',
    'the client sends a linearizable read as an ordinary read',
    ['linearizable sync'],
    ZooKeeper,
    'get',
    (original) =>
      function (this: object, path: string, options?: WatchOptions): unknown {
        return original.call(this, path, { ...options, linearizable: false })
      },
  ),
  methodMutant(
    'children-of-another-node',
    'the cache of children identifies a node by its record, czxid and cversion',
    ['reads equal the model'],
    ChildrenCache,
    'isCurrent',
    () =>
      function (
        this: { readonly tree: DataTree },
        node: number,
        list: { readonly czxid: number; readonly cversion: number },
      ): boolean {
        const { nodes } = this.tree
        return nodes.getNumber(node, NodeField.CZXID) === list.czxid && nodes.getInt(node, NodeField.CVERSION) === list.cversion
      },
  ),
  masked(
    ['connections are kept'],
    methodMutant(
      'budget-ignores-bytes',
      'a large write takes as little of the budget as a small one',
      ['busy clients hurt nobody'],
      WriteBudget,
      'costOf',
      () => () => 256,
    ),
  ),
]

/** Delays events until the next flush of their connection, so that they are sent after its replies. */
function delayEvents(): () => void {
  const waiting = new WeakMap<object, Uint8Array[]>()
  let notify: OriginalMethod | null = null
  const undoNotify = patchMethod(ClientConnection, 'notify', (original) => {
    notify = original
    return function (this: object, frame: Uint8Array, length: number): void {
      const frames = waiting.get(this) ?? []
      frames.push(frame.slice(0, length))
      waiting.set(this, frames)
    }
  })
  const undoFlush = patchMethod(
    ClientConnection,
    'flush',
    (original) =>
      function (this: object): void {
        original.call(this)
        const frames = waiting.get(this) ?? []
        waiting.delete(this)
        for (const frame of frames) notify?.call(this, frame, frame.length, 1)
        if (frames.length > 0) original.call(this)
      },
  )
  return () => {
    undoFlush()
    undoNotify()
  }
}
