// The commands with which an operator ends the wait of a member whose data belongs to another cluster than the other members' data.
// Each choice is one line whose steps stop at the first failure, so that it survives in a log record and can be pasted into a shell.

import { shellQuote } from '@tskeeper/protocol/basics'
import type { DataDirectories } from '@tskeeper/storage/directory/data-directories'
import type { ServerConfig } from '../config/server-config.ts'
import type { DiskChoices, Supervisor } from '../runtime/runtime.ts'

export interface ChoosingMember {
  readonly config: Pick<ServerConfig, 'configPath' | 'clientPort' | 'clientPortAddress' | 'quorum'>
  readonly directories: Pick<DataDirectories, 'snapshotDirectory' | 'logDirectory'>
  readonly supervisor: Supervisor | undefined
}

/** `clusterId` names the folder to which the member's files move. */
export function diskChoicesText(member: ChoosingMember, clusterId: number): string {
  // A new ensemble does not list the archive, so it cannot simply rejoin.
  if (member.config.quorum.isArchive)
    return 'It is an archive: restore the ensemble from it if it has the right data, and add it again. See "Disaster recovery after losing all voters" in docs/operating/archive.md'
  const { takeOthers, keepOwn } = member.supervisor?.kind === 'pod' ? member.supervisor.choices : hostChoices(member, clusterId)
  return (
    `To take the others' data, run \`${takeOthers}\`. To replace their data with this server's instead, run \`${keepOwn}\`. ` +
    'See "Diverged log or wrong cluster" in docs/operating/recovery.md'
  )
}

/** Both choices first let the member join, because the restore needs a quorum, and the others may be none without it. */
function hostChoices(member: ChoosingMember, clusterId: number): DiskChoices {
  const { snapshotDirectory, logDirectory } = member.directories
  const moved = (directory: string): string => shellQuote(`${directory}.cluster-${clusterId}`)
  const moves = [...new Set([snapshotDirectory, logDirectory])].map((from) => `mv ${shellQuote(from)} ${moved(from)}`)
  const takeOthers = [serviceCommand(member, 'stop'), ...moves, serviceCommand(member, 'start')].join(' && ')
  const server = serverArgument(member.config)
  const logs = logDirectory === snapshotDirectory ? '' : ` --logs ${moved(logDirectory)}`
  const restore = `tskeeper restore ${moved(snapshotDirectory)}${server}${logs} --end-sessions`
  return { takeOthers, keepOwn: `${takeOthers} && tskeeper status --wait${server} && ${restore}` }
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
  return ` ${shellQuote(`${host.includes(':') ? `[${host}]` : host}:${clientPort}`)}`
}
