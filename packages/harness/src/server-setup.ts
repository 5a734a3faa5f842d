// The configuration and the commands with which tests and benchmarks run a server in the foreground.

import { readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** Values of zoo.cfg; null removes a line of the template. */
export type ServerConfig = Readonly<Record<string, string | number | null>>

const REPOSITORY = fileURLToPath(new URL('../../..', import.meta.url))
/** The path of Debian's package `libzookeeper-java`. Its manifest names the other jars. */
export const APACHE_JAR = '/usr/share/java/zookeeper.jar'

/** The file of the command `tskeeper` in a built checkout of any release. */
export function programOf(checkout: string = REPOSITORY): string {
  return join(checkout, JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')).bin.tskeeper)
}

/** The command for the server of a built checkout. The caller appends the path of zoo.cfg. */
export function tskeeperCommand(checkout: string = REPOSITORY): string[] {
  return process.platform === 'win32'
    ? [process.execPath, programOf(checkout), 'server', 'start-foreground']
    : [join(checkout, 'bin', 'zkServer.sh'), 'start-foreground']
}

/** The command for Apache's server. The caller appends the path of zoo.cfg. */
export function apacheCommand(classPath: string, javaFlags: readonly string[]): string[] {
  return ['java', ...javaFlags, '-cp', classPath, 'org.apache.zookeeper.server.quorum.QuorumPeerMain']
}

/** Writes a zoo.cfg: a template for a server on the loopback, with `config` on top. */
export function writeServerConfig(path: string, port: number, config: ServerConfig): void {
  const values: ServerConfig = {
    dataDir: join(dirname(path), 'data'),
    clientPort: port,
    clientPortAddress: '127.0.0.1',
    maxClientCnxns: 0,
    '4lw.commands.whitelist': '*',
    'admin.enableServer': 'false',
    ...config,
  }
  const lines = Object.entries(values).map(([key, value]) => (value === null ? '' : `${key}=${withSlashes(value)}\n`))
  writeFileSync(path, lines.join(''))
}

/** Converts a Windows path to forward slashes, because zoo.cfg treats backslashes as escapes. */
function withSlashes(value: string | number): string {
  return /^[A-Z]:\\/i.test(`${value}`) ? `${value}`.replaceAll('\\', '/') : `${value}`
}
