// Five servers with all faults at once, under a load whose whole history is checked. Members are killed, stopped, or separated
// from some or all others (with resets, or silently), and one runs out of disk space. After each storm all faults end. Then all
// members must serve, accept writes and have the same tree. At the end the history of all clients and the logs of all members
// must match.

import { execFileSync } from 'node:child_process'
import {
  closeSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  statfsSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { SeededRandom } from '@tskeeper/protocol/basics'
import { judgeHistory } from '../support/ensemble-history.ts'
import { EnsembleLoad, LOAD_ROOT } from '../support/ensemble-load.ts'
import { LinkProxies } from '../support/link-proxy.ts'
import { ProcessEnsemble } from '../support/process-ensemble.ts'
import { delay, expect, type FaultContext, type FaultSuite } from './suite.ts'
import { MemoryMount } from './temporary-mount.ts'
import { type LogEntry, readLogFiles } from './transaction-log.ts'

const MEMBERS = 5
const TICK_MS = 500
const SYNC_LIMIT_TICKS = 6
const SESSION_TIMEOUT_MS = 10_000
const WRITERS = 5
const PAUSE_MS = 80
/** A round takes about 12 s. */
export const ROUNDS = { quick: 10, full: 300 }
const FAULTS_PER_STORM = 5
/** All members recover in the end, but on a busy machine that may take long. */
const PATIENCE_MS = 180_000
/** The member with a small disk, and its size. */
const SMALL_DISK_ID = 5
const SMALL_DISK_MIB = 192
/** With less free space than this, an operator removes old files, as on every server. */
const SMALL_DISK_FREE_MIB = 96
const CLEANUP = fileURLToPath(new URL('../../bin/zkCleanup.sh', import.meta.url))

export const ensembleStormSuite: FaultSuite = {
  name: 'ensemble-storm',
  cases: [
    {
      name: 'five servers keep all guarantees through kills, pauses, cut links and a full disk',
      run: weather,
    },
  ],
}

async function weather(context: FaultContext): Promise<string> {
  const rounds = context.rounds ?? ROUNDS[context.size]
  await using storm = await Storm.start(context)
  for (let round = 1; round <= rounds; round++) await storm.round(round)
  // Awaited here, because the end of this block disposes of the storm.
  return await storm.judge()
}

class Storm implements AsyncDisposable {
  readonly #context: FaultContext
  readonly #random: SeededRandom
  readonly #links = new LinkProxies()
  readonly #disk = new MemoryMount(SMALL_DISK_MIB)
  readonly #faults = new Map<string, number>()
  #ensemble!: ProcessEnsemble
  #load!: EnsembleLoad

  private constructor(context: FaultContext) {
    this.#context = context
    this.#random = context.random
  }

  static async start(context: FaultContext): Promise<Storm> {
    const storm = new Storm(context)
    try {
      await storm.#start()
      return storm
    } catch (error) {
      await storm[Symbol.asyncDispose]()
      throw error
    }
  }

  async #start(): Promise<void> {
    const links = this.#links
    const members = Array.from({ length: MEMBERS }, () => ({ target: this.#context.target }))
    this.#ensemble = await ProcessEnsemble.plan(members, {
      config: { tickTime: TICK_MS, syncLimit: SYNC_LIMIT_TICKS, initLimit: 20, snapCount: 5000, 'autopurge.purgeInterval': 0 },
      addressOf: (from, to) => links.addressOf(from, to),
      dataDirectory: (id) => this.#dataDirectory(id),
    })
    await links.open(this.#ensemble.ports)
    for (const id of this.#ensemble.ids) await this.#ensemble.launch(id)
    await this.#ensemble.whenServing()
    // The load draws random numbers at times that vary between runs. It has its own stream, so the seed alone decides the faults.
    const loadRandom = this.#random.fork('load')
    this.#load = await EnsembleLoad.start({
      ports: this.#ensemble.clientPorts,
      writers: WRITERS,
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      pauseMs: PAUSE_MS,
      random: () => loadRandom.next(),
      isSyncWeak: () => this.#context.target === 'apache',
    })
  }

  #dataDirectory(id: number): string {
    return id === SMALL_DISK_ID ? join(this.#disk.path, 'data') : join(this.#ensemble.serverDirectory(id), 'data')
  }

  /** Several faults at the same time, followed by a quiet period. */
  async round(round: number): Promise<void> {
    const told: string[] = []
    const ending: Promise<void>[] = []
    for (let i = 0; i < FAULTS_PER_STORM; i++) {
      ending.push(this.#fault(told))
      await delay(this.#random.between(100, 2500))
    }
    await Promise.all(ending)
    await this.#clearUp()
    this.#context.progress(
      `round ${round}: ${told.join(', ')}; ${this.#load.history.acknowledgedWrites} writes acknowledged so far`,
    )
  }

  #fault(told: string[]): Promise<void> {
    const random = this.#random
    const choice = random.below(100)
    const id = random.between(1, MEMBERS)
    const lastsMs = random.between(200, 6000)
    const tell = (kind: string, what: string): void => {
      this.#faults.set(kind, (this.#faults.get(kind) ?? 0) + 1)
      told.push(what)
    }
    if (choice < 25) return this.#kill([id], lastsMs, tell)
    if (choice < 35) return this.#killLeader(lastsMs, tell)
    if (choice < 40) return this.#kill(this.#ensemble.ids, lastsMs, tell)
    if (choice < 60) return this.#freeze(id, lastsMs, tell)
    if (choice < 75) return this.#isolate(id, lastsMs, tell)
    if (choice < 92) return this.#part(id, lastsMs, tell)
    return this.#fillDisk(lastsMs, tell)
  }

  async #kill(ids: readonly number[], lastsMs: number, tell: Tell): Promise<void> {
    tell('kill -9', `kill ${ids.join(' ')}`)
    await Promise.all(ids.map((id) => this.#ensemble.kill(id)))
    await delay(lastsMs)
    for (const id of ids) if (!this.#ensemble.isRunning(id)) await this.#ensemble.launch(id)
  }

  async #killLeader(lastsMs: number, tell: Tell): Promise<void> {
    const modes = await Promise.all(this.#ensemble.runningIds.map(async (id) => ({ id, mode: await this.#ensemble.mode(id) })))
    const leader = modes.find(({ mode }) => mode === 'leader')?.id
    if (leader !== undefined) await this.#kill([leader], lastsMs, tell)
  }

  async #freeze(id: number, lastsMs: number, tell: Tell): Promise<void> {
    if (!this.#ensemble.isRunning(id)) return
    tell('SIGSTOP', `stop ${id} for ${lastsMs} ms`)
    const server = this.#ensemble.process(id)
    server.signal('SIGSTOP')
    await delay(lastsMs)
    server.thaw()
  }

  /** Separates one member from all others. */
  async #isolate(id: number, lastsMs: number, tell: Tell): Promise<void> {
    await this.#breakLinks(
      this.#ensemble.ids.filter((other) => other !== id).map((other) => [id, other]),
      lastsMs,
      tell,
      `isolate ${id}`,
    )
  }

  /** Cuts some links, so that some members may reach more members than others. */
  async #part(id: number, lastsMs: number, tell: Tell): Promise<void> {
    const others = this.#ensemble.ids.filter((other) => other !== id && this.#random.isLikely(0.5))
    const pairs = others.map((other) => [id, other] as const)
    await this.#breakLinks(pairs, lastsMs, tell, `part ${id} from ${others.join(' ')}`)
  }

  async #breakLinks(pairs: readonly (readonly [number, number])[], lastsMs: number, tell: Tell, what: string): Promise<void> {
    const state = this.#random.isLikely(0.5) ? 'cut' : 'held'
    tell(`links ${state}`, `${what} (${state}) for ${lastsMs} ms`)
    for (const [one, other] of pairs) this.#links.set(one, other, state)
    await delay(lastsMs)
    for (const [one, other] of pairs) this.#links.set(one, other, 'whole')
  }

  /** Fills the disk of a member. When there is space again, the member starts if it has ended. */
  async #fillDisk(lastsMs: number, tell: Tell): Promise<void> {
    const filler = join(this.#disk.path, 'filler')
    tell('full disk', `fill the disk of ${SMALL_DISK_ID}`)
    fillUp(filler)
    await delay(lastsMs + 2000)
    rmSync(filler, { force: true })
  }

  /**
   * Ends all faults. Within the time limit all members must serve, all writers must make progress, and all trees must be equal.
   */
  async #clearUp(): Promise<void> {
    this.#links.healAll()
    for (const id of this.#ensemble.runningIds) this.#ensemble.process(id).thaw()
    const allServe = async (): Promise<true | null> => {
      // A member may notice its full disk only now, and end.
      await this.#relaunch()
      const modes = await Promise.all(this.#ensemble.ids.map((id) => this.#ensemble.mode(id)))
      return modes.includes(null) ? null : true
    }
    await this.#ensemble.eventually('all serve again', allServe, PATIENCE_MS)
    await this.#load.untilMore(3, PATIENCE_MS)
    this.#makeRoom()
  }

  /** Keeps copies of the removed logs, because the end of the test compares all logs. */
  #makeRoom(): void {
    const { bavail, bsize } = statfsSync(this.#disk.path)
    if (bavail * bsize >= SMALL_DISK_FREE_MIB << 20) return
    const folder = join(this.#dataDirectory(SMALL_DISK_ID), 'version-2')
    const archive = this.#archiveDirectory
    mkdirSync(archive, { recursive: true })
    const logs = readdirSync(folder).filter((name) => name.startsWith('log.'))
    for (const name of logs) copyFileSync(join(folder, name), join(archive, name))
    execFileSync(CLEANUP, ['-n', '3', join(this.#ensemble.serverDirectory(SMALL_DISK_ID), 'zoo.cfg')], { stdio: 'pipe' })
    for (const name of logs) if (existsSync(join(folder, name))) rmSync(join(archive, name))
  }

  get #archiveDirectory(): string {
    return join(this.#ensemble.serverDirectory(SMALL_DISK_ID), 'removed-logs')
  }

  /** The directories with a member's logs, oldest first. */
  #logFolders(id: number): string[] {
    const folder = join(this.#dataDirectory(id), 'version-2')
    return id === SMALL_DISK_ID && existsSync(this.#archiveDirectory) ? [this.#archiveDirectory, folder] : [folder]
  }

  /** Starts members that have ended. Only a member with a full disk may have ended by itself. */
  async #relaunch(): Promise<void> {
    for (const id of this.#ensemble.ids) {
      if (this.#ensemble.isRunning(id)) continue
      const server = this.#ensemble.process(id)
      const hasEndedItself = server.exitStatus?.signal !== 'SIGKILL'
      const mayEnd = id === SMALL_DISK_ID && this.#faults.has('full disk')
      expect(mayEnd || !hasEndedItself, `server ${id} exited unexpectedly:\n${server.logTail()}`)
      await this.#ensemble.launch(id)
    }
  }

  async judge(): Promise<string> {
    await this.#load.stop()
    await this.#ensemble.whenServing(this.#ensemble.ids, PATIENCE_MS)
    // The links go through this process. While it compares large trees, they are silent, which can cause an election.
    const nodes = await this.#ensemble.readWhenServing('the trees are compared', () => this.#ensemble.checkTrees(), PATIENCE_MS)
    const tree = await this.#ensemble.readWhenServing('the tree is read', () => this.#ensemble.tree(1), PATIENCE_MS)
    const { history } = this.#load
    const verdict = judgeHistory(history, LOAD_ROOT, tree)
    expect(verdict.violations.length === 0, verdict.violations.join('\n'))
    await Promise.all(this.#ensemble.ids.map((id) => this.#ensemble.stop(id)))
    const compared = compareLogs(this.#ensemble.ids.map((id) => this.#logFolders(id)))
    const faults = [...this.#faults].map(([kind, count]) => `${kind} ${count}`).join(', ')
    return (
      `${faults}; ${verdict.acknowledged} acknowledged writes, ${verdict.lost} lost, ${verdict.unknownPresent} of ${verdict.unknown} ` +
      `unknown present, ${verdict.readsChecked} reads checked, ${history.sessionCount} sessions, ${history.sessionsLost} expired, ` +
      `longest gap ${Math.round(history.longestGapMs)} ms, ${nodes} nodes in each tree, ${compared} log entries compared`
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#load?.stop().catch(() => undefined)
    await this.#ensemble?.[Symbol.asyncDispose]()
    await this.#links[Symbol.asyncDispose]()
    this.#disk.remove()
  }
}

type Tell = (kind: string, what: string) => void

function fillUp(path: string): void {
  const file = openSync(path, 'w')
  const bytes = new Uint8Array(1 << 16)
  try {
    for (;;) writeSync(file, bytes)
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ENOSPC')) throw error
  } finally {
    closeSync(file)
  }
}

/**
 * Checks that each zxid has the same bytes in all logs, and that each member's log is in order. Returns the number of compared
 * entries.
 */
function compareLogs(members: readonly (readonly string[])[]): number {
  const known = new Map<number, { readonly bytes: Buffer; readonly file: string }>()
  let compared = 0
  for (const folders of members) {
    let lastZxid = 0
    for (const file of folders.flatMap(readLogFiles)) {
      for (const entry of file.entries) {
        expect(entry.zxid > lastZxid, `${file.path}: 0x${entry.zxid.toString(16)} comes after 0x${lastZxid.toString(16)}`)
        lastZxid = entry.zxid
        const bytes = readEntry(entry)
        const other = known.get(entry.zxid)
        if (other === undefined) known.set(entry.zxid, { bytes, file: file.path })
        else {
          compared++
          const isSame = other.bytes.equals(bytes)
          expect(isSame, `the transaction 0x${entry.zxid.toString(16)} is not the same in ${other.file} and ${file.path}`)
        }
      }
    }
  }
  return compared
}

function readEntry(entry: LogEntry): Buffer {
  const bytes = Buffer.alloc(entry.end - entry.start)
  const file = openSync(entry.file, 'r')
  readSync(file, bytes, 0, bytes.length, entry.start)
  closeSync(file)
  return bytes
}
