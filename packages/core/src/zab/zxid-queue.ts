import { assert } from '@tskeeper/protocol/basics'

const CAPACITY_MIN = 64

/** A first-in first-out queue of zxids, in a ring buffer that grows as needed. */
export class ZxidQueue {
  private slots = new Float64Array(CAPACITY_MIN)
  private head = 0
  private count = 0

  get size(): number {
    return this.count
  }

  push(zxid: number): void {
    if (this.count === this.slots.length) this.grow()
    this.slots[(this.head + this.count) & (this.slots.length - 1)] = zxid
    this.count++
  }

  /** The oldest zxid, which stays in the queue; null if the queue is empty. */
  peek(): number | null {
    return this.count === 0 ? null : this.at(0)
  }

  /** The zxid at `index`, counted from the oldest; null if there are fewer. */
  at(index: number): number | null {
    return index >= this.count ? null : (this.slots[(this.head + index) & (this.slots.length - 1)] ?? null)
  }

  /** Removes the oldest zxid. */
  shift(): number {
    const zxid = this.peek()
    assert(zxid !== null, 'the zxid queue must not be empty')
    this.head = (this.head + 1) & (this.slots.length - 1)
    this.count--
    return zxid
  }

  private grow(): void {
    const wider = new Float64Array(this.slots.length * 2)
    for (let index = 0; index < this.count; index++) wider[index] = this.at(index) ?? 0
    this.slots = wider
    this.head = 0
  }
}
