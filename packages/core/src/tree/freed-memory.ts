// Counts the bytes that the tree has freed and not used again. A server at its memory limit admits writes up to that amount, so they never
// make the tree larger than it has been.
//
// The free lists cannot tell this. The pending view borrows blocks and records from them, cuts new ones if there are none, and returns
// them after each transaction. So a list may never run empty, however many nodes are created.

export class FreedMemory {
  /** Freed by ephemeral nodes and containers, and kept for them. Otherwise producers would take what a worker needs for its next claim. */
  private transientBytes = 0
  private commonBytes = 0

  /** The bytes that a node may use. It is transient if it is ephemeral or a container. */
  bytesFor(isTransient: boolean): number {
    return isTransient ? this.transientBytes + this.commonBytes : this.commonBytes
  }

  /** Records that a node has grown by `bytes`, or shrunk if that is negative. */
  noteGrowth(bytes: number, isTransient: boolean): void {
    const transientShare = isTransient ? Math.min(bytes, this.transientBytes) : 0
    this.transientBytes -= transientShare
    this.commonBytes = Math.max(this.commonBytes - (bytes - transientShare), 0)
  }
}
