// Validates argument values before the client sends a request. `argument-rules.ts` has already checked their types.

import { type Acl, CreateMode as Flags, OPEN_ACL, validatePath } from '@tskeeper/protocol'
import type { DataInput } from './data-encoding.ts'
import { encodeText } from './data-encoding.ts'
import { ZooKeeperError } from './errors.ts'
import type { CreateMode } from './options.ts'

const TTL_MS_MAX = 1_099_511_627_775
const NO_BYTES = new Uint8Array(0)

/** The protocol flags for each create mode. */
export const CREATE_FLAGS: Readonly<Record<CreateMode, number>> = {
  persistent: Flags.persistent,
  ephemeral: Flags.ephemeral,
  'persistent-sequential': Flags.persistentSequential,
  'ephemeral-sequential': Flags.ephemeralSequential,
  container: Flags.container,
  ttl: Flags.persistentWithTtl,
  'ttl-sequential': Flags.persistentSequentialWithTtl,
}

/** Creates a `BAD_ARGUMENTS` error. */
export function badArgumentsError(path: string | null, message: string): ZooKeeperError {
  return new ZooKeeperError('BAD_ARGUMENTS', message, { path })
}

/** Throws `BAD_ARGUMENTS` if the path is invalid. */
export function checkPath(path: string): void {
  const problem = invalidPathErrorOrNull(path)
  if (problem !== null) throw problem
}

/** The error for an invalid path, or null. */
export function invalidPathErrorOrNull(path: string): ZooKeeperError | null {
  const problem = validatePath(path)
  return problem === null ? null : badArgumentsError(path, problem)
}

/** Throws if the path of a new node is invalid. A sequential path is checked with a number appended, so `/queue/` is valid. */
export function checkCreatePath(path: string, isSequential: boolean): void {
  if (isSequential) {
    const problem = validatePath(`${path}1`)
    if (problem !== null) throw badArgumentsError(path, problem)
  } else checkPath(path)
}

/** Returns the deadline in milliseconds, or null for none (also for `Infinity`). Throws if it is not a number. */
export function normalizeDeadlineMs(deadlineMs: number | null | undefined): number | null {
  if (deadlineMs === null || deadlineMs === undefined || deadlineMs === Number.POSITIVE_INFINITY) return null
  if (typeof deadlineMs === 'number' && !Number.isNaN(deadlineMs)) return deadlineMs
  throw badArgumentsError(null, `deadlineMs is ${String(deadlineMs)}; it must be a number of milliseconds`)
}

/** Returns a copy, because a call may send its data in a later request, after the caller has reused the array. */
export function dataBytes(data: DataInput): Uint8Array | null {
  if (data === null) return null
  if (data === '') return NO_BYTES
  return typeof data === 'string' ? encodeText(data) : new Uint8Array(data)
}

/** Returns the ACL, or `OPEN_ACL` by default. Throws if the ACL is empty. */
export function aclOrDefault(path: string, acl: readonly Acl[] | undefined): readonly Acl[] {
  if (acl === undefined) return OPEN_ACL
  if (acl.length > 0) return acl
  throw badArgumentsError(path, `the access control list of ${path} is empty; to deny all access, give world:anyone perms 0`)
}

/** Flags and time to live of a new node. */
export function createFlagsAndTtl(
  path: string,
  mode: CreateMode,
  ttlMs: number | undefined,
): { flags: number; ttlMs: number | null } {
  const flags = CREATE_FLAGS[mode]
  const isTtl = mode === 'ttl' || mode === 'ttl-sequential'
  if (isTtl !== (ttlMs !== undefined)) {
    throw badArgumentsError(
      path,
      isTtl ? `mode ${mode} of ${path} needs ttlMs` : `ttlMs of ${path} requires mode ttl or ttl-sequential`,
    )
  }
  if (ttlMs === undefined) return { flags, ttlMs: null }
  if (Number.isInteger(ttlMs) && ttlMs >= 1 && ttlMs <= TTL_MS_MAX) return { flags, ttlMs }
  throw badArgumentsError(path, `ttlMs of ${path} is ${ttlMs}; it must be a whole number from 1 to ${TTL_MS_MAX}`)
}

export function isSequentialCreateMode(mode: CreateMode): boolean {
  return mode === 'persistent-sequential' || mode === 'ephemeral-sequential' || mode === 'ttl-sequential'
}
