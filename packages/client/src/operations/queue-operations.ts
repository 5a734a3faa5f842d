// The requests of the queue extension: see the protocol's `queue-extension.ts`.

import { type Acl, ByteReader, baseName, CreateMode, ErrorCode, Op, readMultiHeader, STAT_SIZE } from '@tskeeper/protocol'
import { CLAIMS_DIRECTORY } from '@tskeeper/protocol/layouts'
import { CLAIM_REQUEST_NAME, type ClaimRequest, QUEUE_MARKER } from '@tskeeper/protocol/queues'
import { encodeText } from '../data-encoding.ts'
import type { Grant, HeldJob, QueueReading } from '../recipe-hooks.ts'
import { readStat } from '../stat.ts'
import { type MultiOp, multi, transactionError } from './multi-operations.ts'
import type { Operation } from './operation.ts'

export const readQueue: Operation<{ readonly read: object; readonly bytesMax: number }, QueueReading<unknown>> = {
  op: Op.exists,
  name: 'exists',
  isWrite: false,
  watchKind: null,
  resultIfMissing: null,
  encode: (out, { serverPath, body }) => {
    out.writeString(serverPath)
    out.writeBoolean(false)
    out.writeInt(QUEUE_MARKER)
    out.writeInt(body.bytesMax)
    out.writeString(JSON.stringify(body.read))
  },
  decode: (input) => {
    if (input.remaining() <= STAT_SIZE) return null
    input.position += STAT_SIZE
    const reply = JSON.parse(input.readString() ?? '')
    const held: HeldJob[] = []
    const czxid = input.remaining() > 0 ? input.readLong() : 0n
    for (const name of reply.answer?.held ?? [])
      held.push({ name, czxid, data: input.readBuffer() ?? new Uint8Array(0), stat: readStat(input) })
    return { reply, held }
  },
}

const MULTI = {
  op: multi.op,
  name: multi.name,
  isWrite: true,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (...request: Parameters<typeof multi.encode>) => multi.encode(...request),
}

/** The two operations of a claim. `entries` is the directory of entries, and `chroot` the client's. */
export function claimOps(chroot: string, entries: string, request: ClaimRequest, acl: readonly Acl[]): MultiOp[] {
  const path = `${entries.slice(0, entries.lastIndexOf('/'))}/${CLAIMS_DIRECTORY}/${CLAIM_REQUEST_NAME}`
  const create = { data: encodeText(JSON.stringify(request)), acl, flags: CreateMode.ephemeral, ttlMs: null }
  return [
    { op: Op.create, path, serverPath: chroot + path, create },
    { op: Op.check, path: entries, serverPath: chroot + entries, version: QUEUE_MARKER },
  ]
}

/** Its results are those of the rewritten transaction. So the `failedIndex` of its error means nothing. */
export const claimJobs: Operation<readonly MultiOp[], Grant> = {
  ...MULTI,
  decode: (input, { body }) => {
    const begin = input.position
    const codes = [] as number[]
    const starts = [] as number[]
    const areCounted = [] as boolean[]
    // Each job has the create of its claim, and then a check, or the create and the delete that count the attempt.
    for (let header = readMultiHeader(input), isClaim = true; !header.done; header = readMultiHeader(input)) {
      if (header.type === Op.error) codes.push(input.readInt())
      else if (header.type === Op.setData) readStat(input)
      else if (header.type !== Op.create) {
        if (!isClaim) areCounted.push(header.type === Op.delete)
        isClaim = true
      } else {
        if (isClaim) starts.push(input.position - begin)
        isClaim = false
        input.readSlice()
      }
    }
    if (codes.length > 0) throw transactionError(codes.filter((code) => code !== ErrorCode.OK).slice(0, 1), body)
    const results = new Uint8Array(input.bytes.subarray(begin, input.position))
    const nameAt = (start: number): string => baseName(new ByteReader(results.subarray(start)).readString() ?? '')
    return { areCounted, names: () => starts.map(nameAt) }
  },
}

/** A transaction whose results are decoded only if it fails. */
export const endJobs: Operation<readonly MultiOp[], void> = {
  ...MULTI,
  decode: (input, request) => {
    if (input.view.getInt32(input.position) === Op.error) multi.decode(input, request)
  },
}
