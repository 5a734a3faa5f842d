// One run of a server, from its start until it stops or is killed. All external events (timers, bytes, connections, disk results)
// reach the server through this class, so a test can pause or kill it at any moment. A killed server gets no more events.

import { setImmediate } from 'node:timers'

/** A resource of a running server, such as a socket or an open file. It is notified when the server is paused or ends. */
export interface PausableResource {
  /** Called when the server is paused or resumed. */
  held(isHeld: boolean): void
  /** Called when the server has ended. The resource must not call it any more. */
  lost(): void
}

export class ServerLifecycle {
  #isAlive = true
  #isPaused = false
  /** Events that wait for the end of a pause, oldest first. */
  #waiting: (() => void)[] = []
  #isDraining = false
  readonly #resources = new Set<PausableResource>()

  get isAlive(): boolean {
    return this.#isAlive
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Whether a new event would have to wait. */
  get isHeld(): boolean {
    return this.#isPaused || this.#isDraining
  }

  /** Calls `action` now, or after the pause. A dead server's action is dropped. */
  dispatch(action: () => void): void {
    if (!this.#isAlive) return
    if (this.isHeld) this.#waiting.push(action)
    else action()
  }

  /** Throws if the server is dead, so that its remaining code cannot change anything. */
  checkAlive(): void {
    if (!this.#isAlive) throw new Error('this server was killed')
  }

  addResource(resource: PausableResource): void {
    if (this.#isAlive) this.#resources.add(resource)
    else resource.lost()
  }

  removeResource(resource: PausableResource): void {
    this.#resources.delete(resource)
  }

  pause(): void {
    if (!this.#isAlive || this.#isPaused) return
    this.#isPaused = true
    for (const resource of this.#resources) resource.held(true)
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    for (const resource of this.#resources) resource.held(false)
    if (!this.#isDraining) this.#drain()
  }

  end(): void {
    if (!this.#isAlive) return
    this.#isAlive = false
    this.#isPaused = false
    this.#waiting = []
    for (const resource of this.#resources) resource.lost()
    this.#resources.clear()
  }

  /**
   * Delivers each queued event in its own event loop turn, so that its promises settle before the next event, as they normally
   * would.
   */
  #drain(): void {
    this.#isDraining = true
    const next = (): void => {
      if (this.#isPaused || this.#waiting.length === 0) {
        this.#isDraining = false
        return
      }
      this.#waiting.shift()?.()
      setImmediate(next)
    }
    setImmediate(next)
  }
}
