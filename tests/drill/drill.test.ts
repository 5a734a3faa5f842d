// Runs the commands of docs/operating/archive.md on real processes. Only host names, the data directory and the moment are replaced.
//
// Three programs, with kazoo, Curator and our client, create numbered nodes under a lock and watch a setting. They print "wrote NAME
// TIME" and "saw VALUE TIME". All voters and their disks vanish twice, and no program is restarted. TSKEEPER_NODES sets the size of
// the tree.

import { execFile } from 'node:child_process'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { connect, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { Programs } from '../applications/programs.ts'
import { fetchCurator } from '../compat/apache-release.ts'
import { PROGRAM } from '../integration/installation.ts'
import { codeBlocks } from '../support/documented-file.ts'
import { SHORT_LIVED_JAVA_FLAGS } from '../support/java-flags.ts'
import { freePort } from '../support/server-process.ts'

const NODE_COUNT = Number(process.env['TSKEEPER_NODES'] ?? 10_000)
const BATCH = 1000
const KINDS = ['kazoo', 'curator', 'ours']
const VOTERS = [1, 2, 3]
const LOST_MS_MAX = 1000

const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url))
const BLOCKS = codeBlocks(readFileSync(pathOf('../../docs/operating/archive.md'), 'utf8'), 'sh')
const [ADD = '', STATUS = '', INIT = '', WAIT = '', RESTORE = '', RESTORE_AT = '', MOVE = '', ADD_AGAIN = '', CHECK = ''] = BLOCKS

/** An operator's shell, and the servers and programs that it looks after. */
class Site {
  readonly programs: Programs
  readonly servers: string
  private readonly addresses: readonly string[]
  /** The folder in which the operator works. Each ensemble has its own, with the files of `init` in `new`. */
  private generation = 0
  archiveFolder = ''

  constructor(programs: Programs, ports: readonly number[]) {
    this.programs = programs
    this.addresses = [0, 4, 8, 12].map((start) => `127.0.0.1:${ports.slice(start, start + 4).join(':')}`)
    this.servers = VOTERS.map((id) => `127.0.0.1:${ports[4 * id - 4]}`).join()
  }

  get directory(): string {
    return join(this.programs.directory, `operator-${this.generation}`)
  }

  /** Rejects unless every command exits with 0. */
  run(block: string, moment = ''): Promise<string> {
    const commands = block
      .replace(/zk1\.\S+/, this.addresses.slice(0, 3).join())
      .replace('archive.example.org', this.addresses[3] ?? '')
      .replaceAll('/var/lib/tskeeper', join(this.archiveFolder, 'data'))
      .replace('14:03', moment)
    const script = `tskeeper() { "$NODE" "$PROGRAM" "$@"; }
      mkdir -p "$HERE"; cd "$HERE"
      if [ -f new/admin.env ]; then set -a; . new/admin.env; set +a; fi
      ${commands}`
    const variables = { NODE: process.execPath, PROGRAM, HERE: this.directory, ZOOCFGDIR: join(this.directory, 'new/server-1') }
    return new Promise((resolve, reject) => {
      execFile('bash', ['-ec', script], { env: { ...process.env, ...variables } }, (error, stdout) =>
        error === null ? resolve(stdout) : reject(new Error(`${error.message}${stdout}`)),
      )
    })
  }

  async createEnsemble(): Promise<void> {
    this.generation++
    await this.run(INIT)
    for (const id of VOTERS) this.serve(`server-${id}`, join(this.directory, `new/server-${id}`))
    await this.run(WAIT)
  }

  async addArchive(block: string, folder: string): Promise<void> {
    this.archiveFolder = join(this.directory, folder)
    const start = async (): Promise<void> => {
      await this.programs.until('the folder exists', async () => (await this.run(`ls -d ${folder} || true`)) !== '')
      this.serve('archive', this.archiveFolder)
    }
    const [text] = await Promise.all([this.run(block), start()])
    expect(text).toContain('Server 4 is an archive, and in sync.')
  }

  private serve(name: string, folder: string): void {
    this.programs.start(name, process.execPath, [PROGRAM, 'serve', join(folder, 'zoo.cfg')])
  }

  async loseVoters(): Promise<void> {
    await Promise.all(VOTERS.map((id) => this.programs.stop(`server-${id}`, 'SIGKILL')))
    for (const id of VOTERS) rmSync(join(this.directory, `new/server-${id}`), { recursive: true })
  }

  connect(): Promise<ZooKeeper> {
    return connect(this.servers, { logger: silentLogger })
  }

  lines(kind: string, verb: 'wrote' | 'saw'): { readonly word: string; readonly timeMs: number }[] {
    const found = this.programs.output(kind).matchAll(new RegExp(`^${verb} (\\S+) (\\d+)$`, 'gm'))
    return [...found].map(([, word = '', time]) => ({ word, timeMs: Number(time) }))
  }

  /** `CuratorCache` reports a change only if the version differs, and the next write may bring back the version that it has. */
  async allSeeRestored(): Promise<void> {
    await using zk = await this.connect()
    const value = (await zk.get('/app/setting')).text()
    for (const kind of KINDS)
      await this.programs.until(
        `${kind} sees the restored setting ${value}`,
        () => this.lines(kind, 'saw').at(-1)?.word === value,
      )
  }

  /** Changes the setting. Resolves when each program has seen that, and has written under the lock since. */
  async allWork(value: string): Promise<void> {
    await using zk = await this.connect()
    const sinceMs = Date.now()
    await zk.put('/app/setting', value)
    const works = (kind: string): boolean =>
      this.lines(kind, 'saw').at(-1)?.word === value && (this.lines(kind, 'wrote').at(-1)?.timeMs ?? 0) > sinceMs
    for (const kind of KINDS) await this.programs.until(`${kind} works with the setting ${value}`, () => works(kind))
  }

  /** The writes that were acknowledged in this period, and whether the ensemble has them. */
  async writesBetween(fromMs: number, toMs: number): Promise<{ readonly timeMs: number; readonly isKept: boolean }[]> {
    await using zk = await this.connect()
    const writes = KINDS.map(async (kind) => {
      const names = new Set(await zk.children(`/app/${kind}`))
      const lines = this.lines(kind, 'wrote').filter(({ timeMs }) => timeMs >= fromMs && timeMs <= toMs)
      return lines.map(({ word, timeMs }) => ({ timeMs, isKept: names.has(word) }))
    })
    return (await Promise.all(writes)).flat()
  }
}

async function fill(site: Site): Promise<void> {
  await site.run('tskeeper shell create /app')
  await using zk = await site.connect()
  for (const name of [...KINDS, 'lock', 'setting', 'data']) await zk.create(`/app/${name}`)
  for (let first = 0; first < NODE_COUNT; first += BATCH) {
    const transaction = zk.transaction().create(`/app/data/${first}`)
    for (let index = 1; index < BATCH; index++) transaction.create(`/app/data/${first}/${index}`, 'x'.repeat(100))
    await transaction.commit()
  }
}

function startPrograms({ programs, servers }: Site): void {
  const curator = fetchCurator()
  if ('problem' in curator) throw new Error(curator.problem)
  const javaFlags = ['-Xmx256m', ...SHORT_LIVED_JAVA_FLAGS, '-cp', curator.classPath]
  programs.start('curator', 'java', [...javaFlags, pathOf('CuratorProgram.java'), servers])
  // Debian's package python3-kazoo is for this interpreter.
  programs.start('kazoo', '/usr/bin/python3', [pathOf('kazoo_program.py'), servers])
  programs.start('ours', process.execPath, [pathOf('our-program.mjs'), servers])
}

/** Follows the drill, and returns the time of the loss. */
async function drill(site: Site, restore: string, moment = ''): Promise<number> {
  await site.loseVoters()
  const lostMs = Date.now()
  const seconds = (): string => `${((Date.now() - lostMs) / 1000).toFixed(1)} s`
  await site.createEnsemble()
  const created = seconds()
  await site.run(restore, moment)
  const restored = seconds()
  await site.allSeeRestored()
  await site.allWork(`after-${lostMs}`)
  console.log(
    `${NODE_COUNT} nodes: new ensemble after ${created}, restored after ${restored}, all programs work after ${seconds()}`,
  )
  await site.programs.stop('archive', 'SIGTERM')
  await site.run(MOVE)
  await site.addArchive(ADD_AGAIN, 'new/archive')
  // A busy machine causes warnings about disks and clocks, for which `doctor` exits with 1.
  expect(await site.run(`${CHECK.trim()} || [ $? = 1 ]`)).not.toMatch(/is an archive|serves no clients/)
  return lostMs
}

test('running programs survive the loss of all voters, with a restore to the end and one to a moment', async () => {
  expect(BLOCKS).toHaveLength(9)
  await using programs = new Programs('SIGKILL')
  const site = new Site(programs, await Promise.all(Array.from({ length: 16 }, freePort)))
  await site.createEnsemble()
  await site.addArchive(ADD, 'member-4')
  await fill(site)
  startPrograms(site)
  await site.allWork('first')
  expect(await site.run(STATUS)).toMatch(/^4 +127\.0\.0\.1 +archive +- +\d+ /m)
  await sleep(3000)

  const lostMs = await drill(site, RESTORE)
  const writes = await site.writesBetween(0, lostMs)
  const lost = writes.filter(({ isKept }) => !isKept)
  console.log(`Lost ${lost.length} of ${writes.length} acknowledged writes`)
  expect(writes.length).toBeGreaterThan(KINDS.length)
  expect(lost.filter(({ timeMs }) => timeMs < lostMs - LOST_MS_MAX)).toEqual([])

  await site.allWork('second')
  await sleep(2 * LOST_MS_MAX)
  const momentMs = Date.now()
  await sleep(LOST_MS_MAX)
  await site.allWork('mistake')
  const lostAgainMs = await drill(site, RESTORE_AT, new Date(momentMs).toISOString())
  const kept = async (fromMs: number, toMs: number) =>
    new Set((await site.writesBetween(fromMs, toMs)).map(({ isKept }) => isKept))
  expect(await kept(lostMs + LOST_MS_MAX, momentMs - 1)).toEqual(new Set([true]))
  expect(await kept(momentMs + LOST_MS_MAX, lostAgainMs)).toEqual(new Set([false]))
})
