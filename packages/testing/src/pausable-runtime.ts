// The runtime of a test server, based on the real clock, timers and disk or on those that the test passes. All callbacks go
// through `ServerLifecycle`, so that a test can pause and kill the server.

import {
  type Clock,
  type Disk,
  type DiskFile,
  type LockAttempt,
  nodeRuntime,
  type Runtime,
  type TimerHandle,
  type Timers,
} from '@tskeeper/server'
import type { PausableResource, ServerLifecycle } from './server-lifecycle.ts'
import type { ServerStorage } from './storage.ts'
import type { TestNetwork } from './test-network.ts'

/** The real runtime without HTTP and I/O threads, whose ports and sockets would stay open after the server was killed. */
const { http: _http, clientThreads: _threads, ...real } = nodeRuntime()

/** A clock and the timers that run by it. */
export interface TestTime {
  readonly clock: Clock
  readonly timers: Timers
}

export interface PausableRuntimeDeps {
  readonly network: TestNetwork
  readonly storage: ServerStorage
  readonly time: TestTime | undefined
}

export function pausableRuntime(
  life: ServerLifecycle,
  { network, storage: { disk, isSynced }, time = real }: PausableRuntimeDeps,
): Runtime {
  const timers = new PausableTimers(life, time.timers)
  return { ...real, clock: time.clock, timers, network, disk: new PausableDisk(life, disk, isSynced) }
}

class PausableTimers implements Timers, PausableResource {
  readonly #life: ServerLifecycle
  readonly #timers: Timers
  /** Pending timers. They are cancelled when the server ends, so that they do not keep the test process alive. */
  readonly #running = new Set<TimerHandle>()

  constructor(life: ServerLifecycle, timers: Timers) {
    this.#life = life
    this.#timers = timers
    life.addResource(this)
  }

  after(delayMs: number, callback: () => void): TimerHandle {
    let isCancelled = false
    const handle = this.#timers.after(delayMs, () => {
      this.#running.delete(handle)
      this.#life.dispatch(() => {
        if (!isCancelled) callback()
      })
    })
    this.#running.add(handle)
    if (!this.#life.isAlive) this.lost()
    return {
      cancel: () => {
        isCancelled = true
        this.#running.delete(handle)
        handle.cancel()
      },
    }
  }

  soon(callback: () => void): void {
    this.#timers.soon(() => this.#life.dispatch(callback))
  }

  held(): void {}

  lost(): void {
    for (const handle of this.#running) handle.cancel()
    this.#running.clear()
  }
}

/** A synchronous disk, without `Disk.later`: a call in Node's thread pool could change a file after the test has killed the server. */
class PausableDisk implements Disk {
  readonly #life: ServerLifecycle
  readonly #disk: Disk
  readonly #isSynced: boolean

  constructor(life: ServerLifecycle, disk: Disk, isSynced: boolean) {
    this.#life = life
    this.#disk = disk
    this.#isSynced = isSynced
  }

  /** The disk; throws if the server is dead. */
  get #living(): Disk {
    this.#life.checkAlive()
    return this.#disk
  }

  makeDirectory(path: string, like?: string): void {
    this.#living.makeDirectory(path, like)
  }

  list(path: string): string[] {
    return this.#living.list(path)
  }

  listFiles(path: string): string[] {
    return this.#living.listFiles?.(path) ?? this.#living.list(path)
  }

  exists(path: string): boolean {
    return this.#living.exists(path)
  }

  isWritable(path: string): boolean {
    return this.#living.isWritable(path)
  }

  modifiedMs(path: string): number | undefined {
    return this.#living.modifiedMs?.(path)
  }

  size(path: string): number {
    return this.#living.size(path)
  }

  freeBytes(path: string): number {
    return this.#living.freeBytes(path)
  }

  readFile(path: string): Uint8Array {
    return this.#living.readFile(path)
  }

  writeFile(path: string, bytes: Uint8Array): void {
    this.#living.writeFile(path, bytes)
  }

  remove(path: string): void {
    this.#living.remove(path)
  }

  rename(from: string, to: string): void {
    this.#living.rename(from, to)
  }

  syncDirectory(path: string): void {
    if (this.#isSynced) this.#living.syncDirectory(path)
  }

  syncDirectoryLater(path: string, done: (error: Error | null) => void): void {
    const notify = (error: Error | null): void => this.#life.dispatch(() => done(error))
    if (this.#isSynced) this.#living.syncDirectoryLater(path, notify)
    else real.timers.soon(() => notify(null))
  }

  open(...args: Parameters<Disk['open']>): DiskFile {
    return new PausableFile(this.#life, this.#living.open(...args), this.#isSynced)
  }

  lock(paths: readonly string[], about: string): LockAttempt {
    const attempt = this.#living.lock?.(paths, about) ?? { isHeld: true, doubt: null, release: () => {} }
    // Release the lock when the server dies, as the operating system would.
    if (attempt.isHeld) this.#life.addResource({ held: () => {}, lost: () => attempt.release() })
    return attempt
  }
}

class PausableFile implements DiskFile, PausableResource {
  readonly #life: ServerLifecycle
  readonly #file: DiskFile
  readonly #isSynced: boolean
  #isClosed = false
  /** The number of file syncs in progress. */
  #underWay = 0

  constructor(life: ServerLifecycle, file: DiskFile, isSynced: boolean) {
    this.#life = life
    this.#file = file
    this.#isSynced = isSynced
    life.addResource(this)
  }

  /** The file; throws if the server is dead. */
  get #living(): DiskFile {
    this.#life.checkAlive()
    return this.#file
  }

  get path(): string {
    return this.#file.path
  }

  rename(path: string): void {
    this.#living.rename(path)
  }

  size(): number {
    return this.#living.size()
  }

  read(bytes: Uint8Array, offset: number, length: number, position: number): number {
    return this.#living.read(bytes, offset, length, position)
  }

  write(bytes: Uint8Array, offset: number, length: number, position: number): void {
    this.#living.write(bytes, offset, length, position)
  }

  writeLater(bytes: Uint8Array, offset: number, length: number, position: number, done: (error: Error | null) => void): void {
    let failure: Error | null = null
    try {
      this.write(bytes, offset, length, position)
    } catch (error) {
      failure = error as Error
    }
    real.timers.soon(() => this.#life.dispatch(() => done(failure)))
  }

  truncate(length: number): void {
    this.#living.truncate(length)
  }

  datasync(done: (error: Error | null) => void): void {
    if (!this.#isSynced) {
      real.timers.soon(() => this.#life.dispatch(() => done(null)))
      return
    }
    this.#underWay++
    this.#living.datasync((error) => this.#landed(error, done))
  }

  datasyncNow(): void {
    if (this.#isSynced) this.#living.datasyncNow()
  }

  close(): void {
    this.#life.checkAlive()
    this.#life.removeResource(this)
    this.#closeOnce()
  }

  held(): void {}

  /** Closes the file when the server dies, as the operating system would, but only after pending syncs have finished. */
  lost(): void {
    if (this.#underWay === 0) this.#closeOnce()
  }

  #landed(error: Error | null, done: (error: Error | null) => void): void {
    this.#underWay--
    if (!this.#life.isAlive && this.#underWay === 0) this.#closeOnce()
    this.#life.dispatch(() => done(error))
  }

  #closeOnce(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#file.close()
  }
}
