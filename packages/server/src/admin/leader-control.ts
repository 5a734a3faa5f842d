// A leader transfer, as the admin server sees it.

export interface LeaderMove {
  readonly previousLeaderId: number
  /** The same as `previousLeaderId` if the target already was the leader. */
  readonly leaderId: number
}

/**
 * Asks the leader to transfer leadership to the voter `targetId`, or to any follower that is up to date if that is null. Resolves when this
 * server serves under the new leader. Rejects with `LeaderMoveError`.
 */
export type MoveLeader = (targetId: number | null) => Promise<LeaderMove>

export const STANDALONE_HAS_NO_LEADER_TEXT = 'this server is standalone, and only an ensemble has a leader'

export class LeaderMoveError extends Error {
  /** The HTTP status: 409 if the request was refused and nothing has changed, 503 if there is no leader or another one than requested. */
  readonly status: number

  constructor(status: 409 | 503, message: string) {
    super(message)
    this.name = 'LeaderMoveError'
    this.status = status
  }
}
