// The meaning of ClickHouse Keeper's extensions, on the model of the tree. A write is judged when its transaction is committed, so
// the model has all earlier transactions, including those that were still pending when the leader prepared it.

import { hexText } from '@tskeeper/protocol/basics'
import { ByteReader, CreateMode, ErrorCode, KeeperOp, ListFilter, Op, type Stat } from '@tskeeper/protocol/server'
import { TREE_INDEPENDENT_ERRORS } from './client-traffic-checker.ts'
import { checkEqual } from './model-comparison.ts'
import { type DecodedNodeChange, deleteChangeFor, type Transaction } from './transaction.ts'
import { type ModelNode, parentOf, type TransactionStamp, type TreeModel } from './tree-model.ts'

const WRITES = "Keeper's writes equal the model"
const TRANSACTION_HEADER_BYTES = 32

/** A request, or one operation of a multi. It has the fields of all operations, and each operation uses some of them. */
export interface KeeperOperation {
  readonly type: number
  readonly path: string
  readonly data: string
  readonly mode: number
  readonly version: number
  /** Fields of -1 match everything. */
  readonly stat: Stat
  readonly isWatched: boolean
  readonly filter: number
  readonly wantsStats: boolean
  readonly wantsData: boolean
}

/** A single operation `op`, or a multi or multiRead. */
export interface KeeperRequest {
  readonly op: number
  readonly parts: readonly KeeperOperation[]
}

/** The result of one operation. Children are sorted by name. */
export interface KeeperOpResult {
  readonly code: number
  /** Only in a multi or multiRead. */
  readonly type?: number
  readonly path?: string
  readonly data?: string
  readonly stat?: Stat
  readonly names?: readonly string[]
  readonly stats?: readonly Stat[]
  readonly values?: readonly string[]
}

export class KeeperModel {
  /** The numbers of replies that were compared, by opcode. */
  readonly counts: Map<number, number> = new Map()
  private readonly model: TreeModel
  /** The writes by "session xid". `due` is null until the transaction is committed. */
  private readonly writes = new Map<string, { readonly request: KeeperRequest; due: KeeperOpResult[] | null }>()

  constructor(model: TreeModel) {
    this.model = model
  }

  requested(sessionId: bigint, xid: number, request: KeeperRequest): void {
    if (!isKeeperReadOp(request.op)) this.writes.set(`${sessionId} ${xid}`, { request, due: null })
  }

  /** Checks the changes of a committed transaction. Call it before the model gets them. */
  committing(transaction: Transaction): void {
    const { sessionId, cxid, type, bytes, zxid } = transaction
    const write = this.writes.get(`${sessionId} ${cxid}`)
    // The upgrade of a local session may have the xid of the write that caused it.
    if (write === undefined || type === Op.createSession) return
    if (type === Op.error && TREE_INDEPENDENT_ERRORS.has(new ByteReader(bytes.subarray(TRANSACTION_HEADER_BYTES)).readInt()))
      return
    const { results, changes } = predictKeeperWrite(this.model, transaction, write.request)
    const brief = (list: readonly DecodedNodeChange[]) =>
      list.map((one) => [one.kind, one.path, one.data, one.isEphemeral, one.ttlMs])
    checkEqual(
      WRITES,
      () => `${hexText(zxid)} turns ${describeKeeperRequest(write.request)} into`,
      brief(transaction.changes),
      brief(changes),
    )
    write.due = results
  }

  answered(sessionId: bigint, xid: number, request: KeeperRequest, zxid: number, results: readonly KeeperOpResult[]): void {
    const { op, parts } = request
    const write = this.writes.get(`${sessionId} ${xid}`)
    if (!write?.due && TREE_INDEPENDENT_ERRORS.has(results[0]?.code ?? ErrorCode.OK)) return
    const read = (part: KeeperOperation): KeeperOpResult => ({
      ...(op === Op.multiRead && { type: part.type === KeeperOp.filteredList ? Op.getChildren2 : part.type }),
      ...readPart(this.model, part, zxid),
    })
    const due = write === undefined ? parts.map(read) : write.due
    const invariant = write === undefined ? 'reads equal the model' : WRITES
    for (const [index, result] of results.entries())
      checkEqual(
        invariant,
        () => `result ${index} of ${describeKeeperRequest(request)} at ${hexText(zxid)} is`,
        result,
        due?.[index] ?? null,
      )
    this.counts.set(op, (this.counts.get(op) ?? 0) + 1)
  }
}

export function isKeeperReadOp(op: number): boolean {
  return op === Op.multiRead || op === KeeperOp.filteredList || op === KeeperOp.listWithData
}

export function isMultiOp(op: number): boolean {
  return op === Op.multi || op === Op.multiRead
}

export function describeKeeperRequest({ op, parts }: KeeperRequest): string {
  const list = parts.map(({ type, path }) => `${type} ${path}`).join(', ')
  return isMultiOp(op) ? `${op} (${list})` : list
}

/** The results and changes of a write, and a copy of the model after it. */
export function predictKeeperWrite(
  before: TreeModel,
  stamp: TransactionStamp,
  { op, parts }: KeeperRequest,
): { readonly results: KeeperOpResult[]; readonly changes: DecodedNodeChange[]; readonly after: TreeModel } {
  const after = before.copy()
  const results: KeeperOpResult[] = []
  const changes: DecodedNodeChange[] = []
  for (const [index, part] of parts.entries()) {
    const { type, path } = part
    const effect = effectOf(after, part)
    if (typeof effect !== 'number') {
      after.apply(stamp, effect)
      changes.push(effect)
    } else if (effect !== ErrorCode.OK) {
      const codeAt = (at: number): number => (at < index ? ErrorCode.OK : at > index ? ErrorCode.RUNTIME_INCONSISTENCY : effect)
      const failures = parts.map((_, at) => ({ ...(op === Op.multi && { type: Op.error }), code: codeAt(at) }))
      return { results: failures, changes: [], after: before }
    }
    results.push({
      ...(op === Op.multi && { type }),
      code: ErrorCode.OK,
      ...((type === Op.create || type === KeeperOp.createIfNotExists) && { path }),
      ...(type === Op.setData && { stat: (after.at(path) as ModelNode).stat }),
    })
  }
  return { results, changes, after }
}

/** The change that an operation makes, or its result code if it makes none. */
function effectOf(model: TreeModel, part: KeeperOperation): DecodedNodeChange | number {
  const { type, path, data, version } = part
  if (type === Op.create || type === KeeperOp.createIfNotExists) return creationOf(model, part)
  const stat = model.at(path)?.stat
  const isMatch = stat !== undefined && (version === -1 || version === stat.version)
  if (type === KeeperOp.checkNotExists) return isMatch ? ErrorCode.NODE_EXISTS : ErrorCode.OK
  if (type === KeeperOp.tryRemove) return isMatch && stat.numChildren === 0 ? deleteChangeFor(path) : ErrorCode.OK
  if (!isMatch) return stat === undefined ? ErrorCode.NO_NODE : ErrorCode.BAD_VERSION
  if (type === Op.setData) return { ...deleteChangeFor(path), kind: 'set', data }
  if (type === Op.delete) return stat.numChildren === 0 ? deleteChangeFor(path) : ErrorCode.NOT_EMPTY
  const differs = ([field, value]: [string, unknown]): boolean => Number(value) !== -1 && value !== stat[field as keyof Stat]
  return type === KeeperOp.checkStat && Object.entries(part.stat).some(differs) ? ErrorCode.BAD_VERSION : ErrorCode.OK
}

function creationOf(model: TreeModel, { type, path, data, mode }: KeeperOperation): DecodedNodeChange | number {
  // The workload sends the sequential mode only with `createIfNotExists` (opcode 502), which rejects it.
  if (mode === CreateMode.persistentSequential) return ErrorCode.BAD_ARGUMENTS
  if (model.at(path) !== null) return type === Op.create ? ErrorCode.NODE_EXISTS : ErrorCode.OK
  const parent = model.at(parentOf(path))
  if (parent === null && parentOf(path) !== '/') return ErrorCode.NO_NODE
  if (parent?.stat.ephemeralOwner) return ErrorCode.NO_CHILDREN_FOR_EPHEMERALS
  const ttlMs = mode === CreateMode.container ? 0 : null
  return { ...deleteChangeFor(path), kind: 'create', data, isEphemeral: mode === CreateMode.ephemeral, ttlMs }
}

function readPart(
  model: TreeModel,
  { type, path, filter, wantsStats, wantsData }: KeeperOperation,
  zxid: number,
): KeeperOpResult {
  const node = model.at(path, zxid)
  if (node === null) return { code: ErrorCode.NO_NODE }
  const found = { code: ErrorCode.OK, stat: node.stat }
  if (type === Op.exists) return found
  if (type === Op.getData) return { ...found, data: node.data }
  const isFiltered = type >= KeeperOp.filteredList && filter !== ListFilter.all
  const children = model
    .children(path, zxid)
    .sort()
    .map((child) => ({ name: child.slice(path.length + 1), ...(model.at(child, zxid) as ModelNode) }))
    .filter(({ stat }) => !isFiltered || (stat.ephemeralOwner !== 0n) === (filter === ListFilter.ephemeral))
  const names = children.map(({ name }) => name)
  if (type === Op.getChildren) return { code: ErrorCode.OK, names }
  if (type !== KeeperOp.listWithData) return { ...found, names }
  const stats = wantsStats ? children.map(({ stat }) => stat) : []
  return { ...found, names, stats, values: wantsData ? children.map(({ data }) => data) : [] }
}
