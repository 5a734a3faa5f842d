// `GET /commands/top` measures this member's load for two seconds. `tskeeper top` combines the answers of all members.

import type { HttpResponse } from '../../../runtime/http.ts'
import { NOT_SERVING_TEXT } from '../../four-letter-word-definition.ts'
import { type Command, commandFailure, streamedCommandResponse } from '../command.ts'

const NAME = 'top'

export const top: Command = {
  name: NAME,
  aliases: [],
  summary: 'measures the load of clients and subtrees for two seconds',
  isAlwaysReady: false,
  takesPost: false,
  async answer({ loadMeter, scheduler }, _request, access): Promise<HttpResponse> {
    const report = await (await loadMeter()).report(access)
    if (report === 'too many callers')
      return commandFailure(NAME, 'too many callers are waiting: try again in a few seconds', 503)
    return report === null ? commandFailure(NAME, NOT_SERVING_TEXT) : streamedCommandResponse(NAME, report, scheduler)
  },
}
