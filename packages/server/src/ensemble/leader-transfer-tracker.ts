// Tracks an operator's request for a leader transfer. The request outlives the role that accepted it.

import { type LeaderMove, LeaderMoveError } from '../admin/leader-control.ts'
import type { Timers } from '../runtime/runtime.ts'
import type { Role } from './role.ts'

/** The time within which the member must serve under the next leader. */
const TIMEOUT_MS = 15_000

export interface LeaderTransferHost {
  /** The current role if it serves clients, or else null. */
  readonly servingRole: Role | null
  readonly member: { readonly leaderId: number | null }
}

export class LeaderTransferTracker {
  private readonly host: LeaderTransferHost
  private readonly timers: Timers
  /** Settles the request in progress, with the next leader's id or with an error. */
  private settle: ((outcome: number | LeaderMoveError) => void) | null = null

  constructor(host: LeaderTransferHost, timers: Timers) {
    this.host = host
    this.timers = timers
  }

  /** See `MoveLeader`. */
  move(targetId: number | null): Promise<LeaderMove> {
    const { servingRole, member } = this.host
    const previousLeaderId = member.leaderId
    return new Promise((resolve, reject) => {
      if (this.settle !== null) throw new LeaderMoveError(409, 'another leader transfer is in progress')
      if (servingRole === null || previousLeaderId === null)
        throw new LeaderMoveError(503, 'this server has no leader at the moment')
      if (targetId === previousLeaderId) {
        resolve({ previousLeaderId, leaderId: previousLeaderId })
        return
      }
      const settle = (outcome: number | LeaderMoveError): void => {
        if (this.settle !== settle) return
        this.settle = null
        timeoutTimer.cancel()
        if (typeof outcome !== 'number') reject(outcome)
        else if (outcome === (targetId ?? outcome) && outcome !== previousLeaderId)
          resolve({ previousLeaderId, leaderId: outcome })
        else reject(new LeaderMoveError(503, `the leader transfer was interrupted, and server ${outcome} leads now`))
      }
      const timeoutTimer = this.timers.after(TIMEOUT_MS, () =>
        settle(new LeaderMoveError(503, `this server has no new leader after ${TIMEOUT_MS / 1000} s: see its log`)),
      )
      this.settle = settle
      servingRole.moveLeader(targetId, (reason) => settle(new LeaderMoveError(409, reason)))
    })
  }

  /** Call when the member begins to serve under a leader. */
  synchronised(leaderId: number): void {
    this.settle?.(leaderId)
  }

  stop(): void {
    this.settle?.(new LeaderMoveError(503, 'this server is stopping'))
  }
}
