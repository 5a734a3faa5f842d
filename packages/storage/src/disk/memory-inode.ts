// The content of a `MemoryDisk` file, in its visible and its durable state.

interface PendingWrite {
  readonly kind: 'write'
  readonly position: number
  readonly bytes: Uint8Array
  /** The offset in `bytes` after the last nonzero byte. */
  readonly contentEnd: number
}

interface PendingTruncation {
  readonly kind: 'truncate'
  readonly length: number
}

/** A modification of a file's content. */
export type DiskChange = PendingWrite | PendingTruncation

/** File content whose trailing zeros are not stored, so preallocated files use no memory. */
class Content {
  bytes: Uint8Array = new Uint8Array(0)
  length = 0
  /** The space that counts towards the disk's capacity. Writing a single byte past the end creates a hole, which needs none. */
  allocated = 0

  /** All bytes of `source` from `contentEnd` on are zero. */
  write(position: number, source: Uint8Array, contentEnd: number = contentEndOf(source)): void {
    this.length = Math.max(this.length, position + source.length)
    if (source.length > 1) this.allocated = Math.max(this.allocated, position + source.length)
    // Trailing zeros are stored only if they overwrite stored bytes.
    const end = Math.max(contentEnd, Math.min(source.length, this.bytes.length - position))
    if (end === 0) return
    this.reserve(position + end)
    this.bytes.set(source.subarray(0, end), position)
  }

  truncate(length: number): void {
    this.length = length
    this.allocated = Math.min(this.allocated, length)
    if (this.bytes.length > length) this.bytes.fill(0, length)
  }

  read(target: Uint8Array, offset: number, length: number, position: number): number {
    const count = Math.max(0, Math.min(length, this.length - position))
    target.fill(0, offset, offset + count)
    if (position < this.bytes.length)
      target.set(this.bytes.subarray(position, Math.min(position + count, this.bytes.length)), offset)
    return count
  }

  copy(): Content {
    const copy = new Content()
    copy.bytes = this.bytes.slice()
    copy.length = this.length
    copy.allocated = this.allocated
    return copy
  }

  private reserve(length: number): void {
    if (length <= this.bytes.length) return
    const bytes = new Uint8Array(Math.max(length, this.bytes.length * 2))
    bytes.set(this.bytes)
    this.bytes = bytes
  }
}

const ZEROS = new Uint8Array(64 * 1024)

/** The offset after the last nonzero byte. All-zero buffers have a fast path, because log preallocation writes many of them. */
function contentEndOf(bytes: Uint8Array): number {
  if (bytes.length <= ZEROS.length && Buffer.compare(bytes, ZEROS.subarray(0, bytes.length)) === 0) return 0
  let end = bytes.length
  while (end > 0 && bytes[end - 1] === 0) end--
  return end
}

/** A file's content, independent of its name. */
export class Inode {
  current: Content = new Content()
  durable: Content = new Content()
  /** Changes that are in `current` but not yet in `durable`. `sequence` orders them across all files. */
  pending: { readonly sequence: number; readonly change: DiskChange }[] = []

  apply(content: Content, change: DiskChange): void {
    if (change.kind === 'write') content.write(change.position, change.bytes, change.contentEnd)
    else content.truncate(change.length)
  }

  /** The file after a crash that loses all unsynced writes but keeps truncations. May share its bytes with this file. */
  afterCrash(): Inode {
    const left = new Inode()
    const truncations = this.pending.filter(({ change }) => change.kind === 'truncate')
    left.current = truncations.length === 0 ? this.durable : this.durable.copy()
    for (const { change } of truncations) this.apply(left.current, change)
    return left
  }

  /**
   * Syncs the changes from `from` to `upTo`, and the earlier writes that they overwrite. A kernel syncs the current content of a page, so
   * the older bytes can never replace the newer ones afterwards.
   */
  makeDurable(upTo: number, from = 0): void {
    const chosen = this.pending.filter(({ sequence }) => sequence >= from && sequence <= upTo)
    this.pending = this.pending.filter(({ sequence, change }) => {
      if (sequence > upTo || (sequence < from && !chosen.some((later) => overlaps(change, later.change)))) return true
      this.apply(this.durable, change)
      return false
    })
  }
}

function overlaps(one: DiskChange, other: DiskChange): boolean {
  if (one.kind !== 'write' || other.kind !== 'write') return false
  return one.position < other.position + other.bytes.length && other.position < one.position + one.bytes.length
}

/** Creates a write change. `bytes` must not be modified afterwards. */
export function newWriteChange(position: number, bytes: Uint8Array): DiskChange {
  return { kind: 'write', position, bytes, contentEnd: contentEndOf(bytes) }
}
