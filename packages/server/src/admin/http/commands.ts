// The commands of the admin server: `GET /commands/ruok`. Their names, aliases and fields are those of Apache's server.

import type { HttpHandler, HttpResponse } from '../../runtime/http.ts'
import { NOT_SERVING_TEXT } from '../four-letter-word-definition.ts'
import type { AdminContext } from './admin-context.ts'
import { type Command, commandFailure, streamedCommandResponse } from './command.ts'
import {
  configuration,
  dirs,
  environment,
  getTraceMask,
  initialConfiguration,
  ready,
  ruok,
  setTraceMask,
  systemProperties,
} from './commands/config-and-status-commands.ts'
import { dump, hash, lastSnapshot, watches, watchesByPath, watchSummary } from './commands/data-commands.ts'
import { diagnosis } from './commands/diagnosis.ts'
import {
  leader,
  observerConnectionStatReset,
  observers,
  readOnlyStatusCommand,
  votingView,
  zabState,
} from './commands/ensemble-commands.ts'
import { moveLeader } from './commands/move-leader.ts'
import { openAclNodesCommand } from './commands/open-acl-nodes.ts'
import { shedConnections } from './commands/shed-connections.ts'
import { restore, snapshot } from './commands/snapshot-commands.ts'
import { top } from './commands/top.ts'
import { connectionStatReset, connections, monitor, serverStats, statReset, stats } from './commands/traffic-commands.ts'
import type { AccessRule, HttpAuthorizer } from './http-authorizer.ts'
import { RateLimit } from './rate-limit.ts'
import { errorPage } from './router.ts'

/** All commands in alphabetical order, each with the rule that says who may send it. */
export const COMMAND_ACCESS_RULES: ReadonlyMap<Command, AccessRule> = new Map([
  [configuration, 'open'],
  [connectionStatReset, 'open'],
  [connections, 'open'],
  [diagnosis, 'open'],
  [dirs, 'open'],
  [dump, 'filtered'],
  [environment, 'open'],
  [getTraceMask, 'open'],
  [hash, 'open'],
  [initialConfiguration, 'open'],
  [readOnlyStatusCommand, 'public'],
  [lastSnapshot, 'open'],
  [leader, 'open'],
  [monitor, 'public'],
  [moveLeader, 'administrator'],
  [observerConnectionStatReset, 'open'],
  [observers, 'open'],
  [openAclNodesCommand, 'filtered'],
  [ready, 'public'],
  [restore, 'administrator'],
  [ruok, 'public'],
  [serverStats, 'public'],
  [setTraceMask, 'open'],
  [shedConnections, 'administrator'],
  [snapshot, 'administrator'],
  [statReset, 'open'],
  [stats, 'open'],
  [systemProperties, 'open'],
  [top, 'reader'],
  [votingView, 'open'],
  [watchSummary, 'public'],
  [watches, 'filtered'],
  [watchesByPath, 'filtered'],
  [zabState, 'open'],
])

export const COMMANDS: readonly Command[] = [...COMMAND_ACCESS_RULES.keys()]

const commandsByName: ReadonlyMap<string, { readonly command: Command; readonly rule: AccessRule }> = new Map(
  [...COMMAND_ACCESS_RULES].flatMap(([command, rule]) =>
    [command.name, ...command.aliases].map((name) => [name, { command, rule }] as const),
  ),
)

export function makeAdminCommandHandler(server: AdminContext, admission: HttpAuthorizer): HttpHandler {
  const { commandUrl, rateLimitMs } = server.config.admin
  const context = {
    ...server,
    snapshotLimit: new RateLimit(rateLimitMs),
    restoreLimit: new RateLimit(rateLimitMs),
    searches: { count: 0 },
  }
  return (request) => {
    const name = request.path.slice(commandUrl.length + 1)
    const entry = commandsByName.get(name)
    if (request.method !== 'GET' && !(request.method === 'POST' && entry?.command.takesPost === true))
      return errorPage(405, 'Method Not Allowed')
    if (name === '') return listOfCommands(commandUrl)
    if (entry === undefined) return commandFailure(name, `Unknown command: ${name}`)
    const { command, rule } = entry
    if (!command.isAlwaysReady && context.view.servingState === 'not serving') return commandFailure(name, NOT_SERVING_TEXT)
    const refusal = command.refuseAll?.(context) ?? null
    if (refusal !== null) return refusal
    const access = admission.admit(request, rule)
    if ('error' in access) return commandFailure(command.name, access.error, access.status)
    const answered = command.answer(context, request, access)
    return answered instanceof Promise ? answered : streamedCommandResponse(command.name, answered, context.scheduler)
  }
}

/** The HTML index of all commands, served at the command URL itself. */
function listOfCommands(commandUrl: string): HttpResponse {
  const links = COMMANDS.map(({ name }) => `<a href="${commandUrl}/${name}">${name}</a>\n<br/>\n`)
  return { status: 200, headers: { 'Content-Type': 'text/html; charset=utf-8' }, body: links.join('') }
}
