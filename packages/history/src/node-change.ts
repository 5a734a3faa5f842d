// Extracts the changes to individual nodes from a transaction.

import { type Acl, type CreateTxn, Op, type Transaction, type TxnBody } from '@tskeeper/protocol/server'
import type { EncodedPathMatcher } from './encoded-path-matcher.ts'

export type CreatedKind = 'persistent' | 'ephemeral' | 'container' | 'ttl'

export type NodeMutation =
  | {
      readonly type: 'created'
      readonly kind: CreatedKind
      readonly data: Uint8Array | null
      readonly acl: readonly Acl[]
      readonly ttlMs: number | null
    }
  /** `version` is the new data version. */
  | { readonly type: 'set'; readonly version: number; readonly data: Uint8Array | null }
  /** `version` is the new ACL version. */
  | { readonly type: 'acl-set'; readonly version: number; readonly acl: readonly Acl[] }
  /** `by` is `session` for an ephemeral node whose session ended, and `servers` for an empty container or an expired TTL node. */
  | { readonly type: 'deleted'; readonly by: 'request' | 'session' | 'servers' }

/** One change of one node. */
export interface Change {
  readonly zxid: number
  /** The time on the leader's clock. */
  readonly timeMs: number
  readonly path: string
  /** The session that made the request or that ended; 0 for a change by the servers. */
  readonly sessionId: bigint
  readonly deed: NodeMutation
}

/** The transaction's changes to the paths that match `wanted`, in execution order. */
export function nodeChangesOfTransaction({ header, body }: Transaction, wanted: EncodedPathMatcher): Change[] {
  const { zxid, time: timeMs, clientId: sessionId } = header
  const changes: Change[] = []
  const add = (path: string | null, deed: NodeMutation | null): void => {
    if (path !== null && deed !== null && wanted.includes(path)) changes.push({ zxid, timeMs, path, sessionId, deed })
  }
  if (body.type === Op.closeSession) {
    for (const path of body.txn?.paths ?? []) add(path, { type: 'deleted', by: 'session' })
  } else if (body.type === Op.multi) {
    // A multi with a failed operation changes nothing.
    if (!body.parts.some((part) => part.type === Op.error)) for (const part of body.parts) add(pathOf(part), mutationOf(part))
  } else add(pathOf(body), mutationOf(body))
  return changes
}

function pathOf(body: TxnBody): string | null {
  return 'txn' in body && body.txn !== null && 'path' in body.txn ? body.txn.path : null
}

function mutationOf(body: TxnBody): NodeMutation | null {
  switch (body.type) {
    case Op.create:
    case Op.create2:
      return created(body.txn, body.txn.ephemeral ? 'ephemeral' : 'persistent')
    case Op.createContainer:
      return created(body.txn, 'container')
    case Op.createTTL:
      return created(body.txn, 'ttl', body.txn.ttl)
    case Op.setData:
    case Op.reconfig:
      return { type: 'set', version: body.txn.version, data: body.txn.data }
    case Op.setACL:
      return { type: 'acl-set', version: body.txn.version, acl: body.txn.acl ?? [] }
    case Op.delete:
      return { type: 'deleted', by: 'request' }
    case Op.deleteContainer:
      return { type: 'deleted', by: 'servers' }
    case Op.check:
    case Op.createSession:
    case Op.closeSession:
    case Op.error:
    case Op.multi:
      return null
  }
}

function created({ data, acl }: Pick<CreateTxn, 'data' | 'acl'>, kind: CreatedKind, ttlMs: number | null = null): NodeMutation {
  return { type: 'created', kind, data, acl: acl ?? [], ttlMs }
}
