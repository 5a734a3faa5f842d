// The steps of a call whose servers have the extension for queues. A *look* asks the member which jobs are free. The leader claims them.

import { isZooKeeperError, TransactionError } from '@tskeeper/client'
import type { HeldJob } from '@tskeeper/client/internal/recipe-hooks'
import type * as queues from '@tskeeper/protocol/queues'
import { recheckIntervalMs } from '../../session/background-loop.ts'
import type { Knowledge } from '../take/claims-directory.ts'
import type { JobClaims } from '../take/job-claims.ts'
import type { SourceQueue } from '../take/source-queue.ts'
import { type Finding, REST_MS, type Step, type WorkerSlots } from '../take/take-states.ts'
import { LeaderClaims } from './leader-claims.ts'
import type { LookOutcome, WaitingCall } from './member-wait-queue.ts'

type Outlook = queues.Outlook

/** In each step, `waiting` is null for a call that does not wait. */
export class LeaderRoute {
  readonly #queue: SourceQueue
  readonly #claims: JobClaims
  readonly #leader: LeaderClaims
  /** The member's last answer. */
  #outlook: Outlook | null = null
  #outlookAge: 'fresh' | 'from before a wait' = 'fresh'
  /** How many jobs the last look asked for. */
  #lookedCount = 0

  constructor(queue: SourceQueue, claims: JobClaims) {
    this.#queue = queue
    this.#claims = claims
    this.#leader = new LeaderClaims(queue, claims)
  }

  async ask(slots: WorkerSlots, waiting: WaitingCall | null, signal: AbortSignal): Promise<Step> {
    const terms = this.#queue.terms.of(this.#countOf(slots), slots.isolation)
    this.#lookedCount = terms.count
    waiting?.beforeLook()
    const outlook = await this.#queue.extension.read<Outlook>(
      { kind: 'look', terms, mark: null, waits: waiting !== null },
      signal,
    )
    waiting?.afterLook(outcomeOf(outlook, 0))
    return { finding: this.#note(outlook, slots) }
  }

  async wait(slots: WorkerSlots, waiting: WaitingCall | null, signal: AbortSignal): Promise<Step> {
    const { home, terms } = this.#queue
    const { clock } = home.zk.runtime
    const skippedMs = Math.max(1, terms.nextMs - clock.nowMs())
    // The member wakes workers by the counts of their last looks. So one that has asked for a batch looks again when it is rested.
    const restMs = this.#lookedCount > 1 ? REST_MS : Number.POSITIVE_INFINITY
    // Look again from time to time, because a change of an ACL wakes nobody.
    const delayMs = Math.min(recheckIntervalMs(home.zk), skippedMs, restMs)
    const beganMs = clock.monotonicMs()
    const waker = await waiting?.wait(delayMs, signal)
    this.#outlookAge = 'from before a wait'
    // A timer may fire a little early.
    if (waker === null ? delayMs >= REST_MS : clock.monotonicMs() - beganMs >= REST_MS) slots.rest?.()
    return { finding: waker === 'member' ? 'free' : 'again' }
  }

  async claim(slots: WorkerSlots, waiting: WaitingCall | null, signal: AbortSignal): Promise<Step> {
    const { extension, claimsDirectory } = this.#queue
    const known = this.#outlook
    if (known?.hasClaimsDirectory === false) await claimsDirectory.prepare(signal, this.#knowledgeOf(known))
    const terms = this.#termsOfClaim(slots, known)
    this.#lookedCount = terms.count
    let outlook: Outlook | null = null
    const look = async (mark: string): Promise<readonly HeldJob[]> => {
      waiting?.beforeLook()
      const reading = await extension.readOnce<Outlook>({ kind: 'look', terms, mark, waits: waiting !== null })
      if (reading === null || reading === 'building') return []
      outlook = reading.answer
      return reading.held
    }
    try {
      const { jobs, wonCount } = await this.#leader.claim(terms, look, signal)
      waiting?.afterLook(outcomeOf(outlook, wonCount))
      const finding = this.#note(outlook, slots)
      const held = await this.#claims.stillHeld(jobs, signal)
      if (held.length > 0) return { finding: finding === 'free' ? finding : 'last', jobs: held }
      return { finding: wonCount > 0 ? 'again' : finding }
    } catch (error) {
      if (!(error instanceof TransactionError) && !isZooKeeperError(error, 'MARSHALLING_ERROR')) throw error
      waiting?.afterLook(outcomeOf(outlook, 0))
      this.#note(outlook, slots)
      // The marker fails with BAD_VERSION if the leader has no index, and with BAD_ARGUMENTS while it builds one.
      if (error.code === 'BAD_VERSION') extension.noteRefusal()
      return { finding: error.code === 'BAD_ARGUMENTS' || error.code === 'BAD_VERSION' ? 'again' : 'refused' }
    }
  }

  #knowledgeOf({ isOpen }: Outlook): Knowledge {
    if (this.#outlookAge === 'from before a wait') return 'was missing'
    return isOpen === true ? 'is missing, and the jobs are open' : 'is missing'
  }

  /** Reserves room for the risky jobs that the last look has shown, and accepts only those. */
  #termsOfClaim(slots: WorkerSlots, known: Outlook | null): queues.WorkerTerms {
    const { isolation } = slots
    const count = this.#countOf(slots)
    const risks = isolation === null || known === null ? [] : known.jobs.slice(0, count).map(({ risk }) => risk)
    const accepted = risks.filter((risk) => risk !== 0 && isolation?.reserve(risk))
    return this.#queue.terms.of(count, isolation, accepted)
  }

  #note(outlook: Outlook | null, { isolation }: WorkerSlots): Finding {
    this.#outlook = outlook
    this.#outlookAge = 'fresh'
    if (outlook === null) return 'again'
    const { jobs, deferred, size, hasInvalidLimits } = outlook
    this.#queue.terms.backlogSize = size
    isolation?.noteDeferred(deferred)
    this.#queue.limits.noteValidity(!hasInvalidLimits)
    if (outlook.isMissing) return 'missing'
    if (jobs.length > 0) return 'free'
    return deferred.length > 0 ? 'deferred' : 'none'
  }

  #countOf({ free }: WorkerSlots): number {
    return Math.min(free, this.#queue.extension.batchMax)
  }
}

/** A look joins the member's wait queue only if its worker has got no job, and would get none. */
function outcomeOf(outlook: Outlook | null, wonCount: number): LookOutcome {
  if (outlook === null) return 'has not joined'
  if (outlook.jobs.length > 0) return 'saw free jobs'
  return outlook.isMissing || outlook.deferred.length > 0 || wonCount > 0 ? 'has not joined' : 'may have joined'
}
