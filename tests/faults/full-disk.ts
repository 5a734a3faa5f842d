// Disks that are full or fail while the server works. The server must stop acknowledging writes, name the file and the reason,
// and end with an error. When there is space again, it must start with every acknowledged write.
// A snapshot that does not fit fails alone.

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { RawCreateMode } from '../support/raw-records.ts'
import {
  createServerDirectory,
  launchServer,
  removeServerDirectory,
  type ServerConfig,
  type ServerProcess,
  startServer,
} from '../support/server-process.ts'
import { History, RecordedSession } from './history.ts'
import { LoadWriter, prepareTree } from './load.ts'
import { compareTree, judgeLog } from './oracle.ts'
import { delay, expect, type FaultContext, type FaultSuite } from './suite.ts'
import { FailingMount, failDiskUnder, MemoryMount } from './temporary-mount.ts'
import { readLogFiles } from './transaction-log.ts'
import { walkTreeOf } from './tree-walk.ts'

const WRITERS = 3
const SESSION_TIMEOUT_MS = 10_000
const TICK_MS = 500
/** The exit code of Apache's server when it cannot write a snapshot. */
const SNAPSHOT_EXIT_CODE = 10
/** The longest time between a server's last acknowledgement and its end. */
const END_MS = 15_000

export const fullDiskSuite: FaultSuite = {
  name: 'full-disk',
  cases: [
    { name: 'a full log disk stops the server, and nothing acknowledged is lost', run: fullLog },
    { name: 'a full snapshot disk loses nothing acknowledged, and stops only Apache’s server', run: fullSnapshot },
    { name: 'a disk that fails to sync stops the server, and nothing acknowledged is lost', run: failingSync },
  ],
}

async function fullLog(context: FaultContext): Promise<string> {
  const figures: string[] = []
  // With a large preallocation step the disk fills inside the preallocated part; with a small one, also while the file grows.
  for (const preAllocSize of context.size === 'quick' ? [65_536] : [65_536, 64, 1]) {
    const disk = new MemoryMount(12)
    const run = new DiskRun(
      context,
      { dataDir: join(disk.path, 'data'), snapCount: 1_000_000, preAllocSize },
      join(disk.path, 'data'),
    )
    await run.fillUntilEnd(20_000)
    run.expectComplaint(/ENOSPC|no space left/i, /log\.[0-9a-f]+/)
    await run.checkStartWhileFull()
    disk.resize(64)
    figures.push(`step ${preAllocSize} KiB: ${await run.checkStart()}`)
    disk.remove()
  }
  return figures.join('; ')
}

async function fullSnapshot(context: FaultContext): Promise<string> {
  const figures: string[] = []
  for (const method of context.size === 'quick' ? [''] : ['', 'gz', 'snappy']) {
    const disk = new MemoryMount(6)
    const directory = createServerDirectory('snapshot-full')
    const config = {
      dataDir: join(disk.path, 'data'),
      dataLogDir: join(directory, 'logs-apart'),
      snapCount: 60,
      preAllocSize: 1024,
      'snapshot.compression.method': method,
    }
    const run = new DiskRun(context, config, config.dataLogDir, directory)
    if (context.target === 'ours') await run.fillPastSnapshots(join(config.dataDir, 'version-2'))
    else {
      await run.fillUntilEnd(20_000)
      run.expectComplaint(/ENOSPC|no space left/i, /snapshot\.[0-9a-f]+/)
      expect(run.endedCode === SNAPSHOT_EXIT_CODE, `the server ended with code ${run.endedCode} instead of ${SNAPSHOT_EXIT_CODE}`)
      await run.checkStartWhileFull()
    }
    disk.resize(128)
    figures.push(`${method === '' ? 'plain' : method}: ${await run.checkStart()}`)
    disk.remove()
  }
  return figures.join('; ')
}

async function failingSync(context: FaultContext): Promise<string> {
  const disk = new FailingMount(150)
  const dataDir = join(disk.path, 'data')
  const run = new DiskRun(context, { dataDir, snapCount: 1_000_000, preAllocSize: 65_536 }, dataDir)
  const isToFail = delay(1500 + context.random.below(1500))
  await run.fillUntilEnd(3000, async (server) => {
    // Apache's server does not sync its snapshot of an empty tree, and cannot start without it.
    if (context.target === 'apache') disk.sync()
    await isToFail
    await failDiskUnder(server, disk)
  })
  run.expectComplaint(/EIO|i\/o error|input\/output error|EROFS|read-only file system/i, /log\.[0-9a-f]+/)
  disk.repair()
  const figures = await run.checkStart()
  disk.remove()
  return figures
}

/** One server on a small disk: its start, its end, and its start with more space. */
class DiskRun {
  readonly #context: FaultContext
  readonly #config: ServerConfig
  readonly #logFolder: string
  readonly #directory: string
  readonly #history = new History()
  #endedLog = ''
  #endedAfterMs = 0
  endedCode: number | null = null

  constructor(
    context: FaultContext,
    config: ServerConfig,
    logDirectory: string,
    directory: string = createServerDirectory('full-disk'),
  ) {
    this.#context = context
    this.#config = { tickTime: TICK_MS, ...config }
    this.#logFolder = join(logDirectory, 'version-2')
    this.#directory = directory
  }

  /** Writes until the server has ended. */
  async fillUntilEnd(dataBytes: number, fault?: (server: ServerProcess) => Promise<void>): Promise<void> {
    const { random } = this.#context
    const server = await this.#start()
    const filler = await RecordedSession.open(this.#history, server.port, SESSION_TIMEOUT_MS)
    await prepareTree(filler, WRITERS)
    const writers: LoadWriter[] = []
    for (let index = 0; index < WRITERS; index++) {
      const session = await RecordedSession.open(this.#history, server.port, SESSION_TIMEOUT_MS)
      writers.push(new LoadWriter(index, session, random, this.#context.target === 'ours'))
    }
    for (const writer of writers) writer.start(server.port, 4, random.fork(writer.index))
    const faultDone = fault?.(server)
    let lastAnswerMs = performance.now()
    while (filler.isConnected && server.exitStatus === null) {
      const data = random.bytes(dataBytes)
      const flags = RawCreateMode.persistentSequential
      const outcome = await Promise.race([filler.write({ kind: 'create', path: '/queue/fill-', data, flags }), delay(END_MS)])
      if (outcome != null) lastAnswerMs = performance.now()
      else expect(performance.now() - lastAnswerMs < 2 * END_MS, 'the server neither answers nor ends')
    }
    await faultDone
    const status = await server.exitWithin(END_MS)
    this.#endedAfterMs = performance.now() - lastAnswerMs
    this.#endedLog = server.log()
    expect(status !== null, `the server still runs ${END_MS} ms after its last answer:\n${server.logTail()}`)
    expect(status.signal === null, `the server was ended by ${status.signal}`)
    // After a failed write Apache's standalone server stops normally, with exit code 0.
    if (this.#context.target === 'ours') expect(status.code !== 0, `the server ended with code 0:\n${server.logTail()}`)
    this.endedCode = status.code
    await Promise.all(writers.map((writer) => writer.stop()))
    for (const { session } of [...writers, { session: filler }]) {
      session.abandon()
      expect(session.violation === null, String(session.violation))
    }
  }

  /** Writes more than the snapshot disk holds, before and after a restart. Every write must succeed. */
  async fillPastSnapshots(folder: string): Promise<void> {
    for (const count of [400, 10]) {
      const server = await this.#start()
      const session = await RecordedSession.open(this.#history, server.port, SESSION_TIMEOUT_MS)
      const write = async (): Promise<void> => {
        const data = this.#context.random.bytes(20_000)
        const outcome = await session.write({ kind: 'create', path: '/fill-', data, flags: RawCreateMode.persistentSequential })
        expect(outcome?.error === 0, `a write failed:\n${server.logTail()}`)
      }
      for (let index = 0; index < count; index++) await write()
      const deadlineMs = performance.now() + END_MS
      while (!/A snapshot failed.*no space left/.test(server.log())) {
        expect(performance.now() < deadlineMs, `no failed snapshot is reported:\n${server.logTail()}`)
        await write()
        await delay(20)
      }
      await write()
      await session.close()
      await server.stop()
      this.endedCode = server.exitStatus?.code ?? null
      const rest = readdirSync(folder).filter((name) => /.snapshot\./.test(name))
      expect(rest.length === 0, `unfinished snapshots remain: ${rest.join()}`)
    }
  }

  /** The server's log must name the error and the file. */
  expectComplaint(reason: RegExp, file: RegExp): void {
    const line = this.#endedLog.split('\n').find((each) => reason.test(each))
    expect(line !== undefined, `the log does not say ${reason}:\n${this.#endedLog.slice(-3000)}`)
    if (this.#context.target === 'apache') return
    expect(file.test(this.#endedLog.slice(this.#endedLog.indexOf(line))), `the log does not name the file ${file}:\n${line}`)
  }

  /** A start without free space may fail. It must not corrupt any file, and the server must end or serve. */
  async checkStartWhileFull(): Promise<void> {
    const server = await launchServer({ target: this.#context.target, directory: this.#directory, config: this.#config })
    await Promise.race([server.exited, server.whenServing(END_MS).catch(() => undefined)])
    await server.kill()
  }

  /** With free space the server must have all acknowledged writes and accept new ones. */
  async checkStart(): Promise<string> {
    const judgement = judgeLog(this.#history, readLogFiles(this.#logFolder))
    expect(judgement.violations.length === 0, judgement.violations.join('\n'))
    const server = await this.#start()
    const violations = compareTree(judgement.model, await walkTreeOf(this.#history, server.port))
    expect(violations.length === 0, `${violations.join('\n')}\n${server.logTail()}`)
    const session = await RecordedSession.open(this.#history, server.port, SESSION_TIMEOUT_MS)
    const written = await session.write({ kind: 'create', path: '/after', data: null, flags: RawCreateMode.persistent })
    expect(written?.error === 0, 'a write after the restart failed')
    await session.close()
    await server.stop()
    removeServerDirectory(this.#directory)
    const after = this.#endedAfterMs > 0 ? ` after ${Math.round(this.#endedAfterMs)} ms` : ''
    return `${judgement.acknowledged} acknowledged, ${judgement.unknownPresent} of ${judgement.unknown} unknown present, ended with code ${this.endedCode}${after}`
  }

  #start(): Promise<ServerProcess> {
    return startServer({ target: this.#context.target, directory: this.#directory, config: this.#config })
  }
}
