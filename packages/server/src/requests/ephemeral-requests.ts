// Detects and refuses requests that would create ephemeral nodes, which local sessions cannot own.

import { countMultiOps, firstEphemeralOpIndex } from '@tskeeper/core'
import {
  type ByteReader,
  type ByteWriter,
  DecodeError,
  ErrorCode,
  isCreateMode,
  isEphemeralMode,
  type MultiResult,
  Op,
  readCreateRequest,
  standsFor,
  writeMultiResponse,
} from '@tskeeper/protocol/server'

/** Whether the request whose record is at `input` creates an ephemeral node. False for a malformed request. */
export function createsEphemeral(op: number, input: ByteReader): boolean {
  if (standsFor(op) !== Op.create && op !== Op.create2 && op !== Op.multi) return false
  try {
    if (op === Op.multi) return firstEphemeralOpIndex(input) >= 0
    return isEphemeral(readCreateRequest(input).flags)
  } catch (error) {
    if (error instanceof DecodeError) return false
    throw error
  }
}

/** Writes the reply body that rejects a local session's ephemeral create, and returns the error code for the reply header. */
export function refuseEphemeral(op: number, input: ByteReader, out: ByteWriter): number {
  if (op !== Op.multi) return ErrorCode.EPHEMERAL_ON_LOCAL_SESSION
  const refused = firstEphemeralOpIndex(input)
  const results = Array.from({ length: countMultiOps(input) }, (_, index): MultiResult => {
    if (index < refused) return { op: Op.error, response: { err: ErrorCode.OK } }
    return {
      op: Op.error,
      response: { err: index === refused ? ErrorCode.EPHEMERAL_ON_LOCAL_SESSION : ErrorCode.RUNTIME_INCONSISTENCY },
    }
  })
  writeMultiResponse(out, results)
  return ErrorCode.OK
}

function isEphemeral(flags: number): boolean {
  return isCreateMode(flags) && isEphemeralMode(flags)
}
