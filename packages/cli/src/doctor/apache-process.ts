// Reads the settings of a running Apache server from Linux's /proc.

import { existsSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs'
import { uptime } from 'node:os'
import { basename, dirname, resolve } from 'node:path'
import { parseLaunchArguments } from '@tskeeper/server/internal/config/index'
import { readServerSettings } from '../init/server-settings.ts'

/** The unit of the times in /proc/PID/stat. */
const TICKS_PER_SECOND = 100
const LISTENING = '0A'

export interface ApacheProcess {
  /** The ZooKeeper version, such as `3.8.4`. Null if the names of the open jars show no version, or several. */
  readonly release: string | null
  readonly listeningPorts: readonly number[]
  readonly workingDirectory: string
  readonly properties: ReadonlyMap<string, string>
  readonly file: ReadonlyMap<string, string>
  /** The file has changed since the process started. */
  readonly isFileNewer: boolean
}

/** Reads a running Apache server's settings. Throws if its /proc entries or its configuration file cannot be read. */
export function readApacheProcess(pid: string): ApacheProcess {
  if (process.platform !== 'linux') throw new Error('--pid needs Linux')
  const proc = `/proc/${pid}`
  const read = (name: string): string => readFileSync(`${proc}/${name}`, 'utf8')
  const args = read('cmdline').split('\0').filter(Boolean)
  const main = args.findIndex((word) => /^[\w.]+\.(QuorumPeerMain|ZooKeeperServerMain)$/.test(word))
  const [configFile, ...more] = args.slice(main + 1)
  if (main < 0 || configFile === undefined || more.length > 0)
    throw new Error("its command line does not end with the main class of Apache's server and a configuration file")
  const variables = read('environ')
    .split('\0')
    .map((item) => item.split(/=(.*)/s, 2))
  const { JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS, _JAVA_OPTIONS } = Object.fromEntries(variables)
  if (/(^|\s)["']?(@|-XX:VMOptionsFile=)/.test([...args, JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS, _JAVA_OPTIONS].join(' ')))
    throw new Error('Java got options from an argument file, which may have changed since')
  // In a JVM, _JAVA_OPTIONS overrides the command line.
  const properties = new Map([
    ...parseLaunchArguments(args, { JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS }).properties,
    ...parseLaunchArguments([], { _JAVA_OPTIONS }).properties,
  ])
  const workingDirectory = readlinkSync(`${proc}/cwd`)
  const path = `${proc}/root${resolve(workingDirectory, configFile)}`
  const startTicks = Number(read('stat').replace(/.*\) /s, '').split(' ')[19])
  const isFileNewer = statSync(path).mtimeMs > Date.now() - (uptime() - startTicks / TICKS_PER_SECOND) * 1000
  const descriptors = linksIn(`${proc}/fd`)
  // Find the jars through the JVM's open descriptors, because the class path may use wildcards and manifests.
  const jars = descriptors.flatMap(([, target]) => {
    if (basename(target) !== 'zookeeper.jar') return basename(target)
    // On Debian, the version appears only in the name of a symlink to zookeeper.jar.
    return linksIn(`${proc}/root${dirname(target)}`).flatMap(([name, to]) => (to === 'zookeeper.jar' ? name : []))
  })
  const [release = null, other] = new Set(jars.flatMap((name) => /zookeeper-(\d+\.\d+\.\d+).*\.jar/.exec(name)?.[1] ?? []))
  const targets = new Set(descriptors.map(([, target]) => target))
  const sockets = ['net/tcp', 'net/tcp6'].flatMap((name) => (existsSync(`${proc}/${name}`) ? read(name).split('\n') : []))
  const listeningPorts = sockets.flatMap((line) => {
    const [, local = '', , state, , , , , , inode] = line.trim().split(/\s+/)
    return state === LISTENING && targets.has(`socket:[${inode}]`) ? Number.parseInt(local.slice(-4), 16) : []
  })
  return {
    release: other ? null : release,
    listeningPorts,
    workingDirectory,
    properties,
    file: readServerSettings(path, []),
    isFileNewer,
  }
}

function linksIn(directory: string): [name: string, target: string][] {
  return readdirSync(directory).map((name) => {
    try {
      return [name, readlinkSync(`${directory}/${name}`)]
    } catch {
      // Not a link, or a descriptor that was closed meanwhile.
      return [name, '']
    }
  })
}
