// Decides which sessions survive a restore. A backup has the sessions of running clients, but their ephemeral nodes are rolled back. A lock
// released after the backup would return and never be freed, and one acquired after it would vanish while its holder continues. No watch
// event reports that, so such sessions are closed instead: every client handles a session expiry. A session that these servers have closed
// since the backup stays closed. Only servers that cannot have made the backup keep a session that they lack, until it times out.

import type { Steps } from '../lib/stepwise-work.ts'
import { CZXID } from '../nodes/node-fields.ts'
import type { Database } from './database.ts'

/** Which sessions of a backup a restore closes. `changed` means those that are still open, but now own different ephemeral nodes. */
export const SESSION_CLOSE_POLICIES = ['changed', 'none', 'all'] as const
export type SessionClosePolicy = (typeof SESSION_CLOSE_POLICIES)[number]

export interface SessionRestorePlan {
  readonly policy: SessionClosePolicy
  /** Whether a session that the present data lacks counts as closed since the backup. */
  readonly endsUnknown: boolean
}

const NODES_PER_STEP = 512

/** For each session, a checksum of the paths and czxids of its ephemeral nodes, in any order. */
export class EphemeralChecksums {
  private readonly sums = new Map<bigint, [number, number]>()

  /** Computes the checksums in steps. A session whose nodes change between the steps gets an arbitrary checksum. */
  static *of({ tree }: Database): Steps<EphemeralChecksums> {
    const marks = new EphemeralChecksums()
    let count = 0
    for (const [owner, nodes] of [...tree.ephemerals]) {
      for (const node of nodes) {
        marks.add(owner, tree.path(node), tree.nodes.getNumber(node, CZXID))
        if (++count % NODES_PER_STEP === 0) yield
      }
    }
    return marks
  }

  add(owner: bigint, path: string, czxid: number): void {
    const [high, low] = this.sums.get(owner) ?? [0, 0]
    const text = `${czxid}${path}`
    this.sums.set(owner, [(high + hashOf(text, 0x85eb_ca6b)) >>> 0, (low + hashOf(text, 0xc2b2_ae35)) >>> 0])
  }

  /** The session's checksum, or an empty string if it owns no nodes. */
  markOf(owner: bigint): string {
    return this.sums.get(owner)?.join('-') ?? ''
  }
}

function hashOf(text: string, factor: number): number {
  let hash = factor
  for (let index = 0; index < text.length; index++) {
    hash = Math.imul(hash ^ text.charCodeAt(index), factor)
    hash ^= hash >>> 15
  }
  return Math.imul(hash, factor)
}

/** Whether the outcome of `endRestoredSessions` depends on further writes to `present`. */
export function restoreDependsOnLiveSessions(backup: Database, present: Database, policy: SessionClosePolicy): boolean {
  return policy === 'changed' && [...backup.sessions.keys()].some((id) => present.sessions.has(id))
}

/**
 * Removes sessions and their nodes from a backup that is about to replace `present` at `zxid`, and returns their number. If the two
 * share sessions, `present` must not change from the first step until it is replaced.
 */
export function* endRestoredSessions(
  backup: Database,
  present: Database,
  { policy, endsUnknown }: SessionRestorePlan,
  zxid: number,
): Steps<number> {
  let isChanged = (_id: bigint): boolean => false
  if (restoreDependsOnLiveSessions(backup, present, policy)) {
    const then = yield* EphemeralChecksums.of(backup)
    const now = yield* EphemeralChecksums.of(present)
    isChanged = (id) => then.markOf(id) !== now.markOf(id)
  }
  const mustEnd = (id: bigint): boolean => policy === 'all' || (present.sessions.has(id) ? isChanged(id) : endsUnknown)
  const ended = [...backup.sessions.keys()].filter(mustEnd)
  // Keep the longer of the two timeouts, because a client that resumed its session with it trusts its leases for that long.
  for (const [id, timeoutMs] of backup.sessions) backup.sessions.set(id, Math.max(timeoutMs, present.sessions.get(id) ?? 0))
  for (const [index, id] of ended.entries()) {
    backup.sessions.delete(id)
    for (const deletion = backup.changes.beginOwnedDeletion(id, zxid); deletion.advance(NODES_PER_STEP);) yield
    if (index % 16 === 15) yield
  }
  return ended.length
}
