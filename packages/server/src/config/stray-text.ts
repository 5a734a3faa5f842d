// Recognises comments, quotes and variables in the values of a properties file, which supports none of them.

import { sep } from 'node:path'
import type { Logger } from '@tskeeper/protocol/basics'
import { entryOfFileKey } from './config-table.ts'
import type { Property } from './properties-file.ts'
import { shownLine } from './secret-redaction.ts'

const COMMENT_ADVICE = 'A comment needs a line of its own'
const COMMENT_REASON = `the text from # on is a part of the value. ${COMMENT_ADVICE}`
const REASONS: readonly (readonly [RegExp, string])[] = [
  [/(?:^|\s)#/, COMMENT_REASON],
  [/^(["']).*\1$/, 'the quotes are a part of the value. Remove them'],
]
/** Paths get stricter checks: any text is a valid path, so the server would silently start with a new, empty directory. */
const REASONS_FOR_PATHS: typeof REASONS = [
  ...REASONS,
  [/#/, COMMENT_REASON],
  [/\$[{(\w]|%\w+%|^~/, 'variables and ~ are not expanded. Write the path itself'],
  // Allow spaces in parent directories, as in "Program Files (x86)".
  [/\s(?:[^/\\]*$|[/;!<-]|[([].*[)\]]$)/, `the text after the blank is a part of the path. ${COMMENT_ADVICE}`],
  [/["';,]$/, 'the last character is a part of the path. Remove it'],
]

const OWN_PASSWORDS = ['quorum.auth.password', 'console.password']
const MEMBER_PASSWORD_CAUTION = '. That changes the password, so for a running ensemble follow docs/operating/sasl.md'

/** Takes a path as written, which may be relative. */
export type PathExists = (path: string) => boolean

/**
 * Warns about text that was probably not meant as part of a value, such as quotes or a trailing comment. Properties files support
 * neither. The value is still used as written, as in Apache's server, because it may be a real directory name.
 */
export function warnOfStrayText(lines: readonly Property[], fileName: string, logger: Logger, exists: PathExists): void {
  for (const { key, value } of lines) {
    const entry = entryOfFileKey(key)
    // Skip the secrets that files for Apache's server contain, because an existing password may have any characters.
    if (entry?.isSecret === true && !OWN_PASSWORDS.includes(entry.key)) continue
    const reason = entry?.type === 'path' ? strayTextInPath(value, exists) : firstReason(REASONS, value)
    const caution = entry?.key === 'quorum.auth.password' ? MEMBER_PASSWORD_CAUTION : ''
    if (reason !== null) logger.warn(`${shownLine({ key, value })} in ${fileName}: ${reason}${caution}`)
  }
}

/**
 * Explains which text was probably not meant as a part of the path; null if there is none. Only the missing part is judged, because
 * existing directories have names such as `C#` or `OneDrive - Firm`.
 */
export function strayTextInPath(path: string, exists: PathExists): string | null {
  const reason = firstReason(REASONS_FOR_PATHS, path)
  if (reason === null || exists(path)) return null
  for (let end = path.length - 1; end > 0; end--) {
    // The missing part keeps its separator, so that the patterns for the start of a value do not match it.
    if ((path[end] === '/' || path[end] === sep) && exists(path.slice(0, end)))
      return firstReason(REASONS_FOR_PATHS, path.slice(end))
  }
  return reason
}

function firstReason(reasons: typeof REASONS, value: string): string | null {
  return reasons.find(([pattern]) => pattern.test(value.trim()))?.[1] ?? null
}
