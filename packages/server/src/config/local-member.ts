import type { Member } from '@tskeeper/core'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import type { ServerConfig } from './server-config.ts'

/** This server's entry in the membership, or else `ServerConfig.formerMember`. Throws a `StartupError` if there is neither. */
export function localMember(config: ServerConfig): Member {
  const { myId, membership, formerMember } = config
  const member = (myId === null ? undefined : membership?.members.get(myId)) ?? formerMember
  if (member !== null) return member
  const ids = [...(membership?.members.keys() ?? [])].join(', ')
  const file = config.dynamicConfigFile ?? config.configPath ?? 'the configuration'
  throw new StartupError(
    `My id ${myId} not in the peer list: ${file} names the servers ${ids} and has no line for this id. ` +
      `Is this a new member? Then add its line, server.${myId}=<its host>:2888:3888;2181, to this server's configuration, and to the ensemble: ` +
      `with reconfig -add, or in the configuration of each member. tskeeper member add does both. Never give it the id of another server. ` +
      `Only if ${config.dataDir}/myid holds a wrong number, correct it there`,
    1,
  )
}
