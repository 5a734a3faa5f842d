// Asks the servers about a queue if they have tskeeper's extension for queues: see the protocol's `queue-extension.ts`.

import { isZooKeeperError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { type HeldJob, hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import * as queues from '@tskeeper/protocol/queues'
import { pause } from '../session/cancellation.ts'
import { exponentialDelayMs, retryAcrossSessions } from '../session/retry.ts'
import { listingOf, readBacklog, readListing } from './fallback/backlog-cache.ts'
import { QueueHome } from './queue-home.ts'
import type { ServerSupport } from './server-support.ts'

/** The delays between requests that find a server not ready. */
const NOT_READY_MS = 5
const NOT_READY_MS_MAX = 250
/** The share of a reply that is reserved for one job. A claim's reply has its path twice, and a key can take 1,000 bytes. */
const REPLY_BYTES_PER_JOB = 4096

export interface Reading<Answer> {
  readonly answer: Answer
  readonly held: readonly HeldJob[]
}

type Queries = queues.JobQueries

export class QueueExtension {
  readonly #zk: ZooKeeper
  readonly #home: QueueHome
  readonly #support: ServerSupport

  constructor(home: QueueHome) {
    this.#zk = home.zk
    this.#home = home
    this.#support = home.client.support
  }

  /** Whether the leader may rewrite this queue's writes. Null until the member has been asked. */
  get isUsable(): boolean | null {
    return this.#support.isRefused(this.#home.serverPath) ? false : this.#support.memberHasExtension
  }

  /** Like `isUsable`, but asks the member if necessary. */
  async probe(signal: AbortSignal | null): Promise<boolean> {
    if (this.isUsable === null) await this.#askMember(signal)
    return this.isUsable === true
  }

  get allowsGroups(): boolean {
    return this.#support.allowsGroups
  }

  /** Rejects if the member is one of 0.11.0. */
  async requireGroups(): Promise<void> {
    while (!this.allowsGroups) {
      await this.#askMember(null)
      if (this.#support.memberHasExtension !== true || this.allowsGroups) continue
      const { queue } = this.#home.paths
      const message = `${queue} cannot take groups or calls while a server runs tskeeper 0.11.0: upgrade all servers and workers to 0.12.0`
      throw new ZooKeeperError('UNIMPLEMENTED', message, { path: queue })
    }
  }

  /** A path without jobs shows what the member can do, and does not make it build an index. */
  async #askMember(signal: AbortSignal | null): Promise<void> {
    const empty = new QueueHome(this.#zk, this.#home.paths.claims)
    await new QueueExtension(empty).read({ kind: 'size' }, signal)
  }

  /** The most jobs that one request may ask for, so that their names fit into its reply. */
  get batchMax(): number {
    return Math.min(queues.BATCH_MAX, Math.ceil(hooksOf(this.#zk).maxReplyBytes / REPLY_BYTES_PER_JOB))
  }

  /** The leader lacks the extension, or a server lacks the memory for it. */
  noteRefusal(): void {
    this.#support.noteRefusal(this.#home.serverPath)
  }

  /** Sends one read before it returns. Null if the fallback must answer. */
  async readOnce<Answer>(read: queues.JobQuery | queues.Look): Promise<Reading<Answer> | 'building' | null> {
    const reading = await hooksOf(this.#zk).readQueue<Answer>(this.#home.paths.entries, read)
    this.#support.memberHasExtension = reading !== null
    if (typeof reading?.reply === 'object') this.#support.memberKnowsGroups = reading.reply.knowsGroups === true
    if (reading?.reply === 'refused') this.noteRefusal()
    if (reading === null || reading.reply === 'refused') return null
    return reading.reply === 'building' ? reading.reply : { answer: reading.reply.answer, held: reading.held }
  }

  /** Like `readOnce`, but waits for a connection, and until the member's index is whole. */
  async read<Answer>(read: Parameters<QueueExtension['readOnce']>[0], signal: AbortSignal | null): Promise<Answer | null> {
    for (let count = 1; this.#support.memberHasExtension !== false; count++) {
      const reading = await retryAcrossSessions(this.#zk, signal, () => this.readOnce<Answer>(read)).catch(
        async (error: unknown) => {
          if (isZooKeeperError(error, 'NO_AUTH') && queues.showsClaims(read.kind)) await this.#throwForClosedDirectory(signal)
          throw error
        },
      )
      if (reading !== 'building') return reading && reading.answer
      await this.untilReady(count, signal)
    }
    return null
  }

  /** The member's refusal does not say which of the two directories is closed. */
  async #throwForClosedDirectory(signal: AbortSignal | null): Promise<void> {
    const zk = this.#zk
    const { entries, claims } = this.#home.paths
    for (const directory of [entries, claims]) await retryAcrossSessions(zk, signal, () => zk.exists(directory))
  }

  /** Answers from the member's index, or else from a listing. That shows all at once, so its pages have no limit. */
  async ask<Kind extends keyof Queries>(
    query: queues.JobQuery<Kind> & { readonly kind: Kind },
    signal: AbortSignal | null,
  ): Promise<Queries[Kind]['answer']> {
    const any = query as queues.JobQuery
    const answer = await this.read<Queries[Kind]['answer']>(any, signal)
    if (answer !== null) return answer
    const { jobs, claims } = queues.showsClaims(query.kind)
      ? await readListing(this.#home, signal)
      : listingOf(await readBacklog(this.#home, signal), null)
    jobs.setClaims(claims ?? [])
    const all = Number.POSITIVE_INFINITY
    return queues.answerQuery(jobs.index, any.kind === 'page' ? { ...any, count: all } : any, all, all) as Queries[Kind]['answer']
  }

  /** Backs off after the `count`th answer in a row that was not ready. */
  untilReady(count: number, signal: AbortSignal | null): Promise<void> {
    const delayMs = exponentialDelayMs(NOT_READY_MS, NOT_READY_MS_MAX, count)
    return pause(this.#zk, delayMs * (1 - this.#zk.runtime.random.next() / 2), signal)
  }
}
