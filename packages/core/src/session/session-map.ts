import type { Session } from './session.ts'

/**
 * Sessions by id, in insertion order. The `Map` holds only array indexes, to reduce garbage collection work. A `Map` that
 * rehashes leaves its old table behind, and that table keeps its values alive until the next full collection. With session
 * objects as values and many short sessions, a minor collection took 3 ms instead of 2.
 */
export class SessionMap<Attachment extends object> {
  private readonly positions = new Map<bigint, number>()
  private readonly sessions: (Session<Attachment> | null)[] = []
  private readonly freePositions: number[] = []

  get size(): number {
    return this.positions.size
  }

  has(id: bigint): boolean {
    return this.positions.has(id)
  }

  get(id: bigint): Session<Attachment> | null {
    const position = this.positions.get(id)
    return position === undefined ? null : (this.sessions[position] as Session<Attachment>)
  }

  /** Adds a session. Its id must not be in the map yet. */
  add(session: Session<Attachment>): void {
    const position = this.freePositions.pop() ?? this.sessions.length
    this.sessions[position] = session
    this.positions.set(session.id, position)
  }

  delete(id: bigint): void {
    const position = this.positions.get(id)
    if (position === undefined) return
    this.positions.delete(id)
    this.sessions[position] = null
    this.freePositions.push(position)
  }

  *values(): IterableIterator<Session<Attachment>> {
    for (const position of this.positions.values()) yield this.sessions[position] as Session<Attachment>
  }
}
