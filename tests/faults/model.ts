// Compares real servers with the models of the tree and its watches. Nothing fails here: the load aims at caches, reused records,
// I/O threads and work in slices. The seed decides each client's requests, and the server's log shows how they interleaved.

import { join } from 'node:path'
import type { SeededRandom } from '@tskeeper/protocol/basics'
import { ProcessEnsemble } from '../support/process-ensemble.ts'
import { openAcl, RawCreateMode } from '../support/raw-records.ts'
import type { ServerConfig, ServerProcess } from '../support/server-process.ts'
import { History, type Operation, type ReadRequest, RecordedSession, type SingleOperation } from './history.ts'
import { compareTree, judgeLog } from './oracle.ts'
import { expect, type FaultContext, type FaultSuite } from './suite.ts'
import { readLogFiles } from './transaction-log.ts'
import { openObserver, walkTree } from './tree-walk.ts'
import { withServer } from './with-server.ts'

const CLIENTS = 9
/** For each client. */
const STEPS = { quick: 300, full: 1500 } as const
const SESSION_TIMEOUT_MS = 40_000
/** More nodes than the server handles in one slice. */
const WIDE_CHILDREN = 9000
const LARGE_BYTES = 200_000

/** The models cannot follow a lost connection, so a busy machine must not cause an election. */
const CONFIG: ServerConfig = { tickTime: 2000, syncLimit: 15, 'leader.silenceLimitMs': 0, forceSync: 'no' }

export const modelSuite: FaultSuite = {
  name: 'model',
  // Apache's 3.8.0 has no zxid in its events.
  cases: [
    { name: 'a standalone server answers concurrent clients like a simple model', only: 'ours', run: compareStandalone },
    { name: 'three members answer concurrent clients like a simple model', only: 'ours', run: compareEnsemble },
  ],
}

function compareStandalone(context: FaultContext): Promise<string> {
  return withServer(context, CONFIG, (server) => compare(context, [server], server))
}

async function compareEnsemble(context: FaultContext): Promise<string> {
  const members = Array.from({ length: 3 }, () => ({ target: context.target }))
  await using ensemble = await ProcessEnsemble.start(members, { config: CONFIG })
  const servers = ensemble.ids.map((id) => ensemble.process(id))
  return await compare(context, servers, ensemble.process(await ensemble.whenServing()))
}

async function compare(context: FaultContext, servers: readonly ServerProcess[], leader: ServerProcess): Promise<string> {
  const history = new History()
  const ports = servers.map(({ port }) => port)
  await plantTree(history, leader.port)
  const steps = context.rounds ?? STEPS[context.size]
  const clients: RandomClient[] = []
  for (let id = 0; id < CLIENTS; id++) {
    const session = await RecordedSession.open(history, ports[id % ports.length] ?? 0, SESSION_TIMEOUT_MS)
    const client = new RandomClient(id, session, context.random.fork(id), ports)
    // This part runs alone first, so that no other client reuses the records that it frees.
    await client.workOffJobs()
    clients.push(client)
  }
  await Promise.all(clients.map((client) => client.run(steps)))

  const { model, violations, acknowledged, readsChecked } = judgeLog(
    history,
    readLogFiles(join(leader.directory, 'data', 'version-2')),
  )
  expect(violations.length === 0, violations.join('\n'))
  for (const port of ports) {
    const observer = await openObserver(history, port)
    await observer.sync('/')
    const differences = compareTree(model, await walkTree(observer))
    await observer.close()
    expect(differences.length === 0, differences.join('\n'))
  }
  return `${acknowledged} writes, ${readsChecked} reads, ${history.events.length} events`
}

async function plantTree(history: History, port: number): Promise<void> {
  const session = await RecordedSession.open(history, port, SESSION_TIMEOUT_MS)
  const parts = [
    ...['/tree', '/jobs', '/flag', '/wide'].map((path) => create(path)),
    create('/large', new Uint8Array(LARGE_BYTES)),
    ...Array.from({ length: WIDE_CHILDREN }, (_, i) => create(`/wide/child-${i}`)),
  ]
  expect((await session.write({ kind: 'multi', parts }))?.error === 0, 'the first nodes cannot be created')
  await session.close()
}

class RandomClient {
  readonly #id: number
  readonly #random: SeededRandom
  readonly #ports: readonly number[]
  #session: RecordedSession
  #names = 0

  constructor(id: number, session: RecordedSession, random: SeededRandom, ports: readonly number[]) {
    this.#id = id
    this.#session = session
    this.#random = random
    this.#ports = ports
  }

  async run(steps: number): Promise<void> {
    for (let step = 0; step < steps; step++) {
      await this.#step()
      this.#checkSession()
    }
    await this.#closeSession()
  }

  #step(): Promise<unknown> {
    const draw = this.#random.below(100)
    if (draw < 50) return this.#pipeline()
    if (draw < 58) return this.#session.readAfterSync(this.#randomRead())
    if (draw < 66) return this.workOffJobs()
    if (draw < 76) return this.#listWideThenReadFlag()
    if (draw < 88) return this.#changeWideAndFlag()
    if (draw < 93) return this.#session.read({ op: 'getData', path: '/large', watch: this.#random.isLikely(0.5) })
    if (draw < 96) return this.#longMulti()
    if (draw < 98) return this.#session.read({ op: 'addWatch', path: this.#path(), isRecursive: this.#random.isLikely(0.5) })
    return this.#replaceSession()
  }

  /** Sends reads and writes without waiting. All clients share a few paths, so that many requests conflict. */
  #pipeline(): Promise<unknown> {
    const requests = Array.from({ length: this.#random.between(1, 16) }, () =>
      this.#random.isLikely(0.4) ? this.#session.write(this.#randomWrite()) : this.#session.read(this.#randomRead()),
    )
    return Promise.all(requests)
  }

  /**
   * Parents from one multi, each filled, listed and deleted in turn. They have equal Stats, and each may get the record of the one
   * before, so a cache can confuse them.
   */
  async workOffJobs(): Promise<void> {
    const session = this.#session
    const jobs = Array.from({ length: this.#random.between(2, 4) }, () => `/jobs/${this.#newName()}`)
    const taskCount = this.#random.between(1, 40)
    await session.write({ kind: 'multi', parts: jobs.map((job) => create(job)) })
    for (const job of jobs) {
      const tasks = Array.from({ length: taskCount }, () => `${job}/${this.#newName()}`)
      await session.write({ kind: 'multi', parts: tasks.map((task) => create(task)) })
      // The main thread answers a read with a watch, and an I/O thread one without.
      for (const watch of [false, true])
        await session.read({ op: this.#random.pick(['getChildren', 'getChildren2']), path: job, watch })
      await session.read({ op: 'multiRead', parts: [{ op: 'getChildren', path: job }] })
      await session.write({ kind: 'multi', parts: [...tasks, job].map(remove) })
    }
  }

  /** An event that waits behind a sliced reply must still come before the next read that shows its change. */
  async #listWideThenReadFlag(): Promise<void> {
    const session = this.#session
    await session.read({ op: 'addWatch', path: '/flag', isRecursive: false })
    const list = { op: 'getChildren', path: '/wide' } as const
    await session.read(
      this.#random.pick<ReadRequest>([
        list,
        list,
        { op: 'getAllChildrenNumber', path: '/wide' },
        { op: 'multiRead', parts: [list, { op: 'getData', path: '/flag' }] },
      ]),
    )
    await session.read({ op: 'getData', path: '/flag' })
  }

  async #changeWideAndFlag(): Promise<void> {
    const child = `/wide/${this.#newName()}`
    for (const change of [create(child), remove(child)])
      await this.#session.write({ kind: 'multi', parts: [this.#setData('/flag'), change] })
  }

  /** A transaction that is applied in slices. No read may show a part of it, and a failure at its end undoes all of it. */
  #longMulti(): Promise<unknown> {
    const parts = Array.from({ length: this.#random.between(500, 2500) }, () =>
      this.#setData(`/wide/child-${this.#random.below(WIDE_CHILDREN)}`),
    )
    const last: SingleOperation = this.#random.isLikely(0.8)
      ? this.#setData('/flag')
      : { kind: 'check', path: '/missing', version: 0 }
    return this.#session.write({ kind: 'multi', parts: [this.#setData('/flag'), ...parts, last] })
  }

  async #replaceSession(): Promise<void> {
    await this.#closeSession()
    this.#session = await RecordedSession.open(this.#session.history, this.#random.pick(this.#ports), SESSION_TIMEOUT_MS)
  }

  async #closeSession(): Promise<void> {
    // The events up to a session's last read are compared.
    await this.#session.readAfterSync({ op: 'exists', path: '/flag' })
    this.#checkSession()
    expect(await this.#session.close(), `client ${this.#id} cannot close its session`)
  }

  #checkSession(): void {
    const { violation, isConnected } = this.#session
    expect(violation === null, String(violation))
    expect(isConnected, `client ${this.#id} lost its connection`)
  }

  #randomRead(): ReadRequest {
    const random = this.#random
    const op = random.pick([
      'exists',
      'getData',
      'getChildren',
      'getChildren2',
      'getAcl',
      'getAllChildrenNumber',
      'multiRead',
    ] as const)
    if (op === 'multiRead') {
      const parts = Array.from({ length: random.between(1, 6) }, () => ({
        op: random.pick(['getData', 'getChildren'] as const),
        path: this.#readPath(),
      }))
      return { op, parts }
    }
    const path = this.#readPath()
    return op === 'getAcl' || op === 'getAllChildrenNumber' ? { op, path } : { op, path, watch: random.isLikely(0.3) }
  }

  #randomWrite(): Operation {
    const random = this.#random
    const draw = random.below(10)
    if (draw < 7) return this.#randomChange()
    if (draw < 9) return { kind: 'multi', parts: Array.from({ length: random.between(1, 4) }, () => this.#randomChange()) }
    const acl = random.pick([openAcl, [...openAcl, { perms: 1, scheme: 'ip', id: `10.0.0.${random.below(4)}` }]])
    return { kind: 'setAcl', path: this.#path(), acl, version: this.#version() }
  }

  #randomChange(): SingleOperation {
    const random = this.#random
    const path = this.#path()
    const draw = random.below(20)
    if (draw < 7) return { kind: 'delete', path, version: this.#version() }
    if (draw < 12) return { kind: 'setData', path, data: this.#data(), version: this.#version() }
    if (draw < 18) return create(path, this.#data())
    // No client deletes a sequential node, so it is ephemeral, and below a parent that stays.
    if (draw < 19) return create('/tree/sequence-', this.#data(), RawCreateMode.ephemeralSequential)
    return create(path, this.#data(), RawCreateMode.ephemeral)
  }

  /** One of 39 paths, up to three levels below /tree. */
  #path(): string {
    const names = Array.from({ length: this.#random.between(1, 3) }, () => this.#random.pick(['a', 'b', 'c']))
    return `/tree/${names.join('/')}`
  }

  #readPath(): string {
    if (this.#random.isLikely(0.7)) return this.#path()
    return this.#random.pick(['/tree', '/jobs', '/flag', `/wide/child-${this.#random.below(WIDE_CHILDREN)}`])
  }

  /** Of several sizes, so that nodes move between records. */
  #data(): Uint8Array | null {
    return this.#random.isLikely(0.1) ? null : this.#random.bytes(this.#random.below(this.#random.pick([8, 100, 3000])))
  }

  #version(): number {
    return this.#random.isLikely(0.8) ? -1 : this.#random.below(3)
  }

  #setData(path: string): SingleOperation {
    return { kind: 'setData', path, data: this.#random.bytes(8), version: -1 }
  }

  #newName(): string {
    return `n${this.#id}-${this.#names++}`
  }
}

function create(path: string, data: Uint8Array | null = null, flags: number = RawCreateMode.persistent): SingleOperation {
  return { kind: 'create', path, data, flags }
}

function remove(path: string): SingleOperation {
  return { kind: 'delete', path, version: -1 }
}
