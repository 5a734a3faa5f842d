// The commands with which an operator ends the wait of a member whose data belongs to another cluster than the other members' data.
// Each command is one line whose steps stop at the first failure, so that it survives in a log record and can be pasted into a shell.
// A line may be pasted again after a failure or by mistake, so it must never move or replace the data that the member has received since.

import { shellQuote } from '@tskeeper/protocol/basics'
import type { DataDirectories } from '@tskeeper/storage/directory/data-directories'
import { LOCK_NAME } from '@tskeeper/storage/directory/directory-lock'
import type { ServerConfig } from '../config/server-config.ts'
import type { Supervisor } from '../runtime/runtime.ts'

export interface ChoosingMember {
  readonly config: Pick<ServerConfig, 'configPath' | 'clientPort' | 'clientPortAddress' | 'quorum' | 'admin'>
  readonly directories: Pick<DataDirectories, 'snapshotDirectory' | 'logDirectory'>
  readonly supervisor: Supervisor | undefined
  /** The file that lets a new disk count towards a quorum. */
  readonly permissionPath: string
  readonly exists: (path: string) => boolean
}

/** What to do for each choice, as the end of a sentence. */
interface Instructions {
  readonly take: string
  readonly keep: string
}

const WAIT_MINUTES = 5

const CONTAINER_ADVICE =
  'While a container is stopped, run commands in `docker run --rm -it --volumes-from CONTAINER --entrypoint sh IMAGE`. '

/** `clusterId` names the folder to which the member's files move. */
export function diskChoicesText(member: ChoosingMember, clusterId: number): string {
  // A new ensemble does not list the archive, so it cannot simply rejoin.
  if (member.config.quorum.isArchive)
    return 'It is an archive: restore the ensemble from it if it has the right data, and add it again. See "Disaster recovery after losing all voters" in docs/operating/archive.md'
  const { supervisor } = member
  const { take, keep } =
    supervisor?.kind === 'pod'
      ? { take: `run \`${supervisor.choices.takeOthers}\``, keep: `run \`${supervisor.choices.keepOwn}\`` }
      : hostInstructions(member, clusterId)
  const { isEnabled, isRestoreAllowed } = member.config.admin
  const replace =
    isEnabled && isRestoreAllowed
      ? `${keep}. That lists their top nodes, and asks before it replaces them. If it stops before the restore, run it again`
      : 'set admin.enableServer=true and admin.restore.enabled=true, and restart it: it then prints the command'
  return (
    "If the other servers may be a neighbour's at reused addresses, use neither of these choices: they would change the neighbour's ensemble. " +
    `To take the others' data, ${take}. To replace their data with this server's instead, ${replace}. ` +
    (supervisor === undefined ? CONTAINER_ADVICE : '') +
    'See "Diverged log or wrong cluster" in docs/operating/recovery.md'
  )
}

/** Both choices first let the member join, because the restore needs a quorum, and the others may be none without it. */
function hostInstructions(member: ChoosingMember, clusterId: number): Instructions {
  const { snapshotDirectory, logDirectory } = member.directories
  const directories = [...new Set([snapshotDirectory, logDirectory])]
  const suffix = unusedSuffix(member, directories, clusterId)
  const moved = (directory: string): string => shellQuote(directory + suffix)
  // A server removes its lock file last. A stop command proves nothing: it may find no server, or return before the exit.
  const isStopped = failIfExists(
    `${snapshotDirectory}/${LOCK_NAME}`,
    'Nothing was moved: the server has not shut down. Stop it with SIGTERM; if it was killed, start it first',
  )
  const moves = directories.map((from) => `mv ${shellQuote(from)} ${moved(from)}`)
  const instruction = (beforeStart: string[], afterStart: string): string => {
    if (member.supervisor === undefined) {
      const isFirst = directories.map((from) => failIfExists(from + suffix, 'The files were moved before'))
      const move = [isStopped, ...isFirst, ...moves, ...beforeStart].join(' && ')
      return `stop this server, run \`${move}\`, start it again, and run \`${afterStart}\``
    }
    const steps = [serviceCommand(member, 'stop'), isStopped, ...moves, ...beforeStart, serviceCommand(member, 'start')]
    const joinOnce = [...directories.map((from) => `test -e ${moved(from)}`), `(${steps.join(' && ')})`].join(' || ')
    return `run \`${joinOnce} && ${afterStart}\``
  }
  // The emptied disk would wait for an absent member, to protect writes that the restore replaces anyway.
  const approve = `touch ${shellQuote(member.permissionPath)}`
  const server = serverArgument(member.config)
  // The shell fails unless this member serves. `status --wait` would need all members.
  const whenServing = `tskeeper shell${server} -waitforconnection -timeout ${WAIT_MINUTES}m`
  const logs = logDirectory === snapshotDirectory ? '' : ` --logs ${moved(logDirectory)}`
  const restore = `tskeeper restore ${moved(snapshotDirectory)}${server}${logs} --end-sessions`
  // A second restore would discard the writes since the first.
  const marker = shellQuote(markerOf(snapshotDirectory + suffix))
  return {
    // Unlike `ls`, `sync` needs no permission.
    take: `${instruction([], `${whenServing} sync /`)}. That waits up to ${WAIT_MINUTES} minutes for this server to serve`,
    keep: instruction([approve], `${whenServing} ls / && (test -e ${marker} || (${restore} && touch ${marker}))`),
  }
}

/** The commands skip steps whose files exist, so they must not find those of an earlier choice for the same data. */
function unusedSuffix({ exists }: ChoosingMember, directories: readonly string[], clusterId: number): string {
  for (let count = 1; ; count++) {
    const suffix = `.cluster-${clusterId}${count === 1 ? '' : `-${count}`}`
    if (!directories.some((directory) => exists(directory + suffix) || exists(markerOf(directory + suffix)))) return suffix
  }
}

/** The file that records a restore. It is outside the folder, so that a copy of the folder does not count as restored. */
function markerOf(folder: string): string {
  return `${folder}.restored`
}

function failIfExists(path: string, message: string): string {
  return `(test ! -e ${shellQuote(path)} || ! echo ${shellQuote(message)})`
}

function serviceCommand({ config: { configPath }, supervisor }: ChoosingMember, verb: 'stop' | 'start'): string {
  if (supervisor?.kind !== 'systemd') return `zkServer.sh ${verb}${configPath === null ? '' : ` ${shellQuote(configPath)}`}`
  // The unit `tskeeper@NAME` reads NAME.cfg.
  const [, name = 'zoo'] = /([^/]+)\.cfg$/.exec(configPath ?? '') ?? []
  return `systemctl ${verb} ${name === 'zoo' ? 'tskeeper' : shellQuote(`tskeeper@${name}`)}`
}

/** Empty if the member has only a TLS port. The commands then need the operator's settings, which name the servers too. */
function serverArgument({ clientPort, clientPortAddress: address }: ChoosingMember['config']): string {
  if (clientPort === null) return ''
  const host = ['', '0.0.0.0', '::'].includes(address) ? 'localhost' : address
  return ` --server ${shellQuote(`${host.includes(':') ? `[${host}]` : host}:${clientPort}`)}`
}
