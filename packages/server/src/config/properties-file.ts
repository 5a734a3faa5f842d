// Parses Java properties files: one `key=value` per line, with `:` or whitespace allowed instead of `=`, whole-line comments,
// continuation lines and backslash escapes. If a key is repeated, the last line wins.

import { ConfigError } from '@tskeeper/core'
import { decodeFile, markedEncoding, readText } from '@tskeeper/storage/disk/text-file'
import { Properties } from 'properties-file/parser'

export interface Property {
  readonly key: string
  readonly value: string
}

/** Keys and values, trimmed, in the order in which the keys first occur. Throws `TextError` and `ConfigError`. */
export function parseProperties(bytes: Uint8Array, name = 'the file'): Map<string, string> {
  return lastValueByKey(readPropertyLines(decodeProperties(bytes, name).text, name))
}

/** Matches consecutive comment lines. A line that continues a setting is none. */
const COMMENTS = /(?<![^\n])(?<!\\\n)(?:[ \t\f]*[#!][^\n]*\n?)+/g

/**
 * Decodes a properties file, and names the encoding in which a rewrite keeps the bytes of its values. Java defines these files as
 * ISO-8859-1, so a file is read that way if its settings cannot be UTF-8. Throws `TextError`.
 */
export function decodeProperties(bytes: Uint8Array, name: string): { text: string; encoding: 'utf8' | 'latin1' } {
  const settings = decodeFile(bytes).replace(COMMENTS, '')
  // Comments do not count, and a file with settings in both encodings is refused. Either could change `dataDir=/srv/grün`.
  const hasUtf8 = /[\x80-\ufffc]/.test(settings) || Buffer.from(bytes).includes('\uFFFD')
  if (markedEncoding(bytes) === null && settings.includes('\uFFFD') && !hasUtf8)
    return { text: readText(Buffer.from(Buffer.from(bytes).toString('latin1')), name, COMMENTS), encoding: 'latin1' }
  return { text: readText(bytes, name, COMMENTS), encoding: 'utf8' }
}

/** Builds a map in which the last line of each key wins. */
export function lastValueByKey(lines: readonly Property[]): Map<string, string> {
  return new Map(lines.map(({ key, value }) => [key, value]))
}

/** Parses all lines in order, with keys and values trimmed. Throws `ConfigError`. */
export function readPropertyLines(text: string, name: string): readonly Property[] {
  return readPropertiesWithSource(text, name).map(({ key, value }) => ({ key, value }))
}

export interface PropertyWithSource extends Property {
  /** The line as written, including continuation lines, without the final line ending. */
  readonly text: string
  /** False if the key is followed by whitespace instead of `=` or `:`. */
  readonly hasSeparator: boolean
}

/** Matches a line, other than a comment, with an incomplete `\u` escape. */
const BROKEN_ESCAPE = /^(?!\s*[#!]).*?(?<!\\)(?:\\\\)*\\u(?![\da-fA-F]{4})/

/** Like `readPropertyLines`, but also returns the original text of each line. */
export function readPropertiesWithSource(text: string, name = 'the file'): readonly PropertyWithSource[] {
  try {
    // Get a list, not an object: an object would lose `__proto__` and reorder numeric keys.
    return new Properties(text).getProperties().map(({ key, value, rawLines, separatorChar }) => ({
      key: key.trim(),
      value: value.trim(),
      text: rawLines.join('\n'),
      hasSeparator: separatorChar !== undefined,
    }))
  } catch {
    // The library throws only for a bad escape. Do not pass on its message, which quotes the value and may reveal a password.
    const line = text.split('\n').findIndex((written) => BROKEN_ESCAPE.test(written)) + 1
    throw new ConfigError(
      'Malformed \\uxxxx encoding.',
      `${name}${line === 0 ? '' : `, line ${line}`}: after a backslash, u must be followed by four hexadecimal digits; write \\\\ for a backslash itself`,
    )
  }
}

/** Formats a key and value as an ASCII line of a properties file. Both must be trimmed, as `parseProperties` returns them. */
export function formatProperty(key: string, value: string): string {
  return `${escaped(key).replace(/[=:# !]/g, '\\$&')}=${escaped(value)}`
}

function escaped(text: string): string {
  return text
    .replaceAll('\\', '\\\\')
    .replaceAll('\n', '\\n')
    .replaceAll('\r', '\\r')
    .replaceAll('\t', '\\t')
    .replaceAll('\f', '\\f')
    .replace(/[^\x01-\x7f]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
