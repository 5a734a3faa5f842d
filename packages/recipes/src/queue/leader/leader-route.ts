// The steps of a call whose servers have the extension for queues: the member says which jobs are free, and the leader claims them.

import { isZooKeeperError, TransactionError } from '@tskeeper/client'
import { type HeldJob } from '@tskeeper/client/internal/recipe-hooks'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { recheckIntervalMs } from '../../session/background-loop.ts'
import { unlessAborted } from '../../session/cancellation.ts'
import type { Chooser, NamedClaims, TakenQueue } from '../fallback/named-claims.ts'
import { isQuotaNearlyFull } from '../quota-reserve.ts'
import type { JobClaims } from '../take/job-claims.ts'
import type { ExtensionState, Finding, Step, WorkerSlots } from '../take/take-states.ts'
import type { WaitQueuePlace } from './member-wait-queue.ts'

type Outlook = queues.Outlook

const NO_CHOICE: queues.Choice = { jobs: [], deferred: [], nextMs: Number.POSITIVE_INFINITY }

export class LeaderRoute {
  readonly #queue: TakenQueue
  readonly #claimer: JobClaims
  readonly #named: NamedClaims
  /** The member's last answer. */
  #outlook: Outlook | null = null

  constructor(queue: TakenQueue, claimer: JobClaims, named: NamedClaims) {
    this.#queue = queue
    this.#claimer = claimer
    this.#named = named
  }

  /** `place` is null for a call that does not wait. */
  step(state: ExtensionState, slots: WorkerSlots, place: WaitQueuePlace | null, signal: AbortSignal): Promise<Step> {
    if (state === 'claiming') return this.#claim(slots, place, signal)
    if (state === 'asking') return this.#ask(slots, place, signal)
    if (state === 'creating') return this.#create(signal)
    if (state === 'waiting') return this.#wait(place, signal)
    const { extension } = this.#queue
    const choose: Chooser = async (wanted) => {
      const terms = { ...wanted, count: Math.min(wanted.count, extension.batchMax) }
      return { ...NO_CHOICE, ...(await extension.read<Outlook>({ kind: 'look', terms, mark: null, waits: false }, signal)) }
    }
    return this.#named.claim(choose, slots, null, signal)
  }

  async #ask(slots: WorkerSlots, place: WaitQueuePlace | null, signal: AbortSignal): Promise<Step> {
    const terms = this.#queue.terms.of(this.#countOf(slots), slots.isolation)
    place?.listen()
    const outlook = await this.#queue.extension.read<Outlook>({ kind: 'look', terms, mark: null, waits: place !== null }, signal)
    return { finding: this.#note(outlook, slots, place) }
  }

  async #create(signal: AbortSignal): Promise<Step> {
    // Near a quota, the directories would use what other workers need for their claims.
    if (isQuotaNearlyFull(await unlessAborted(signal, this.#claimer.remainingQuota()))) return { finding: 'no space' }
    await this.#queue.directories.create(layouts.ENTRIES_DIRECTORY, signal)
    return { finding: 'again' }
  }

  async #wait(place: WaitQueuePlace | null, signal: AbortSignal): Promise<Step> {
    const { zk, terms } = this.#queue
    // Look again from time to time, because a change of an ACL wakes nobody.
    const delayMs = Math.min(recheckIntervalMs(zk), Math.max(1, terms.nextMs - zk.runtime.clock.nowMs()))
    return { finding: (await place?.wait(delayMs, signal)) ? 'free' : 'again' }
  }

  async #claim(slots: WorkerSlots, place: WaitQueuePlace | null, signal: AbortSignal): Promise<Step> {
    const { extension } = this.#queue
    const { isolation } = slots
    const known = this.#outlook
    if (known?.hasClaimsDirectory === false) await this.#queue.directories.prepareClaims(signal)
    const count = this.#countOf(slots)
    const risks = isolation === null ? [] : (known?.jobs ?? []).slice(0, count).map(({ risk }) => risk)
    const accepted = risks.filter((risk) => risk !== 0 && isolation?.reserve(risk))
    const terms = this.#queue.terms.of(count, isolation, accepted)
    let outlook: Outlook | null = null
    const look = async (mark: string): Promise<readonly HeldJob[]> => {
      place?.listen()
      const reading = await extension.readOnce<Outlook>({ kind: 'look', terms, mark, waits: place !== null })
      if (reading === null || reading === 'building') return []
      outlook = reading.answer
      return reading.held
    }
    try {
      const { entries, wonCount } = await this.#claimer.claimFromLeader(terms, look, signal)
      const finding = this.#note(outlook, slots, place)
      // With a claim, the look has not joined the wait queue.
      if (wonCount > 0 && place !== null) place.mayHaveJoined = false
      const held = await this.#claimer.stillHeld(entries, signal)
      if (held.length > 0) return { finding: finding === 'free' ? finding : 'last', entries: held }
      return { finding: wonCount > 0 ? 'again' : finding }
    } catch (error) {
      if (!(error instanceof TransactionError) && !isZooKeeperError(error, 'MARSHALLING_ERROR')) throw error
      this.#note(outlook, slots, place)
      if (error.code === 'BAD_VERSION') extension.noteRefusal()
      return { finding: error.code === 'BAD_ARGUMENTS' || error.code === 'BAD_VERSION' ? 'again' : 'refused' }
    }
  }

  #note(outlook: Outlook | null, { isolation }: WorkerSlots, place: WaitQueuePlace | null): Finding {
    this.#outlook = outlook
    if (place !== null) place.mayHaveJoined = outlook?.isMissing === false && outlook.jobs.length + outlook.deferred.length === 0
    if (outlook === null) return 'again'
    const { jobs, deferred, size, hasInvalidLimits } = outlook
    this.#queue.terms.backlogSize = size
    isolation?.noteDeferred(deferred)
    this.#queue.limits.noteValidity(!hasInvalidLimits)
    if (place !== null) place.seesMore = jobs.length > 0
    if (place !== null && outlook.isMissing) return 'missing'
    return jobs.length > 0 ? 'free' : deferred.length > 0 ? 'deferred' : 'none'
  }

  #countOf({ free }: WorkerSlots): number {
    return Math.min(free, this.#queue.extension.batchMax)
  }
}
