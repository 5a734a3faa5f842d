/**
 * Our recipes and those of kazoo, Curator and go-zookeeper on the same path. A holder with any of them must keep the others out.
 *
 * Debian has only kazoo. Maven fetches Curator, and Go fetches go-zookeeper. The suite leaves out libraries that are not
 * available.
 */

import { spawnSync } from 'node:child_process'
import { dirname, join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { connect, decodeText, type ZooKeeper } from '@tskeeper/client'
import {
  Barrier,
  DoubleBarrier,
  type LayoutOptions,
  LeaderLatch,
  LeaderObserver,
  LeaderSelector,
  Lock,
  PriorityQueue,
  ReadWriteLock,
  Semaphore,
} from '@tskeeper/recipes'
import { SHORT_LIVED_JAVA_FLAGS } from '../../support/java-flags.ts'
import { assertVerified } from '../../support/verify.ts'
import { until } from '../../support/waiting.ts'
import { fetchCurator } from '../apache-release.ts'
import { startCompatServer } from '../compat-server.ts'
import { Partner } from '../partner.ts'
import { check, checkEqual, runCase, type Suite, type SuiteContext } from '../suite.ts'
import { JAVA } from './cli-session.ts'

export const FOLDER: string = join(dirname(fileURLToPath(import.meta.url)), '..')
/** Debian's package python3-kazoo is for this interpreter. */
export const PYTHON = '/usr/bin/python3'
const BUILD_TIMEOUT_MS = 300_000
/** The timeout for attempts that are expected to fail. */
const TRY_MS = 300
const PATIENCE_MS = 20_000

export const recipesOfOthersSuite: Suite = {
  name: 'recipes-of-others',
  purpose: 'our recipes together with those of kazoo, Curator and go-zookeeper',
  targets: ['ours'],
  software: [
    { file: PYTHON, debianPackage: 'python3' },
    { file: '/usr/lib/python3/dist-packages/kazoo/client.py', debianPackage: 'python3-kazoo' },
    { command: 'javac' },
  ],
  run: runRecipesOfOthers,
}

/** Releases it. */
type GiveBack = () => PromiseLike<unknown>
/** Acquires the recipe at a path; returns null if another client holds it. */
type Take = (zk: ZooKeeper, path: string, options: LayoutOptions, patienceMs: number) => Promise<GiveBack | null>

const OURS = {
  lock: async (zk, path, options) => held(await new Lock(zk, path, options).tryAcquire()),
  read: async (zk, path, options) => held(await new ReadWriteLock(zk, path, options).read.tryAcquire()),
  write: async (zk, path, options) => held(await new ReadWriteLock(zk, path, options).write.tryAcquire()),
  semaphore: async (zk, path, options) =>
    held(await new Semaphore(zk, path, { permitsMax: 2, ...options }).tryAcquire({ permits: 2 })),
  latch: async (zk, path, options, patienceMs) => {
    const latch = new LeaderLatch(zk, path, { id: 'ours', ...options })
    const leads = await latch.whenLeading({ deadlineMs: patienceMs }).then(yes, no)
    if (leads) return () => latch.close()
    await latch.close()
    return null
  },
  selector: async (zk, path, options, patienceMs) => {
    const ending = new AbortController()
    let run: Promise<void> = Promise.resolve()
    const leads = new Promise<true>((begin) => {
      const lead = async (): Promise<void> => {
        begin(true)
        await new Promise((end) => ending.signal.addEventListener('abort', end))
      }
      run = new LeaderSelector(zk, path, { id: 'ours', ...options }).run(lead, { signal: ending.signal })
    })
    run.catch(() => undefined)
    const giveBack = (): Promise<void> => {
      ending.abort()
      return run
    }
    if (await Promise.race([leads, setTimeout(patienceMs, false, { ref: false })])) return giveBack
    await giveBack()
    return null
  },
} satisfies Record<string, Take>

function held(lease: { release(): Promise<void> } | null): GiveBack | null {
  return lease === null ? null : () => lease.release()
}

interface Pair {
  readonly ours: keyof typeof OURS
  readonly theirs: string
  readonly excludes: boolean
  readonly options?: LayoutOptions
}

const READ_WRITE: readonly Pair[] = [
  { ours: 'read', theirs: 'write', excludes: true },
  { ours: 'write', theirs: 'read', excludes: true },
  { ours: 'write', theirs: 'write', excludes: true },
  { ours: 'read', theirs: 'read', excludes: false },
]

const CURATOR: readonly Pair[] = [
  { ours: 'lock', theirs: 'lock', excludes: true },
  ...READ_WRITE,
  { ours: 'semaphore', theirs: 'semaphore', excludes: true },
  { ours: 'latch', theirs: 'latch', excludes: true },
  { ours: 'selector', theirs: 'selector', excludes: true },
]

const KAZOO: readonly Pair[] = [
  { ours: 'lock', theirs: 'lock', excludes: true },
  ...READ_WRITE,
  { ours: 'semaphore', theirs: 'semaphore', excludes: true },
  { ours: 'latch', theirs: 'election', excludes: true },
  { ours: 'selector', theirs: 'election', excludes: true },
].map((pair) => ({ ...pair, options: { layout: 'kazoo' } }) as Pair)

async function runRecipesOfOthers(context: SuiteContext): Promise<void> {
  // Done first, because it blocks this process and would let sessions expire.
  const curator = buildCurator(context)
  const go = buildGo(context)
  const server = await startCompatServer(context)
  const address = `${server.host}:${server.port}`
  try {
    await using zk = await connect(address)
    await playKazoo(context, zk, address)
    if (curator !== null) {
      await using partner = new Partner(JAVA, [...curator, 'CuratorPartner', address])
      await playPairs(context, zk, partner, 'Curator', CURATOR)
      await playBarriers(context, zk, partner, 'Curator')
    }
    if (go !== null) {
      await using partner = new Partner(go, [address])
      await playPairs(context, zk, partner, 'go-zookeeper', [{ ours: 'lock', theirs: 'lock', excludes: true }])
    }
    await runCase(context, 'verify has no finding in the history of these recipes', () => assertVerified(server.directory))
  } finally {
    await server.stop()
  }
}

async function playKazoo(context: SuiteContext, zk: ZooKeeper, address: string): Promise<void> {
  await using partner = new Partner(PYTHON, [join(FOLDER, 'kazoo_partner.py'), address])
  await playPairs(context, zk, partner, 'kazoo', [...KAZOO, { ours: 'lock', theirs: 'lock-that-sees-ours', excludes: true }])
  await runCase(context, 'our lock waits for a kazoo lock without extra configuration', async () => {
    checkEqual(await partner.ask('acquire', 'lock', '/plain'), true, 'kazoo acquires the lock')
    checkEqual(await new Lock(zk, '/plain').tryAcquire(), null, 'ours')
    checkEqual((await new LeaderObserver(zk, '/plain').leader())?.id, 'kazoo', 'the leader')
    await partner.ask('release', 'lock', '/plain')
  })
  await playBarriers(context, zk, partner, 'kazoo')
  await runCase(context, "our queue shares entries with kazoo's LockingQueue", () => shareQueue(zk, partner))
  await runCase(context, "our workers and kazoo's LockingQueue run each job once", () => raceForJobs(zk, partner))
}

async function shareQueue(zk: ZooKeeper, partner: Partner): Promise<void> {
  const queue = new PriorityQueue(zk, '/queue')
  await partner.ask('put', 'queue', '/queue')
  const entry = await queue.take({ deadlineMs: 10_000 })
  checkEqual(decodeText(entry.data), 'kazoo', 'the entry that our queue takes')
  checkEqual(await partner.ask('get', 'queue', '/queue'), null, 'the entry that kazoo gets while we hold it')
  await entry.acknowledge()
  await queue.put('ours', { priority: 1 })
  checkEqual(await partner.ask('get', 'queue', '/queue'), 'ours', 'the entry that kazoo takes')
  checkEqual(await queue.poll(), null, 'our poll while kazoo holds the entry')
  checkEqual(await partner.ask('consume', 'queue', '/queue'), true, 'kazoo consumes the entry')
  checkEqual(await queue.size(), 0, 'the remaining entries')
}

async function raceForJobs(zk: ZooKeeper, partner: Partner): Promise<void> {
  const path = '/raced-queue'
  const shutdown = new AbortController()
  // kazoo fails if the server deletes one of these as an empty container.
  for (const name of ['entries', 'taken']) await zk.create(`${path}/${name}`, '', { withParents: true })
  const queue = new PriorityQueue(zk, path)
  const ran = [] as string[]
  const jobs = Array.from({ length: 300 }, (_, index) => `job ${index}`)
  await Promise.all(jobs.map((job) => queue.put(job, { priority: 1 })))
  // Our workers hold their first jobs until kazoo has had some, so that both sides take part whatever their speed.
  const oursBegan = Promise.withResolvers<void>()
  const theirsBegan = Promise.withResolvers<void>()
  const handle = async (data: Uint8Array): Promise<void> => {
    ran.push(decodeText(data))
    oursBegan.resolve()
    await theirsBegan.promise
    await zk.sync(path)
  }
  const workers = Promise.all([1, 2].map(() => queue.process(handle, { concurrency: 2, signal: shutdown.signal })))
  try {
    await Promise.race([oursBegan.promise, workers])
    for (let theirCount = 0; (await queue.size()) > 0;) {
      const job = await partner.ask('get', 'queue', path)
      if (job === null) continue
      ran.push(job as string)
      checkEqual(await partner.ask('consume', 'queue', path), true, 'kazoo consumes its job')
      if (++theirCount === 5) theirsBegan.resolve()
    }
    // The idle workers wake for a job from kazoo.
    await partner.ask('put', 'queue', path)
    await until(() => ran.includes('kazoo'))
  } finally {
    theirsBegan.resolve()
    shutdown.abort()
    await workers
  }
  checkEqual(ran.toSorted(), [...jobs, 'kazoo'].sort(), 'the jobs that ran')
}

/** Barriers have no holder. A closed barrier stops all clients, and clients enter and leave a double barrier together. */
async function playBarriers(context: SuiteContext, zk: ZooKeeper, partner: Partner, library: string): Promise<void> {
  await runCase(context, `a barrier of ${library} blocks our client, and vice versa`, async () => {
    const path = `/${library}-barrier`
    const barrier = new Barrier(zk, path)
    const passes = (deadlineMs: number): Promise<boolean> => barrier.wait({ deadlineMs }).then(yes, no)
    await partner.ask('acquire', 'barrier', path)
    checkEqual(await passes(TRY_MS), false, 'our client passes their closed barrier')
    await partner.ask('release', 'barrier', path)
    checkEqual(await passes(PATIENCE_MS), true, 'our client passes their open barrier')
    await barrier.shut()
    checkEqual(await partner.ask('try', 'barrier', path), false, 'their client passes our closed barrier')
    await barrier.open()
    checkEqual(await partner.ask('try', 'barrier', path), true, 'their client passes our open barrier')
  })
  await runCase(context, `a double barrier is entered and left together with ${library}, round after round`, async () => {
    const path = `/${library}-double`
    // kazoo checks that the directory exists and then uses it. It fails if the server deletes an empty container in between.
    if (library === 'kazoo') await zk.create(path)
    const barrier = new DoubleBarrier(zk, path, { participants: 2 })
    for (let count = 0; count < 5; count++) {
      checkEqual(await barrier.enter({ deadlineMs: TRY_MS }).then(yes, no), false, 'ours, alone')
      // The read waits for the deletion, however slow the disk is.
      checkEqual(await zk.children(path).catch(() => []), [], 'the members after our client has given up')
      const entering = partner.ask('acquire', 'double-barrier', path)
      const round = await barrier.enter({ deadlineMs: PATIENCE_MS })
      checkEqual(await entering, true, 'theirs')
      const leaving = partner.ask('release', 'double-barrier', path)
      await round.leave({ deadlineMs: PATIENCE_MS })
      checkEqual(await leaving, true, 'their client leaves the barrier')
    }
  })
}

const yes = (): boolean => true
const no = (): boolean => false

/** The JVM flags; null if Curator is not available. */
export function buildCurator(context: SuiteContext): readonly string[] | null {
  const fetched = fetchCurator()
  if ('problem' in fetched) return leaveOut('Curator', fetched.problem)
  const source = join(FOLDER, 'curator', 'CuratorPartner.java')
  const problem = build('javac', ['-cp', fetched.classPath, '-d', context.directory, source])
  if (problem !== null) throw new Error(problem)
  return ['-Xmx256m', ...SHORT_LIVED_JAVA_FLAGS, '-cp', `${fetched.classPath}:${context.directory}`]
}

/** The program; null if Go or its packages are not available. */
export function buildGo(context: SuiteContext): string | null {
  const program = join(context.directory, 'go-partner')
  const problem = build('go', ['build', '-o', program, '.'], join(FOLDER, 'go-partner'))
  return problem === null ? program : leaveOut('go-zookeeper', problem)
}

function leaveOut(library: string, problem: string): null {
  console.log(`NOT RUN: the recipes of ${library} are not available: ${problem}`)
  return null
}

/** Null after a successful build, otherwise the reason. */
function build(command: string, programArguments: readonly string[], directory?: string): string | null {
  const { error, status, stderr } = spawnSync(command, programArguments, {
    encoding: 'utf8',
    cwd: directory,
    timeout: BUILD_TIMEOUT_MS,
  })
  if (error !== undefined) return error.message
  return status === 0 ? null : stderr.slice(-500)
}

async function playPairs(
  context: SuiteContext,
  zk: ZooKeeper,
  partner: Partner,
  library: string,
  pairs: readonly Pair[],
): Promise<void> {
  for (const { ours, theirs, excludes, options = {} } of pairs) {
    const path = `/${library}-${ours}-${theirs}`
    const relation = excludes ? 'exclude each other' : 'can be held together'
    await runCase(context, `our ${ours} and the ${theirs} of ${library} ${relation}`, async () => {
      checkEqual(await partner.ask('acquire', theirs, path), true, 'their client acquires the free recipe')
      if (theirs === 'semaphore')
        checkEqual(await new Semaphore(zk, path, { permitsMax: 2, ...options }).permitsTaken(), 1, 'permits')
      const beside = await OURS[ours](zk, path, options, excludes ? TRY_MS : PATIENCE_MS)
      checkEqual(beside === null, excludes, 'whether our client is excluded')
      await beside?.()
      checkEqual(await partner.ask('release', theirs, path), true, 'their client releases the recipe')
      const giveBack = await OURS[ours](zk, path, options, PATIENCE_MS)
      check(giveBack !== null, 'our client could not acquire the free recipe')
      const isTaken = await partner.ask(excludes ? 'try' : 'acquire', theirs, path)
      checkEqual(isTaken, !excludes, 'whether their client acquires the recipe while we hold it')
      if (isTaken === true) await partner.ask('release', theirs, path)
      await giveBack()
      checkEqual(await partner.ask('acquire', theirs, path), true, 'their client acquires the recipe after our release')
      await partner.ask('release', theirs, path)
    })
  }
}
