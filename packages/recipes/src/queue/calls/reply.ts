// The write by which the end of a job answers its caller: see `job-calls.ts`.

import { encodeText, type TransactionOperation } from '@tskeeper/client'
import { rules } from '@tskeeper/protocol/basics'
import * as layouts from '@tskeeper/protocol/layouts'
import { failureReasonText } from '../../argument-rules.ts'
import { type Codec, encodeForWrite } from '../../value/codec.ts'
import type { QueuePaths } from '../queue-paths.ts'

export type ReplyWrite = TransactionOperation & { readonly type: 'set'; readonly data: Uint8Array }

const NO_DATA = new Uint8Array(0)

export const CANCELLED: layouts.JobReply = { outcome: 'cancelled', content: NO_DATA }
export const DONE: layouts.JobReply = { outcome: 'done', content: NO_DATA }

export function failedReply(reason: string): layouts.JobReply {
  return { outcome: 'failed', content: encodeText(reason) }
}

/** Never throws: a result that cannot be encoded is no reason to do the job again. */
export function resultReply(result: unknown, codec: Codec<unknown> | undefined): layouts.JobReply {
  try {
    const encoded = codec === undefined ? (result ?? NO_DATA) : encodeForWrite(codec, result)
    if (typeof encoded === 'string') return { outcome: 'done', content: encodeText(encoded) }
    if (rules.isBytes(encoded)) return { outcome: 'done', content: new Uint8Array(encoded) }
    throw new TypeError("it is neither text nor bytes, so give the worker's queue a resultCodec that encodes it")
  } catch (error) {
    return { outcome: 'undelivered', content: encodeText(failureReasonText(error)) }
  }
}

/** Null if the job is no call. The write fails if the caller has left, or has its reply already, as after a requeue. */
export function replyWriteOf(paths: QueuePaths, job: layouts.JobName, reply: layouts.JobReply): ReplyWrite | null {
  return job.isCall ? { type: 'set', path: paths.reply(job.lastingId), data: layouts.replyData(reply), version: 0 } : null
}

/** What to try after a write has failed for its size: the same without data. */
export function emptied(write: ReplyWrite): ReplyWrite | null {
  return write.data.length === 0 ? null : { ...write, data: NO_DATA }
}
