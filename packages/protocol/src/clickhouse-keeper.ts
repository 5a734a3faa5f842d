// The operations that ClickHouse Keeper adds to the client protocol. They exist only between a client and its server, and in the
// requests that a member forwards. No transaction has their types.
//
//   500  path | boolean watch | byte filter                                -> names | Stat
//   506  path | boolean watch | byte filter | boolean Stats | boolean data -> names | Stat | vector of Stats | vector of data
//   501  path | int version                                                -> nothing
//   502  as create                                                         -> path
//   504  path | int version | Stat                                         -> nothing
//   505  as delete                                                         -> nothing
//
// 500 and 506 may be parts of a multiRead, and the others parts of a multi.

import { Op } from './opcodes.ts'
import { CHECK_STAT } from './stat-check.ts'

export const KeeperOp = {
  filteredList: 500,
  checkNotExists: 501,
  createIfNotExists: 502,
  checkStat: CHECK_STAT as typeof CHECK_STAT,
  tryRemove: 505,
  listWithData: 506,
} as const

/** The filter of a filtered list request: which kinds of children it returns. */
export const ListFilter = { all: 0, persistent: 1, ephemeral: 2 } as const

/** ClickHouse reads this node on each new connection, outside any chroot. */
export const KEEPER_FLAGS_PATH = '/keeper/feature_flags'

/**
 * The size limit of a multiRead request. It may exceed `jute.maxbuffer`, because ClickHouse ignores that limit and never splits a
 * multiRead. That is safe, since reads are not logged.
 */
export const KEEPER_MULTI_READ_BYTES_MAX: number = 16 * 1024 * 1024

/** The ordinary operation that an extension counts as. Any other opcode is returned unchanged. */
export function standsFor(op: number): number {
  return op < KeeperOp.filteredList ? op : (STANDS_FOR.get(op) ?? op)
}

const STANDS_FOR: ReadonlyMap<number, number> = new Map([
  [KeeperOp.filteredList, Op.getChildren2],
  [KeeperOp.listWithData, Op.getChildren2],
  [KeeperOp.createIfNotExists, Op.create],
  [KeeperOp.tryRemove, Op.delete],
  // A check can be logged only as the part of a multi.
  [KeeperOp.checkNotExists, Op.multi],
  [KeeperOp.checkStat, Op.multi],
])

export function isKeeperWrite(op: number): boolean {
  return standsFor(op) !== op && standsFor(op) !== Op.getChildren2
}

/** Whether the frame whose length field is at `at` may be a long multiRead, judged by the bytes before `end`. */
export function mayBeKeeperMultiRead(view: DataView, at: number, end: number): boolean {
  return view.getInt32(at) <= KEEPER_MULTI_READ_BYTES_MAX && (end - at < 12 || view.getInt32(at + 8) === Op.multiRead)
}
