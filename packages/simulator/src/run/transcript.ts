// The events of a run, one on each line, in columns:
//
//      time machine   event
//   1234.567 server 2  LEADING in epoch 3
//
// A hash covers all lines, even if the run keeps no transcript. Two runs are equal if their hashes are.

const TIME_WIDTH = 11
const WHO_WIDTH = 12
const HASH_START = 0x811c9dc5
const HASH_FACTOR = 0x01000193

export class Transcript {
  /** Null if the run keeps no transcript. */
  readonly lines: string[] | null
  private state = HASH_START

  constructor(isKept: boolean) {
    this.lines = isKept ? [] : null
  }

  get hash(): string {
    return (this.state >>> 0).toString(16).padStart(8, '0')
  }

  recordEvent(nowMs: number, who: string, what: string): void {
    const line = `${nowMs.toFixed(3).padStart(TIME_WIDTH)} ${who.padEnd(WHO_WIDTH)} ${what}`
    this.lines?.push(line)
    for (let i = 0; i < line.length; i++) this.state = Math.imul(this.state ^ line.charCodeAt(i), HASH_FACTOR)
  }
}
