// The full names of the operations that `cons` abbreviates.

import { opName } from '@tskeeper/protocol'
import { OP_INFO } from '@tskeeper/protocol/opcode-table'

/** The names that differ from the protocol's. */
const PLAIN_NAMES: Readonly<Record<string, string>> = { CLOS: 'close', SESS: 'connect', STW2: 'setWatches' }

/** Variants such as `create2` share an abbreviation, and get the name of the first. */
export function fullOperationName(word: string | null): string {
  if (word === null) return ''
  for (const [op, { abbreviation }] of OP_INFO) if (abbreviation === word) return PLAIN_NAMES[word] ?? opName(op)
  return word
}
