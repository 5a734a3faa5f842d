// The observer that every simulated server gets with its runtime. It adds the server's name to each event and passes the event to the
// probe of the current run.

import type { Database } from '@tskeeper/core'
import { Op } from '@tskeeper/protocol/server'
import { ActiveLogFile, AuditLog, EnsembleMembership, type ObservedReplica, type StateObserver } from '@tskeeper/server/internals'
import { Violation } from '../invariants/violation.ts'
import type { World } from '../world/world.ts'
import { patchMethod } from './patch-method.ts'
import type { ServerEventProbe } from './probe.ts'

interface Run {
  readonly world: World
  readonly probe: ServerEventProbe
  /** The names of the machines whose servers the probe observes. */
  readonly members: ReadonlySet<string>
  /** The data of each server, kept after its role has ended. */
  readonly replicas: Map<string, ObservedReplica>
}

let run: Run | null = null

/** Sends the events of the machines named in `members` to `probe` from now on. */
export function attachProbe(world: World, probe: ServerEventProbe, members: readonly string[]): void {
  run = { world, probe, members: new Set(members), replicas: new Map() }
}

/** Reports audit lines to the probe as they are written, because a crash can truncate the audit file. Returns an undo function. */
export function listenToAudits(): () => void {
  return patchMethod(
    AuditLog,
    'write',
    (original) =>
      function (this: AuditLog, ...args: Parameters<AuditLog['write']>): void {
        const [{ session }, { operation }, path, result] = args
        report((probe, server) => probe.audited(server, { session, operation, path, result }))
        original.apply(this, args)
      },
  )
}

/**
 * Calls `onTaken` whenever a server's changed member lists must be durable: when the server reports them as stored, and when it begins to
 * write its log. Calls `onDropping` before a server withdraws a proposed list. Returns a function that stops listening.
 */
export function listenToMemberLists(
  onTaken: (server: string, lists: EnsembleMembership) => void,
  onDropping: (server: string) => void,
): () => void {
  const changed = new Map<unknown, EnsembleMembership>()
  const take = (): void => {
    const lists = changed.get(run?.world.active)
    changed.delete(run?.world.active)
    if (lists !== undefined) report((_, server) => onTaken(server, lists))
  }
  const undoLog = patchMethod(
    ActiveLogFile,
    'sync',
    (original) =>
      function (this: ActiveLogFile, ...args: never[]): void {
        take()
        original.apply(this, args)
      },
  )
  const undos = ['keepProposed', 'dropProposed', 'change'].map((name) =>
    patchMethod(
      EnsembleMembership,
      name,
      (original) =>
        function (this: EnsembleMembership, ...args: never[]): unknown {
          if (name === 'dropProposed') report((_, server) => onDropping(server))
          const result = original.apply(this, args)
          changed.set(run?.world.active, this)
          this.whenStored(take)
          return result
        },
    ),
  )
  return () => {
    for (const undo of [undoLog, ...undos]) undo()
  }
}

/** Discards all events until the next call of `attachProbe`. */
export function detachProbe(): void {
  run = null
}

/** The database of a server that has served in this run; null for other servers. */
export function databaseOf(server: string): Database | null {
  return run?.replicas.get(server)?.database ?? null
}

/** The size of the transactions that a server has in memory; 0 if it has not served yet. */
export function transactionWindowBytesOf(server: string, areProposalsCounted = true): number {
  const window = run?.replicas.get(server)?.window
  return window === undefined ? 0 : window.bytes - (areProposalsCounted ? 0 : window.countProposedBytes())
}

/** Reports an event of the running process. A killed process runs to the end of its current event, but its reports are ignored. */
function report(send: (probe: ServerEventProbe, server: string) => void): void {
  const active = run?.world.active ?? null
  if (run !== null && active?.isAlive === true && run.members.has(active.name)) send(run.probe, active.name)
}

/** Like `report`, and remembers the server's replica for `databaseOf`. */
function reportServing(replica: ObservedReplica, send: (probe: ServerEventProbe, server: string) => void): void {
  report((probe, server) => {
    run?.replicas.set(server, replica)
    send(probe, server)
  })
}

export const stateObserver: StateObserver = {
  assume(holds, assumption): void {
    if (!holds) report((_, server) => run?.world.fail(new Violation('assumptions of the roles', `on ${server}: ${assumption}`)))
  },
  judged: (lastZxid, loss) => report((probe, server) => probe.judged(server, lastZxid, loss)),
  repairing: (problem) => report((probe, server) => probe.repairing(server, problem)),
  synced: (zxid) => report((probe, server) => probe.synced(server, zxid)),
  standaloneStarted: (replica) => reportServing(replica, (probe, server) => probe.beganAlone(server, replica.database.lastZxid)),
  established: (replica, epoch) => reportServing(replica, (probe, server) => probe.established(server, epoch, replica.lastZxid)),
  proposed(epoch, batch): void {
    const { bytes, view } = batch.entries
    for (let i = 0; i < batch.count; i++) {
      const transaction = {
        zxid: batch.firstZxid + i,
        bytes,
        view,
        start: batch.starts[i] as number,
        end: batch.ends[i] as number,
      }
      report((probe, server) => probe.proposed(server, epoch, transaction))
    }
  },
  committed: (zxid) => report((probe, server) => probe.committed(server, zxid)),
  applied: (database, previousZxid, bytes, view, start, end) =>
    report((probe, server) => {
      const { appliedZxid: zxid, sessionId } = database
      probe.applied(server, previousZxid, { zxid, bytes, view, start, end }, database.digestMismatchCount)
      if (database.type === Op.closeSession)
        probe.sessionClosed(server, sessionId, database.tree.ephemerals.get(sessionId)?.size ?? 0)
    }),
  restored: (previousZxid, zxid, database) => report((probe, server) => probe.restored(server, previousZxid, { zxid, database })),
  promised: (epoch) => report((probe, server) => probe.promised(server, epoch)),
  adopted: (epoch, lastZxid) => report((probe, server) => probe.adopted(server, epoch, lastZxid)),
  historyAcknowledged: (epoch, lastZxid) => report((probe, server) => probe.historyAcknowledged(server, epoch, lastZxid)),
  acknowledged: (zxid) => report((probe, server) => probe.acknowledged(server, zxid)),
  serving: (replica, epoch) => reportServing(replica, (probe, server) => probe.serving(server, epoch)),
  answering: (clientPort, xid) => report((probe) => probe.answering(clientPort, xid)),
  closing: (clientPort, reason) => report((probe) => probe.closing(clientPort, reason)),
  roleEnded: (reason) => report((probe, server) => probe.roleEnded(server, reason)),
}
