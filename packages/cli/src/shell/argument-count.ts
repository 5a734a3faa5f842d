// Rejects arguments that would make a command write something other than the user intended.

import type { Acl } from '@tskeeper/protocol'
import { ShellError } from '../command/shell-error.ts'
import { parseAclArgument } from '../text/acl-text.ts'
import type { CommandContext, CommandInvocation } from './command.ts'

/** Thrown for a line with extra arguments, which Apache's shell silently ignores. */
export class SuperfluousWordsError extends ShellError {}

/** Thrown for an ACL of which Apache's shell applies a part. It ends a script, whose later lines count on a closed node. */
export class VoidedAclError extends ShellError {}

/** Reads an ACL argument, and prints its complaints. Throws `refusal` if it is invalid. */
export function readAclArgument(text: string, context: Pick<CommandContext, 'warn'>, refusal: string): readonly Acl[] {
  const { acl, complaints, isVoided } = parseAclArgument(text)
  for (const complaint of complaints) context.warn(complaint)
  if (acl.length === 0) throw new (isVoided ? VoidedAclError : ShellError)(refusal, { code: 'INVALID_ACL' })
  return acl
}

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
