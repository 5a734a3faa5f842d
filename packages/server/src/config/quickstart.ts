// The configuration of `--quickstart`: a trial server that needs no file, listens on loopback, and allows all four-letter words.

import { CLUSTER_ID_FILE } from '@tskeeper/storage/directory/cluster-id'
import { writeFileAtomically } from '@tskeeper/storage/disk/atomic-file'
import { resolvePath } from '@tskeeper/storage/disk/file-names'
import { type ConfigSources, configFromProperties } from './load-config.ts'
import type { ServerConfig } from './server-config.ts'

export const QUICKSTART_OPTION = '--quickstart'

const CLIENT_PORT = 2181
const ADMIN_PORT_OFFSET = 5899
const PORT_MAX = 65_535
const DATA_DIRECTORY = './data'
/** A file in `DATA_DIRECTORY`. If a server on a non-default port uses that directory, this file contains the port. */
const PORT_FILE = 'quickstart-port'

/** Port 8080 is often taken, so a failure to bind the admin port is only a warning. */
const SETTINGS: ReadonlyMap<string, string> = new Map([
  ['clientPort', `${CLIENT_PORT}`],
  ['clientPortAddress', '127.0.0.1'],
  ['dataDir', DATA_DIRECTORY],
  ['tickTime', '2000'],
  ['autopurge.purgeInterval', '1'],
  ['history.retain', '7d'],
  ['4lw.commands.whitelist', '*'],
  ['admin.serverAddress', '127.0.0.1'],
  ['admin.bindFailure', 'warn'],
])

/** Builds the configuration from the arguments, which may include `--port N`. Returns null for any other argument. */
export function quickstartConfigFromArgs(words: readonly string[], sources: ConfigSources): ServerConfig | null {
  const properties = new Map(SETTINGS)
  const options = words.filter((argument) => argument !== QUICKSTART_OPTION)
  const [option, value] = options.length === 1 ? (options[0] ?? '').split('=') : options
  if (options.length > 2 || (options.length > 0 && (option !== '--port' || value === undefined))) return null
  if (value !== undefined) {
    const port = Number(value)
    properties.set('clientPort', value).set('admin.serverPort', adminPort(port))
    if (Number.isSafeInteger(port) && port !== CLIENT_PORT) properties.set('dataDir', ownDirectory(port, sources))
  }
  // Only local programs reach either port, and the client port lets them write. So editing grants a signed-in operator nothing new.
  return { ...configFromProperties(properties, sources), isConsoleUserRequired: false }
}

/**
 * The admin port has the same offset from 8080 as the client port has from 2181, so that each trial server gets its own. If the
 * result exceeds 65535, any free port is used.
 */
function adminPort(clientPort: number): string {
  const port = clientPort + ADMIN_PORT_OFFSET
  return port <= PORT_MAX ? String(port) : '0'
}

/**
 * The data directory for a non-default port, so that several servers can run side by side. The first release used `./data` for
 * all ports. If that directory has data from the first release, this port takes it over and records that in `PORT_FILE`.
 */
function ownDirectory(port: number, { disk, workingDirectory, logger }: ConfigSources): string {
  const directory = `${DATA_DIRECTORY}-${port}`
  const shared = resolvePath(workingDirectory, DATA_DIRECTORY)
  const portFile = `${shared}/${PORT_FILE}`
  const hasData = (path: string): boolean => disk.exists(resolvePath(workingDirectory, path, 'version-2'))
  if (hasData(directory) || !hasData(DATA_DIRECTORY)) return directory
  const hasPortFile = disk.exists(portFile)
  if (hasPortFile && Number(Buffer.from(disk.readFile(portFile)).toString()) === port) return DATA_DIRECTORY
  // The first release wrote no cluster ID, so a directory that has one is from a later release.
  if (hasPortFile || disk.exists(`${shared}/version-2/${CLUSTER_ID_FILE}`)) return directory
  writeFileAtomically(disk, portFile, Buffer.from(String(port)))
  logger.info(`The data in ${DATA_DIRECTORY} were written by the first release: they belong to port ${port} from now on`)
  return DATA_DIRECTORY
}
