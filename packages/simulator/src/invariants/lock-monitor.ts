// Judges leases as programs see them. A program holds a lock from the grant until the lease's signal fires. An exclusive holder
// overlaps with no other holder, and its token exceeds all earlier ones of that lock.

import type { Lease } from '@tskeeper/recipes'
import { Violation } from './violation.ts'

type Mode = 'exclusive' | 'shared'

interface WatchedLock {
  readonly holders: Set<{ readonly who: string; readonly mode: Mode; readonly fencingToken: bigint }>
  /** The smallest token that the next holder of each mode may have. */
  readonly tokenMin: Record<Mode, bigint>
}

export class LockMonitor {
  private readonly locks = new Map<string, WatchedLock>()
  private readonly restoreZxid: () => number

  /** Holders from before `restoreZxid` may overlap with later ones: a restore in place can end a session before its client knows. */
  constructor(restoreZxid: () => number = () => 0) {
    this.restoreZxid = restoreZxid
  }

  /** Checks mutual exclusion and the fencing token. Checking at each grant is enough, because only a grant can begin an overlap. */
  granted(
    who: string,
    path: string,
    { signal, fencingToken }: Pick<Lease, 'signal' | 'fencingToken'>,
    mode: Mode = 'exclusive',
  ): void {
    if (signal.aborted) return
    const lock: WatchedLock = this.locks.get(path) ?? { holders: new Set(), tokenMin: { exclusive: 1n, shared: 1n } }
    this.locks.set(path, lock)
    const { holders, tokenMin } = lock
    for (const other of holders) if (other.fencingToken < this.restoreZxid()) holders.delete(other)
    const rival = [...holders].find((other) => mode === 'exclusive' || other.mode === 'exclusive')
    if (rival !== undefined) throw new Violation('exclusive locks', `${who} acquires ${path} while ${rival.who} holds it`)
    if (fencingToken < tokenMin[mode])
      throw new Violation('fencing tokens grow', `${who} gets ${path} with the token ${fencingToken}, below ${tokenMin[mode]}`)
    if (fencingToken >= tokenMin.exclusive) tokenMin.exclusive = fencingToken + 1n
    if (mode === 'exclusive') tokenMin.shared = fencingToken
    const holder = { who, mode, fencingToken }
    holders.add(holder)
    // Listen for `abort` instead of reading `aborted`, which would make the lease check its clock and so hide an overdue event. Simulated
    // clients never pause, so the event must be on time.
    signal.addEventListener('abort', () => holders.delete(holder))
  }
}
