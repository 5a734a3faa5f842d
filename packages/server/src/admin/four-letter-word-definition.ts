import type { ServerView } from '../status/server-view.ts'
import type { PathAccess } from './path-visibility.ts'

/** The reply of most words while the server is not serving. */
export const NOT_SERVING_TEXT = 'This ZooKeeper instance is not currently serving requests'

/** A four-letter word: a command that a client may send instead of a connect request. */
export interface FourLetterWord {
  /** The four characters, or a description if the bytes are not printable. */
  readonly name: string
  /** The four bytes as a big-endian signed number. */
  readonly code: number
  /** A short description for the manual. */
  readonly meaning: string
  /** The number of argument bytes that follow the word. */
  readonly argumentByteCount: number
  /** False for words that bypass the whitelist. */
  readonly isGuarded: boolean
  /** The reply while the server is not serving; null to call `answer` in that state too. */
  readonly notServingText: string | null
  /**
   * Returns the reply, or its chunks if it may be very long. `extra` holds the argument bytes, which may be fewer than
   * `argumentByteCount`.
   */
  answer(view: ServerView, extra: Uint8Array, access: PathAccess): string | Iterable<string>
}

interface WordOptions {
  readonly argumentByteCount?: number
  readonly notServingText?: string | null
}

/** Defines a word of four ASCII letters that the whitelist guards. By default it works only while the server is serving. */
export function defineFourLetterWord(
  name: string,
  meaning: string,
  answer: FourLetterWord['answer'],
  options: WordOptions = {},
): FourLetterWord {
  const { argumentByteCount = 0, notServingText = `${NOT_SERVING_TEXT}\n` } = options
  return { name, code: codeOf(name), meaning, argumentByteCount, isGuarded: true, notServingText, answer }
}

function codeOf(name: string): number {
  const byte = (index: number): number => name.charCodeAt(index) & 0xff
  return (byte(0) << 24) | (byte(1) << 16) | (byte(2) << 8) | byte(3)
}
