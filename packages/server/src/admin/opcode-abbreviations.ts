// The abbreviations of operations in the output of `cons` and `reqs`.

import { OP_INFO } from '@tskeeper/protocol/opcode-table'
import { standsFor } from '@tskeeper/protocol/server'

/** The abbreviation of an operation; `NA` for null (no operation yet) and for codes without one. */
export function opcodeAbbreviation(opcode: number | null): string {
  return (opcode === null ? undefined : OP_INFO.get(standsFor(opcode))?.abbreviation) ?? 'NA'
}
