// Rejects arguments that would make a command write something other than the user intended.

import { ShellError } from '../command/shell-error.ts'
import { parseAclArgument } from '../text/acl-text.ts'
import type { CommandInvocation } from './command.ts'

/** Thrown for a line with extra arguments, which Apache's shell silently ignores. */
export class SuperfluousWordsError extends ShellError {}

/** Returns a check that rejects more than `wordsMax` arguments. */
export function maxArgumentsCheck(wordsMax: number): (call: CommandInvocation) => void {
  return ({ command, words }) => {
    const unexpected = words[wordsMax]
    if (unexpected === undefined) return
    throw new SuperfluousWordsError(
      `Unexpected word: ${unexpected}. Nothing was changed. Text with spaces needs quotes. Usage: ${command.name} ${command.synopsis}`,
    )
  }
}

/** Like `maxArgumentsCheck`, where the last argument is an ACL. An invalid ACL is left for the command to report, as in Apache's shell. */
export function maxArgumentsWithAclCheck(wordsMax: number): (call: CommandInvocation) => void {
  return (call) => {
    if (parseAclArgument(call.words[wordsMax - 1] ?? '').acl.length > 0) maxArgumentsCheck(wordsMax)(call)
  }
}
