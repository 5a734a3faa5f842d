// Runs the commands of docs/operating/archive.md on real processes. Only hosts, paths and the intervals of snapshots and purges differ.
//
// Three programs, with kazoo, Curator and our client, create numbered nodes under a lock and watch a setting. They print "wrote NAME
// TIME" and "saw VALUE TIME". All voters and their disks vanish twice, and no program is restarted. TSKEEPER_NODES sets the size of
// the tree. The ensemble has only TLS ports, and requires logins.

import { execFile } from 'node:child_process'
import { appendFileSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { type ClientOptions, connect, digestMd5, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { Programs } from '../applications/programs.ts'
import { fetchCurator } from '../compat/apache-release.ts'
import { PROGRAM } from '../integration/installation.ts'
import { codeBlocks } from '../support/documented-file.ts'
import { SHORT_LIVED_JAVA_FLAGS } from '../support/java-flags.ts'
import { freePort } from '../support/server-process.ts'

const NODE_COUNT = Number(process.env['TSKEEPER_NODES'] ?? 50_000)
const SNAP_COUNT = 30 + Math.ceil(NODE_COUNT / 500)
const BATCH = 500
/** The session timeout of the programs. */
const SESSION_MS = 10_000
const KINDS = ['kazoo', 'curator', 'ours']
const VOTERS = [1, 2, 3]
const LOST_MS_MAX = 1000

const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url))
const BLOCKS = codeBlocks(readFileSync(pathOf('../../docs/operating/archive.md'), 'utf8'), 'sh')
const [ADD = '', STATUS = '', INIT = '', RECOVER = '', RENEW = ''] = BLOCKS
const [LOG_IN = '', WAIT = '', RESTORE = ''] = RECOVER.split('\n')
const [MOVE = '', ADD_AGAIN = '', CHECK = ''] = RENEW.split('\n')

const pem = (name: string): string => pathOf(`../../packages/server/test/security/tls/golden/${name}.pem`)
const TLS = { ca: readFileSync(pem('authority')), certificate: readFileSync(pem('client')), key: readFileSync(pem('client')) }
const LOGIN_FLAG = `-Djava.security.auth.login.config=${pathOf('logins.conf')}`
const SERVER_FLAGS = [
  LOGIN_FLAG,
  '-Dzookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
  '-Dzookeeper.sessionRequireClientSASLAuth=true',
]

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
  run(block: string): Promise<string> {
    const commands = block
      .replace(/zk1\.\S+/, this.addresses.slice(0, 3).join())
      .replace('archive.example.org', this.addresses[3] ?? '')
      .replaceAll('/var/lib/tskeeper', join(this.archiveFolder, 'data'))
      .replace('/etc/tskeeper', this.archiveFolder)
    const script = `tskeeper() { "$NODE" "$PROGRAM" "$@"; }
      mkdir -p "$HERE"; cd "$HERE"
      if [ -f new/admin.env ]; then set -a; . new/admin.env; set +a; fi
      ${commands}`
    const variables = { NODE: process.execPath, PROGRAM, HERE: this.directory, ZOOCFGDIR: join(this.directory, 'new/server-1') }
    return new Promise((resolve, reject) => {
      execFile('bash', ['-ec', script], { env: { ...this.variables, ...variables } }, (error, stdout) =>
        error === null ? resolve(stdout) : reject(new Error(`${error.message}${stdout}`)),
      )
    })
  }

  /** The first ensemble gets its logins from flags, and the later ones have only what `init --from` finds. */
  private get variables(): NodeJS.ProcessEnv {
    const flags = this.generation === 0 ? SERVER_FLAGS.join(' ') : ''
    return {
      ...process.env,
      SERVER_JVMFLAGS: flags,
      TSKEEPER_AUTH: 'sasl app:secret',
      TSKEEPER_CA: pem('authority'),
      TSKEEPER_CERT: pem('client'),
    }
  }

  async createEnsemble(): Promise<void> {
    await this.run(INIT.replace(/--from.*/, ''))
    appendFileSync(join(this.directory, 'new/admin.env'), 'TSKEEPER_AUTH="sasl app:secret $TSKEEPER_AUTH"\n')
    const stores = ['ssl', 'ssl.quorum'].map(
      (use) => `${use}.keyStore.location=${pem('server')}\n${use}.trustStore.location=${pem('authority')}\n`,
    )
    for (const id of VOTERS) {
      const port = `secureClientPort=${this.addresses[id - 1]?.split(':')[1]}\nsecureClientPortAddress=127.0.0.1`
      appendFileSync(join(this.directory, `new/server-${id}/zoo.cfg`), `${port}\nsslQuorum=true\n${stores.join('')}`)
    }
    await this.startVoters()
  }

  async replaceEnsemble(): Promise<void> {
    this.generation++
    expect(await this.run(INIT)).toContain('sessionRequireClientSASLAuth=true')
    expect(await this.startVoters()).toContain('No client is admitted')
  }

  private startVoters(): Promise<string> {
    for (const id of VOTERS) this.serve(`server-${id}`, join(this.directory, `new/server-${id}`))
    return this.run(`${LOG_IN}\n${WAIT}`)
  }

  /** Waits for more snapshots than a purge always keeps, each followed by a purge. */
  async untilPurged(): Promise<void> {
    const { length } = this.programs.output('archive')
    const rounds = (): number =>
      this.programs
        .output('archive')
        .slice(length)
        .match(/Snapshot taken.*?Purge task completed/gs)?.length ?? 0
    await this.programs.until('the archive has purged five times', () => rounds() >= 5)
  }

  async expectClosed(): Promise<void> {
    const read = async (options: ClientOptions): Promise<unknown> => {
      await using zk = await connect(this.servers, { logger: silentLogger, deadlineMs: 2000, ...options })
      return await zk.get('/app/setting')
    }
    const sasl = digestMd5('app', 'secret')
    await Promise.all([{ sasl }, { sasl, tls: { ca: TLS.ca } }, { tls: TLS }].map((each) => expect(read(each)).rejects.toThrow()))
  }

  async addArchive(block: string): Promise<void> {
    const folder = 'member-4'
    this.archiveFolder = join(this.directory, folder)
    const start = async (): Promise<void> => {
      await this.programs.until('the folder exists', async () => (await this.run(`ls -d ${folder} || true`)) !== '')
      appendFileSync(join(this.archiveFolder, 'zoo.cfg'), `snapCount=${SNAP_COUNT}\nautopurge.purgeInterval=1s\n`)
      this.serve('archive', this.archiveFolder)
    }
    const [text] = await Promise.all([this.run(block), start()])
    expect(text).toContain('Server 4 is an archive, and in sync.')
  }

  private serve(name: string, folder: string): void {
    this.programs.start(name, process.execPath, [PROGRAM, 'serve', join(folder, 'zoo.cfg')], { env: this.variables })
  }

  async loseVoters(): Promise<void> {
    await Promise.all(VOTERS.map((id) => this.programs.stop(`server-${id}`, 'SIGKILL')))
    for (const id of VOTERS) rmSync(join(this.directory, `new/server-${id}`), { recursive: true })
  }

  connect(): Promise<ZooKeeper> {
    return connect(this.servers, { logger: silentLogger, tls: TLS, sasl: digestMd5('app', 'secret') })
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
    for (let index = 1; index < BATCH; index++) transaction.create(`/app/data/${first}/${index}`, 'x'.repeat(1000))
    await transaction.commit()
  }
}

function startPrograms({ programs, servers }: Site): void {
  const curator = fetchCurator()
  if ('problem' in curator) throw new Error(curator.problem)
  const tlsFlags = [
    'client.secure=true',
    'clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty',
    `ssl.keyStore.location=${pem('client')}`,
    `ssl.trustStore.location=${pem('authority')}`,
  ].map((flag) => `-Dzookeeper.${flag}`)
  const javaFlags = ['-Xmx256m', LOGIN_FLAG, ...tlsFlags, ...SHORT_LIVED_JAVA_FLAGS, '-cp', curator.classPath]
  programs.start('curator', 'java', [...javaFlags, pathOf('CuratorProgram.java'), servers])
  // Debian's package python3-kazoo is for this interpreter.
  programs.start('kazoo', '/usr/bin/python3', [pathOf('kazoo_program.py'), servers, pem('authority'), pem('client')])
  programs.start('ours', process.execPath, [pathOf('our-program.mjs'), servers, pem('authority'), pem('client')])
}

/** Follows the drill with at least `outageMs` before the restore, and returns the time of the loss. */
async function drill(site: Site, outageMs: number, options = ''): Promise<number> {
  await site.loseVoters()
  const lostMs = Date.now()
  const since = (startMs: number): string => `${((Date.now() - startMs) / 1000).toFixed(1)} s`
  await site.replaceEnsemble()
  const created = since(lostMs)
  // The programs keep trying the new members meanwhile.
  await sleep(Math.max(lostMs + outageMs - Date.now(), 0))
  const restoreMs = Date.now()
  await site.run(`${RESTORE} ${options}`)
  const restored = since(restoreMs)
  await site.allSeeRestored()
  await site.allWork(`after-${lostMs}`)
  console.log(
    `${NODE_COUNT} nodes: new ensemble in ${created}, restore in ${restored}, all programs work ${since(restoreMs)} after its start`,
  )
  for (const kind of KINDS)
    expect(
      site.lines(kind, 'saw').map(({ word }) => word),
      kind,
    ).not.toContain('nothing')
  await site.programs.stop('archive', 'SIGTERM')
  await site.run(MOVE)
  await Promise.all([site.addArchive(ADD_AGAIN), site.expectClosed()])
  // A busy machine causes warnings about disks and clocks, for which `doctor` exits with 1.
  expect(await site.run(`${CHECK.trim()} || [ $? = 1 ]`)).not.toMatch(/is an archive|serves no clients/)
  return lostMs
}

test('running programs survive the loss of all voters, with a restore to the end and one to a moment', async () => {
  expect(BLOCKS).toHaveLength(5)
  await using programs = new Programs('SIGKILL')
  const site = new Site(programs, await Promise.all(Array.from({ length: 16 }, freePort)))
  await site.createEnsemble()
  await site.addArchive(ADD)
  await fill(site)
  startPrograms(site)
  await Promise.all([site.allWork('first'), site.untilPurged()])
  expect(await site.run(STATUS)).toMatch(/^4 +127\.0\.0\.1 +archive +- +\d+ /m)

  const lostMs = await drill(site, SESSION_MS + 1000)
  const writes = await site.writesBetween(0, lostMs)
  const lost = writes.filter(({ isKept }) => !isKept)
  console.log(`Lost ${lost.length} of ${writes.length} acknowledged writes`)
  expect(writes.length).toBeGreaterThan(KINDS.length)
  expect(lost.filter(({ timeMs }) => timeMs < lostMs - LOST_MS_MAX)).toEqual([])

  await site.allWork('second')
  await sleep(2 * LOST_MS_MAX)
  const momentMs = Date.now()
  await Promise.all([sleep(LOST_MS_MAX).then(() => site.allWork('mistake')), site.untilPurged()])
  const lostAgainMs = await drill(site, 0, `--at ${new Date(momentMs).toISOString()}`)
  const kept = async (fromMs: number, toMs: number) =>
    new Set((await site.writesBetween(fromMs, toMs)).map(({ isKept }) => isKept))
  expect(await kept(lostMs + LOST_MS_MAX, momentMs - 1)).toEqual(new Set([true]))
  expect(await kept(momentMs + LOST_MS_MAX, lostAgainMs)).toEqual(new Set([false]))
})
