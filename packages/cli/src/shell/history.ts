import { ShellError } from '../command/shell-error.ts'

/** The number of entries that `history` prints, including the `history` command itself. */
const DISPLAYED_COUNT = 11

/** The lines that were entered, numbered from 0. */
export class CommandHistory {
  private readonly lines: string[] = []

  /** The number that the next line gets; the prompt shows it. */
  get count(): number {
    return this.lines.length
  }

  add(line: string): void {
    this.lines.push(line)
  }

  /** Returns the line for `redo` to run, and replaces the `redo` entry with it. */
  redo(index: number, isRedo: (line: string) => boolean): string {
    const line = this.lines[index]
    if (line === undefined || index >= this.count - 1) throw new ShellError('Command index out of range')
    if (isRedo(line)) throw new ShellError('No redoing redos')
    this.lines[this.count - 1] = line
    return line
  }

  /** The most recent entries with their numbers. */
  recent(): { readonly number: number; readonly line: string }[] {
    const first = Math.max(0, this.count - DISPLAYED_COUNT)
    return this.lines.slice(first).map((line, index) => ({ number: first + index, line }))
  }
}
