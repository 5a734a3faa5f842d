// The disk of a machine. Calls take time, and a crash keeps all synced data and a random part of the rest.

import type { SeededRandom } from '@tskeeper/core'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import type { Machine } from './machine.ts'

/** The shortest and longest time of a sync, in milliseconds. */
export interface DiskLatency {
  syncMinMs: number
  syncMaxMs: number
  /** The longest time of any other call. */
  callMaxMs: number
  /** Whether a blocking call pauses the server for `syncMaxMs` or `callMaxMs`. Otherwise the call takes no time. */
  blocks: boolean
}

export const HEALTHY_DISK_LATENCY: Readonly<DiskLatency> = { syncMinMs: 0.1, syncMaxMs: 2, callMaxMs: 0.05, blocks: false }

/** Matches the names of the non-blocking methods of disks, open files and pinned files. */
const NOT_BLOCKING = /[lL]ater$|^(datasync|writeDurably|prefetch|whenFull|guard)$/

export class MachineDisk {
  disk: MemoryDisk = new MemoryDisk()
  readonly pace: DiskLatency = { ...HEALTHY_DISK_LATENCY }
  /** Called at each blocking call of the server. */
  onBlocking: (method: string, path: string) => void = () => {}
  /** The virtual times until which syncs and other calls hang. */
  private readonly hungUntilMs = { sync: 0, call: 0 }
  private isInGuard = false
  private readonly machine: Machine
  private readonly random: SeededRandom

  constructor(machine: Machine) {
    this.machine = machine
    this.random = machine.world.forkRandom()
    this.replace(this.disk)
  }

  /** Replaces the disk while the machine has no process. */
  replace(disk: MemoryDisk): void {
    disk.scheduleSync = (done) => this.delay('sync', this.pace.syncMinMs, this.pace.syncMaxMs, done)
    disk.scheduleCall = (done) => this.delay('call', 0, this.pace.callMaxMs, done)
    this.disk = disk
  }

  get isHung(): boolean {
    return this.hangMs('sync') > 0
  }

  /** Makes disk calls hang until `untilMs`. That time is needed in advance, to schedule the messages that a blocked server sends next. */
  hang(calls: 'syncs' | 'all', untilMs: number): void {
    const { hungUntilMs } = this
    hungUntilMs.sync = Math.max(hungUntilMs.sync, untilMs)
    if (calls === 'all') hungUntilMs.call = Math.max(hungUntilMs.call, untilMs)
  }

  private hangMs(kind: 'sync' | 'call', fromMs: number = this.machine.world.nowMs): number {
    return Math.max(0, this.hungUntilMs[kind] - fromMs)
  }

  /** A proxy of the disk for the server, in which blocking calls can take virtual time. The checks use `disk` directly, at no cost. */
  forServer(): MemoryDisk {
    return this.watched(this.disk, null)
  }

  private watched<T extends object>(target: T, ownPath: string | null): T {
    return new Proxy(target, {
      get: (_target, name) => {
        const member: unknown = Reflect.get(target, name)
        if (typeof member !== 'function' || typeof name !== 'string') return member
        return (...args: unknown[]) => {
          if (!NOT_BLOCKING.test(name)) this.block(name, ownPath ?? String(args[0]))
          return this.resultOf(name, args, member.apply(target, this.argumentsOf(name, args)))
        }
      },
    })
  }

  private resultOf(method: string, args: readonly unknown[], result: unknown): unknown {
    return (method === 'open' || method === 'pin') && result instanceof Object ? this.watched(result, String(args[0])) : result
  }

  private argumentsOf(name: string, given: unknown[]): unknown[] {
    if (name === 'later') {
      const [method, args, done] = given as Parameters<MemoryDisk['later']>
      return [method, args, (error: Error | null, result: unknown) => done(error, this.resultOf(method, args, result))]
    }
    if (name !== 'guard') return given
    // Disk calls inside the `mayChange` callback of `guard` count as part of the disk call that triggered the callback.
    const [directory, mayChange] = given as Parameters<MemoryDisk['guard']>
    const ask = (): boolean => {
      this.isInGuard = true
      try {
        return mayChange()
      } finally {
        this.isInGuard = false
      }
    }
    return [directory, ask]
  }

  private block(method: string, path: string): void {
    if (this.isInGuard) return
    this.onBlocking(method, path)
    const { machine, pace } = this
    const kind = /sync/.test(method) ? 'sync' : 'call'
    const hangMs = this.hangMs(kind, Math.max(machine.world.nowMs, machine.blockedUntilMs))
    if (hangMs > 0) machine.block(hangMs)
    if (pace.blocks) machine.block(kind === 'sync' ? pace.syncMaxMs : pace.callMaxMs)
  }

  private delay(kind: 'sync' | 'call', minMs: number, maxMs: number, done: () => void): void {
    const { incarnation, world } = this.machine
    // The disk keeps working while the process is paused. Only the callback is delayed.
    world.after(this.hangMs(kind) + minMs + this.random.next() * (maxMs - minMs), () => this.machine.deliver(incarnation, done))
  }

  /** The power fails. Each unsynced sector may survive, and so may each unsynced change of a name. */
  crash(): void {
    const keptShare = this.random.next()
    this.disk.crash({ survives: () => this.random.next() < keptShare, survivingNameChanges: this.random.below(4) })
  }
}
