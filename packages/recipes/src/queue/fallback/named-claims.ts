// Claims jobs by their names, and obeys the pause, the limits and crash isolation while doing so. The fallback always claims this way.
// So does a worker whose servers have refused the leader's claims, because only these know what to do at a quota or with an odd ACL.

import { parseJobName } from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { unlessAborted, untilDoneOrAborted } from '../../session/cancellation.ts'
import type { QueueState } from '../queue-home.ts'
import type { CrashIsolation } from '../take/crash-isolation.ts'
import type { JobClaims } from '../take/job-claims.ts'
import type { SourceQueue } from '../take/source-queue.ts'
import type { Step, WorkerSlots } from '../take/take-states.ts'
import type { SharedChoice } from './backlog-cache.ts'
import type { ClaimTransactions } from './claim-transactions.ts'
import type { Waiter } from './client-wait-queue.ts'

/** A claim that takes longer, as across a reconnect, is given back if a pause has begun: the operator may have seen no running job. */
const SLOW_CLAIM_MS = 1_000

/** Chooses from a state of the queue that is no older than the call. */
export type Chooser = (terms: queues.WorkerTerms) => Promise<SharedChoice>

export interface NamedStep extends Step {
  /** With `none`: no job may be claimed before this delay is over, or the queue changes, or else `changed` resolves. */
  readonly delayMs?: number
  readonly changed?: Promise<void>
}

/** What a lost race does to the next batch. A smaller one helps only against rivals that ignore the wait queue. */
type BatchAfterLoss = 'shrink' | 'keep'

export class NamedClaims {
  readonly #queue: SourceQueue
  readonly #claims: JobClaims
  readonly #transactions: ClaimTransactions
  /** The size limit of the next batch. It shrinks while claims fail because of a quota, or of rivals that ignore the wait queue. */
  #batchMax: number = queues.BATCH_MAX

  constructor(queue: SourceQueue, claims: JobClaims, transactions: ClaimTransactions) {
    this.#queue = queue
    this.#claims = claims
    this.#transactions = transactions
  }

  /** How many jobs the next claim asks for. */
  countFor(slots: WorkerSlots): number {
    return Math.min(slots.free, this.#batchMax)
  }

  /** Tries once to claim the first jobs. The claims' transaction also deletes the node of `waiter`. */
  async claim(
    choose: Chooser,
    slots: WorkerSlots,
    waiter: Waiter | null,
    signal: AbortSignal,
    afterLoss: BatchAfterLoss = 'shrink',
  ): Promise<NamedStep> {
    const { shared } = this.#queue.home
    const count = this.countFor(slots)
    shared.wantedCount += count
    try {
      return await this.#claim(choose, count, slots.isolation, waiter, afterLoss, shared, signal)
    } finally {
      shared.wantedCount -= count
    }
  }

  /** Like `claim`, with the jobs that a look at the member shows. */
  claimMembersChoice(slots: WorkerSlots, signal: AbortSignal): Promise<Step> {
    const { extension } = this.#queue
    const choose: Chooser = async (wanted) => {
      const terms = { ...wanted, count: Math.min(wanted.count, extension.batchMax) }
      const outlook = await extension.read<queues.Outlook>({ kind: 'look', terms, mark: null, waits: false }, signal)
      return { jobs: outlook?.jobs ?? [], deferred: outlook?.deferred ?? [], nextMs: Number.POSITIVE_INFINITY, triedCount: 0 }
    }
    return this.claim(choose, slots, null, signal)
  }

  async #claim(
    choose: Chooser,
    count: number,
    isolation: CrashIsolation | null,
    waiter: Waiter | null,
    afterLoss: BatchAfterLoss,
    calls: QueueState,
    signal: AbortSignal,
  ): Promise<NamedStep> {
    const { home, pause, limits, terms } = this.#queue
    const { zk } = home
    // One more shows whether jobs are left.
    const chooseNow = (): ReturnType<Chooser> => choose(terms.of(calls.wantedCount + 1, isolation))
    let choice = await chooseNow()
    isolation?.noteDeferred(choice.deferred)
    if (choice.jobs.length === 0 && choice.deferred.length > 0) return { finding: 'deferred' }
    if (choice.jobs.length === 0)
      return { finding: 'none', delayMs: Math.min(choice.nextMs, terms.nextMs) - zk.runtime.clock.nowMs() }
    // Servers send events before later replies, so the watched settings are as new as the choice.
    const [isPaused, isLimited] = await Promise.all([pause.isInEffect(signal), limits.areSet(signal)])
    if (isPaused) return { finding: 'paused' }
    const checkedMs = zk.runtime.clock.monotonicMs()
    let choosing = null as ReturnType<Chooser> | null
    const onCounting = (): void => {
      choosing = chooseNow()
      choosing.catch(() => undefined)
    }
    const admission = isLimited ? await limits.admit(signal, waiter, onCounting) : null
    if (admission?.count === 0) return { finding: 'none', delayMs: admission.waitMs, changed: admission.changed }
    // A slot may be free because its job has just returned to the head of the queue, so choose from a state as new as the count.
    choice = (await choosing) ?? choice
    // With limits, only one of the client's calls can succeed at a time, and it must get the first job.
    const open = admission === null ? nextJobs(choice, count, calls) : choice.jobs
    const names = open
      .slice(0, Math.min(count, admission?.count ?? count))
      .filter(({ risk }) => risk === 0 || isolation?.reserve(risk))
      .flatMap(({ name }) => parseJobName(name) ?? [])
    if (names.length === 0) {
      // The other call may be cancelled, and give its job back.
      await unlessAborted(signal, Promise.allSettled(calls.claiming.values()))
      return { finding: 'again' }
    }
    const fence = admission?.fence ?? null
    const claiming = this.#transactions.claim(names, signal, { fence, waiter })
    for (const { name } of names) calls.claiming.set(name, claiming)
    const { jobs, wonCount } = await claiming.finally(() => names.forEach(({ name }) => calls.claiming.delete(name)))
    // A smaller batch would lose the race for a fence just as often.
    this.#adaptBatch(names.length, wonCount, fence === null ? afterLoss : 'keep')
    if (wonCount === 0) return { finding: 'rivals' }
    // After an error, deliver the jobs as usual, or their claims would stay.
    if (zk.runtime.clock.monotonicMs() - checkedMs > SLOW_CLAIM_MS && (await pause.isInEffect(signal).catch(() => false))) {
      await untilDoneOrAborted(signal, Promise.all(jobs.map((job) => this.#claims.giveBack(job))))
      return { finding: 'paused' }
    }
    const held = await this.#claims.stillHeld(jobs, signal)
    const hasMore = open.length > names.length
    return held.length === 0 ? { finding: 'again' } : { finding: hasMore ? 'free' : 'last', jobs: held }
  }

  #adaptBatch(count: number, wonCount: number, afterLoss: BatchAfterLoss): void {
    const doubled = Math.min(queues.BATCH_MAX, 2 * wonCount)
    if (wonCount > 0) this.#batchMax = wonCount < count ? doubled : Math.max(this.#batchMax, doubled)
    else if (afterLoss === 'shrink') this.#batchMax = Math.ceil(count / 2)
  }
}

/** The next `count` jobs that no other call of the client claims, and one more if there is one. */
function nextJobs(choice: SharedChoice, count: number, { claiming }: QueueState): queues.Choice['jobs'] {
  const open: queues.Choice['jobs'][number][] = []
  for (let at = choice.triedCount; at < choice.jobs.length && open.length <= count; at++) {
    const job = choice.jobs[at] as queues.Choice['jobs'][number]
    if (open.length === 0) choice.triedCount = at
    if (!claiming.has(job.name)) open.push(job)
  }
  return open
}
