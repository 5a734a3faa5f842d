// Simulated I/O threads. A message between threads arrives after a short delay, or at once if the receiver polls for it.

import { SeededRandom } from '@tskeeper/core'
import type { Network, Thread, ThreadLauncher, Timers } from '@tskeeper/server'
import { IoThread, type IoThreadData, Scheduler, type ToIoThreadMessage } from '@tskeeper/server/internals'
import type { Machine } from './machine.ts'
import type { VirtualNetwork } from './virtual-network.ts'

/** The maximum delay of a message. Most take a small fraction of it. */
const LATENCY_MAX_MS = 20
/** The probability that a receiver stalls after a message: it serves only its sockets, long enough for a client to answer. */
const STALL_RATE = 0.15
const STALL_MS = 2

export class VirtualThreads implements ThreadLauncher {
  readonly engine: ThreadLauncher['engine'] = { nowMs: () => this.machine.monotonicMs(), collectSoon: () => {} }
  private readonly machine: Machine
  private readonly network: Network
  private readonly timers: Timers
  /** A separate random stream, so that the number of messages does not change the rest of the run. */
  private readonly random = new SeededRandom(0x7ead)

  constructor(machine: Machine, network: VirtualNetwork) {
    this.machine = machine
    const threads = machine.forThreads()
    this.network = network.of(threads)
    this.timers = threadTimers(threads)
  }

  launch(_program: URL, data: unknown, receive: (message: unknown) => void): Thread {
    const toThread = new MessageQueue(this.timers, this.random, (message) => thread.receive(message as ToIoThreadMessage))
    const clock = { nowMs: () => this.machine.wallMs(), monotonicMs: this.engine.nowMs }
    const toMain = new MessageQueue(this.machine, this.random, receive)
    const thread: IoThread = new IoThread({
      ...(data as IoThreadData),
      network: this.network,
      timers: this.timers,
      scheduler: Scheduler.of({ clock, timers: this.timers }, this.machine.world.limits),
      engine: this.engine,
      toMain: { post: (message) => toMain.post(message) },
      nextMessage: () => toThread.next() as ToIoThreadMessage | null,
    })
    return { post: (message) => toThread.post(message), stop: () => thread.stop() }
  }
}

/** Timers that are delayed while the threads are suspended. */
function threadTimers(machine: Machine): Timers {
  const after: Timers['after'] = (delayMs, callback) => {
    const fire = (): void => {
      if (machine.world.isInterrupted) timer = machine.after(1, fire)
      else callback()
    }
    let timer = machine.after(delayMs, fire)
    return { cancel: () => timer.cancel() }
  }
  return { after, soon: (callback) => void after(0, callback) }
}

class MessageQueue {
  private readonly timers: Pick<Timers, 'after'>
  private readonly random: SeededRandom
  private readonly receive: (message: unknown) => void
  private readonly messages: unknown[] = []
  /** The number of messages whose delay has passed. */
  private dueCount = 0
  private isStalled = false

  constructor(timers: Pick<Timers, 'after'>, random: SeededRandom, receive: (message: unknown) => void) {
    this.timers = timers
    this.random = random
    this.receive = receive
  }

  post(message: unknown): void {
    this.messages.push(message)
    // Each timer delivers the oldest queued message instead of its own, so that messages stay in order.
    // Engines round `**` differently, and a seed must give the same run on all of them.
    const draw = this.random.next()
    const cube = draw * draw * draw
    this.timers.after(cube * cube * LATENCY_MAX_MS, () => {
      this.dueCount++
      this.deliver()
    })
  }

  private deliver(): void {
    while (this.dueCount > 0 && !this.isStalled) {
      this.dueCount--
      const next = this.next()
      if (next === null) continue
      if (this.random.next() < STALL_RATE) this.stall()
      this.receive(next)
    }
  }

  private stall(): void {
    this.isStalled = true
    this.timers.after(STALL_MS, () => {
      this.isStalled = false
      this.deliver()
    })
  }

  next(): unknown {
    return this.messages.shift() ?? null
  }
}
