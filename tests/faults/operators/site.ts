// An ensemble with everything that its operators control: links that they can cut, disks, and the admin servers.

import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { LinkProxies } from '../../support/link-proxy.ts'
import { ProcessEnsemble, SUPER_IDENTITY } from '../../support/process-ensemble.ts'
import { freePort, releasePort } from '../../support/server-process.ts'
import { listSnapshots, readLastZxid } from '../transaction-log.ts'
import { Members } from './members.ts'
import type { OperatorsPlan } from './plan.ts'

const TICK_MS = 500
const SYNC_LIMIT_TICKS = 6
const CHANGEABLE = { reconfigEnabled: 'true', standaloneEnabled: 'false' }
const COMMAND = fileURLToPath(new URL('../../../bin/tskeeper', import.meta.url))
const run = promisify(execFile)
const RESTORE_LIMIT_MS = 90_000
/** The zxid of restored data is the last one of an epoch. */
const RESTORED_SNAPSHOT = /^snapshot\.([0-9a-f]+f{8})$/

/** Receives a line for each step of the operators and its result. */
export type Tell = (text: string) => void

export class Site implements AsyncDisposable {
  readonly ensemble: ProcessEnsemble
  readonly links: LinkProxies
  readonly members: Members
  /** The addresses for clients. */
  readonly clientPorts: number[]
  readonly #adminPorts: ReadonlyMap<number, number>
  #shelved = 0

  private constructor(ensemble: ProcessEnsemble, links: LinkProxies, adminPorts: ReadonlyMap<number, number>, tell: Tell) {
    this.ensemble = ensemble
    this.links = links
    this.#adminPorts = adminPorts
    this.clientPorts = ensemble.clientPorts
    const emptyDisk = (id: number): void => this.replaceDisk(id, null)
    this.members = new Members({ ensemble, clientPorts: this.clientPorts, emptyDisk, tell })
  }

  static async start({ voterCount, hasChanges }: Omit<OperatorsPlan, 'rounds'>, tell: Tell): Promise<Site> {
    const links = new LinkProxies()
    const adminPorts = new Map<number, number>()
    for (let id = 1; id <= voterCount; id++) adminPorts.set(id, await freePort())
    const ensemble = await ProcessEnsemble.plan(
      Array.from({ length: voterCount }, () => ({ target: 'ours' as const })),
      {
        config: { tickTime: TICK_MS, syncLimit: SYNC_LIMIT_TICKS, snapCount: 1000, ...(hasChanges ? CHANGEABLE : {}) },
        memberConfig: (id) => ({
          'admin.enableServer': 'true',
          'admin.serverAddress': '127.0.0.1',
          'admin.serverPort': adminPorts.get(id) ?? 0,
          'admin.rateLimiterIntervalInMS': 0,
        }),
        ...(hasChanges ? {} : { addressOf: (from, to) => links.addressOf(from, to) }),
      },
    )
    const site = new Site(ensemble, links, adminPorts, tell)
    try {
      await links.open(ensemble.ports)
      for (const id of ensemble.ids) await ensemble.launch(id)
      await ensemble.whenServing()
      return site
    } catch (error) {
      await site[Symbol.asyncDispose]()
      throw error
    }
  }

  // --- disks -----------------------------------------------------------------------------------

  dataDirectory(id: number): string {
    return join(this.ensemble.serverDirectory(id), 'data')
  }

  historyFolder(id: number): string {
    return join(this.dataDirectory(id), 'version-2')
  }

  /** A copy of the disk at one moment, like a volume's snapshot. Null if the server is just replacing its history. */
  async copyDisk(id: number): Promise<string | null> {
    const server = this.ensemble.process(id)
    await server.freeze()
    try {
      return existsSync(this.historyFolder(id)) ? this.shelve(this.historyFolder(id)) : null
    } finally {
      server.thaw()
    }
  }

  shelve(folder: string): string {
    const copy = join(this.ensemble.directory, 'copies', String(++this.#shelved))
    cpSync(folder, copy, { recursive: true })
    return copy
  }

  /** A directory for another server, with a copy of this history. */
  shelveForServer(folder: string): string {
    const directory = join(this.ensemble.directory, 'copies', String(++this.#shelved))
    cpSync(folder, join(directory, 'data', 'version-2'), { recursive: true })
    return directory
  }

  /** Replaces the disk of a server that is down. The old files stay beside it, for the analysis of a failure. */
  replaceDisk(id: number, source: string | null): void {
    const data = this.dataDirectory(id)
    renameSync(data, `${data}-removed-${++this.#shelved}`)
    mkdirSync(data)
    if (source !== null) cpSync(source, this.historyFolder(id), { recursive: true })
  }

  /** The highest zxid at which a backup replaced the data, on any disk. */
  restoredZxid(): number {
    const names = readdirSync(this.ensemble.directory, { recursive: true, encoding: 'utf8' })
    const zxids = names.map((name) =>
      Number.parseInt(RESTORED_SNAPSHOT.exec(name.slice(name.lastIndexOf('/') + 1))?.[1] ?? '0', 16),
    )
    return Math.max(0, ...zxids)
  }

  // --- backups ---------------------------------------------------------------------------------

  async backUp(id: number): Promise<Uint8Array<ArrayBuffer>> {
    const response = await fetch(this.#commandUrl(id, 'snapshot'), { headers: AUTHORIZATION })
    const bytes = new Uint8Array(await response.arrayBuffer())
    if (!response.ok) throw new Error(`server ${id} gives no backup: ${response.status} ${new TextDecoder().decode(bytes)}`)
    return bytes
  }

  /** Returns `RESTORED`, or the member's error message. */
  async restore(id: number, backup: Uint8Array<ArrayBuffer>, isAnew: boolean): Promise<string> {
    const url = `${this.#commandUrl(id, 'restore')}${isAnew ? '?anew=true' : ''}`
    try {
      const signal = AbortSignal.timeout(RESTORE_LIMIT_MS)
      const response = await fetch(url, { method: 'POST', headers: AUTHORIZATION, body: backup, signal })
      const text = await response.text()
      return response.status === 200 ? RESTORED : `${response.status} ${/"error"\s*:\s*"([^"]*)/.exec(text)?.[1] ?? text}`
    } catch (error) {
      return `no answer: ${error instanceof Error ? error.message : String(error)}`
    }
  }

  /** Does the same with `tskeeper restore`, which compares the members at the end. */
  async restoreByCommand(id: number, backup: Uint8Array<ArrayBuffer>): Promise<string> {
    const file = join(this.ensemble.directory, 'backup')
    writeFileSync(file, backup)
    const server = `127.0.0.1:${this.#adminPorts.get(id)}`
    try {
      await run(COMMAND, ['restore', file, '--admin', server, '--yes'], { timeout: RESTORE_LIMIT_MS })
      return RESTORED
    } catch (error) {
      const said = error instanceof Error && 'stderr' in error ? String(error.stderr) : String(error)
      return said.trim()
    }
  }

  #commandUrl(id: number, command: string): string {
    return `http://127.0.0.1:${this.#adminPorts.get(id)}/commands/${command}`
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.ensemble[Symbol.asyncDispose]()
    await this.links[Symbol.asyncDispose]()
    for (const port of this.#adminPorts.values()) releasePort(port)
  }
}

export const RESTORED = 'restored'
const AUTHORIZATION = { authorization: `digest ${SUPER_IDENTITY}` }

/** The progress of a server, according to its disk. */
export interface DiskFacts {
  readonly lastZxid: number
  readonly acceptedEpoch: number
  readonly currentEpoch: number
}

/** The progress of an empty disk. */
export const NO_FACTS: DiskFacts = { lastZxid: 0, acceptedEpoch: 0, currentEpoch: 0 }

/** Reads the progress from a directory `version-2` while its server may write to it. */
export function readDiskFacts(folder: string): DiskFacts {
  if (!existsSync(folder)) return NO_FACTS
  const [snapshot] = listSnapshots(folder)
  return {
    lastZxid: Math.max(snapshot?.zxid ?? 0, lastLoggedZxid(folder)),
    acceptedEpoch: readEpoch(join(folder, 'acceptedEpoch')),
    currentEpoch: readEpoch(join(folder, 'currentEpoch')),
  }
}

function lastLoggedZxid(folder: string): number {
  try {
    return readLastZxid(folder)
  } catch {
    // The server is writing this entry or removing this file. The caller tries again after a moment.
    return 0
  }
}

function readEpoch(path: string): number {
  return existsSync(path) ? Number(readFileSync(path, 'utf8')) : 0
}
