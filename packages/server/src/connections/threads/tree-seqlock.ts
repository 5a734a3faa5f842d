// A sequence lock for the shared tree. The version is odd while the main thread changes the tree, and grows with each change:
//
//   main thread                      I/O thread
//   begin: 4 -> 5                    load the version; if it is odd, forward the request
//   change the tree, send events     read the tree
//   end:   5 -> 6                    load the version again; if it differs, discard the result
//
// Some processors reorder plain loads and stores. Each atomic store below is followed by an atomic load, and the pair acts as a
// full memory barrier.

const VERSION = 0
const BARRIER = 1
const ZXID_OFFSET = 8

export function newTreeSeqlockMemory(): SharedArrayBuffer {
  const memory = new SharedArrayBuffer(16)
  new Int32Array(memory)[VERSION] = 1
  return memory
}

/** The main thread's side. */
export class TreeSeqlock {
  private readonly numbers: Int32Array
  private readonly zxid: Float64Array

  constructor(memory: SharedArrayBuffer) {
    this.numbers = new Int32Array(memory, 0, 2)
    this.zxid = new Float64Array(memory, ZXID_OFFSET, 1)
  }

  get isChanging(): boolean {
    return ((this.numbers[VERSION] as number) & 1) === 1
  }

  /** Invalidates all current and future reads of other threads until `end`. */
  begin(): void {
    if (this.isChanging) return
    Atomics.add(this.numbers, VERSION, 1)
    Atomics.load(this.numbers, VERSION)
  }

  /** Lets other threads read the tree again. It now has the state after transaction `lastZxid`. */
  end(lastZxid: number): void {
    this.zxid[0] = lastZxid
    if (this.isChanging) Atomics.add(this.numbers, VERSION, 1)
  }
}

/** An I/O thread's side. */
export class TreeSeqlockReader {
  private readonly numbers: Int32Array
  private readonly zxid: Float64Array
  private readonly barrier = new Int32Array(new SharedArrayBuffer(8))

  constructor(memory: SharedArrayBuffer) {
    this.numbers = new Int32Array(memory, 0, 2)
    this.zxid = new Float64Array(memory, ZXID_OFFSET, 1)
  }

  /** Odd while the tree is being changed. */
  current(): number {
    return Atomics.load(this.numbers, VERSION)
  }

  /** Whether the tree is unchanged since `version`. */
  isUnchangedSince(version: number): boolean {
    Atomics.store(this.barrier, BARRIER, 0)
    return Atomics.load(this.numbers, VERSION) === version
  }

  /** Valid only if `isUnchangedSince` returns true afterwards. */
  get lastZxid(): number {
    return this.zxid[0] as number
  }
}
