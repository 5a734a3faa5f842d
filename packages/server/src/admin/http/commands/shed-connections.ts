// `POST /commands/shed_connections` with `{"percentage": 30}` closes that share of the connections, so that their clients move to
// other servers with their sessions. Useful before a server stops, or to rebalance after one has returned.

import { messageOf } from '@tskeeper/protocol/basics'
import type { HttpRequest, HttpResponse } from '../../../runtime/http.ts'
import { type Command, commandFailure, commandResponse } from '../command.ts'
import { errorPage } from '../router.ts'

const NAME = 'shed_connections'
const STATUS_BAD_REQUEST = 400
const BODY_BYTES_MAX = 4096

export const shedConnections: Command = {
  name: NAME,
  aliases: ['shed'],
  summary: 'closes a share of the client connections: `POST` with `{"percentage": 30}`',
  isAlwaysReady: false,
  takesPost: true,
  async answer(context, request): Promise<HttpResponse> {
    if (request.method !== 'POST') return errorPage(405, 'Method Not Allowed')
    const percentage = percentageIn(await textOf(request))
    if (typeof percentage === 'string') return commandFailure(NAME, percentage, STATUS_BAD_REQUEST)
    const count = context.view.shedConnections(percentage)
    context.logger.info(`Closed ${count} client connections on request (${NAME}, ${percentage} percent)`)
    return commandResponse(NAME, { connections_shed: count, percentage_requested: percentage })
  },
}

/** Returns the percentage in the body, or an error message. */
function percentageIn(body: string): number | string {
  if (body.trim() === '') return 'Request body is required: {"percentage": 30}'
  try {
    const value: unknown = JSON.parse(body)
    if (typeof value !== 'object' || value === null || !('percentage' in value)) return 'Missing required field: percentage'
    const { percentage } = value
    const isWhole = typeof percentage === 'number' && Number.isInteger(percentage)
    return isWhole && percentage >= 0 && percentage <= 100 ? percentage : 'percentage must be a whole number from 0 to 100'
  } catch (error) {
    return `The body is not valid JSON: ${messageOf(error)}`
  }
}

async function textOf(request: HttpRequest): Promise<string> {
  const decoder = new TextDecoder()
  let text = ''
  for await (const chunk of request.body(BODY_BYTES_MAX)) text += decoder.decode(chunk, { stream: true })
  return text + decoder.decode()
}
