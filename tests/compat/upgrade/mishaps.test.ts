// Runs the programs of the previous release's manual through failures, on that release and on today's, and compares the outcomes.
// Its own tests miss changes that show only then.
//
// Both releases take each step together, each with its own server and libraries. A difference counts only if it lasts, because one release
// may just be slower. All trials run at once, each in its own chroot.

import { setTimeout as sleep } from 'node:timers/promises'
import { type Acl, OPEN_ACL, Perm, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, onTestFinished, test } from 'vitest'
import { WITHOUT_PIN } from '../../../packages/cli/src/subtree/pin-options.ts'
import { UNWATCHED_MS } from '../../../packages/recipes/src/lock/node-lease.ts'
import { SUPER_DIGEST, SUPER_IDENTITY } from '../../support/process-ensemble.ts'
import { removeServerDirectory, startServer } from '../../support/server-process.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { until } from '../../support/waiting.ts'
import { expectOnlyListed, listedFor } from './breaks.ts'
import { compile, Instance, PROGRAMS, type Program } from './manual-programs.ts'
import { type Libraries, librariesOf, previousCheckout, REPOSITORY } from './previous-release.ts'

const SESSION_MS = 6_000
/** Recipes notice a changed ACL within a third of the session timeout. */
const NOTICE_MS = SESSION_MS / 2
/** How long a step may take, and a difference must last. The manual's jobs time out after 30 s. */
const PATIENCE_MS = 20_000

interface Side {
  readonly libraries: Libraries
  readonly port: number
}

/** One program on one release. */
class Deployment {
  readonly instances: Instance[] = []
  private readonly side: Side
  private readonly program: Program
  private readonly code: string
  private readonly root = `/${crypto.randomUUID()}`
  private readonly clients: ZooKeeper[] = []
  private readonly shutdown = new AbortController()
  private readonly operator: ZooKeeper
  /** The first instance connects through it. */
  readonly proxy: TcpProxy

  constructor(side: Side, program: Program, code: string) {
    this.side = side
    this.program = program
    this.code = code
    this.proxy = new TcpProxy(side.port)
    this.operator = this.connect(`127.0.0.1:${side.port}`)
  }

  get states(): string {
    return this.instances.map(({ state }) => state).join(' and ')
  }

  get isWorking(): boolean {
    return this.instances.some(({ tasks }) => tasks.size > 0)
  }

  tasksOf(index: number): number {
    return this.instances[index]?.tasks.size ?? 0
  }

  /** Starts the first instance, and waits until it is fully occupied and watches its leases. */
  async open(): Promise<void> {
    await this.proxy.listen()
    await this.operator.addAuth('digest', SUPER_IDENTITY)
    await this.operator.create(this.root, '')
    await this.feed()
    const zk = this.start(this.proxy.port)
    await until(
      () => this.tasksOf(0) === (this.program.slots ?? 1),
      () => `the start of ${this.program.block[1]} (${this.states})`,
      PATIENCE_MS,
    )
    // A lease whose watch is refused ends, in every release. So a failure must not race with the first watch. Timers fire in order, and
    // so do a session's requests.
    await sleep(2 * UNWATCHED_MS)
    await zk.sync()
  }

  start(port: number = this.side.port): ZooKeeper {
    const zk = this.connect(`127.0.0.1:${port}${this.root}`)
    this.instances.push(new Instance(this.code, this.side.libraries, zk, this.shutdown.signal))
    return zk
  }

  async feed(): Promise<void> {
    await this.program.feed?.(this.operator.at(this.root), this.side.libraries)
  }

  finish(): void {
    for (const instance of this.instances) instance.finish()
  }

  async setAcls(acl: readonly Acl[], path: string = this.root): Promise<void> {
    const children = await this.operator
      .setAcl(path, acl, WITHOUT_PIN)
      .then(() => this.operator.children(path))
      .catch(ignoring('NO_NODE'))
    for (const child of children ?? []) await this.setAcls(acl, `${path}/${child}`)
  }

  async setQuota(count: number): Promise<void> {
    await this.operator.put(`/zookeeper/quota${this.root}/zookeeper_limits`, `count=-1,bytes=-1=;countHardLimit=${count}`, {
      withParents: true,
    })
    await this.operator.create(`/zookeeper/quota${this.root}/zookeeper_stats`, 'count=0,bytes=0').catch(ignoring('NODE_EXISTS'))
  }

  /** Lets a backlog grow until a quota refuses it. */
  async fillQuota(): Promise<void> {
    const count = 30
    await this.setQuota(count)
    const flood = async (): Promise<void> => {
      for (let round = 0; round < count; round++) await this.feed()
    }
    await expect(flood()).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
  }

  async close(): Promise<void> {
    this.shutdown.abort()
    this.finish()
    this.proxy.unblock()
    await Promise.all(this.clients.map((zk) => zk.close()))
    await this.proxy.close()
  }

  private connect(address: string): ZooKeeper {
    const zk = new this.side.libraries.ZooKeeper(address, {
      sessionTimeoutMs: SESSION_MS,
      renewSession: true,
      logger: silentLogger,
    })
    this.clients.push(zk)
    return zk
  }
}

function ignoring(code: string): (error: { readonly code?: string }) => undefined {
  return (error) => {
    if (error.code !== code) throw error
  }
}

interface Trial {
  /** Takes a step on both releases. */
  readonly both: (step: (deployment: Deployment) => unknown) => Promise<unknown>
  readonly compare: (outcome: string, read: (deployment: Deployment) => string | number | boolean) => Promise<void>
}

/** The servers refuse requests for a while. Meanwhile a second instance starts, and the first finishes its tasks. */
function refusal(begin: (deployment: Deployment) => Promise<void>, end: typeof begin) {
  return async ({ both, compare }: Trial): Promise<void> => {
    await both(begin)
    await both((each) => each.start())
    await sleep(NOTICE_MS)
    await compare('the instances', (each) => each.states)
    await both((each) => each.finish())
    await sleep(NOTICE_MS / 2)
    await compare('the instances after their tasks', (each) => each.states)
    await both(end)
    await both((each) => each.feed())
    await sleep(NOTICE_MS)
    await compare('work goes on afterwards', (each) => each.isWorking)
  }
}

function withdrawal(perms: number): (trial: Trial) => Promise<void> {
  return refusal(
    (each) => each.setAcls([{ scheme: 'world', id: 'anyone', perms: Perm.all & ~perms }]),
    (each) => each.setAcls(OPEN_ACL),
  )
}

const MISHAPS: Readonly<Record<string, (trial: Trial) => Promise<void>>> = {
  'a lost worker': async ({ both, compare }) => {
    await both((each) => each.proxy.block())
    await both((each) => each.start())
    await sleep(SESSION_MS + 1_000)
    await both((each) =>
      until(
        () => each.tasksOf(1) > 0,
        () => `the takeover (${each.states})`,
        PATIENCE_MS,
      ),
    )
    await compare("the survivor's tasks", (each) => each.tasksOf(1))
    await compare("the lost worker's tasks", (each) => each.tasksOf(0))
    await compare('the instances', (each) => each.states)
  },
  'no permission to read': withdrawal(Perm.read),
  'no permission to write': withdrawal(Perm.write | Perm.create),
  'a full quota': refusal(
    (each) => each.setQuota(1),
    (each) => each.setQuota(1_000),
  ),
}

const BACKLOG_MISHAPS: typeof MISHAPS = {
  ...MISHAPS,
  'a backlog that fills a quota': refusal(
    (each) => each.fillQuota(),
    (each) => each.setQuota(1_000),
  ),
}

async function startSide(checkout: string): Promise<Side> {
  const config = { enforceQuota: 'true', 'DigestAuthenticationProvider.superDigest': SUPER_DIGEST }
  const server = await startServer({ target: 'ours', checkout, config })
  onTestFinished(async () => {
    await server.stop()
    removeServerDirectory(server.directory)
  })
  return { libraries: librariesOf(checkout), port: server.port }
}

/** Returns the differences. It waits for a `known` one to appear, and for any other to pass. */
async function differences(older: string, newer: string, known: readonly string[]): Promise<string[]> {
  const sides = await Promise.all([older, newer].map(startSide))
  const found: string[] = []
  const run = async (name: string, pair: readonly Deployment[], mishap: (trial: Trial) => Promise<void>): Promise<void> => {
    const both: Trial['both'] = (step) => Promise.all(pair.map(step))
    const compare: Trial['compare'] = async (outcome, read) => {
      const subject = `${name}, ${outcome}: `
      const isKnown = known.some((line) => line.startsWith(subject))
      for (const endMs = performance.now() + PATIENCE_MS; ; await sleep(50)) {
        const [before, after] = pair.map(read)
        const difference = `${subject}${before}, now ${after}`
        const isSettled = isKnown ? known.includes(difference) : before === after
        if (!isSettled && performance.now() <= endMs) continue
        if (before !== after) found.push(difference)
        return
      }
    }
    try {
      await both((each) => each.open())
      await mishap({ both, compare })
    } catch (error) {
      found.push(`${name}: ${String(error)}`)
    } finally {
      await both((each) => each.close())
    }
  }
  const trials = Object.entries(PROGRAMS).flatMap(([name, program]) => {
    const code = compile(older, program)
    const deploy = (side: Side): Deployment => new Deployment(side, program, code)
    return Object.entries(program.hasBacklog ? BACKLOG_MISHAPS : MISHAPS).map(([title, mishap]) =>
      run(`${name}, ${title}`, sides.map(deploy), mishap),
    )
  })
  await Promise.all(trials)
  return found.sort()
}

test('the programs in the previous manual fare as they did under failures', async () => {
  expectOnlyListed('mishaps', await differences(previousCheckout(), REPOSITORY, listedFor('mishaps')))
})
