// Reads the settings of a running Apache server from Linux's /proc.

import { existsSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs'
import { SocketAddress } from 'node:net'
import { endianness, uptime } from 'node:os'
import { basename, dirname, resolve } from 'node:path'
import { addJavaVariables, parseProperties } from '@tskeeper/server/internal/config/index'

/** The unit of the times in /proc/PID/stat. */
const TICKS_PER_SECOND = 100
const LISTENING = '0A'
/** Wildcard addresses as /proc/net/tcp and tcp6 show them. */
const ANY_IPV4 = /^0{8}:/
const ANY_IPV6 = /^0{32}:/

export interface ApacheProcess {
  /** The ZooKeeper version, such as `3.8.4`. Null if the names of the open jars show no version, or several. */
  readonly release: string | null
  readonly listeners: readonly { readonly address: string; readonly port: number }[]
  /** The JVM uses no IPv6, although this host has it or the flags forbid it. */
  readonly isIpv4Only: boolean
  readonly listensOnIpv6: boolean
  readonly workingDirectory: string
  /** `name` is the variable USER, which is part of the output file's name. */
  readonly user: { readonly name: string | undefined; readonly uid: number; readonly gids: readonly number[] }
  /** Leads to the directory of the open transaction log. Null before the first write. */
  readonly openLogDirectory: string | null
  /** The -D flags as the JVM has them, with any quotes and carriage returns. */
  readonly properties: ReadonlyMap<string, string>
  readonly lines: ReadonlyMap<string, string>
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
  const { JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS, _JAVA_OPTIONS, USER } = Object.fromEntries(variables)
  if (/(^|\s)["']?(@|-XX:VMOptionsFile=)/.test([...args, JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS, _JAVA_OPTIONS].join(' ')))
    throw new Error('Java got options from an argument file, which may have changed since')
  // In a JVM, _JAVA_OPTIONS overrides the command line.
  const properties = new Map([
    ...addJavaVariables(new Map(), { JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS }),
    ...args.slice(0, main).flatMap((word): [string, string][] => {
      const [, name, value = ''] = /^-D([^=]+)(?:=(.*))?$/s.exec(word) ?? []
      return name === undefined ? [] : [[name, value]]
    }),
    ...addJavaVariables(new Map(), { _JAVA_OPTIONS }),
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
  const listeners = sockets.flatMap((line) => {
    const [, local = '', , state, , , , , , inode] = line.trim().split(/\s+/)
    return state === LISTENING && targets.has(`socket:[${inode}]`) ? local : []
  })
  const hasIpv6 = existsSync(`${proc}/net/if_inet6`) && read('net/if_inet6') !== ''
  const listensOn = (address: RegExp): boolean => hasIpv6 && listeners.some((local) => address.test(local))
  const idsOf = (field: string): number[] =>
    RegExp(`^${field}:.*`, 'm').exec(read('status'))?.[0].match(/\d+/g)?.map(Number) ?? []
  const openLog = [...targets].find((target) => /\/version-2\/log\.[\da-f]+$/.test(target))
  return {
    release: other ? null : release,
    listeners: listeners.map((local) => ({
      address: decodeAddress(local.slice(0, -5)),
      port: Number.parseInt(local.slice(-4), 16),
    })),
    // Other things than the flag can turn IPv6 off in a JVM, so look at its sockets too.
    isIpv4Only:
      !listensOn(ANY_IPV6) && (listensOn(ANY_IPV4) || properties.get('java.net.preferIPv4Stack')?.toLowerCase() === 'true'),
    listensOnIpv6: listensOn(ANY_IPV6),
    workingDirectory,
    user: { name: USER, uid: idsOf('Uid')[0] ?? 0, gids: [...new Set([...idsOf('Gid'), ...idsOf('Groups')])] },
    openLogDirectory: openLog === undefined ? null : `${proc}/root${dirname(openLog)}`,
    properties,
    lines: parseProperties(readFileSync(path), path),
    isFileNewer,
  }
}

/** Decodes an address of /proc/net/tcp or tcp6. A JVM binds an IPv4 address in its mapped form, which is returned as IPv4. */
export function decodeAddress(hex: string): string {
  const bytes = Buffer.from(hex, 'hex')
  if (endianness() === 'LE') bytes.swap32()
  if (bytes.length === 4) return bytes.join('.')
  const address = bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:')
  return new SocketAddress({ address, family: 'ipv6' }).address.replace(/^::ffff:(?=.*\.)/, '')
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
