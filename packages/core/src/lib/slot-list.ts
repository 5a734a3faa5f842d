const PAGE_SHIFT = 12
const SLOT_MASK = (1 << PAGE_SHIFT) - 1
const NO_SLOT = -1

/**
 * Positive numbers, each in a slot that stays its own. So whoever goes through the slots may pause while numbers come and go, and meets each
 * one that is there all the time once. It grows in short steps.
 */
export class SlotList {
  size = 0
  /** One more than the highest slot. */
  end = 0
  /** A free slot has -2 minus the next free one. */
  private readonly pages: number[][] = []
  private firstFree = NO_SLOT

  /** Returns the slot. */
  add(value: number): number {
    const isNew = this.firstFree === NO_SLOT
    const slot = isNew ? this.end++ : this.firstFree
    if (slot >>> PAGE_SHIFT === this.pages.length) this.pages.push([])
    const page = this.pages[slot >>> PAGE_SHIFT] as number[]
    if (!isNew) this.firstFree = -2 - (page[slot & SLOT_MASK] as number)
    page[slot & SLOT_MASK] = value
    this.size++
    return slot
  }

  delete(slot: number): void {
    const page = this.pages[slot >>> PAGE_SHIFT] as number[]
    page[slot & SLOT_MASK] = -2 - this.firstFree
    this.firstFree = slot
    if (--this.size > 0 || this.pages.length === 1) return
    this.pages.length = 0
    this.end = 0
    this.firstFree = NO_SLOT
  }

  /** 0 for a free slot. */
  at(slot: number): number {
    return Math.max(this.pages[slot >>> PAGE_SHIFT]?.[slot & SLOT_MASK] ?? 0, 0)
  }
}
