// Three members with the default times, whose network, disks and name lookups can fail.
//
// A firewall replaces the proxies of `ShapedEnsemble`, because a proxy accepts a connection that its server would refuse. Apache's
// followers often connect before the new leader listens. They retry after a refusal, but a closed connection costs `initLimit`.

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { certifiedHostOf, writeMemberStores } from '../../support/member-certificates.ts'
import { type EnsembleOptions, ProcessEnsemble } from '../../support/process-ensemble.ts'
import type { ServerTarget } from '../../support/server-process.ts'
import { MemoryMount } from '../temporary-mount.ts'
import { compileLibrary, DEFAULT_TIMES, JAVA_HEAP, writeDiskTimes } from './conditions.ts'

const MOUNT_MIB = 2048
const NEIGHBOUR_HOST = 4
const TABLE = 'ip failures'

/** Runs this program again in new namespaces, and calls `work` there. So no firewall rule or mount affects the machine. */
export async function inOwnNamespaces(work: () => Promise<void>): Promise<void> {
  // In a new network namespace, even loopback is down.
  if (Object.keys(networkInterfaces()).length === 0) {
    execFileSync('ip', ['link', 'set', 'lo', 'up'])
    return work()
  }
  const program = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  const child = spawn('unshare', ['--net', '--mount', ...program], { stdio: 'inherit' })
  process.once('exit', () => child.kill())
  await once(child, 'exit')
  process.exitCode = child.exitCode ?? 1
}

export interface FailingEnsembleOptions {
  readonly checkout: string | undefined
  readonly syncMs: number
  /** The members use TLS between them, with certificates for their host names. */
  readonly hasTls: boolean
}

/** Use it only within `inOwnNamespaces`. */
export class FailingEnsemble implements AsyncDisposable {
  readonly members: ProcessEnsemble
  private readonly disks: readonly MemoryMount[]
  private readonly target: ServerTarget
  private readonly options: FailingEnsembleOptions
  private readonly library: string
  private readonly neighbours: ProcessEnsemble[] = []

  private constructor(members: ProcessEnsemble, target: ServerTarget, options: FailingEnsembleOptions) {
    this.members = members
    this.target = target
    this.options = options
    this.library = compileLibrary(members.directory, ['timed-sync.c', 'member-host.c'])
    this.disks = members.ids.map(() => new MemoryMount(MOUNT_MIB))
    // A packet that is dropped on output would give its sender an error.
    nft(`add table ${TABLE}; add chain ${TABLE} input { type filter hook input priority 0; }`)
  }

  static async start(target: ServerTarget, options: FailingEnsembleOptions): Promise<FailingEnsemble> {
    const members = await planMembers(target, options, (id) => id, {
      dataDirectory: (id) => ensemble.dataDirectory(id),
      environment: (id) => ensemble.environmentOf(id),
    })
    const ensemble: FailingEnsemble = new FailingEnsemble(members, target, options)
    for (const id of members.ids) {
      ensemble.delayDisk(id, options.syncMs)
      await members.launch(id)
    }
    return ensemble
  }

  /**
   * Starts two of another ensemble's three members. One has the id, address, ports and certificate of the stopped member `id`, like a pod
   * of the same name in another namespace. It has the higher id, and so leads, unless `id` is 1.
   */
  async startNeighbour(id: number): Promise<void> {
    const partner = id === 1 ? 2 : 1
    const hostOf = (member: number): number => (member === id ? id : NEIGHBOUR_HOST)
    const environment = (member: number) => this.environmentOf(hostOf(member))
    const neighbour = await planMembers(this.target, this.options, hostOf, { environment })
    this.neighbours.push(neighbour)
    neighbour.ports.set(id, this.members.portsOf(id))
    this.delayDisk(NEIGHBOUR_HOST, this.options.syncMs)
    await neighbour.launch(id)
    await neighbour.launch(partner)
    await neighbour.whenServing()
    // A second election puts its epoch and zxid ahead. Otherwise members and clients would reject it as outdated.
    for (const member of [id, partner]) await neighbour.kill(member)
    for (const member of [id, partner]) await neighbour.launch(member)
    await neighbour.whenServing()
  }

  /** Drops the packets in one direction. */
  drop(from: readonly number[], to: readonly number[]): void {
    addRules(dropRule(from, to))
  }

  partition(one: readonly number[], other: readonly number[]): void {
    addRules(dropRule(one, other), dropRule(other, one))
  }

  /** Drops all packets of a member, including those of its clients. */
  unplug(id: number): void {
    const { ids } = this.members
    const { client } = this.members.portsOf(id)
    addRules(dropRule([id], ids), dropRule(ids, [id]), `tcp dport ${client} drop`, `tcp sport ${client} drop`)
  }

  blockPort(id: number, port: 'quorum' | 'election', action: 'drop' | 'reject with tcp reset'): void {
    addRules(`tcp dport ${this.members.portsOf(id)[port]} ${action}`)
  }

  delayDisk(id: number, syncMs: number): void {
    writeDiskTimes(this.controlFile('sync-ms', id), syncMs, 0)
  }

  stopDns(id: number): void {
    writeFileSync(this.controlFile('dns-down', id), '')
  }

  disk(id: number): MemoryMount {
    const disk = this.disks[id - 1]
    if (disk === undefined) throw new Error(`there is no server ${id}`)
    return disk
  }

  dataDirectory(id: number): string {
    return join(this.disk(id).path, 'data')
  }

  private environmentOf(host: number): Record<string, string> {
    return {
      LD_PRELOAD: this.library,
      OWN_ADDRESS: addressOf(host),
      SYNC_MS_FILE: this.controlFile('sync-ms', host),
      DNS_DOWN_FILE: this.controlFile('dns-down', host),
    }
  }

  private controlFile(name: 'sync-ms' | 'dns-down', id: number): string {
    return join(this.members.directory, `${name}-${id}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const each of [...this.neighbours, this.members]) await each[Symbol.asyncDispose]()
    nft(`delete table ${TABLE}`)
    for (const disk of this.disks) disk.remove()
  }
}

/** `hostOf` returns the number in a member's host name and address. */
async function planMembers(
  target: ServerTarget,
  { checkout, hasTls }: FailingEnsembleOptions,
  hostOf: (id: number) => number,
  more: EnsembleOptions,
): Promise<ProcessEnsemble> {
  const lineOf = (id: number): string => members.memberText(id).replace(/^[^:]+/, certifiedHostOf(hostOf(id)))
  const members: ProcessEnsemble = await ProcessEnsemble.plan([{ target }, { target }, { target }], {
    config: { ...DEFAULT_TIMES, preAllocSize: null },
    memberConfig: (id) => ({
      ...Object.fromEntries(members.ids.map((each) => [`server.${each}`, lineOf(each)])),
      // In FIPS mode, Apache's 3.9 does not verify host names. Without reverse lookups, 3.10 refuses these certificates.
      ...(hasTls && {
        ...writeMemberStores(members.directory, hostOf(id)),
        'fips-mode': 'false',
        'ssl.quorum.allowReverseDnsLookup': 'true',
      }),
    }),
    // member-host.c knows only IPv4.
    javaFlags: [...JAVA_HEAP, '-Djava.net.preferIPv4Stack=true'],
    checkout: () => checkout,
    ...more,
  })
  return members
}

function addressOf(id: number): string {
  return `127.0.1.${id}`
}

function dropRule(from: readonly number[], to: readonly number[]): string {
  return `ip saddr { ${from.map(addressOf).join()} } ip daddr { ${to.map(addressOf).join()} } drop`
}

/** The rules take effect together. */
function addRules(...rules: string[]): void {
  nft(rules.map((rule) => `add rule ${TABLE} input ${rule}`).join('; '))
}

function nft(commands: string): void {
  execFileSync('nft', [commands])
}
