// The caller's side of `call`. The put's transaction also creates the ephemeral node `<queue>/replies/<id>`, and the transaction that ends
// the job writes the outcome there (`reply.ts`). The caller watches that node, reads it, and deletes it.

import { decodeText, isZooKeeperError, type NodeValue, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { assert } from '@tskeeper/protocol/basics'
import * as layouts from '@tskeeper/protocol/layouts'
import { failureReasonText } from '../../argument-rules.ts'
import { nodeNameOf, readNode } from '../../nodes/directory.ts'
import { deleteGuaranteed } from '../../nodes/protected-create.ts'
import { recheckIntervalMs } from '../../session/background-loop.ts'
import { settlesWithin, unlessAborted } from '../../session/cancellation.ts'
import { retryAcrossSessions } from '../../session/retry.ts'
import { watchValue } from '../../session/shared-watch.ts'
import { followJob, type QueueLocation } from '../inspect/find-jobs.ts'
import { JobWriter } from '../put/job-writer.ts'
import type { NewJob } from '../put/new-job.ts'
import { CallError } from './call-error.ts'

/** The most reply nodes that one transaction deletes. */
const DELETES_MAX = 64

/** The reply's node once it is written, or `vanished` if the job has left the queue without writing it. */
type Ending = NodeValue | 'vanished'

export class JobCalls {
  readonly #zk: ZooKeeper
  readonly #queue: QueueLocation
  /** The reply nodes to delete at the end of this turn of the event loop. */
  #finished: string[] = []

  constructor(queue: QueueLocation) {
    this.#zk = queue.zk
    this.#queue = queue
  }

  /** Puts the job, and waits for its result. */
  async call<Result>(job: NewJob, decode: (data: Uint8Array) => Result, signal: AbortSignal | null): Promise<Result> {
    const { reply } = job
    assert(reply !== null, 'a call must have a reply')
    const jobId = nodeNameOf(reply)
    const writer = JobWriter.of(this.#zk, this.#queue.path)
    let path: string | null
    try {
      path = await writer.add(job, signal)
    } catch (error) {
      if (!isZooKeeperError(error) || !error.mayHaveBeenApplied) throw error
      // The put's transaction may still be under way.
      void writer.settled(reply).then(() => this.#delete(reply))
      throw this.#givenUp(jobId, error, false)
    }
    try {
      const ending = await this.#untilEnded(path, reply, signal).catch((error: unknown) =>
        Promise.reject(this.#givenUp(jobId, error, true)),
      )
      return this.#resultOf(jobId, ending, decode)
    } finally {
      this.#delete(reply)
    }
  }

  /** `path` is null for a job that has already left the queue. */
  async #untilEnded(path: string | null, reply: string, signal: AbortSignal | null): Promise<Ending> {
    const zk = this.#zk
    let job = path === null ? null : layouts.parseJobName(nodeNameOf(path))
    for (;;) {
      const watched = await unlessAborted(signal, watchValue(zk, reply, signal))
      if (watched === null) throw new ZooKeeperError('SESSION_EXPIRED', `${reply} has ended with its session, or was deleted`)
      if (isWritten(watched.value)) return watched.value
      if (job === null) return 'vanished'
      if (await settlesWithin(zk, recheckIntervalMs(zk), [watched.changed], signal)) {
        // Usually this is the reply, and another watch would only report its deletion.
        const node = await readNode(zk, reply, signal)
        if (node !== null && isWritten(node)) return node
      } else job = await this.#follow(job, signal)
    }
  }

  /** kazoo or an operator can remove a job without a reply. Null if the job is gone. The next read then shows a reply that it has left. */
  async #follow(job: layouts.JobName, signal: AbortSignal | null): Promise<layouts.JobName | null> {
    const zk = this.#zk
    try {
      const stat = await retryAcrossSessions(zk, signal, () => zk.exists(this.#queue.paths.job(job.name)))
      return stat === null ? await followJob(this.#queue, job, signal) : job
    } catch (error) {
      // A caller needs no permission to read jobs.
      if (isZooKeeperError(error, 'NO_AUTH')) return job
      throw error
    }
  }

  #resultOf<Result>(jobId: string, ending: Ending, decode: (data: Uint8Array) => Result): Result {
    const queue = this.#queue.path
    const job = `the job ${jobId} of ${queue}`
    const missing = (why: string, cause?: unknown): CallError =>
      new CallError('NO_RESULT', `${job} ${why}`, { queue, jobId, cause })
    if (ending === 'vanished')
      throw missing(
        `has left the queue without a reply: it was deleted, or its worker may not write below ${this.#queue.paths.replies}`,
      )
    const reply = layouts.parseReply(ending.data)
    if (reply === null) throw missing('has ended, but its reply was too large, or a quota or the memory was full')
    if (reply.outcome === 'cancelled') throw new CallError('JOB_CANCELLED', `${job} was cancelled`, { queue, jobId })
    if (reply.outcome === 'undelivered') throw missing(`is done, but its result cannot be encoded: ${decodeText(reply.content)}`)
    if (reply.outcome === 'failed') {
      const reason = decodeText(reply.content)
      throw new CallError('JOB_FAILED', `${job} has failed: ${reason}`, { queue, jobId, reason })
    }
    try {
      return decode(reply.content)
    } catch (error) {
      throw missing(`is done, but its result cannot be decoded: ${failureReasonText(error)}`, error)
    }
  }

  #givenUp(jobId: string, error: unknown, isStored: boolean): unknown {
    if (!isZooKeeperError(error)) return error
    const fate = isStored ? 'goes on' : 'may or may not have been stored'
    const details = { queue: this.#queue.path, jobId, isStored, cause: error.cause }
    return new CallError(error.code, `${error.message}; the job ${jobId} ${fate}`, details)
  }

  /** No caller waits for this. If it fails, the node ends with the session. */
  #delete(reply: string): void {
    if (this.#finished.length === 0) this.#zk.runtime.timers.soon(() => this.#deleteFinished())
    this.#finished.push(reply)
  }

  #deleteFinished(): void {
    const zk = this.#zk
    while (this.#finished.length > 0) {
      const paths = this.#finished.splice(0, DELETES_MAX)
      const deleting = expectingErrors(() => zk.multi(paths.map((path) => ({ type: 'delete', path }))))
      deleting.catch(() => Promise.allSettled(paths.map((path) => deleteGuaranteed(zk, path))))
    }
  }
}

function isWritten({ stat }: NodeValue): boolean {
  return stat.version > 0
}
