interface Link<T> {
  readonly value: T
  previous: Link<T> | null
  next: Link<T> | null
}

/**
 * A collection for many short-lived values. A `Set` often replaces its table, and the old table keeps its values alive until the next full
 * garbage collection.
 */
export class LinkedList<T> {
  #last: Link<T> | null = null

  /** Returns a function that removes the value. It may be called more than once. */
  add(value: T): () => void {
    let link: Link<T> | null = { value, previous: this.#last, next: null }
    if (this.#last !== null) this.#last.next = link
    this.#last = link
    return () => {
      if (link !== null) this.#remove(link)
      link = null
    }
  }

  /** A copy of the values, oldest first. */
  values(): T[] {
    const values: T[] = []
    for (let link = this.#last; link !== null; link = link.previous) values.push(link.value)
    return values.reverse()
  }

  #remove(link: Link<T>): void {
    const { previous, next } = link
    if (previous !== null) previous.next = next
    if (next === null) this.#last = previous
    else next.previous = previous
    // A dead link in the old generation would keep its neighbours alive.
    link.previous = null
    link.next = null
  }
}
