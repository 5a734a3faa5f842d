// Claims jobs by their names, and obeys the pause, the limits and crash isolation while doing so. The fallback always claims this way.
// So does a worker whose servers have refused the leader's claims, because only these know what to do at a quota or with an odd ACL.

import type { ZooKeeper } from '@tskeeper/client'
import { parseJobName } from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { rootClientOf } from '../../nodes/directory.ts'
import { unlessAborted, untilDoneOrAborted } from '../../session/cancellation.ts'
import type { QueueExtension } from '../queue-extension.ts'
import type { QueueLimiter } from '../queue-limits.ts'
import type { QueuePause } from '../queue-pause.ts'
import type { CrashIsolation } from '../take/crash-isolation.ts'
import type { JobClaims } from '../take/job-claims.ts'
import type { QueueDirectories } from '../take/queue-directories.ts'
import type { Step, WorkerSlots } from '../take/take-states.ts'
import type { SourceQueue } from '../take/taken-entry.ts'
import type { Waiter } from './client-wait-queue.ts'

/** A claim that takes longer, as across a reconnect, is given back if a pause has begun: the operator may have seen no running job. */
const SLOW_CLAIM_MS = 1_000

export interface TakenQueue extends SourceQueue {
  readonly zk: ZooKeeper
  readonly extension: QueueExtension
  readonly pause: QueuePause
  readonly limits: QueueLimiter
  readonly directories: QueueDirectories
}

/** Chooses from a state of the queue that is no older than the call. */
export type Chooser = (terms: queues.WorkerTerms) => Promise<queues.Choice>

export interface NamedStep extends Step {
  /** With `none`: no job may be claimed before this delay is over, or the queue changes, or else `changed` resolves. */
  readonly delayMs?: number
  readonly changed?: Promise<void>
}

/** A client's concurrent calls on one queue. They leave each other's jobs alone. */
interface Calls {
  wantedCount: number
  readonly claiming: Map<string, Promise<unknown>>
}

/** By path on the server. */
const callsOfClient = new WeakMap<ZooKeeper, Map<string, Calls>>()

/** How many of a choice's first jobs the calls that share it have tried to claim. */
const passedOfChoice = new WeakMap<queues.Choice, number>()

export class NamedClaims {
  readonly #queue: TakenQueue
  readonly #claimer: JobClaims
  /** The size limit of the next batch. It shrinks while claims fail because of a quota, or of rivals that ignore the wait queue. */
  #batchMax: number = queues.BATCH_MAX

  constructor(queue: TakenQueue, claimer: JobClaims) {
    this.#queue = queue
    this.#claimer = claimer
  }

  /** Tries once to claim the first jobs. The claims' transaction also deletes the node of `waiter`. */
  async claim(choose: Chooser, slots: WorkerSlots, waiter: Waiter | null, signal: AbortSignal): Promise<NamedStep> {
    const { zk, path } = this.#queue
    const all = callsOfClient.getOrInsertComputed(rootClientOf(zk), () => new Map())
    const calls = all.getOrInsertComputed(zk.chroot + path, () => ({ wantedCount: 0, claiming: new Map() }))
    const count = Math.min(slots.free, this.#batchMax)
    calls.wantedCount += count
    try {
      return await this.#claim(choose, count, slots.isolation, waiter, calls, signal)
    } finally {
      if ((calls.wantedCount -= count) === 0) all.delete(zk.chroot + path)
    }
  }

  async #claim(
    choose: Chooser,
    count: number,
    isolation: CrashIsolation | null,
    waiter: Waiter | null,
    calls: Calls,
    signal: AbortSignal,
  ): Promise<NamedStep> {
    const { zk, pause, limits, terms } = this.#queue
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
    const onCounting = (): void => void (choosing = chooseNow()).catch(() => undefined)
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
    const claiming = this.#claimer.claimAll(names, signal, { fence, waiter })
    for (const { name } of names) calls.claiming.set(name, claiming)
    const { entries, wonCount } = await claiming.finally(() => names.forEach(({ name }) => calls.claiming.delete(name)))
    this.#adaptBatch(names.length, wonCount, fence !== null)
    if (wonCount === 0) return { finding: 'rivals' }
    // After an error, deliver the jobs as usual, or their claims would stay.
    if (zk.runtime.clock.monotonicMs() - checkedMs > SLOW_CLAIM_MS && (await pause.isInEffect(signal).catch(() => false))) {
      await untilDoneOrAborted(signal, Promise.all(entries.map((entry) => this.#claimer.giveBack(entry))))
      return { finding: 'paused' }
    }
    const held = await this.#claimer.stillHeld(entries, signal)
    const hasMore = open.length > names.length
    return held.length === 0 ? { finding: 'again' } : { finding: hasMore ? 'free' : 'last', entries: held }
  }

  #adaptBatch(count: number, wonCount: number, isFenced: boolean): void {
    const doubled = Math.min(queues.BATCH_MAX, 2 * wonCount)
    if (wonCount > 0) this.#batchMax = wonCount < count ? doubled : Math.max(this.#batchMax, doubled)
    // A smaller batch would lose the race for a fence just as often.
    else if (!isFenced) this.#batchMax = Math.ceil(count / 2)
  }
}

/** The next `count` jobs that no other call of the client claims, and one more if there is one. */
function nextJobs(choice: queues.Choice, count: number, { claiming }: Calls): queues.Choice['jobs'] {
  const open: queues.Choice['jobs'][number][] = []
  for (let at = passedOfChoice.get(choice) ?? 0, job; open.length <= count && (job = choice.jobs[at++]);) {
    if (open.length === 0) passedOfChoice.set(choice, at - 1)
    if (!claiming.has(job.name)) open.push(job)
  }
  return open
}
