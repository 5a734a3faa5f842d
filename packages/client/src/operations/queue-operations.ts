// The requests of the queue extension: see the protocol's `queue-extension.ts`.

import { type Acl, CreateMode, ErrorCode, Op, readMultiHeader, STAT_SIZE } from '@tskeeper/protocol'
import { ATTEMPT_NODE, CLAIMS_DIRECTORY } from '@tskeeper/protocol/layouts'
import { CLAIM_REQUEST_NAME, type ClaimRequest, QUEUE_MARKER, type QueueReply } from '@tskeeper/protocol/queues'
import { encodeText } from '../data-encoding.ts'
import { readStat, type Stat } from '../stat.ts'
import { type MultiOp, multi, transactionError } from './multi-operations.ts'
import type { Operation } from './operation.ts'

/** A job that the leader has claimed for this session. */
export interface GrantedJob {
  readonly name: string
  /** Whether the claim has counted the attempt in the entry's Stat. */
  isCounted: boolean
}

/** A claim of this session, with its entry. */
export interface HeldJob {
  readonly name: string
  readonly czxid: bigint
  readonly data: Uint8Array
  readonly stat: Stat
}

/** Null if the server lacks the extension. */
export type QueueReading<Answer> = { readonly reply: QueueReply<Answer>; readonly held: readonly HeldJob[] } | null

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
    for (let left = input.readCount(STAT_SIZE); left > 0; left--) {
      const [name, czxid] = [input.readString() ?? '', input.readLong()]
      held.push({ name, czxid, data: input.readBuffer() ?? new Uint8Array(0), stat: readStat(input) })
    }
    return { reply, held }
  },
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
export const claimJobs: Operation<readonly MultiOp[], GrantedJob[]> = {
  op: multi.op,
  name: multi.name,
  isWrite: true,
  watchKind: null,
  resultIfMissing: undefined,
  encode: multi.encode,
  decode: (input, { body }) => {
    const [jobs, codes]: [GrantedJob[], number[]] = [[], []]
    for (let header = readMultiHeader(input); !header.done; header = readMultiHeader(input)) {
      if (header.type === Op.error) codes.push(input.readInt())
      else if (header.type === Op.setData) readStat(input)
      else if (header.type === Op.create) {
        const path = input.readString() ?? ''
        const [name, last] = [path.slice(path.lastIndexOf('/') + 1), jobs.at(-1)]
        if (name === ATTEMPT_NODE && last !== undefined) last.isCounted = true
        else jobs.push({ name, isCounted: false })
      }
    }
    if (codes.length > 0) throw transactionError(codes.filter((code) => code !== ErrorCode.OK).slice(0, 1), body)
    return jobs
  },
}
