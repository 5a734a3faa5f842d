// The operations. They keep the protocol's names, so that logs and metrics are familiar to ZooKeeper operators.
// `opcode-table.ts` has their properties.

/** Every opcode of requests and transactions. */
export const Op = {
  closeSession: -11,
  /** Created by servers from the connect handshake. Never sent by clients. */
  createSession: -10,
  /** The type of a refused transaction and of a failed part of a multi; not a request. */
  error: -1,
  /** The type of a notification in some clients' tables; not a request. */
  notification: 0,
  create: 1,
  delete: 2,
  exists: 3,
  getData: 4,
  setData: 5,
  getACL: 6,
  setACL: 7,
  getChildren: 8,
  sync: 9,
  ping: 11,
  getChildren2: 12,
  /** Only as a part of a multi. */
  check: 13,
  multi: 14,
  create2: 15,
  reconfig: 16,
  checkWatches: 17,
  removeWatches: 18,
  createContainer: 19,
  /** Made by the leader for empty containers and nodes past their TTL; never sent by clients. */
  deleteContainer: 20,
  createTTL: 21,
  multiRead: 22,
  auth: 100,
  setWatches: 101,
  sasl: 102,
  getEphemerals: 103,
  getAllChildrenNumber: 104,
  setWatches2: 105,
  addWatch: 106,
  whoAmI: 107,
} as const

/** A valid opcode. */
export type Op = (typeof Op)[keyof typeof Op]

/** The name of a valid opcode. */
export type OpName = keyof typeof Op

const names = new Map<number, string>(Object.entries(Op).map(([name, op]) => [op, name]))

/** The operation's name in the protocol, or `unknown <number>`. */
export function opName(op: number): string {
  return names.get(op) ?? `unknown ${op}`
}
