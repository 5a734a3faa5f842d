import { skipMultiOp } from '@tskeeper/core'
import { OP_INFO, type OpInfo } from '@tskeeper/protocol/opcode-table'
import {
  type Acl,
  ByteReader,
  DecodeError,
  formatAcl,
  Op,
  readCreateRequest,
  readCreateTtlRequest,
  readMultiHeader,
  readSetAclRequest,
  standsFor,
} from '@tskeeper/protocol/server'

/** The operation that a line records. */
export interface AuditedOperation {
  readonly operation: string
  /** The type of a created node. */
  readonly znodeType: string | null
  /** The new ACL of a `setAcl`. */
  readonly acl: string | null
}

/** One requested change, as the audit log records it. */
export interface AuditedChange extends AuditedOperation {
  readonly operation: NonNullable<OpInfo['audit']>
  /** The requested path, without the suffix of a sequential node. Null if the request is malformed. */
  readonly znode: string | null
}

/** Indexed by the flags of a create request. */
const ZNODE_TYPES = [
  'persistent',
  'ephemeral',
  'persistent_sequential',
  'ephemeral_sequential',
  'container',
  'persistent_with_ttl',
  'persistent_sequential_with_ttl',
] as const

/** True if requests with this opcode are audited. */
export function isAudited(op: number): boolean {
  return op === Op.multi || operationOf(standsFor(op)) !== null
}

/**
 * Decodes the changes from the request record in `input`. A multi has one for each op, with null for ops that change nothing. Any
 * other request has exactly one, even if it is malformed.
 */
export function auditedChangesOf(op: number, input: ByteReader): Iterable<AuditedChange | null> {
  if (op === Op.multi) return opsOf(new ByteReader(new Uint8Array(input.bytes.subarray(input.position, input.end))))
  try {
    return [changeOf(standsFor(op), input)]
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return [opOf(standsFor(op), { path: null })]
  }
}

/** Like `auditedChangesOf`, from the record of a multi's transaction. It lacks the paths, and does not tell which nodes were sequential. */
export function* loggedChangesOf(record: ByteReader): Generator<AuditedChange | null> {
  for (let left = record.readCount(8); left > 0; left--) {
    const type = record.readInt()
    record.readSlice()
    // The record of a create ends with whether the node is ephemeral, and its parent's cversion.
    const flags = type === Op.create ? record.view.getUint8(record.position - 5) : type === Op.createContainer ? 4 : undefined
    yield opOf(type, { path: null, ...(flags !== undefined && { flags }) })
  }
}

/** Decodes lazily, because a multi may have tens of thousands of ops. */
function* opsOf(input: ByteReader): Generator<AuditedChange | null> {
  try {
    for (let header = readMultiHeader(input); !header.done; header = readMultiHeader(input)) {
      const start = input.position
      yield changeOf(standsFor(header.type), input)
      input.position = start
      if (!skipMultiOp(header.type, input)) return
    }
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
  }
}

function changeOf(op: number, input: ByteReader): AuditedChange | null {
  switch (op) {
    case Op.create:
    case Op.create2:
    case Op.createContainer:
      return opOf(op, readCreateRequest(input))
    case Op.createTTL:
      return opOf(op, readCreateTtlRequest(input))
    case Op.setACL: {
      const { path, acl } = readSetAclRequest(input)
      return { operation: 'setAcl', znode: path, znodeType: null, acl: acl === null ? null : aclText(acl) }
    }
    default: {
      // Only the path is logged, so the data, which may be large, is not read.
      const info = OP_INFO.get(op)
      if (info === undefined || info.audit === null) return null
      return opOf(op, { path: info.request === 'path' ? input.readString() : null })
    }
  }
}

function opOf(op: number, request: { readonly path: string | null; readonly flags?: number }): AuditedChange | null {
  const operation = operationOf(op)
  if (operation === null) return null
  const { path, flags } = request
  return { operation, znode: path, znodeType: flags === undefined ? null : (ZNODE_TYPES[flags] ?? null), acl: null }
}

function operationOf(op: number): OpInfo['audit'] {
  return OP_INFO.get(op)?.audit ?? null
}

/** Apache's server writes the entries without a separator. */
function aclText(acl: readonly Acl[]): string {
  return acl.map(formatAcl).join('')
}
