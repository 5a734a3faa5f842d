/** The fields that a list keeps in each of its connections. */
interface ListLinks<Connection> {
  list: object | null
  previousInList: Connection | null
  nextInList: Connection | null
}

/**
 * An intrusive linked list of connections, in insertion order. A connection is in at most one list.
 *
 * A `Set` would slow down garbage collection. When it rehashes, its old table keeps pointing to the new table and to the old
 * entries. Once such a table is in the old generation, it keeps closed connections alive until the next full collection. At 7,000
 * connections per second, each minor collection then took 5 ms.
 */
export class ConnectionList<Connection extends ListLinks<Connection>> {
  size = 0
  private first: Connection | null = null
  private last: Connection | null = null

  add(connection: Connection): void {
    connection.list = this
    connection.previousInList = this.last
    if (this.last === null) this.first = connection
    else this.last.nextInList = connection
    this.last = connection
    this.size++
  }

  /** False if the connection is not in this list. */
  delete(connection: Connection): boolean {
    if (connection.list !== this) return false
    const { previousInList: previous, nextInList: next } = connection
    if (previous === null) this.first = next
    else previous.nextInList = next
    if (next === null) this.last = previous
    else next.previousInList = previous
    connection.list = null
    connection.previousInList = null
    connection.nextInList = null
    this.size--
    return true
  }

  /** The connection that was added first; null if the list is empty. */
  oldest(): Connection | null {
    return this.first
  }

  newest(): Connection | null {
    return this.last
  }

  /** Iterates over a copy, so that the list may change meanwhile. */
  [Symbol.iterator](): IterableIterator<Connection> {
    const members: Connection[] = []
    for (let connection = this.first; connection !== null; connection = connection.nextInList) members.push(connection)
    return members.values()
  }
}
