/** The most chunks per slice, which is about a millisecond of work. */
const STEPS_MAX = 1000
/** A slice ends as soon as it has at least this many characters. */
const LENGTH_MIN = 32 * 1024

/**
 * Produces a long text, such as the list of all watches, in slices. The server can do other work between slices, and holds only
 * one in memory. Each of the `chunks` must be quick to compute. An empty chunk stands for work that produced no output.
 */
export class SlicedText {
  isDone = false
  private readonly chunks: Iterator<string>
  /** The first slice, if `textIfShort` has computed it and `next` has not returned it yet. */
  private first = ''

  constructor(chunks: Iterable<string>) {
    this.chunks = chunks[Symbol.iterator]()
  }

  /** Returns the whole text if it fits into one slice. Otherwise returns null, and `next` starts from the beginning. */
  textIfShort(): string | null {
    const text = this.next()
    if (this.isDone) return text
    this.first = text
    return null
  }

  /** The next slice, which may be empty. */
  next(): string {
    let text = this.first
    this.first = ''
    if (text !== '') return text
    for (let step = 0; step < STEPS_MAX && text.length < LENGTH_MIN; step++) {
      const { value, done } = this.chunks.next()
      if (done === true) {
        this.isDone = true
        break
      }
      text += value
    }
    return text
  }

  /** Discards the rest of the text. */
  stop(): void {
    if (!this.isDone) this.chunks.return?.()
    this.isDone = true
  }
}
