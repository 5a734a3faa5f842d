// The data of `<queue>/replies/<id>`. The caller creates the node empty. The transaction that ends the job writes it once: a word, a
// newline, and the content. If there is no room for that, it writes no data, and only the node's version tells that the job has ended.

import { utf8Bytes, utf8Read } from '../utf8.ts'

/**
 * `done` has the result as its content, and `failed` the reason. `undelivered` means that the job is done, and says why its result is
 * missing.
 */
export interface JobReply {
  readonly outcome: (typeof OUTCOMES)[number]
  readonly content: Uint8Array
}

const OUTCOMES = ['done', 'failed', 'cancelled', 'undelivered'] as const
const NEWLINE = 0x0a

export function replyData({ outcome, content }: JobReply): Uint8Array {
  const head = utf8Bytes(`${outcome}\n`)
  const data = new Uint8Array(head.length + content.length)
  data.set(head)
  data.set(content, head.length)
  return data
}

/** Null if the data is no reply. */
export function parseReply(data: Uint8Array): JobReply | null {
  const end = data.indexOf(NEWLINE)
  const word = end < 0 ? '' : utf8Read(data, 0, end)
  const outcome = OUTCOMES.find((each) => each === word)
  return outcome === undefined ? null : { outcome, content: data.subarray(end + 1) }
}
