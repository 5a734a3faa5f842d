import { assert } from '@tskeeper/protocol/basics'
import type { LeaderEffects, LeaderOptions } from './leader-effects.ts'
import { LearnerState } from './learner-state.ts'
import type { LearnerSyncKind } from './learner-sync.ts'

/** The link callbacks that `LeaderEffects` and `ObserverMasterEffects` have in common. */
type LearnerLinksEffects<Link extends object> = Pick<LeaderEffects<Link>, 'synchronising' | 'closeLink'>
type SlotLimits = Pick<LeaderOptions, 'snapshotSyncsMax' | 'diffSyncsMax'>

/**
 * The learners of a leader or an observer master: the state of each, which ones are being synchronised, and which ones get live packets.
 */
export class LearnerLinks<Link extends object> {
  private readonly effects: LearnerLinksEffects<Link>
  private readonly learners = new Map<Link, LearnerState>()
  private readonly limits: SlotLimits
  private forwardingLinks: Link[] = []
  private observingLinks: Link[] = []

  constructor(limits: SlotLimits, effects: LearnerLinksEffects<Link>) {
    this.effects = effects
    this.limits = limits
  }

  /** Voters and other followers, which get PROPOSAL and COMMIT. */
  get forwarding(): readonly Link[] {
    return this.forwardingLinks
  }

  /** Observers, which get INFORM. */
  get observing(): readonly Link[] {
    return this.observingLinks
  }

  open(link: Link, deadlineTick: number): void {
    this.learners.set(link, new LearnerState(deadlineTick))
  }

  get(link: Link): LearnerState | undefined {
    return this.learners.get(link)
  }

  [Symbol.iterator](): IterableIterator<[Link, LearnerState]> {
    return this.learners.entries()
  }

  /**
   * Takes a slot for a synchronisation of this kind. Followers always get one. Returns false if there is none left, or if the link is
   * closed.
   */
  takeSlot(link: Link, kind: LearnerSyncKind): boolean {
    const learner = this.learners.get(link)
    if (learner === undefined) return false
    assert(learner.phase === 'syncing', 'a learner must be in the phase "syncing" to take a slot')
    this.releaseSlot(learner)
    if (learner.isObserver && this.slotsTaken(kind) >= this.slotLimit(kind)) return false
    learner.slot = kind
    this.effects.synchronising(kind, this.slotsTaken(kind))
    return true
  }

  /** The maximum number of concurrent synchronisations of this kind, because sending snapshots and diffs loads the leader. */
  slotLimit(kind: LearnerSyncKind): number {
    return kind === 'snap' ? this.limits.snapshotSyncsMax : this.limits.diffSyncsMax
  }

  /** Counts the running synchronisations that share a limit with `kind`. SNAP has one limit, and all other kinds share another. */
  private slotsTaken(kind: LearnerSyncKind): number {
    return [...this.learners.values()].filter(({ slot }) => slot !== null && (slot === 'snap') === (kind === 'snap')).length
  }

  /** Frees the learner's synchronisation slot, whether the synchronisation succeeded or failed. */
  releaseSlot(learner: LearnerState): void {
    const { slot } = learner
    learner.slot = null
    if (slot !== null) this.effects.synchronising(slot, this.slotsTaken(slot))
  }

  /** A part of a synchronisation was sent, so the learner does not count as silent. */
  progressed(link: Link): void {
    const learner = this.learners.get(link)
    if (learner !== undefined) learner.silentBeats = 0
  }

  /** Starts broadcasting to a learner once all its missing transactions are queued. Returns false if the link is closed. */
  startForwarding(link: Link): boolean {
    const learner = this.learners.get(link)
    if (learner === undefined) return false
    assert(learner.phase === 'syncing', 'a learner must be in the phase "syncing" to be handed over')
    if (learner.isObserver) this.observingLinks.push(link)
    else this.forwardingLinks.push(link)
    learner.phase = 'newLeader'
    learner.silentBeats = 0
    return true
  }

  /** Closes the connection if it is open. */
  close(link: Link, reason: string): void {
    if (!this.learners.has(link)) return
    this.forget(link)
    this.effects.closeLink(link, reason)
  }

  /** Removes a learner whose connection has closed. */
  forget(link: Link): void {
    const learner = this.learners.get(link)
    if (learner === undefined) return
    this.releaseSlot(learner)
    this.learners.delete(link)
    this.forwardingLinks = this.forwardingLinks.filter((other) => other !== link)
    this.observingLinks = this.observingLinks.filter((other) => other !== link)
  }

  /** Forgets all learners; the shell closes their links. */
  clear(): void {
    this.learners.clear()
    this.forwardingLinks = []
    this.observingLinks = []
  }
}
