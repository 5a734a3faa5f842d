import { StartupError } from '../disk/startup-error.ts'

/** The logs have corruption or a gap that a crash cannot explain, so acknowledged transactions may be lost. */
export class CorruptLogError extends StartupError {
  readonly file: string
  /** The file offset at which the corruption begins. */
  readonly offset: number
  /** The message without the remedy. */
  readonly problem: string
  readonly remedy: string

  constructor(file: string, offset: number, what: string, remedy: string, options?: { readonly cause?: unknown }) {
    const problem = `corrupt transaction log ${file} at byte ${offset}: ${what}`
    super(`${problem}. ${remedy}`, 1, options)
    this.problem = problem
    this.name = 'CorruptLogError'
    this.file = file
    this.offset = offset
    this.remedy = remedy
  }
}

/** The log files are intact, but transactions are missing between them. */
export class LogGapError extends CorruptLogError {
  /** Describes the missing transactions. */
  readonly gap: string

  constructor(file: string, offset: number, what: string, remedy: string, gap: string) {
    super(file, offset, what, remedy)
    this.name = 'LogGapError'
    this.gap = gap
  }
}

/** The default advice for a corrupt file. A server substitutes advice that depends on its role. */
export const CORRUPTION_REMEDY = 'Restore an intact copy of this file, or use the files of another member'
