// Asks the servers about a queue if they have tskeeper's extension for queues (see the protocol's `queue-extension.ts`), and remembers
// whether they have. The member's kind is known for one connection. The leader's can change at any time, and shows only in a refusal.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { type HeldJob, hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { rootClientOf } from '../nodes/directory.ts'
import { pause } from '../session/cancellation.ts'
import { exponentialDelayMs, retryAcrossSessions } from '../session/retry.ts'
import { readBacklog, readListing } from './fallback/backlog-cache.ts'

/** After a refusal, the fallback serves a queue this long. */
const REFUSED_MS = 60_000
/** The delays between requests that find a server not ready. */
const NOT_READY_MS = 5
const NOT_READY_MS_MAX = 250
/** The share of a reply that is reserved for one job. A claim's reply has its path twice, and a key can take 1,000 bytes. */
const REPLY_BYTES_PER_JOB = 4096

interface Support {
  /** Null until the present connection's member has answered. */
  member: boolean | null
  /** By path on the server, the earliest first. */
  readonly refusedUntilMs: Map<string, number>
}

const supportOfClient = new WeakMap<ZooKeeper, Support>()

export interface Reading<Answer> {
  readonly answer: Answer
  readonly held: readonly HeldJob[]
}

type Queries = queues.JobQueries

export class QueueExtension {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #entries: string
  readonly #claims: string
  readonly #support: Support

  constructor(zk: ZooKeeper, path: string) {
    this.#zk = zk
    this.#path = path
    this.#entries = `${path}/${layouts.ENTRIES_DIRECTORY}`
    this.#claims = `${path}/${layouts.CLAIMS_DIRECTORY}`
    this.#support = supportOfClient.get(rootClientOf(zk)) ?? addSupport(rootClientOf(zk))
  }

  /** Whether the leader may rewrite this queue's writes. Null until the member has been asked. */
  get isUsable(): boolean | null {
    const { member, refusedUntilMs } = this.#support
    const untilMs = refusedUntilMs.size === 0 ? undefined : refusedUntilMs.get(this.#zk.chroot + this.#path)
    return untilMs !== undefined && this.#zk.runtime.clock.monotonicMs() < untilMs ? false : member
  }

  /** Like `isUsable`, but asks the member if necessary. */
  async probe(signal: AbortSignal | null): Promise<boolean> {
    // A path without jobs shows what the member can do, and does not make it build an index.
    if (this.isUsable === null) await new QueueExtension(this.#zk, this.#claims).read({ kind: 'size' }, signal)
    return this.isUsable === true
  }

  /** The most jobs that one request may ask for, so that their names fit into its reply. */
  get batchMax(): number {
    return Math.min(queues.BATCH_MAX, Math.ceil(hooksOf(this.#zk).maxReplyBytes / REPLY_BYTES_PER_JOB))
  }

  /** The leader lacks the extension, or a server lacks the memory for it. */
  noteRefusal(): void {
    const { refusedUntilMs } = this.#support
    const nowMs = this.#zk.runtime.clock.monotonicMs()
    for (const [key, untilMs] of refusedUntilMs) if (untilMs > nowMs || !refusedUntilMs.delete(key)) break
    refusedUntilMs.set(this.#zk.chroot + this.#path, nowMs + REFUSED_MS)
  }

  /** Sends one read before it returns. Null if the fallback must answer. */
  async readOnce<Answer>(read: queues.JobQuery | queues.Look): Promise<Reading<Answer> | 'building' | null> {
    const reading = await hooksOf(this.#zk).readQueue<Answer>(this.#entries, read)
    this.#support.member = reading !== null
    if (reading?.reply === 'refused') this.noteRefusal()
    if (reading === null || reading.reply === 'refused') return null
    return reading.reply === 'building' ? reading.reply : { answer: reading.reply.answer, held: reading.held }
  }

  /** Like `readOnce`, but waits for a connection, and until the member's index is whole. */
  async read<Answer>(read: Parameters<QueueExtension['readOnce']>[0], signal: AbortSignal | null): Promise<Answer | null> {
    for (let count = 1; this.#support.member !== false; count++) {
      const reading = await retryAcrossSessions(this.#zk, signal, () => this.readOnce<Answer>(read)).catch(
        async (error: unknown) => {
          // The refusal does not say which of the two directories is closed.
          if (isZooKeeperError(error, 'NO_AUTH') && queues.showsClaims(read.kind))
            await retryAcrossSessions(this.#zk, signal, () =>
              this.#zk.exists(this.#entries).then(() => this.#zk.exists(this.#claims)),
            )
          throw error
        },
      )
      if (reading !== 'building') return reading && reading.answer
      await this.untilReady(count, signal)
    }
    return null
  }

  /** Answers from the member's index, or else from a listing. That shows all at once, so its pages have no limit. */
  async ask<Kind extends keyof Queries>(
    query: queues.JobQuery<Kind> & { readonly kind: Kind },
    signal: AbortSignal | null,
  ): Promise<Queries[Kind]['answer']> {
    const any = query as queues.JobQuery
    const answer = await this.read<Queries[Kind]['answer']>(any, signal)
    if (answer !== null) return answer
    const [index, claims] = queues.showsClaims(query.kind)
      ? await readListing(this.#zk, this.#path, signal)
      : [await readBacklog(this.#zk, this.#entries, signal), null]
    index.setClaims(claims ?? [])
    const all = Number.POSITIVE_INFINITY
    index.advance(this.#zk.runtime.clock.nowMs(), all)
    return queues.answerQuery(index, any.kind === 'page' ? { ...any, count: all } : any, all, all) as Queries[Kind]['answer']
  }

  /** Backs off after the `count`th answer in a row that was not ready. */
  untilReady(count: number, signal: AbortSignal | null): Promise<void> {
    const delayMs = exponentialDelayMs(NOT_READY_MS, NOT_READY_MS_MAX, count)
    return pause(this.#zk, delayMs * (1 - this.#zk.runtime.random.next() / 2), signal)
  }
}

function addSupport(root: ZooKeeper): Support {
  const support: Support = { member: null, refusedUntilMs: new Map() }
  hooksOf(root).onSessionChange(() => (support.member = null))
  supportOfClient.set(root, support)
  return support
}
