// `POST /commands/move_leader?id=2` makes server 2 the leader. Without `id`, the leader chooses a follower that is up to date.

import type { HttpResponse } from '../../../runtime/http.ts'
import { PERMISSION_REVOKED_TEXT } from '../../../security/auth/whole-tree-access.ts'
import { LeaderMoveError, STANDALONE_HAS_NO_LEADER_TEXT } from '../../leader-control.ts'
import { type Command, commandFailure, commandResponse } from '../command.ts'
import { clientAddress } from '../http-authorizer.ts'
import { errorPage } from '../router.ts'
import { HTTP_STATUS_DISABLED, refuseIfDataStale } from './snapshot-commands.ts'

const NAME = 'move_leader'
const STATUS_BAD_REQUEST = 400
const STATUS_FORBIDDEN = 403
const STATUS_REFUSED = 409
const FORM = `${NAME}?id=2`

export const moveLeader: Command = {
  name: NAME,
  aliases: [],
  summary: 'hands the leadership to another voter: `POST`, with `?id=2` to choose it',
  // Skip the usual "not serving" reply, whose status 200 a script would take for success. `refuseAll` answers with 503 instead.
  isAlwaysReady: true,
  takesPost: true,
  refuseAll: ({ view }) => refuseIfDataStale(NAME, view),
  async answer(context, request, access): Promise<HttpResponse> {
    if (request.method !== 'POST') return errorPage(405, 'Method Not Allowed')
    // Disabling restores also disables leader transfers. Otherwise an upgrade would add a disruptive command to a locked-down server.
    if (!context.config.admin.isRestoreAllowed) return commandFailure(NAME, 'admin.restore.enabled=false', HTTP_STATUS_DISABLED)
    const { query } = request
    const mistake = queryErrorOf(query)
    if (mistake !== null) return commandFailure(NAME, mistake, STATUS_BAD_REQUEST)
    if (await hasBody(request.body(Number.POSITIVE_INFINITY)))
      return commandFailure(NAME, `the request must have no body: name the server in the URL, as in ${FORM}`, STATUS_BAD_REQUEST)
    // Check the permission again, because the caller can delay the end of its request indefinitely.
    if (!access.mayAdminister()) return commandFailure(NAME, PERMISSION_REVOKED_TEXT, STATUS_FORBIDDEN)
    if (context.moveLeader === null) return commandFailure(NAME, STANDALONE_HAS_NO_LEADER_TEXT, STATUS_REFUSED)
    const targetId = query.has('id') ? Number(query.get('id')) : null
    const target = targetId === null ? 'any follower' : `server ${targetId}`
    context.logger.info(`${clientAddress(request, context)} asks to make ${target} the leader (${NAME})`)
    try {
      const { previousLeaderId, leaderId } = await context.moveLeader(targetId)
      return commandResponse(NAME, { previous_leader_id: previousLeaderId, leader_id: leaderId })
    } catch (error) {
      if (!(error instanceof LeaderMoveError)) throw error
      context.logger.warn(`Could not make ${target} the leader: ${error.message}`)
      return commandFailure(NAME, error.message, error.status)
    }
  },
}

/**
 * Returns the error in the query, or null. Unknown parameters are errors, because ignoring a misplaced target could make the wrong server
 * the leader.
 */
function queryErrorOf(query: URLSearchParams): string | null {
  const unknown = [...query.keys()].find((name) => name !== 'id')
  if (unknown !== undefined) return `there is no parameter "${unknown}": name the server as in ${FORM}`
  const text = query.getAll('id').join(',')
  if (!query.has('id') || (/^\d+$/.test(text) && Number.isSafeInteger(Number(text)))) return null
  return `id must be the number of one server, as in ${FORM}, not "${text}"`
}

async function hasBody(chunks: AsyncIterable<Uint8Array>): Promise<boolean> {
  for await (const chunk of chunks) if (chunk.length > 0) return true
  return false
}
