// `tskeeper move-leader`: asks the leader to transfer leadership to another voter, with the admin command `move_leader`.

import { CommandError } from '../command/command-error.ts'
import { readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { type AdminResponse, probeTimeout, sendAdminCommand } from '../connect/admin-client.ts'
import { connectTargetOf, ENSEMBLE_CONNECT_OPTIONS, PERMISSION_ADVICE } from '../connect/options.ts'
import { type AdminTarget, resolveAdminTarget } from '../survey/find-ensemble.ts'

/** The timeout for asking a member whether it is the leader. Slower members are skipped. */
const PROBE_MS = 5000
/** The timeout of the leader transfer. It exceeds the 15 s that the server itself waits for the next leader. */
const MOVE_MS = 30_000

const SYNTAX = {
  command: 'tskeeper move-leader',
  operands: '[ID] [HOST:PORT]',
  description:
    'Makes another voter the leader of an ensemble, while the clients stay connected.\n' +
    'ID is the N of its line server.N. Without ID, the leader chooses a follower that is up to date.',
  options: { ...ENSEMBLE_CONNECT_OPTIONS, json: { help: 'print the result as JSON' } },
} as const

export async function runMoveLeader(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const addresses = given.positionals.filter((word) => word.includes(':'))
  const id = given.positionals.filter((word) => !word.includes(':')).join(' ') || null
  if (id !== null && !/^\d+$/.test(id))
    throw new CommandError(`ID must be the number of one server, as in tskeeper move-leader 2, not "${id}"`)
  const target = await resolveAdminTarget(connectTargetOf(given.values, addresses), environment, ['move-leader', ...args])
  const server = await chooseServer(target, environment)
  const command = id === null ? 'move_leader' : `move_leader?id=${id}`
  const reply = await sendAdminCommand(server, command, target.connector, [], AbortSignal.timeout(MOVE_MS)).catch(
    (error: unknown) => {
      if (!(error instanceof CommandError)) throw error
      throw new CommandError(`${error.message}. The leader may have moved: check it with tskeeper status`)
    },
  )
  const { previous_leader_id: previousId, leader_id: leaderId } = reply.fields
  if (typeof previousId !== 'number' || typeof leaderId !== 'number') throw new CommandError(failureText(server, reply))
  if (given.values.json) environment.out(`${JSON.stringify({ previousLeaderId: previousId, leaderId })}\n`)
  else
    environment.out(
      previousId === leaderId
        ? `Server ${leaderId} is already the leader.\n`
        : `Moved the leader from server ${previousId} to server ${leaderId}.\n`,
    )
  return 0
}

/**
 * Finds a responsive member first, because `move_leader` must not be retried: without a target id it would transfer leadership twice.
 * Prefers the leader, since an observer or an Apache member may be unable to forward the request.
 */
async function chooseServer({ servers, connector }: AdminTarget, environment: Environment): Promise<URL> {
  const failures: string[] = []
  const found: (AdminResponse & { readonly server: URL })[] = []
  for (const server of servers) {
    try {
      const reply = await sendAdminCommand(server, 'leader', connector.anonymous, null, await probeTimeout(server, PROBE_MS))
      // Withhold credentials if the reply is not from an admin server, because other programs often use the default port.
      if (reply.fields['command'] !== 'leader') connector.trust(server, false)
      found.push({ ...reply, server })
      if (reply.fields['is_leader'] === true) break
    } catch (error) {
      if (!(error instanceof CommandError)) throw error
      failures.push(error.message)
    }
  }
  const chosen = found.findLast(({ error }) => error === null) ?? found[0]
  if (chosen === undefined) throw new CommandError(failures.join('\n'))
  for (const failure of failures) environment.error(`${failure}\n`)
  return chosen.server
}

function failureText({ host }: URL, { status, error }: AdminResponse): string {
  if (status === 401 || status === 403) return `${host} refuses: ${error}. Moving the leader ${PERMISSION_ADVICE}`
  // Servers without the command either reject the method, or report the unknown name with the status 200 or 404.
  if (status === 200 || status === 404 || status === 405)
    return `${host} has no command move_leader (${error ?? 'its answer names no leader'}). Check that this is the admin port (8080 by default). Apache's servers cannot move the leader: restart the leader instead`
  if (status === 503)
    return `${host} could not move the leader: ${error}. The leader may have moved all the same: check it with tskeeper status`
  return status === 409 ? `The leader was not moved: ${error}` : `${host} could not move the leader: ${error}`
}
