import {
  type ByteReader,
  DecodeError,
  isCreateMode,
  isEphemeralMode,
  isKeeperWrite,
  isTtlMode,
  KeeperOp,
  Op,
} from '@tskeeper/protocol/server'
import { ACL_ENTRY_BYTES_MIN } from '../acl/acl-bytes.ts'
import type { OriginalMultiOp } from '../database/multi-applier.ts'
import { STAT_BYTES } from '../nodes/node-fields.ts'

/** Up to this size, the number of ops is estimated from the length alone. */
const ESTIMATED_BYTES_MAX = 4096
/** The size of a delete op with a short path. */
const SHORT_OP_BYTES = 32
const ALWAYS = (): boolean => true

/**
 * Counts a multi's ops, reading from `input.position` through its end header. Returns -1 if the multi is malformed: an
 * operation that a multi cannot contain, a null in place of a required value, or invalid create flags. Throws `DecodeError` if
 * the input ends early. `mayUseKeeper` is asked at each op with a `KeeperOp` other than `checkStat`.
 */
export function countMultiOps(input: ByteReader, mayUseKeeper: () => boolean = ALWAYS): number {
  for (let count = 0; ; count++) {
    const type = input.readInt()
    const isDone = input.readBoolean()
    input.readInt()
    if (isDone) return count
    if (!skipMultiOp(type, input) || (isKeeperWrite(type) && type !== KeeperOp.checkStat && !mayUseKeeper())) return -1
  }
}

/** Estimates the number of a multi's ops. Returns 0 for a long multi that is malformed. Does not move `input`. */
export function estimateMultiOps(input: ByteReader): number {
  const length = input.remaining()
  if (length <= ESTIMATED_BYTES_MAX) return Math.ceil(length / SHORT_OP_BYTES)
  return Math.max(peek(input, countMultiOps) ?? 0, 0)
}

/**
 * The ops of a multi that the log records with another type. Null if there are none, or if the multi is malformed. Does not move `input`.
 */
export function opsLoggedAsOtherType(input: ByteReader): readonly OriginalMultiOp[] | null {
  return peek(input, findRequestedOps)
}

export function isLoggedAsOtherType(type: number): boolean {
  return type === Op.create2 || isKeeperWrite(type)
}

/**
 * The index of the first op that creates an ephemeral node; -1 if none does, or if the multi is malformed. Does not move
 * `input`.
 */
export function firstEphemeralOpIndex(input: ByteReader): number {
  return peek(input, () => findOps(input, isEphemeralCreate))?.[0]?.index ?? -1
}

/** The reader is just past the op. A create record ends with its flags. */
function isEphemeralCreate(type: number, { view, position }: ByteReader): boolean {
  if (type !== Op.create && type !== Op.create2 && type !== KeeperOp.createIfNotExists) return false
  const flags = view.getInt32(position - 4)
  return isCreateMode(flags) && isEphemeralMode(flags)
}

/** Calls `read` and restores the position. Returns null if the input ends early. */
function peek<Result>(input: ByteReader, read: (input: ByteReader) => Result): Result | null {
  const begin = input.position
  try {
    return read(input)
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return null
  } finally {
    input.position = begin
  }
}

function findRequestedOps(input: ByteReader): readonly OriginalMultiOp[] | null {
  return findOps(input, isLoggedAsOtherType)
}

function findOps(input: ByteReader, isWanted: (type: number, input: ByteReader) => boolean): readonly OriginalMultiOp[] | null {
  let found: OriginalMultiOp[] | null = null
  for (let index = 0; ; index++) {
    const type = input.readInt()
    const isDone = input.readBoolean()
    input.readInt()
    if (isDone) return found
    if (!skipMultiOp(type, input)) return null
    if (!isWanted(type, input)) continue
    found ??= []
    found.push({ index, op: type })
  }
}

/** Moves past the record of one op. Returns false if it is malformed. */
export function skipMultiOp(type: number, input: ByteReader): boolean {
  if (input.readSlice() < 0) return false
  switch (type) {
    case Op.create:
    case Op.create2:
    case Op.createContainer:
    case KeeperOp.createIfNotExists:
      return skipCreate(input, false)
    case Op.createTTL:
      return skipCreate(input, true)
    case Op.delete:
    case Op.check:
    case KeeperOp.checkNotExists:
    case KeeperOp.tryRemove:
      input.readInt()
      return true
    case KeeperOp.checkStat:
      for (let left = 4 + STAT_BYTES; left > 0; left -= 4) input.readInt()
      return true
    case Op.setData:
      input.readSlice()
      input.readInt()
      return true
    default:
      return false
  }
}

function skipCreate(input: ByteReader, hasTtl: boolean): boolean {
  input.readSlice()
  const aclCount = input.readCount(ACL_ENTRY_BYTES_MIN)
  if (aclCount < 0) return false
  for (let i = 0; i < aclCount; i++) {
    input.readInt()
    input.readSlice()
    input.readSlice()
  }
  const flags = input.readInt()
  if (hasTtl) input.readLong()
  // The flags of a createTTL are checked when the op is prepared, so that only that op fails.
  return hasTtl || (isCreateMode(flags) && !isTtlMode(flags))
}
