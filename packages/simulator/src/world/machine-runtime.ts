// The runtime of a server's process on a machine: its clock, timers, network and disk.

import { SeededRandom } from '@tskeeper/core'
import type { Clock, FanOut, NetworkConnection, Random, Timers } from '@tskeeper/server'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import type { ObservedRuntime } from '@tskeeper/server/internals'
import { Scheduler } from '@tskeeper/server/internals'
import { stateObserver } from '../probe/state-observer.ts'
import type { Machine } from './machine.ts'
import type { VirtualNetwork } from './virtual-network.ts'
import { VirtualThreads } from './virtual-threads.ts'

/** The runtime of the current process on `machine`. */
export function machineRuntime(machine: Machine, network: VirtualNetwork, disk: MemoryDisk, hasFanOut: boolean): ObservedRuntime {
  const loop = { clock: machineClock(machine), timers: machineTimers(machine) }
  // Create the scheduler with the world's limits. The server later gets the same instance, because it is cached by clock and
  // timers.
  Scheduler.of(loop, machine.world.limits)
  return {
    ...loop,
    random: machineRandom(machine),
    network: network.of(machine),
    disk,
    stateObserver,
    ...(hasFanOut ? { fanOut: new VirtualFanOut() } : {}),
    clientThreads: async () => new VirtualThreads(machine, network),
  }
}

export function machineClock(machine: Machine): Clock {
  return { nowMs: () => machine.wallMs(), monotonicMs: () => machine.monotonicMs() }
}

export function machineTimers(machine: Machine): Timers {
  return {
    after: (delayMs, callback) => machine.after(delayMs, callback),
    soon: (callback) => {
      machine.after(0, callback)
    },
  }
}

export function machineRandom(machine: Machine): Random {
  return {
    next: () => machine.random.next(),
    below: (limit) => machine.random.below(limit),
    secretBytes: (count) => Uint8Array.from({ length: count }, () => machine.random.below(256)),
  }
}

/** Connections accept a whole event, a part of it or nothing, like sockets whose buffers are nearly full. */
class VirtualFanOut implements FanOut {
  readonly audienceMin: number = 1
  readonly countMax: number = 2
  /** Longer events bypass the fan-out. */
  readonly lengthMax: number = 60
  /** A separate random stream, so that the number of events does not change the rest of the run. */
  private readonly random = new SeededRandom(0xfa0)

  offer(connections: readonly NetworkConnection[], bytes: Uint8Array, length: number): Int32Array {
    return Int32Array.from(connections, (connection) => {
      const dice = this.random.next()
      const count = dice < 0.6 ? length : dice < 0.8 ? 0 : this.random.below(length)
      if (count > 0) connection.write(bytes, count)
      return count
    })
  }
}
