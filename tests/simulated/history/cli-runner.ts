// Runs the commands of `tskeeper` against a simulated ensemble. Commands read real files, so each member's disk is copied to a directory;
// only the copy is corrupted. Admin servers listen on loopback, and `revert` connects through the virtual network.

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { nodeRuntime as clientRuntime } from '@tskeeper/client'
import { counterOf } from '@tskeeper/protocol/basics'
import { Op, TXN_HEADER_SIZE, txnType } from '@tskeeper/protocol/server'
import { nodeRuntime, type Runtime } from '@tskeeper/server'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { vi } from 'vitest'
import { inlineHistory } from '../../support/inline-history.ts'
// Imported in advance, because virtual time would pass while `revert` loads.
import '../../../packages/cli/src/revert/revert-command.ts'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { detachProbe } from '../../../packages/simulator/src/probe/state-observer.ts'
import { machineClientRuntime } from '../../../packages/simulator/src/world/machine-client-runtime.ts'
import { CLIENT_PORT, DATA_DIRECTORY, type ServerNode } from '../../../packages/simulator/src/world/server-node.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { type RandomHistory, SUPER_USER, zxidInName } from './random-history.ts'

/** Only the virtual resolver knows this name, so a command can never reach a real server. */
export const ENSEMBLE = `ensemble.invalid:${CLIENT_PORT}`

export interface Outcome {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

import { preloadRouteModules } from '../../../packages/server/src/admin/http/routes.ts'

// Virtual time would not wait for a server that reads its code from the real disk.
await preloadRouteModules(true)

type Http = NonNullable<Runtime['http']>

export class CliRunner {
  /** The members whose current copy is corrupted. */
  readonly damaged = new Set<ServerNode>()
  /** The corrupted members that may have lost the end of an epoch. Only commands that build a tree can notice that. */
  readonly cutShort = new Set<ServerNode>()
  private readonly incidents: RandomHistory
  private readonly root = mkdtempSync(join(tmpdir(), 'tskeeper-history-'))
  private readonly listeners = new Map<ServerNode, Awaited<ReturnType<Http['listen']>>>()
  private readonly copiedMs = new Map<ServerNode, number>()
  private readonly realRuntime = { ...clientRuntime() }
  private readonly clock

  constructor(incidents: RandomHistory) {
    this.incidents = incidents
    const { nodes, clientMachine, network } = incidents.servers
    Object.assign(clientRuntime(), machineClientRuntime(clientMachine, network), {
      resolver: {
        resolve: (_: string, done: (error: null, addresses: string[]) => void) =>
          done(
            null,
            incidents.serving.map(({ machine }) => machine.address),
          ),
      },
    })
    this.clock = vi.spyOn(Date, 'now').mockImplementation(() => clientMachine.wallMs())
    for (const node of nodes) node.runtimeExtras = { threads: this.threadsOf(node) }
  }

  /** Binds the admin ports once for all starts of the members, because a start must not wait for the real network. */
  async openPorts(): Promise<void> {
    for (const node of this.incidents.servers.nodes) {
      let current: Parameters<Http['listen']>[1] = () => ({ status: 503 })
      const onError = (_: unknown, error: unknown): void => this.incidents.world.fail(error)
      const options = { host: '127.0.0.1', port: 0, idleTimeoutMs: 60_000, tls: null, onError }
      const listener = await (nodeRuntime().http as Http).listen(options, (request) => current(request))
      this.listeners.set(node, listener)
      const http: Http = {
        listen: async (_, handle) => {
          current = handle
          return { port: listener.port, renew: () => {}, close: () => {} }
        },
      }
      node.runtimeExtras = { ...node.runtimeExtras, http }
    }
  }

  directoryOf({ id }: ServerNode): string {
    return join(this.root, `${id}`)
  }

  adminOf(node: ServerNode): string {
    return `127.0.0.1:${this.listeners.get(node)?.port}`
  }

  /** Replaces the copies by the current disks. */
  copyDisks(): void {
    this.damaged.clear()
    this.cutShort.clear()
    for (const node of this.incidents.servers.nodes) this.copyDisk(node)
  }

  /**
   * Corrupts a member's copy. The end of an epoch is removed only if the next epoch begins by creating a session. The loss shows only in
   * the next digest, and a write in that position might overwrite the lost change or have no digest.
   */
  damage(node: ServerNode): void {
    const { incidents } = this
    const directory = join(this.directoryOf(node), 'version-2')
    const names = (prefix: string): string[] =>
      readdirSync(directory)
        .filter((name) => name.startsWith(prefix))
        .sort((left, right) => zxidInName(left) - zxidInName(right))
    const how = incidents.pick(['flip', 'flip', 'flip', 'cut', 'remove', 'keep old files'] as const)
    const logs = names('log.')
    const isLast = (log: string): boolean => counterOf(zxidInName(logs[logs.indexOf(log) + 1] ?? 'log.1')) === 1
    const beforeSession = logs.slice(0, -1).filter((_, i) => beginsWithSession(readFileSync(join(directory, logs[i + 1] ?? ''))))
    const ends = beforeSession.filter(isLast)
    const prefersEnd = ends.length > 0 && (how === 'cut' || how === 'remove')
    const name = incidents.pick(prefersEnd && incidents.random.below(4) > 0 ? ends : [...logs, ...logs, ...names('snapshot.')])
    const path = join(directory, name)
    const bytes = readFileSync(path)
    const endsEpoch = logs.includes(name) && isLast(name)
    const isSpared = endsEpoch && !ends.includes(name)
    const length = isSpared ? lastEntryOffset(bytes) : bytes.findLastIndex((byte) => byte !== 0)
    const offset = incidents.random.below(Math.max(length, 1))
    if (how === 'keep old files') {
      // Skip this corruption after an uncommitted proposal, because with the old files in place it would look committed.
      if (incidents.hasLostProposal) return
      // A server that keeps the old files in place purges them first, so it never has this hole.
      if (incidents.purgedPastQuarantine.has(node)) return
      keepOldFiles(this.directoryOf(node))
    } else if (length <= 0 || (isSpared && how !== 'flip')) return
    else if (how === 'remove') rmSync(path)
    else if (how === 'cut') truncateSync(path, offset)
    else writeFileSync(path, bytes.fill(bytes.readUInt8(offset) ^ (1 << incidents.random.below(8)), offset, offset + 1))
    this.damaged.add(node)
    if (how !== 'keep old files' && endsEpoch && (how !== 'flip' || offset >= lastEntryOffset(bytes))) this.cutShort.add(node)
    incidents.recordEvent(`the copy of ${node.machine.name}: ${how}${how === 'keep old files' ? '' : ` ${name}, byte ${offset}`}`)
  }

  async run(words: readonly string[]): Promise<Outcome> {
    const environment = new FakeEnvironment({ TSKEEPER_AUTH: `digest ${SUPER_USER}` })
    const code = await runCommand(words, environment)
    return { code, stdout: environment.stdout, stderr: environment.stderr }
  }

  close(): void {
    detachProbe()
    Object.assign(clientRuntime(), this.realRuntime)
    this.clock.mockRestore()
    for (const listener of this.listeners.values()) listener.close()
    rmSync(this.root, { recursive: true, force: true })
  }

  private copyDisk(node: ServerNode): void {
    rmSync(this.directoryOf(node), { recursive: true, force: true })
    copyDirectory(node.disk.disk, DATA_DIRECTORY, this.directoryOf(node))
    this.copiedMs.set(node, this.incidents.world.nowMs)
  }

  /** The member answers from its copy, which is brought up to date unless it is corrupted. */
  private threadsOf(node: ServerNode): NonNullable<Runtime['threads']> {
    const directories = { dataDir: this.directoryOf(node), dataLogDir: this.directoryOf(node) }
    return {
      start: (module, command, data, on) => {
        if (!this.damaged.has(node) && this.copiedMs.get(node) !== this.incidents.world.nowMs) this.copyDisk(node)
        return inlineHistory.start(module, command, { ...(data as object), ...directories }, on)
      },
    }
  }
}

/** After a header of 16 bytes, each entry has a checksum of 8 bytes, its length, its content and an end mark. Zeros follow. */
function lastEntryOffset(log: Buffer): number {
  let last = 0
  for (let at = 16; at + 12 <= log.length && log.readInt32BE(at + 8) > 0; at += 13 + log.readInt32BE(at + 8)) last = at
  return last
}

function beginsWithSession(log: Buffer): boolean {
  return log.length >= 28 + TXN_HEADER_SIZE && txnType(new DataView(log.buffer, log.byteOffset), 28) === Op.createSession
}

function copyDirectory(disk: MemoryDisk, from: string, to: string): void {
  mkdirSync(to)
  for (const name of disk.list(from)) {
    const path = `${from}/${name}`
    if (/^(version-2|set-aside|\d{8}-.*)$/.test(name)) copyDirectory(disk, path, join(to, name))
    else writeFileSync(join(to, name), disk.readFile(path))
  }
}

/** Apache's server and the first release quarantine nothing: after a leader's snapshot or a restore, the old files stay in place. */
function keepOldFiles(dataDirectory: string): void {
  if (!readdirSync(dataDirectory).includes('set-aside')) return
  const live = join(dataDirectory, 'version-2')
  const aside = join(dataDirectory, 'set-aside')
  for (const folder of readdirSync(aside)) {
    const files = join(aside, folder, 'version-2')
    for (const name of readdirSync(files)) if (!readdirSync(live).includes(name)) renameSync(join(files, name), join(live, name))
  }
  rmSync(aside, { recursive: true })
}
