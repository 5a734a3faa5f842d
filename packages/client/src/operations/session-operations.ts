// Internal requests that the session sends on its own.

import { type ByteReader, CONFIRMED_SYNC_PATH, encodeResumePoint, LINEARIZABLE_SYNC_PATH, Op } from '@tskeeper/protocol'
import { TransactionError } from '../errors.ts'
import { type MissedEvents, readMissedEvents } from '../watch/missed-events.ts'
import type { SetWatchesBatch } from '../watch/watch-table.ts'
import { checkOnlyMulti, type MultiOp } from './multi-operations.ts'
import type { Operation } from './operation.ts'

/** Ends the session. */
export const closeSession: Operation<undefined, true> = {
  op: Op.closeSession,
  name: 'closeSession',
  isWrite: true,
  watchKind: null,
  resultIfMissing: undefined,
  encode: () => undefined,
  decode: () => true,
}

/** A sync whose result says whether a quorum has confirmed it. */
export const syncFenceOperation: Operation<undefined, boolean> = {
  op: Op.sync,
  name: 'sync',
  isWrite: false,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out) => out.writeString(LINEARIZABLE_SYNC_PATH),
  decode: (input) => input.readString() === CONFIRMED_SYNC_PATH,
}

/** A check of the server's root. It ignores the chroot, because the chroot node may not exist. */
const ROOT_CHECK: readonly MultiOp[] = [{ op: Op.check, path: '/', serverPath: '/', version: -1 }]

/** A transaction that changes nothing, but that a quorum must commit. */
export const noOpWriteOperation: Operation<undefined, undefined> = {
  op: Op.multi,
  name: 'multi',
  isWrite: false,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, request) => checkOnlyMulti.encode(out, { ...request, body: ROOT_CHECK }),
  decode: (input, request) => {
    try {
      checkOnlyMulti.decode(input, { ...request, body: ROOT_CHECK })
    } catch (error) {
      // Treat NO_AUTH as success: a quorum commits a failed transaction too, so it still works as a read fence and needs no permission.
      if (!(error instanceof TransactionError) || error.code !== 'NO_AUTH') throw error
    }
    return undefined
  },
}

/** The watches to restore, and the last zxid seen before the connection was lost. */
export interface SetWatchesBody {
  readonly relativeZxid: bigint
  readonly batch: SetWatchesBatch
}

/** Restores one-shot watches, the only kind that servers before 3.6 support. */
export const setWatches: Operation<SetWatchesBody, MissedEvents | null> = {
  op: Op.setWatches,
  name: 'setWatches',
  isWrite: false,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, { body }) => {
    out.writeLong(body.relativeZxid)
    for (const paths of [body.batch.data, body.batch.exists, body.batch.children]) writePaths(out, paths)
  },
  decode: () => null,
}

/** Restores watches of all kinds. */
export const setWatches2: Operation<SetWatchesBody, MissedEvents | null> = {
  ...setWatches,
  op: Op.setWatches2,
  name: 'setWatches2',
  encode: (out, request) => {
    setWatches.encode(out, request)
    writePaths(out, request.body.batch.persistent)
    writePaths(out, request.body.batch['persistent-recursive'])
  },
  decode: (input, { body }) => (body.relativeZxid < 0n ? readMissedEvents(input) : null),
}

/** One reply to `queryWriteOutcomes`. `write-outcomes.ts` in the protocol package describes the fields. */
export interface WriteOutcomesReply {
  readonly isComplete: boolean
  /** The zxid to pass to the next query for the remaining outcomes; null if none remain. */
  readonly restAfter: bigint | null
  readonly list: readonly { readonly xid: number; readonly wireCode: number; readonly body: Uint8Array | null }[]
}

/** A field is null if the server does not report it. */
export interface ServerReport {
  readonly outcomes: WriteOutcomesReply | null
  readonly requestBytesMax: number | null
}

const LIMIT_SIZE = 4

/** Asks for the server's request limit, and for the results of the session's writes after a zxid, unless that is null. */
export const queryWriteOutcomes: Operation<bigint | null, ServerReport> = {
  op: Op.setWatches,
  name: 'setWatches',
  isWrite: false,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, { body }) => {
    out.writeLong(body === null ? 0n : encodeResumePoint(body))
    for (let list = 0; list < 3; list++) writePaths(out, [])
    // Accepts early moves, and asks for the limit: see the protocol's `write-outcomes.ts`.
    out.writeBoolean(body !== null)
    out.writeBoolean(true)
  },
  decode: (input) => {
    const outcomes = input.remaining() > LIMIT_SIZE ? readOutcomes(input) : null
    return { outcomes, requestBytesMax: input.remaining() > 0 ? input.readInt() : null }
  },
}

function readOutcomes(input: ByteReader): WriteOutcomesReply {
  const isComplete = input.readBoolean()
  const rest = input.readLong()
  const list = []
  while (input.remaining() > LIMIT_SIZE) list.push({ xid: input.readInt(), wireCode: input.readInt(), body: input.readBuffer() })
  return { isComplete, restAfter: rest < 0n ? null : rest, list }
}

/** One step of a SASL exchange; the result is the server's token. */
export const saslOperation: Operation<Uint8Array | null, Uint8Array | null> = {
  op: Op.sasl,
  name: 'sasl',
  isWrite: false,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, { body }) => out.writeBuffer(body ?? new Uint8Array(0)),
  decode: (input) => input.readBuffer(),
}

function writePaths(out: { writeInt(value: number): void; writeString(value: string): void }, paths: readonly string[]): void {
  out.writeInt(paths.length)
  for (const path of paths) out.writeString(path)
}
