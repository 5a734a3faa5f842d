// The API call that makes another member the leader.

import { type LeaderMove, LeaderMoveError, STANDALONE_HAS_NO_LEADER_TEXT } from '../leader-control.ts'
import type { ApiHandlers, ConsoleDeps } from './api-call.ts'
import type { EditHandlers } from './edit-handlers.ts'
import { Refused } from './refused-error.ts'
import { bodyIntegerField } from './request-body.ts'

export function leaderTransferHandlers({ config, moveLeader, logger }: ConsoleDeps, edits: EditHandlers): ApiHandlers {
  return {
    'POST move-leader': edits.edit(async ({ name, remoteAddress }, { body }, { access }): Promise<LeaderMove> => {
      // The console must not allow more than the admin command does.
      if (!config.admin.isRestoreAllowed)
        throw new Refused('not allowed', 'Moving the leader is disabled: admin.restore.enabled is false in the configuration.')
      if (!access.mayAdminister())
        throw new Refused('not allowed', 'To move the leader, add a user with all permissions on / under "Reading as".')
      const id = bodyIntegerField(body, 'id')
      if (id < 0 || !Number.isSafeInteger(id))
        throw new Refused('bad request', `id must be the number of a server, such as 2, not ${id}.`)
      try {
        if (moveLeader === null) throw new LeaderMoveError(409, STANDALONE_HAS_NO_LEADER_TEXT)
        logger.info(`${name} at ${remoteAddress} asks in the console to make server ${id} the leader`)
        return await moveLeader(id)
      } catch (error) {
        if (!(error instanceof LeaderMoveError)) throw error
        const message = `Could not make server ${id} the leader: ${error.message}`
        logger.warn(message)
        throw new Refused(error.status === 409 ? 'conflict' : 'busy', `${message}.`)
      }
    }),
  }
}
