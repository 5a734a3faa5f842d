// The commands with which an operator ends the wait of a member whose data belongs to another cluster than the other members' data.
// Each choice is one line whose steps stop at the first failure, so that it survives in a log record and can be pasted into a shell.
// A line may be pasted again after a failure or by mistake, so it must never move or replace the data that the member has received since.

import { shellQuote } from '@tskeeper/protocol/basics'
import type { DataDirectories } from '@tskeeper/storage/directory/data-directories'
import type { ServerConfig } from '../config/server-config.ts'
import type { DiskChoices, Supervisor } from '../runtime/runtime.ts'

export interface ChoosingMember {
  readonly config: Pick<ServerConfig, 'configPath' | 'clientPort' | 'clientPortAddress' | 'quorum' | 'admin'>
  readonly directories: Pick<DataDirectories, 'snapshotDirectory' | 'logDirectory'>
  readonly supervisor: Supervisor | undefined
  /** The file that lets a new disk count towards a quorum. */
  readonly permissionPath: string
}

/** `clusterId` names the folder to which the member's files move. */
export function diskChoicesText(member: ChoosingMember, clusterId: number): string {
  // A new ensemble does not list the archive, so it cannot simply rejoin.
  if (member.config.quorum.isArchive)
    return 'It is an archive: restore the ensemble from it if it has the right data, and add it again. See "Disaster recovery after losing all voters" in docs/operating/archive.md'
  const { takeOthers, keepOwn } = member.supervisor?.kind === 'pod' ? member.supervisor.choices : hostChoices(member, clusterId)
  const { isEnabled, isRestoreAllowed } = member.config.admin
  const keep =
    isEnabled && isRestoreAllowed
      ? `run \`${keepOwn}\`. That lists their top nodes, and asks before it replaces them. If it stops before the restore, run it again`
      : 'set admin.enableServer=true and admin.restore.enabled=true, and restart it: it then prints the command'
  return (
    "If the other servers may be a neighbour's at reused addresses, use neither of these choices: they would change the neighbour's ensemble. " +
    `To take the others' data, run \`${takeOthers}\`. To replace their data with this server's instead, ${keep}. ` +
    'See "Diverged log or wrong cluster" in docs/operating/recovery.md'
  )
}

/** Both choices first let the member join, because the restore needs a quorum, and the others may be none without it. */
function hostChoices(member: ChoosingMember, clusterId: number): DiskChoices {
  const { snapshotDirectory, logDirectory } = member.directories
  const moved = (directory: string): string => shellQuote(`${directory}.cluster-${clusterId}`)
  const directories = [...new Set([snapshotDirectory, logDirectory])]
  const moves = directories.map((from) => `mv ${shellQuote(from)} ${moved(from)}`)
  const joinOnce = (...beforeStart: string[]): string => {
    const steps = [serviceCommand(member, 'stop'), ...moves, ...beforeStart, serviceCommand(member, 'start')]
    return [...directories.map((from) => `test -e ${moved(from)}`), `(${steps.join(' && ')})`].join(' || ')
  }
  // The emptied disk would wait for an absent member, to protect writes that the restore replaces anyway.
  const approve = `touch ${shellQuote(member.permissionPath)}`
  const server = serverArgument(member.config)
  const logs = logDirectory === snapshotDirectory ? '' : ` --logs ${moved(logDirectory)}`
  const restore = `tskeeper restore ${moved(snapshotDirectory)}${server}${logs} --end-sessions`
  // Besides showing the tree, the shell waits until this member serves. `status --wait` would need all members.
  const look = `tskeeper shell${server} ls /`
  // A second restore would discard the writes since the first.
  const marker = `${moved(snapshotDirectory)}/restored`
  return {
    takeOthers: joinOnce(),
    keepOwn: `test -e ${marker} || (${joinOnce(approve)} && ${look} && ${restore} && touch ${marker})`,
  }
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
