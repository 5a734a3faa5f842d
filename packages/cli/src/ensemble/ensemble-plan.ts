// Plans the ports, directories and configuration files of a local ensemble, without I/O.

import { join } from 'node:path'
import { formatProperty } from '@tskeeper/server/internal/config/index'
import { CommandError } from '../command/command-error.ts'

/** The members listen on loopback only. */
export const LOCAL_ENSEMBLE_HOST = '127.0.0.1'

/** Offsets from a member's client port. With the default base port they yield 2888 and 3888. */
const QUORUM_PORT_OFFSET = 707
const ELECTION_PORT_OFFSET = 1707
/** With the default base port, the admin ports start at 8080. */
const ADMIN_PORT_OFFSET = 5899
const PORT_MAX = 65_535
/** More members are not useful on one machine. The limit also keeps the port ranges from overlapping. */
export const LOCAL_ENSEMBLE_SERVERS_MAX = 64

export interface EnsembleOptions {
  readonly servers: number
  readonly observers: number
  /** The parent of the members' directories. */
  readonly directory: string
  /** The client port of the first member. The others use the following ports. */
  readonly basePort: number
  /** The password of all members' web consoles. */
  readonly consolePassword: string
}

export interface PlannedMember {
  readonly id: number
  readonly isObserver: boolean
  readonly clientPort: number
  readonly quorumPort: number
  readonly electionPort: number
  readonly adminPort: number
  readonly directory: string
  readonly configPath: string
  /** The file for the process's output. */
  readonly logPath: string
}

export interface EnsemblePlan {
  readonly members: readonly PlannedMember[]
  readonly connectString: string
  readonly consolePassword: string
}

/** Throws a `CommandError` if the member counts or the base port are out of range. */
export function planEnsemble({ servers, observers, directory, basePort, consolePassword }: EnsembleOptions): EnsemblePlan {
  const count = servers + observers
  if (servers < 2)
    throw new CommandError(`--servers must be at least 2, not ${servers}; for a single one: tskeeper serve --quickstart`)
  if (count > LOCAL_ENSEMBLE_SERVERS_MAX)
    throw new CommandError(`A local ensemble has at most ${LOCAL_ENSEMBLE_SERVERS_MAX} members, not ${count}`)
  const basePortMax = PORT_MAX - ADMIN_PORT_OFFSET - count + 1
  if (basePort < 1 || basePort > basePortMax)
    throw new CommandError(`--base-port must be from 1 to ${basePortMax}, not ${basePort}`)
  const members = Array.from({ length: count }, (_, index) => planMember(index, index >= servers, directory, basePort))
  return {
    members,
    connectString: members.map(({ clientPort }) => `${LOCAL_ENSEMBLE_HOST}:${clientPort}`).join(','),
    consolePassword,
  }
}

function planMember(index: number, isObserver: boolean, parent: string, basePort: number): PlannedMember {
  const id = index + 1
  const directory = join(parent, `server-${id}`)
  return {
    id,
    isObserver,
    clientPort: basePort + index,
    quorumPort: basePort + QUORUM_PORT_OFFSET + index,
    electionPort: basePort + ELECTION_PORT_OFFSET + index,
    adminPort: basePort + ADMIN_PORT_OFFSET + index,
    directory,
    configPath: join(directory, 'zoo.cfg'),
    logPath: join(directory, 'server.log'),
  }
}

/** The content of a member's zoo.cfg, which is enough to start that member on its own. */
export function memberConfig(member: PlannedMember, { members, consolePassword }: EnsemblePlan): string {
  const lines = [
    'tickTime=2000',
    'initLimit=10',
    'syncLimit=5',
    formatProperty('dataDir', member.directory),
    `clientPort=${member.clientPort}`,
    `clientPortAddress=${LOCAL_ENSEMBLE_HOST}`,
    '4lw.commands.whitelist=*',
    `admin.serverAddress=${LOCAL_ENSEMBLE_HOST}`,
    `admin.serverPort=${member.adminPort}`,
    `console.password=${consolePassword}`,
    ...(member.isObserver ? ['peerType=observer'] : []),
    ...members.map(memberLine),
  ]
  return lines.map((line) => `${line}\n`).join('')
}

function memberLine({ id, quorumPort, electionPort, isObserver, clientPort }: PlannedMember): string {
  return `server.${id}=${LOCAL_ENSEMBLE_HOST}:${quorumPort}:${electionPort}:${isObserver ? 'observer' : 'participant'};${LOCAL_ENSEMBLE_HOST}:${clientPort}`
}
