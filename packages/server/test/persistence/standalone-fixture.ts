// A standalone server on a disk in memory, with the writes that it has acknowledged.

import type { SeededRandom } from '@tskeeper/core'
import { ErrorCode } from '@tskeeper/protocol/server'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect } from 'vitest'
import { createRequest, existsRequest, VirtualServer } from '../requests/virtual-server.ts'

export type Settings = Readonly<Record<string, string | number>>

const SETTINGS = { snapCount: 20, preAllocSize: 4 }

export class StandaloneFixture {
  server!: VirtualServer
  /** The number of acknowledged writes, which have created `/0`, `/1` and so on. */
  count = 0
  /** Precedes those numbers, to tell two histories apart. */
  prefix = ''
  readonly disk: MemoryDisk
  readonly settings: Settings

  constructor(disk: MemoryDisk = new MemoryDisk(), settings: Settings = {}) {
    this.disk = disk
    this.settings = settings
  }

  copy(settings: Settings = this.settings): StandaloneFixture {
    return Object.assign(new StandaloneFixture(this.disk.clone(), settings), { count: this.count, prefix: this.prefix })
  }

  async start(): Promise<this> {
    this.server = await VirtualServer.startOn(this.disk, { ...SETTINGS, ...this.settings })
    this.server.settle()
    return this
  }

  write(count: number): void {
    expect(this.tryToWrite(count)).toBe(true)
  }

  /** Returns false after the first write that is not acknowledged. */
  tryToWrite(count: number): boolean {
    const client = this.server.connect()
    for (let left = count; left > 0; left--) {
      client.send(createRequest(1, `/${this.prefix}${this.count}`, new Uint8Array(100).fill(1)))
      this.server.advance(5)
      if (client.takeReplies()[0]?.err !== ErrorCode.OK) return false
      this.count++
    }
    return true
  }

  async pass(durationMs: number): Promise<void> {
    for (let left = durationMs; left > 0; left -= 250) {
      this.server.advance(250)
      await new Promise(setImmediate)
    }
  }

  /** The number of acknowledged writes that the running server lacks. */
  missing(): number {
    return this.count - this.served(this).length
  }

  /** The numbers of those writes of a history that the running server has. */
  served({ prefix, count }: Pick<StandaloneFixture, 'prefix' | 'count'>): number[] {
    const client = this.server.connect()
    client.send(...Array.from({ length: count }, (_, index) => existsRequest(index, `/${prefix}${index}`)))
    this.server.settle()
    return client.takeReplies().flatMap(({ xid, err }) => (err === ErrorCode.OK ? xid : []))
  }

  /** Starts the server, and returns its refusal or null. */
  refusal(): Promise<string | null> {
    return this.start().then(
      () => null,
      (error: Error) => error.message,
    )
  }

  /** Starts the server, and returns its refusal or `missing`. */
  async outcome(): Promise<string | number> {
    const refusal = await this.refusal()
    if (refusal !== null) return refusal
    const missing = this.missing()
    await this.server.stop()
    return missing
  }

  /** Ends with a running server. */
  async live(random: SeededRandom): Promise<this> {
    for (let run = 0; run < 3; run++) {
      if (run > 0) await this.server.stop()
      await this.start()
      this.write(random.between(1, 30))
      await this.pass(random.pick([0, 250, 1500]))
    }
    return this
  }
}
