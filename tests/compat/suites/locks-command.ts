/** `tskeeper locks` on the nodes that the real Curator, kazoo and go-zookeeper make, on our server and on Apache's. */
import { join } from 'node:path'
import { connect, type ZooKeeper } from '@tskeeper/client'
import { LeaderLatch } from '@tskeeper/recipes'
import type { DisplayedLock } from '../../../packages/cli/src/recipes/locks-text.ts'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { until } from '../../support/waiting.ts'
import { startCompatServer } from '../compat-server.ts'
import { Partner } from '../partner.ts'
import { check, checkEqual, runCase, type Suite, type SuiteContext } from '../suite.ts'
import { JAVA } from './cli-session.ts'
import { buildCurator, buildGo, FOLDER, PYTHON, recipesOfOthersSuite } from './recipes-of-others.ts'

export const locksCommandSuite: Suite = {
  name: 'locks-command',
  purpose: 'tskeeper locks on the locks, elections and semaphores of Curator, kazoo and go-zookeeper',
  software: recipesOfOthersSuite.software,
  run: runLocksCommand,
}

/** The recipes that three clients ask for in turn, how many of them get it at once, and the kind that the command should name. */
type Line = readonly [recipes: string, holderCount: number, kind: string]

const LOCK: Line = ['lock lock lock', 1, 'lock']
const COMMON: readonly Line[] = [
  LOCK,
  ['read read write', 2, 'lock'],
  ['write read read', 1, 'lock'],
  ['read write read', 1, 'lock'],
  ['semaphore semaphore semaphore', 2, 'semaphore'],
]

async function runLocksCommand(context: SuiteContext): Promise<void> {
  const curator = buildCurator(context)
  const go = buildGo(context)
  const server = await startCompatServer(context)
  const address = `${server.host}:${server.port}`
  const play = async (library: string, command: string, words: readonly string[], lines: readonly Line[]): Promise<void> => {
    await using first = new Partner(command, [...words, address])
    await using second = new Partner(command, [...words, address])
    await using third = new Partner(command, [...words, address])
    await using zk = await connect(address, { name: 'billing-ü' })
    for (const line of lines) {
      const path = `/${library}/${line[0].replaceAll(' ', '-')}`
      await runCase(context, `${library}: ${line[0]}`, () => checkLine(address, zk, path, line, [first, second, third]))
    }
    if (library === 'go-zookeeper') return
    await runCase(context, `${library} reads the name of our client as the leader's id`, async () => {
      await using latch = new LeaderLatch(zk, `/${library}/named`, { layout: library === 'kazoo' ? 'kazoo' : 'curator' })
      await latch.whenLeading()
      checkEqual(await first.ask('leader', 'latch', latch.path), 'billing-ü', 'the id')
    })
    if (library !== 'kazoo') return
    await runCase(context, "kazoo: a partitioner's shards", async () => {
      checkEqual(await first.ask('acquire', 'partitioner', '/parts'), true, 'kazoo has its shards')
      const shards = (await locksAt(address, '/parts')).map(({ path, kind }) => `${path} ${kind}`)
      checkEqual(shards, ['/parts/locks/a shard', '/parts/locks/b shard'], 'the shards')
    })
  }
  try {
    await play('kazoo', PYTHON, [join(FOLDER, 'kazoo_partner.py')], [...COMMON, ['election election election', 1, 'lock']])
    const elections: Line[] = [
      ['latch latch latch', 1, 'election'],
      ['selector selector selector', 1, 'lock'],
    ]
    if (curator !== null) await play('Curator', JAVA, [...curator, 'CuratorPartner'], [...COMMON, ...elections])
    if (go !== null) await play('go-zookeeper', go, [], [LOCK])
  } finally {
    await server.stop()
  }
}

async function checkLine(address: string, zk: ZooKeeper, path: string, line: Line, partners: readonly Partner[]): Promise<void> {
  const [words, holderCount, kind] = line
  const recipes = words.split(' ')
  const answers: Promise<unknown>[] = []
  const contenders = async (): Promise<DisplayedLock['holders']> =>
    (await locksAt(address, path)).flatMap(({ holders, waiters }) => [...holders, ...waiters])
  for (const [index, partner] of partners.entries()) {
    answers.push(partner.ask('acquire', recipes[index] ?? '', path))
    if (index < holderCount) checkEqual(await answers[index], true, 'a holder acquires')
    else
      await until(
        async () => (await contenders()).length > index,
        () => `client ${index} is not in the line`,
      )
  }
  // Curator's waiter creates the node of a permit, too.
  if (path.startsWith('/Curator/semaphore'))
    await until(
      async () => (await zk.children(`${path}/leases`)).length === 3,
      () => 'there is no third permit',
    )
  const found = (await locksAt(address, '/')).filter((each) => each.path.startsWith(path))
  const counts = found.map((each) => [each.path, each.kind, each.holderCount, each.waitingCount])
  checkEqual(counts, [[path, kind, holderCount, 3 - holderCount]], 'the row')
  const before = await contenders()
  checkEqual(new Set(before.map(({ session }) => session)).size, 3, 'the sessions')
  checkEqual(
    before.map(({ side }) => side === 'read'),
    recipes.map((recipe) => recipe === 'read'),
    'the readers',
  )
  for (const [index, partner] of partners.entries()) {
    checkEqual(await answers[index], true, 'the next client acquires')
    const holders = (await locksAt(address, path)).flatMap((each) => each.holders)
    // The permits of kazoo have no order.
    check(kind === 'semaphore' || holders.some(({ session }) => session === before[index]?.session), 'the order has changed')
    await partner.ask('release', recipes[index] ?? '', path)
  }
}

async function locksAt(address: string, path: string): Promise<DisplayedLock[]> {
  const environment = new FakeEnvironment({ TSKEEPER_SERVER: address })
  checkEqual(await runCommand(['locks', path, '--json'], environment), 0, `the exit code (${environment.stderr})`)
  return JSON.parse(environment.stdout).locks
}
