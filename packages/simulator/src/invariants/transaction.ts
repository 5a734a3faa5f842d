// Decodes transactions from the format of the log and of proposals.

import { type Acl, ByteReader, Op, readAcl } from '@tskeeper/protocol/server'
import type { RestoredBackupState, TransactionBytes } from '../probe/probe.ts'
import { Violation } from './violation.ts'

const EVERYWHERE = [Op.create, Op.create2, Op.createContainer, Op.createTTL, Op.delete, Op.setData, Op.error]
/** The types that Apache's server can read: as the part of a multi, and as a transaction. */
const MULTI_OP_TYPES: readonly number[] = [...EVERYWHERE, Op.check]
const TYPES: readonly number[] = [
  ...EVERYWHERE,
  ...[Op.deleteContainer, Op.setACL, Op.multi, Op.reconfig, Op.createSession, Op.closeSession],
]

/** One change of a node. */
export interface DecodedNodeChange {
  readonly kind: 'create' | 'set' | 'acl' | 'delete'
  readonly path: string
  /** The data as text, after a `create` or a `set`. */
  readonly data: string
  /** The ACL after a `create` or an `acl` change, formatted by `aclText`. */
  readonly acl: string
  /** The node's version after a `set`. */
  readonly version: number
  readonly isEphemeral: boolean
  /** The time to live of a TTL node, in milliseconds; 0 for a container; null for other nodes. */
  readonly ttlMs: number | null
  /** The parent's sequence counter after a `create` that may make it jump, as those of `revert` do. */
  readonly parentCounter?: number
}

/** A proposed transaction. */
export interface Transaction {
  readonly zxid: number
  /** The preceding transaction in the history of its proposer; 0 for none. */
  readonly previous: number
  readonly proposer: string
  readonly bytes: Uint8Array
  readonly type: number
  readonly sessionId: bigint
  /** The xid of the client's request; 0 if no client asked. */
  readonly cxid: number
  /** The time on the proposer's wall clock. */
  readonly timeMs: number
  readonly changes: readonly DecodedNodeChange[]
  /** The new content of the whole tree; null for a normal transaction. */
  readonly restored: RestoredBackupState | null
  isCommitted: boolean
}

export function readTransaction(from: TransactionBytes, previous: number, proposer: string): Transaction {
  const bytes = from.bytes.slice(from.start, from.end)
  const reader = new ByteReader(bytes)
  const sessionId = reader.readLong()
  const cxid = reader.readInt()
  reader.readLong()
  const timeMs = Number(reader.readLong())
  const type = readType(reader, TYPES)
  const changes: DecodedNodeChange[] = []
  if (type === Op.multi) readParts(reader, changes)
  else readChange(reader, type, changes)
  return {
    zxid: from.zxid,
    previous,
    proposer,
    bytes,
    type,
    sessionId,
    cxid,
    timeMs,
    changes,
    restored: null,
    isCommitted: false,
  }
}

function readType(reader: ByteReader, allowed: readonly number[]): number {
  const type = reader.readInt()
  if (allowed.includes(type)) return type
  throw new Violation("transactions are Apache's", `a proposal has the type ${type} where Apache's server cannot read it`)
}

/** The operations of a multi: int count | count times int type, buffer record. A multi with an error changes nothing. */
function readParts(reader: ByteReader, changes: DecodedNodeChange[]): void {
  const count = reader.readInt()
  for (let i = 0; i < count; i++) {
    const type = readType(reader, MULTI_OP_TYPES)
    if (type === Op.error) {
      changes.length = 0
      return
    }
    readChange(new ByteReader(reader.readBuffer() ?? new Uint8Array(0)), type, changes)
  }
}

function readChange(reader: ByteReader, type: number, changes: DecodedNodeChange[]): void {
  if (type === Op.create || type === Op.create2 || type === Op.createContainer || type === Op.createTTL) {
    const path = reader.readString() ?? ''
    const data = latin1Text(reader.readBuffer())
    const change: DecodedNodeChange = {
      ...deleteChangeFor(path),
      kind: 'create',
      data,
      acl: readAclText(reader),
      ...natureOf(reader, type),
    }
    const setsCounter = change.ttlMs === null && path.includes('/_tskeeper_counter-')
    changes.push(setsCounter ? { ...change, parentCounter: reader.readInt() } : change)
  } else if (type === Op.setData || type === Op.reconfig) {
    const path = reader.readString() ?? ''
    const data = latin1Text(reader.readBuffer())
    changes.push({ ...deleteChangeFor(path), kind: 'set', data, version: reader.readInt() })
  } else if (type === Op.setACL) {
    changes.push({ ...deleteChangeFor(reader.readString() ?? ''), kind: 'acl', acl: readAclText(reader) })
  } else if (type === Op.delete || type === Op.deleteContainer) {
    changes.push(deleteChangeFor(reader.readString() ?? ''))
  }
}

export function deleteChangeFor(path: string): DecodedNodeChange {
  return { kind: 'delete', path, data: '', acl: '', version: -1, isEphemeral: false, ttlMs: null }
}

/** Reads the fields of a create after its ACL, which depend on the kind of node. */
function natureOf(reader: ByteReader, type: number): Pick<DecodedNodeChange, 'isEphemeral' | 'ttlMs'> {
  if (type === Op.createContainer) return { isEphemeral: false, ttlMs: 0 }
  if (type !== Op.createTTL) return { isEphemeral: reader.readBoolean(), ttlMs: null }
  reader.readInt()
  return { isEphemeral: false, ttlMs: Number(reader.readLong()) }
}

export function readAclText(reader: ByteReader): string {
  return aclText(Array.from({ length: reader.readInt() }, () => readAcl(reader)))
}

/** For example `world:anyone:31`. */
export function aclText(list: readonly Acl[]): string {
  return list.map(({ scheme, id, perms }) => `${scheme}:${id}:${perms}`).join()
}

export function latin1Text(bytes: Uint8Array | null): string {
  return bytes === null ? '' : Buffer.from(bytes).toString('latin1')
}

/** The ids of the voters in a reconfiguration. */
export function voterIdsInReconfig({ bytes }: Transaction): number[] {
  return [...latin1Text(bytes).matchAll(/server\.(\d+)=\S*participant/g)].map(([, id]) => Number(id))
}
