// Splits a line into words, with the quoting rules of Apache's shell, and removes a trailing comment.

import { findPositional } from '../command/option-parser.ts'
import type { ShellCommand } from './command.ts'

/** The parts of a command's definition that determine where a comment can start. */
export type CommentSyntax = Pick<ShellCommand, 'options' | 'wordsMin' | 'textWord' | 'textOption'>

export const JSON_FLAG = '--json'

const BLANK = /\s/
const MARK = /^(?:#|\/\/|\/\*|;|::$|rem$)/i

/**
 * Splits a line at whitespace. A word that starts with `"` or `'` extends to the matching quote, and both quotes are removed. An
 * unclosed opening quote is dropped, and a quote inside a word is an ordinary character. Backslashes are not escapes. The indexes
 * of quoted words are added to `quoted`.
 */
export function splitWords(line: string, quoted: Set<number> = new Set()): string[] {
  const words: string[] = []
  let at = 0
  while (at < line.length) {
    const first = line.charAt(at)
    if (BLANK.test(first)) {
      at++
      continue
    }
    if (first === '"' || first === "'") {
      const close = line.indexOf(first, at + 1)
      if (close >= 0) {
        quoted.add(words.length)
        words.push(line.slice(at + 1, close))
        at = close + 1
        continue
      }
      at++
    }
    const end = wordEnd(line, at)
    if (end > at) words.push(line.slice(at, end))
    at = end
  }
  return words
}

/**
 * Returns the words of a line without its trailing comment. A comment starts at an unquoted word that begins with a comment
 * marker such as `#` or `//`. Apache's shell has no comments and ignores extra words. So where the command requires an argument
 * or accepts data, such a word is an ordinary argument: `set /colour #fff # white` stores `#fff`.
 */
export function wordsWithoutComment(line: string, syntaxOf: (name: string) => CommentSyntax | null): string[] {
  const quoted = new Set<number>()
  const words = splitWords(line, quoted)
  const unquoted = (index: number): string => (quoted.has(index) ? '' : (words[index] ?? ''))
  if (unquoted(0).startsWith('#')) return []
  // `--` can start a comment, but it also ends the options. So the word after `--` counts as a comment only if it starts with a
  // letter and has no colon, unlike a version or an ACL.
  const hasMark = (index: number): boolean =>
    MARK.test(unquoted(index)) || (unquoted(index - 1) === '--' && /^\p{L}[^:]*$/u.test(unquoted(index)))
  const [nameIndex = 0, ...indexes] = [...words.keys()].filter((index) => words[index] !== JSON_FLAG)
  const syntax = syntaxOf(words[nameIndex] ?? '')
  if (syntax === null || !indexes.some(hasMark)) return words
  const needsText = syntax.textOption !== undefined && !words.some((word) => word.startsWith(`-${syntax.textOption}`))
  // Whether a word in the position of the data argument is data and not a comment. If data is optional, a bare `#`, `//` or `;`
  // is ambiguous. It is data if it is the last word, or if a comment, an option or an ACL follows it.
  const isText = (index: number): boolean =>
    needsText || !/^(?:#|\/\/|;)$/.test(unquoted(index)) || hasMark(index + 1) || /^(?:-.|\w+:.*:)/.test(words[index + 1] ?? '--')
  const start = findPositional(
    indexes.map((index) => words[index] ?? ''),
    syntax.options,
    (at, position) => {
      const index = indexes[at] ?? 0
      // In the position of the first argument, only `#` starts a comment. A word such as `//a` may be a mistyped path.
      if (position === 0 && !unquoted(index).startsWith('#')) return false
      return hasMark(index) && position >= syntax.wordsMin && !(position === syntax.textWord && isText(index))
    },
  )
  return start < 0 ? words : words.slice(0, indexes[start])
}

function wordEnd(line: string, start: number): number {
  let end = start
  while (end < line.length && !BLANK.test(line.charAt(end))) end++
  return end
}
