import { isZooKeeperError } from '@tskeeper/client'
import { ShellError } from '../command/shell-error.ts'
import { LOST_REPLY_TEXT, toShellError } from '../text/error-text.ts'

/** Records the changes of a command so far, such as "deleted 3 of 9 nodes". Each call replaces the previous text. */
export type RecordChangesFn = (changes: string) => void

/** Runs a command that sends several requests. If it fails halfway, the error message lists the changes already made. */
export async function withPartialChangeReport<T>(path: string, run: (recordChanges: RecordChangesFn) => Promise<T>): Promise<T> {
  const lines: string[] = []
  try {
    return await run((changes) => {
      lines[0] = `Before that, the command ${changes}`
    })
  } catch (error) {
    const failure = toShellError(error, path)
    if (isZooKeeperError(failure.cause) && failure.cause.mayHaveBeenApplied) lines.push(LOST_REPLY_TEXT)
    if (lines.length === 0) throw failure
    const { code, paths, exitCode, cause } = failure
    const hint = failure.hint === LOST_REPLY_TEXT ? null : failure.hint
    const details = { code, path: failure.path, exitCode, hint, cause, ...(paths === null ? {} : { paths }) }
    throw new ShellError([failure.message, ...lines].join('\n'), details)
  }
}
