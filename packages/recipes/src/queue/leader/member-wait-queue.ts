// A call's place among the idle workers of a queue. The member has one place for each connection, so a client's calls share it, and
// form a wait queue of their own. The member's event wakes the first, and each call that leaves wakes those behind it.

import type { ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { rootClientOf } from '../../nodes/directory.ts'
import { settlesWithin } from '../fallback/client-wait-queue.ts'

interface Line {
  /** In the order of their calls. */
  readonly places: Set<WaitQueuePlace>
  /** The places that may not have been woken yet. Searching all for each call that leaves would take quadratic time. */
  unwoken: IteratorObject<WaitQueuePlace>
  /** Null unless the client listens for the member's event. */
  stopListening: ((isLeaving: boolean) => void) | null
  /** Whether a call has looked and begun to wait since the member's last event, so that the member keeps a place for this client. */
  isKnown: boolean
  /** Whether the member may have one from a look whose call has not waited, as after a cancel. */
  mayBeKnown: boolean
}

/** By path on the server. */
const linesOfClient = new WeakMap<ZooKeeper, Map<string, Line>>()

export class WaitQueuePlace implements Disposable {
  /** Whether the last look has found more jobs than this call takes. */
  seesMore = false
  /** True from a look until its answer shows that it has not joined the member's wait queue. */
  mayHaveJoined = false
  readonly #zk: ZooKeeper
  readonly #path: string
  #line: Line | null = null
  /** Who has woken the call since its last look. */
  #wokenBy: 'member' | 'neighbour' | null = null
  #onWake: () => void = () => {}
  /** The line's `stopListening` at the last look. */
  #listening: Line['stopListening'] = null

  constructor(zk: ZooKeeper, queue: string, isRankTime: boolean) {
    this.#zk = zk
    this.#path = queues.waitQueuePathOf(`${queue}/${layouts.ENTRIES_DIRECTORY}`, isRankTime)
  }

  /** Call it before a look that may join the member's wait queue, because the event can directly follow the reply. */
  listen(): void {
    const lines = linesOfClient.getOrInsertComputed(rootClientOf(this.#zk), () => new Map())
    const fresh = (): Line => ({
      places: new Set(),
      unwoken: [].values(),
      stopListening: null,
      isKnown: false,
      mayBeKnown: false,
    })
    const line = (this.#line ??= lines.getOrInsertComputed(this.#zk.chroot + this.#path, fresh))
    line.unwoken = line.places.add(this).values()
    line.mayBeKnown ||= this.mayHaveJoined
    this.mayHaveJoined = true
    this.#wokenBy = null
    this.#listening = line.stopListening ??= hooksOf(this.#zk).listenInWaitQueue(this.#path, () => {
      line.stopListening = null
      line.isKnown = false
      line.mayBeKnown = false
      WaitQueuePlace.#wake(line, 1, 'member')
    })
  }

  /** Returns true if the member has woken this call, and false if it should only look again. */
  async wait(delayMs: number, signal: AbortSignal): Promise<boolean> {
    if (this.#wokenBy === null) {
      // An event since the look may have ended the place. The call that it has woken then wakes this one when it leaves.
      if (this.#line !== null && this.#line.stopListening === this.#listening) {
        this.#line.isKnown = true
        this.mayHaveJoined = false
      }
      await settlesWithin(this.#zk, delayMs, [new Promise((resolve) => (this.#onWake = resolve))], signal)
    }
    return this.#wokenBy === 'member'
  }

  leave(): void {
    const line = this.#line
    if (line === null) return
    this.#line = null
    line.places.delete(this)
    line.mayBeKnown ||= this.mayHaveJoined
    this.mayHaveJoined = false
    // While the member keeps the client's place, the others need not look.
    if (line.places.size > 0 && (!line.isKnown || this.#wokenBy !== null || this.seesMore))
      WaitQueuePlace.#wake(line, this.seesMore ? 2 : 1, 'neighbour')
    if (line.places.size > 0) return
    line.stopListening?.(line.isKnown || line.mayBeKnown)
    linesOfClient.get(rootClientOf(this.#zk))?.delete(this.#zk.chroot + this.#path)
  }

  [Symbol.dispose](): void {
    this.leave()
  }

  static #wake({ unwoken }: Line, count: number, by: 'member' | 'neighbour'): void {
    for (const place of unwoken.filter((each) => each.#wokenBy === null).take(count)) {
      place.#wokenBy = by
      place.#onWake()
    }
  }
}
