// The variables of ZooKeeper's official image, and SERVER_ID and ADDITIONAL_ZOOKEEPER_n, which older guides use.

import type { ContainerEnvVariables, EnvToConfigMapping } from './env-variables.ts'
import type { ImageStyle } from './image-style.ts'

const ROWS: readonly EnvToConfigMapping[] = [
  ['ZOO_TICK_TIME', 'tickTime', '2000'],
  ['ZOO_INIT_LIMIT', 'initLimit', '5'],
  ['ZOO_SYNC_LIMIT', 'syncLimit', '2'],
  ['ZOO_AUTOPURGE_SNAPRETAINCOUNT', 'autopurge.snapRetainCount', '3'],
  ['ZOO_AUTOPURGE_PURGEINTERVAL', 'autopurge.purgeInterval'],
  ['ZOO_MAX_CLIENT_CNXNS', 'maxClientCnxns', '60'],
  ['ZOO_STANDALONE_ENABLED', 'standaloneEnabled', 'true'],
  ['ZOO_ADMINSERVER_ENABLED', 'admin.enableServer', 'true'],
]

/** Environment variables that work with every `ImageStyle`. Each style supplies its own defaults. */
export const SHARED_ENV_VAR_MAPPINGS: readonly EnvToConfigMapping[] = [
  ...ROWS.map(([name, key]): EnvToConfigMapping => [name, key]),
  ['ZOO_4LW_COMMANDS_WHITELIST', '4lw.commands.whitelist'],
]

export const officialImageStyle: ImageStyle = {
  name: 'official',
  signs: /^(ZOO_MY_ID|ZOO_CFG_EXTRA|ZOO_STANDALONE_ENABLED|SERVER_ID|ADDITIONAL_ZOOKEEPER_\d+)$/,
  // Matches no variable: the official image sets security options through extra zoo.cfg lines, which every `ImageStyle` supports.
  protections: /^$/,
  configure(variables, setup) {
    variables.apply(ROWS, setup.settings)
    const own = variables.text('ZOO_MY_ID')
    const older = variables.text('SERVER_ID')
    const servers = splitAtWhitespace(variables.text('ZOO_SERVERS'))
    // Fall back to the id variables of other images. Without an id, every member would be server 1.
    const borrowed = (): string | null => variables.id('ZOO_SERVER_ID') ?? variables.id('ZOOKEEPER_SERVER_ID')
    setup.id = own ?? older ?? (servers.length > 1 ? borrowed() : null)
    setup.isIdReplaced = own === null && older !== null
    setup.lines.push(...serverLines(servers, setup.id ?? '1', variables))
    const words = variables.text('ZOO_4LW_COMMANDS_WHITELIST')
    if (words !== null) setup.lines.push(`4lw.commands.whitelist=${words}`)
  },
}

export function extraConfigLines(variables: ContainerEnvVariables): string[] {
  const numberOf = (name: string): number => Number(name.slice(name.lastIndexOf('_') + 1))
  const names = variables.names(/^ADDITIONAL_ZOOKEEPER_\d+$/).toSorted((one, other) => numberOf(one) - numberOf(other))
  return [...splitAtWhitespace(variables.text('ZOO_CFG_EXTRA')), ...names.map((name) => variables.text(name) ?? '')]
}

export function splitAtWhitespace(text: string | null): string[] {
  return text?.match(/[^ \t\r\n]+/g) ?? []
}

/**
 * Returns the `server.N` lines, and adds `clientPort` if no client port is configured. The official image did the same up to
 * ZooKeeper 3.4, so older server lists have no client ports.
 */
function serverLines(servers: readonly string[], id: string, variables: ContainerEnvVariables): readonly string[] {
  const lines = [...servers, ...extraConfigLines(variables)].flatMap((text) => text.split('\n')).map((line) => line.trim())
  const has = (pattern: RegExp): boolean => lines.some((line) => pattern.test(line))
  if (has(/^clientPort[\s=:]/)) return servers
  if (servers.length === 0 && !has(/^server\./)) return ['server.1=localhost:2888:3888;2181']
  const ownLine = lines.findLast((line) => line.startsWith(`server.${id}=`))
  if ((ownLine?.includes(';') ?? has(/^server\..*;/)) || has(/^(secureClientPort|dynamicConfigFile)[\s=:]/)) return servers
  return [`clientPort=${variables.line('ZOO_PORT') ?? '2181'}`, ...servers]
}
