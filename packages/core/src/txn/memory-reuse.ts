// Shares the tree's freed memory among the writes that are prepared at the memory limit. A write uses its share only when it is applied.

import { Ring } from '@tskeeper/protocol/basics'
import type { Database } from '../database/database.ts'

export class MemoryReuse {
  private readonly database: Database
  /** The shares of writes that may not be applied yet, oldest first. Those of a multi that has failed count, too, which is safe. */
  private readonly shares = new Ring<{ readonly bytes: number; readonly zxid: number }>()
  private promisedBytes = 0

  constructor(database: Database) {
    this.database = database
  }

  /** Whether the transaction `zxid` may use `bytes` of freed memory. See `FreedMemory` for `isTransient`. */
  take(bytes: number, isTransient: boolean, zxid: number): boolean {
    if (bytes <= 0) return true
    this.forgetApplied()
    if (this.promisedBytes + bytes > this.database.tree.freed.bytesFor(isTransient)) return false
    this.shares.push({ bytes, zxid })
    this.promisedBytes += bytes
    return true
  }

  private forgetApplied(): void {
    const { shares, database } = this
    for (let oldest = shares.peek(); oldest !== null && oldest.zxid <= database.lastZxid; oldest = shares.peek()) {
      shares.shift()
      this.promisedBytes -= oldest.bytes
    }
  }
}
