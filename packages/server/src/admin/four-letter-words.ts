// Four-letter words: a client sends four bytes instead of a connect request, and the server replies with text and closes the
// connection. For example: `echo ruok | nc 127.0.0.1 2181`.
//
// The first four bytes of a connection are normally the length of its first frame. Read as a length, each word is far larger than
// the largest frame, so the two cannot be confused.

import type { ServerView } from '../status/server-view.ts'
import type { FourLetterWord } from './four-letter-word-definition.ts'
import { dump } from './four-letter-words/dump.ts'
import { admn, conf, dirs, envi, gtmk, hash, isro, mntr, ruok, stmk, telnetClose } from './four-letter-words/status.ts'
import { cons, crst, reqs, srst, srvr, stat } from './four-letter-words/traffic.ts'
import { wchc, wchp, wchs } from './four-letter-words/watches.ts'
import type { PathAccess } from './path-visibility.ts'
import { whyNotServing } from './why-not-serving.ts'

/** All words, in alphabetical order. */
export const WORDS: readonly FourLetterWord[] = [
  admn,
  conf,
  cons,
  crst,
  dirs,
  dump,
  envi,
  gtmk,
  hash,
  isro,
  mntr,
  reqs,
  ruok,
  srst,
  srvr,
  stat,
  stmk,
  wchc,
  wchp,
  wchs,
  telnetClose,
]

const wordsByCode: ReadonlyMap<number, FourLetterWord> = new Map(WORDS.map((word) => [word.code, word]))

/** Looks up the first four bytes of a connection, read as a big-endian number. Returns null if they are not a known word. */
export function lookupFourLetterWord(int32: number): FourLetterWord | null {
  return wordsByCode.get(int32 | 0) ?? null
}

/**
 * The number of argument bytes to wait for before answering the word; 0 if the word will be refused. If the client closes its
 * side earlier, the word is answered with the bytes received so far.
 */
export function argumentByteCount(word: FourLetterWord, view: ServerView): number {
  return isAllowed(word, view) ? word.argumentByteCount : 0
}

/**
 * Returns the reply, as one string or in chunks. It may be empty. The caller counts one received packet, writes the reply, counts
 * one sent packet and closes the connection.
 */
export function executeFourLetterWord(
  word: FourLetterWord,
  view: ServerView,
  extra: Uint8Array,
  access: PathAccess,
): string | Iterable<string> {
  if (!isAllowed(word, view)) return view.whitelist.refusalText(word.name)
  if (view.servingState === 'not serving' && word.notServingText !== null) return word.notServingText + reasonFor(word, view)
  return word.answer(view, extra, access)
}

/** The reason for not serving, as an extra line after the standard text. Replies without a trailing newline get no reason. */
function reasonFor({ notServingText }: FourLetterWord, view: ServerView): string {
  const reason = notServingText?.endsWith('\n') === true ? whyNotServing(view) : null
  return reason === null ? '' : `${reason}\n`
}

function isAllowed(word: FourLetterWord, view: ServerView): boolean {
  return !word.isGuarded || view.whitelist.allows(word.name)
}
