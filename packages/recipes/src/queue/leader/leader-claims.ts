// Lets the leader choose and claim jobs. A look follows in the same round trip, and brings their data.

import { decodeText, isZooKeeperError, makeUuid, type ZooKeeper } from '@tskeeper/client'
import { type Grant, type HeldJob, hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import * as layouts from '@tskeeper/protocol/layouts'
import type * as queues from '@tskeeper/protocol/queues'
import { nodeNameOf, parentPathOf, readNode } from '../../nodes/directory.ts'
import { isTransientError, retryInSession } from '../../session/retry.ts'
import type { Candidate, Claimed, JobClaims } from '../take/job-claims.ts'
import type { SourceQueue } from '../take/source-queue.ts'

/** Sends the look, and returns the session's new claims with this mark. */
type Look = (mark: string) => Promise<readonly HeldJob[]>

export class LeaderClaims {
  readonly #zk: ZooKeeper
  readonly #queue: SourceQueue
  readonly #claims: JobClaims

  constructor(queue: SourceQueue, claims: JobClaims) {
    this.#zk = queue.home.zk
    this.#queue = queue
    this.#claims = claims
  }

  claim(terms: queues.WorkerTerms, look: Look, signal: AbortSignal): Promise<Claimed> {
    const candidates: Candidate[] = []
    return this.#claims.collect(candidates, this.#ask(terms, look, candidates), signal)
  }

  /** Adds a candidate for each claim that the leader has made. Rejects only if it has made none. */
  async #ask(terms: queues.WorkerTerms, look: Look, candidates: Candidate[]): Promise<void> {
    const zk = this.#zk
    const { home, acl } = this.#queue
    const hooks = hooksOf(zk)
    const mark = makeUuid(zk.runtime.random)
    const { sessionId } = zk
    const [claiming, looking] = await Promise.allSettled([
      hooks.claimJobs(home.paths.entries, { terms, text: layouts.claimText(mark, hooks.name) }, acl),
      look(mark),
    ])
    const granted = claiming.status === 'fulfilled' ? claiming.value : await this.#findLostClaims(claiming.reason, mark)
    const held = looking.status === 'fulfilled' && zk.sessionId === sessionId ? looking.value : []
    // The look returns only claims with this mark, so as many as were granted are the same ones.
    const names = held.length === granted.areCounted.length ? held.map(({ name }) => name) : granted.names()
    const pending: Promise<void>[] = []
    for (const [index, name] of names.entries()) {
      const candidate = this.#claims.candidateOf(layouts.parseJobName(name) as layouts.JobName)
      candidates.push(candidate)
      const job = held[index]
      const isCounted = granted.areCounted[index] === true
      const holding =
        job?.name === name
          ? this.#claims.holdSent(candidate, job, sessionId, isCounted)
          : this.#holdUnsent(candidate, mark, isCounted)
      if (holding !== null) pending.push(holding)
    }
    if (pending.length > 0) await Promise.all(pending)
  }

  /** Reads a claim and its job in the ordinary way. Never rejects. */
  async #holdUnsent(candidate: Candidate, mark: string, isCounted: boolean): Promise<void> {
    try {
      await this.#claims.hold({ candidates: [candidate], mark }, isCounted)
    } catch (error) {
      candidate.outcome = { error }
    }
  }

  /** The claims of a request that has failed. Asking the leader again would make others, and leave these until the session ends. */
  async #findLostClaims(error: unknown, mark: string): Promise<Grant> {
    const zk = this.#zk
    const { paths: queue } = this.#queue.home
    const directory = queue.claims
    if (!isZooKeeperError(error) || !(error.mayHaveBeenApplied || isTransientError(error))) throw error
    if (!error.mayHaveBeenApplied) return { areCounted: [], names: () => [] }
    const paths = await retryInSession(zk, null, () => zk.sync(directory).then(() => zk.getEphemerals(queue.queue)))
    const claims = paths.filter((path) => parentPathOf(path) === directory)
    const nodes = await Promise.all(claims.map((path) => readNode(zk, path, null)))
    const own = claims.filter((_, at) => nodes[at] && layouts.parseClaimText(decodeText(nodes[at].data)).mark === mark)
    // Somebody may have deleted a claim meanwhile, but not its group's node.
    const held = new Set(own.map((path) => queue.groupOf(layouts.parseJobName(nodeNameOf(path)) as layouts.JobName)))
    const others = paths.filter((path) => parentPathOf(path) === queue.groups && !held.has(path))
    await Promise.all(others.map((path) => this.#claims.leaveGroup(path, mark)))
    return { areCounted: own.map(() => true), names: () => own.map(nodeNameOf) }
  }
}
