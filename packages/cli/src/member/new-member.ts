// Derives a new member's `server.N` line and folder from the running ensemble and from the settings of a current member.

import { existsSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { formatProperty, parseProperties } from '@tskeeper/server/internal/config/index'
import {
  beginAwaitingLeader,
  isArchive,
  locateDirectories,
  type Member,
  type Membership,
  membershipLines,
  portClashOf,
} from '@tskeeper/server/internal/tools'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { CommandError } from '../command/command-error.ts'
import { syncDirectoryEntry } from '../command/sync-directory-entry.ts'
import {
  BIND_ADDRESS_KEYS,
  PORT_KEYS,
  readInheritableSettings,
  readMyidFile,
  type ServerSettingsMap,
} from '../init/inherited-settings.ts'
import {
  bindAddressForHost,
  isLoopbackHost,
  normalizeLocalhost,
  PORT_MAX,
  parseHostAndPorts,
  shortenIpv6Address,
} from '../init/init-members.ts'
import { type MemberFolder, type MemberHostInfo, planMemberFolder, writeFilesOrRollBack } from '../init/member-folder.ts'

const DEFAULT_ADMIN_PORT = 8080

export interface NewMemberOptions {
  readonly id: number
  /** The host and ports, in the syntax of `init --members`. If undefined, the member keeps its `server.N` line. */
  readonly address: string | undefined
  readonly role: Member['role']
  readonly folder: string
  readonly dataDir: string | undefined
}

export interface JoiningMember extends MemberHostInfo, MemberFolder {
  readonly member: Member
  /** For an archive: the member including its client ports, which its `server.N` line omits. */
  readonly listening?: Member
  /** The member list with the new member. */
  readonly next: Membership
  readonly settings: ServerSettingsMap
  readonly adminPort: number
}

/** Throws a `CommandError` for an address at which the member could not run. */
export function planNewMember(options: NewMemberOptions, membership: Membership, source: ServerSettingsMap): JoiningMember {
  const { id, role } = options
  const old = membership.members.get(id)
  const others = [...membership.members.values()].filter((each) => each.id !== id)
  const given = options.address === undefined ? null : parseHostAndPorts(options.address, 'The address')
  const host = given === null ? hostOf(old) : shortenIpv6Address(given.host)
  const isOnLoopback = isLoopbackHost(host)
  const apart = others.find((each) => isLoopbackHost(hostOf(each)) !== isOnLoopback)
  if (given !== null && apart !== undefined)
    throw new CommandError(`${host} and ${hostOf(apart)} could not reach each other. Use loopback for all members or for none`)
  const sharesHost = others.some((each) => normalizeLocalhost(hostOf(each)) === normalizeLocalhost(host))

  // Choose an existing member as the template. Prefer the one whose zoo.cfg is being copied, because that file has its ports.
  const model = [membership.members.get(readMyidFile(source)), ...others, old].find(
    (each) => each !== undefined && !isArchive(each),
  )
  const portOf = (member: Member | undefined): number =>
    (member?.client ?? member?.secureClient)?.port ?? (Number(source.get('clientPort')) || Number(source.get('secureClientPort')))
  const base = old ?? model
  const [clientPort = portOf(base), quorumPort, electionPort, chosenAdminPort] = given?.ports ?? []
  const movesPorts = sharesHost || isOnLoopback
  const moved = (port: number, from: Member | undefined): number =>
    port > 0 && (movesPorts || port === portOf(from)) ? port + clientPort - portOf(from) : port
  const client = (address: Member['client'] | undefined): Member['client'] =>
    address == null ? null : { host: bindAddressForHost(address.host, host), port: moved(address.port, base) }
  const [peer = { quorumPort: 0, electionPort: 0 }] = base?.addresses ?? []
  // The fallback client address, because `reconfig` accepts only `server.N` lines with a client port.
  const listed = {
    host: source.get('clientPortAddress') ?? source.get('secureClientPortAddress') ?? '0.0.0.0',
    port: portOf(base),
  }
  const hasNewAddress = old === undefined || host !== hostOf(old) || clientPort !== portOf(old) || quorumPort !== undefined
  const member: Member = hasNewAddress
    ? {
        id,
        role,
        addresses: [
          {
            host,
            quorumPort: quorumPort ?? moved(peer.quorumPort, base),
            electionPort: electionPort ?? moved(peer.electionPort, base),
          },
        ],
        client: client(base?.client ?? (base?.secureClient == null ? listed : null)),
        secureClient: client(base?.secureClient),
      }
    : { ...old, role }

  const machine = { id, host, isOnLoopback, sharesHost }
  const folder = planMemberFolder(options.folder, machine, options.dataDir ?? (movesPorts ? undefined : source.get('dataDir')))
  const adminPort = chosenAdminPort ?? moved(Number(source.get('admin.serverPort') ?? DEFAULT_ADMIN_PORT), model)
  const settings = new Map(source)
  settings.delete('archive')
  for (const [key, value] of source) {
    if (BIND_ADDRESS_KEYS.includes(key) && value !== '') settings.set(key, bindAddressForHost(value, host))
    if (PORT_KEYS.includes(key)) settings.set(key, `${moved(Number(value), model)}`)
    if (key === 'dataLogDir' && movesPorts) settings.set(key, folder.data === folder.dataDir ? folder.data : `${value}-${id}`)
    // Drop client port keys that the `server.N` line covers, as the server does when it rewrites zoo.cfg.
    if (/^clientPort(Address)?$/.test(key) && member.client !== null) settings.delete(key)
    if (/^secureClientPort(Address)?$/.test(key) && member.secureClient !== null) settings.delete(key)
  }
  settings.set('dataDir', folder.dataDir).set('admin.serverPort', `${adminPort}`)

  const next = { ...membership, members: new Map([...membership.members, [id, member] as const].toSorted(([a], [b]) => a - b)) }
  const ports = [clientPort, ...member.addresses.flatMap((each) => [each.quorumPort, each.electionPort]), adminPort || 1]
  const invalid = ports.find((port) => !(port >= 1 && port <= PORT_MAX))
  const neighbour = others.find(
    (each) => normalizeLocalhost(hostOf(each)) === normalizeLocalhost(host) && portOf(each) === clientPort,
  )
  const problem =
    (invalid === undefined ? null : `a port must be from 1 to ${PORT_MAX}, not ${invalid}`) ??
    (neighbour === undefined ? portClashOf(next) : `server ${neighbour.id} has the client port ${clientPort} there`)
  if (problem !== null)
    throw new CommandError(`Server ${id} cannot run on ${host}: ${problem}. Name its ports, as in ${host}:2184:2891:3891:8083`)
  return { ...machine, ...folder, member, next, settings, adminPort }
}

function hostOf(member: Member | undefined): string {
  return shortenIpv6Address(member?.addresses[0]?.host ?? '')
}

/** The member's `server.N` line. */
export function serverLineOf(member: Member): string {
  return membershipLines({ members: new Map([[member.id, member]]), hierarchy: null, version: 0 }).join()
}

/** Writes the new member's folder, or reuses one from an earlier run. Throws a `CommandError` if that folder's settings differ. */
export function writeMemberFolder({ id, config, settings, member, next }: JoiningMember): void {
  const folder = dirname(config)
  if (existsSync(folder)) {
    const found = existsSync(config) ? readInheritableSettings(config) : new Map<string, string>()
    const keys = [...new Set([...settings.keys(), ...found.keys()])].filter((key) => settings.get(key) !== found.get(key))
    // Compare the `server.N` line too, unless a server started in this folder has moved it to a dynamic configuration file.
    const lines = found.size === 0 ? null : parseProperties(readFileSync(config))
    if (lines?.has('dynamicConfigFile') === false && `server.${id}=${lines.get(`server.${id}`)}` !== serverLineOf(member))
      keys.push(`server.${id}`)
    if (keys.length === 0) return
    const difference = lines === null ? 'has no zoo.cfg' : `differs in ${keys.join(', ')}`
    throw new CommandError(`${folder} exists already, and ${difference}. Move it away, or name a new folder with --dir`)
  }
  // Create the folder atomically, because a truncated zoo.cfg could lack the authentication settings.
  const staged = `${folder}.incomplete`
  const lines = [...[...settings].map(([key, value]) => formatProperty(key, value)), ...membershipLines(next)]
  if (member.role === 'observer') lines.push('peerType=observer')
  const files = new Map<string, string | Uint8Array>([
    [join(staged, 'zoo.cfg'), `${lines.join('\n')}\n`],
    [join(staged, 'data', 'myid'), `${id}\n`],
  ])
  // Mark the disk as waiting for a leader, so that the server never serves an empty tree, even if it reaches only other new members.
  const disk = new MemoryDisk()
  disk.makeDirectory('/version-2')
  beginAwaitingLeader(disk, { ...locateDirectories('/data', '/data'), snapshotDirectory: '/version-2' })
  for (const name of disk.list('/version-2'))
    files.set(join(staged, 'data', 'version-2', name), disk.readFile(`/version-2/${name}`))
  for (const path of files.keys()) rmSync(path, { force: true })
  writeFilesOrRollBack(files)
  renameSync(staged, folder)
  syncDirectoryEntry(folder)
}
