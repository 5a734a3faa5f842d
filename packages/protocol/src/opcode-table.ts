// The properties of each opcode. The compiler demands a row for each key of `Op`, and a value in each column. ClickHouse Keeper's
// opcodes have no rows: `standsFor` maps them to ordinary ones.
//
// The client does not need this module. Its top level has no side effects, so that bundlers leave it out.

import { Op, type OpName } from './opcodes.ts'

export interface OpInfo {
  /** `path` if the request's record begins with a path. Null if no client may send the opcode as a request of its own. */
  readonly request: 'path' | 'other' | null
  /**
   * The kind of transaction that has the opcode as its type, or null if none has. A `node` transaction changes one node, and its
   * record begins with that node's path. A `no-op` changes nothing.
   */
  readonly txn: 'node' | 'config' | 'session' | 'multi' | 'no-op' | null
  /**
   * The size of the reply, to estimate the cost of a queued read. `data` and `children` grow with the node that the request names,
   * whose record must be a path and a watch flag. Null for operations that are not estimated, such as writes.
   */
  readonly reply: 'small' | 'data' | 'children' | 'large' | null
  /** The name in `cons` and `reqs`. */
  readonly abbreviation: string | null
  /** Requests are counted in the metric `op_count_<metric>`. New sessions are counted from connect requests instead. */
  readonly metric: string | null
  /** The operation's name in the audit log. A multi has none, because its parts are audited. */
  readonly audit: 'create' | 'delete' | 'setData' | 'setAcl' | 'reconfig' | null
}

const TABLE: Readonly<Record<OpName, OpInfo>> = {
  closeSession: { request: 'other', txn: 'session', reply: null, abbreviation: 'CLOS', metric: 'close_session', audit: null },
  createSession: { request: null, txn: 'session', reply: null, abbreviation: 'SESS', metric: null, audit: null },
  error: { request: null, txn: 'no-op', reply: null, abbreviation: null, metric: null, audit: null },
  notification: { request: null, txn: null, reply: null, abbreviation: null, metric: null, audit: null },
  create: { request: 'path', txn: 'node', reply: null, abbreviation: 'CREA', metric: 'create', audit: 'create' },
  delete: { request: 'path', txn: 'node', reply: null, abbreviation: 'DELE', metric: 'delete', audit: 'delete' },
  exists: { request: 'path', txn: null, reply: 'small', abbreviation: 'EXIS', metric: 'exists', audit: null },
  getData: { request: 'path', txn: null, reply: 'data', abbreviation: 'GETD', metric: 'get_data', audit: null },
  setData: { request: 'path', txn: 'node', reply: null, abbreviation: 'SETD', metric: 'set_data', audit: 'setData' },
  getACL: { request: 'path', txn: null, reply: 'small', abbreviation: 'GETA', metric: 'get_acl', audit: null },
  setACL: { request: 'path', txn: 'node', reply: null, abbreviation: 'SETA', metric: 'set_acl', audit: 'setAcl' },
  getChildren: { request: 'path', txn: null, reply: 'children', abbreviation: 'GETC', metric: 'get_children', audit: null },
  sync: { request: 'path', txn: null, reply: 'small', abbreviation: 'SYNC', metric: 'sync', audit: null },
  ping: { request: 'other', txn: null, reply: 'small', abbreviation: 'PING', metric: 'ping', audit: null },
  getChildren2: { request: 'path', txn: null, reply: 'children', abbreviation: 'GETC', metric: 'get_children', audit: null },
  check: { request: null, txn: 'no-op', reply: null, abbreviation: 'CHEC', metric: 'check', audit: null },
  multi: { request: 'other', txn: 'multi', reply: null, abbreviation: 'MULT', metric: 'multi', audit: null },
  create2: { request: 'path', txn: 'node', reply: null, abbreviation: 'CREA', metric: 'create', audit: 'create' },
  reconfig: { request: 'other', txn: 'config', reply: null, abbreviation: 'RECO', metric: 'reconfig', audit: 'reconfig' },
  checkWatches: { request: 'path', txn: null, reply: 'small', abbreviation: 'CHKW', metric: 'check_watches', audit: null },
  removeWatches: { request: 'path', txn: null, reply: 'small', abbreviation: 'REMW', metric: 'remove_watches', audit: null },
  createContainer: { request: 'path', txn: 'node', reply: null, abbreviation: 'CREA', metric: 'create', audit: 'create' },
  deleteContainer: { request: null, txn: 'node', reply: null, abbreviation: 'DELE', metric: null, audit: null },
  createTTL: { request: 'path', txn: 'node', reply: null, abbreviation: 'CREA', metric: 'create', audit: 'create' },
  multiRead: { request: 'other', txn: null, reply: 'large', abbreviation: 'MLTR', metric: 'multi_read', audit: null },
  auth: { request: 'other', txn: null, reply: null, abbreviation: null, metric: null, audit: null },
  setWatches: { request: 'other', txn: null, reply: 'large', abbreviation: 'SETW', metric: 'set_watches', audit: null },
  sasl: { request: 'other', txn: null, reply: null, abbreviation: null, metric: null, audit: null },
  getEphemerals: { request: 'path', txn: null, reply: 'large', abbreviation: 'GETE', metric: 'get_ephemerals', audit: null },
  getAllChildrenNumber: {
    request: 'path',
    txn: null,
    reply: 'large',
    abbreviation: 'GETACN',
    metric: 'get_all_children_number',
    audit: null,
  },
  setWatches2: { request: 'other', txn: null, reply: 'large', abbreviation: 'STW2', metric: 'set_watches', audit: null },
  addWatch: { request: 'path', txn: null, reply: 'small', abbreviation: 'ADDW', metric: 'add_watch', audit: null },
  whoAmI: { request: 'other', txn: null, reply: 'small', abbreviation: 'HOMI', metric: 'who_am_i', audit: null },
}

/** The row of each opcode, in the order of `Op`. */
export const OP_INFO: ReadonlyMap<number, OpInfo> = /* @__PURE__ */ rowsByOpcode()

const FROM_CLIENT = 1
const TXN = 2
const WRITE = 4
const MULTI_PART = 8
const SINGLE_PATH = 16
const OP_MIN = -16
const OP_MAX = 127

/** The bits of each opcode, at `opcode - OP_MIN`: looked up for every request and transaction. */
const FLAGS = /* @__PURE__ */ flagsByOpcode()

/** Whether the operation goes through the transaction log. A check is written too, but only as a part of its multi. */
export function isWriteOp(op: number): boolean {
  return (flagsOf(op) & WRITE) !== 0
}

/** Whether a client may send the operation as a request; any other opcode ends the connection. */
export function isClientOp(op: number): boolean {
  return (flagsOf(op) & FROM_CLIENT) !== 0
}

/** Whether this release can apply a transaction of this type. */
export function isTxnType(type: number): boolean {
  return (flagsOf(type) & TXN) !== 0
}

/** Whether a part of a logged multi may have this type. A client's multi request may contain fewer operations. */
export function isMultiPartTxnType(type: number): boolean {
  return (flagsOf(type) & MULTI_PART) !== 0
}

/** Whether a transaction of this type changes exactly one path, which is the first field of its record. */
export function isSinglePathTxnType(type: number): boolean {
  return (flagsOf(type) & SINGLE_PATH) !== 0
}

function flagsOf(op: number): number {
  return op < OP_MIN || op > OP_MAX ? 0 : (FLAGS[op - OP_MIN] as number)
}

function rowsByOpcode(): Map<number, OpInfo> {
  return new Map(Object.entries(Op).map(([name, op]) => [op, TABLE[name as OpName]]))
}

function flagsByOpcode(): Uint8Array {
  const flags = new Uint8Array(OP_MAX - OP_MIN + 1)
  for (const [op, { request, txn }] of OP_INFO) flags[op - OP_MIN] = (request === null ? 0 : FROM_CLIENT) | txnFlags(txn)
  return flags
}

function txnFlags(txn: OpInfo['txn']): number {
  switch (txn) {
    case 'node':
      return TXN | WRITE | MULTI_PART | SINGLE_PATH
    case 'config':
      return TXN | WRITE | MULTI_PART
    case 'session':
    case 'multi':
      return TXN | WRITE
    case 'no-op':
      return TXN | MULTI_PART
    case null:
      return 0
  }
}
