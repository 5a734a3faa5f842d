// How a client's idle calls wait for a queue's jobs. The member keeps one place for each connection in its wait queue, so the calls share
// that place. The member's event wakes the first of them, and a call that leaves wakes the next if jobs may be left.

import type { ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { assert } from '@tskeeper/protocol/basics'
import { settlesWithin } from '../../session/cancellation.ts'

/**
 * What the client knows of its place at the member.
 *
 *   absent      the member keeps none
 *   uncertain   a look may have taken one, but its call has not waited, as after a cancel
 *   held        a call has looked and begun to wait since the member's last event
 */
export type Place = 'absent' | 'uncertain' | 'held'
export type PlaceEvent = 'a look may have joined' | 'a call waits' | 'the member has sent its event'

export function nextPlace(place: Place, event: PlaceEvent): Place {
  switch (event) {
    case 'a look may have joined':
      return place === 'held' ? 'held' : 'uncertain'
    case 'a call waits':
      return 'held'
    case 'the member has sent its event':
      return 'absent'
  }
}

/** The outcome of a call's last look. Until its answer shows otherwise, a look may have joined the member's wait queue. */
export type LookOutcome = 'may have joined' | 'has not joined' | 'saw free jobs'

type Waker = 'member' | 'neighbour'

/** Ends the listening for the member's event. With `isLeaving`, it also tells the member. */
type Listening = (isLeaving: boolean) => void

/** The calls of one client that wait for one queue. */
export class WaitingCalls {
  #place: Place = 'absent'
  /** In the order in which they began. */
  readonly #calls = new Set<WaitingCall>()
  /** The calls that may not have been woken yet. Searching all for each call that leaves would take quadratic time. */
  #unwoken: IteratorObject<WaitingCall> = [].values()
  /** Null after the member's event, until the next look. */
  #listening: Listening | null = null

  get isUnused(): boolean {
    return this.#calls.size === 0
  }

  /** Returns the listening that the call's look belongs to. */
  beforeLook(call: WaitingCall, zk: ZooKeeper, path: string): Listening {
    this.#calls.add(call)
    this.#unwoken = this.#calls.values()
    this.#listening ??= hooksOf(zk).listenInWaitQueue(path, () => {
      this.#listening = null
      this.#note('the member has sent its event')
      this.#wake(1, 'member')
    })
    return this.#listening
  }

  noteUnusedLook(): void {
    this.#note('a look may have joined')
  }

  /** Returns false if an event has ended the place since the look. The call that it has woken then wakes this one when it leaves. */
  noteWaiting(listening: Listening): boolean {
    if (listening !== this.#listening) return false
    this.#note('a call waits')
    return true
  }

  /** `passedCount` other calls must look in place of this one. */
  remove(call: WaitingCall, passedCount: number): void {
    assert(this.#calls.has(call), 'only a call that has looked can leave')
    this.#calls.delete(call)
    if (this.#calls.size > 0) {
      // Without a place, the member would wake nobody. So one call looks, and takes a new one.
      this.#wake(Math.max(passedCount, this.#place === 'held' ? 0 : 1), 'neighbour')
      return
    }
    this.#listening?.(this.#place !== 'absent')
    this.#listening = null
    this.#place = 'absent'
  }

  #note(event: PlaceEvent): void {
    this.#place = nextPlace(this.#place, event)
    assert(this.#place !== 'held' || this.#listening !== null, 'a client listens while it holds a place')
  }

  #wake(count: number, waker: Waker): void {
    let left = count
    while (left > 0) {
      const next = this.#unwoken.next()
      if (next.done === true) return
      if (next.value.wake(waker)) left -= 1
    }
  }
}

/** What a call knows from a look until its next one. */
interface Stay {
  readonly calls: WaitingCalls
  readonly listening: Listening
  outcome: LookOutcome
  wokenBy: Waker | null
  /** Null unless the call waits. */
  waking: PromiseWithResolvers<void> | null
}

/** One call of `take`, or one wait of `process`. */
export class WaitingCall implements Disposable {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #callsOfClient: () => WaitingCalls
  /** Null before the first look, and after the call has left. */
  #stay: Stay | null = null

  /** `path` names the member's wait queue. */
  constructor(zk: ZooKeeper, path: string, callsOfClient: () => WaitingCalls) {
    this.#zk = zk
    this.#path = path
    this.#callsOfClient = callsOfClient
  }

  /** Call it before a look that may join the member's wait queue, because the event can directly follow the reply. */
  beforeLook(): void {
    const calls = this.#stay?.calls ?? this.#callsOfClient()
    if (this.#stay?.outcome === 'may have joined') calls.noteUnusedLook()
    const listening = calls.beforeLook(this, this.#zk, this.#path)
    this.#stay = { calls, listening, outcome: 'may have joined', wokenBy: null, waking: null }
  }

  afterLook(outcome: LookOutcome): void {
    assert(this.#stay !== null, 'an answer follows a look')
    this.#stay.outcome = outcome
  }

  /** Returns who has woken the call, or null if the delay is over. */
  async wait(delayMs: number, signal: AbortSignal): Promise<Waker | null> {
    const stay = this.#stay
    assert(stay !== null, 'a call looks before it waits')
    if (stay.wokenBy !== null) return stay.wokenBy
    // The shared place now stands for this look.
    if (stay.calls.noteWaiting(stay.listening)) stay.outcome = 'has not joined'
    stay.waking = Promise.withResolvers()
    await settlesWithin(this.#zk, delayMs, [stay.waking.promise], signal)
    return stay.wokenBy
  }

  /** Returns false if the call has been woken already. */
  wake(waker: Waker): boolean {
    const stay = this.#stay
    assert(stay !== null, 'a call that has left is not woken')
    if (stay.wokenBy !== null) return false
    stay.wokenBy = waker
    stay.waking?.resolve()
    return true
  }

  leave(): void {
    const stay = this.#stay
    if (stay === null) return
    this.#stay = null
    if (stay.outcome === 'may have joined') stay.calls.noteUnusedLook()
    // Free jobs wake two calls, so that the number of those that claim doubles. An unused wake-up passes to one.
    const unusedCount = stay.wokenBy === null ? 0 : 1
    stay.calls.remove(this, stay.outcome === 'saw free jobs' ? 2 : unusedCount)
  }

  [Symbol.dispose](): void {
    this.leave()
  }
}
