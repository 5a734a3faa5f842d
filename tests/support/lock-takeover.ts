// Separates some members of an ensemble from the others while their clients own ephemeral nodes, and lets a client of the others take
// the nodes over. A violation is an answer to a request that was sent after the takeover, so a slow machine cannot cause one.

import { setTimeout as delay } from 'node:timers/promises'
import type { LinkProxies } from './link-proxy.ts'
import type { ProcessEnsemble } from './process-ensemble.ts'
import { type RawClient, RawReplyError } from './raw-client.ts'
import { ConnectionClosedError } from './raw-connection.ts'
import { RawCreateMode } from './raw-records.ts'
import type { ServerConfig } from './server-process.ts'

/** The times of conf/zoo_sample.cfg. */
export const SAMPLE_TIMES: ServerConfig = { tickTime: 2000, initLimit: 10, syncLimit: 5 }

/** Both are shorter than syncLimit, which is 10 s. */
const OWNER_TIMEOUTS_MS = [4000, 6000]
const LONG_TIMEOUT_MS = 40_000
const PROBE_INTERVAL_MS = 50
/** How long the fault lasts after the last takeover. */
const AFTERMATH_MS = 500
const COUNTER = '/counter'
const NODE_EXISTS = -110

export interface Fault {
  /** The members on the side without a quorum. */
  readonly minority: readonly number[]
  /**
   * `cut`: no data pass between the two sides, and no connection is reset. `deaf` and `mute`: the same, but only to or only from the
   * minority. `pause`: SIGSTOP.
   */
  readonly kind: 'cut' | 'deaf' | 'mute' | 'pause'
}

export interface Takeover {
  readonly violations: readonly string[]
  /** From the fault to the first write that the majority acknowledged. */
  readonly writableMs: number
  /** From the fault to the takeover of the last node. */
  readonly takenMs: number
}

/** The ensemble must serve, and all its links must go through `links`. */
export async function takeOverLocks(ensemble: ProcessEnsemble, links: LinkProxies, { minority, kind }: Fault): Promise<Takeover> {
  const majority = ensemble.ids.filter((id) => !minority.includes(id))
  const isSyncLinearizable = ensemble.targets.get(await ensemble.whenServing()) === 'ours'
  const scene = new Scene(ensemble, majority[0] ?? 0)
  await scene.createCounter()
  for (const id of minority) {
    for (const timeoutMs of OWNER_TIMEOUTS_MS) await scene.addOwner(id, timeoutMs)
  }
  if (isSyncLinearizable) for (const id of ensemble.ids) await scene.addSyncReader(id)

  if (kind === 'pause') await Promise.all(minority.map((id) => ensemble.process(id).freeze()))
  else for (const id of minority) separate(links, id, majority, kind)
  const faultMs = performance.now()
  await ensemble.eventually('the majority accepts a write', () => scene.increment())
  const writableMs = performance.now() - faultMs
  await ensemble.eventually('the majority gives the nodes to another session', () => scene.contend())
  const takenMs = performance.now() - faultMs
  await delay(AFTERMATH_MS)

  // The probes go on: a member that wakes up or hears the others again finds requests waiting.
  for (const id of minority) ensemble.process(id).thaw()
  links.healAll()
  await ensemble.eventually('the former owners are disconnected', async () => (scene.hasConnectedOwner ? null : true))
  // A member still reports its old mode until it notices that the others have closed its links.
  for (const id of minority) await ensemble.eventually(`server ${id} commits a new session`, () => opensSession(ensemble, id))
  await ensemble.whenServing()
  await ensemble.checkTrees()
  return { violations: scene.violations, writableMs, takenMs }
}

function separate(links: LinkProxies, id: number, others: readonly number[], kind: Fault['kind']): void {
  for (const other of others) {
    if (kind !== 'deaf') links.hold(id, other)
    if (kind !== 'mute') links.hold(other, id)
  }
}

/** Returns null if the member does not serve. */
async function opensSession(ensemble: ProcessEnsemble, id: number): Promise<true | null> {
  try {
    await ensemble.answerOf(id, (await ensemble.connect(id)).close())
    return true
  } catch (error) {
    if (error instanceof ConnectionClosedError) return null
    throw error
  }
}

interface Lock {
  readonly path: string
  readonly owner: RawClient
  isTaken: boolean
}

class Scene {
  readonly #ensemble: ProcessEnsemble
  /** The member of the majority that the contender uses. */
  readonly #member: number
  readonly #locks: Lock[] = []
  readonly #violations = new Set<string>()
  #contender: RawClient | null = null
  /** The counter's version in the last acknowledged write. */
  #version = 0

  constructor(ensemble: ProcessEnsemble, member: number) {
    this.#ensemble = ensemble
    this.#member = member
  }

  get violations(): string[] {
    return [...this.#violations]
  }

  get hasConnectedOwner(): boolean {
    return this.#locks.some(({ owner }) => !owner.isClosed)
  }

  async createCounter(): Promise<void> {
    this.#contender = await this.#ensemble.connect(this.#member, { timeoutMs: LONG_TIMEOUT_MS })
    await this.#contender.create(COUNTER)
  }

  async addOwner(id: number, timeoutMs: number): Promise<void> {
    const owner = await this.#ensemble.connect(id, { timeoutMs })
    const path = await owner.create(`/lock-${id}-${timeoutMs}`, null, RawCreateMode.ephemeral)
    const lock: Lock = { path, owner, isTaken: false }
    this.#locks.push(lock)
    const requests = {
      'a ping': async () => (await owner.ping()).err === 0,
      'a read': () => owner.exists(path).then(() => true),
      // An I/O thread passes this request to the main thread.
      'a read with a watch': () => owner.exists(COUNTER, true).then(() => true),
    }
    for (const [name, isAnswered] of Object.entries(requests)) {
      await this.#probe(owner, async () => {
        const wasTaken = lock.isTaken
        if ((await isAnswered()) && wasTaken)
          this.#violations.add(
            `server ${id} answered ${name} of a ${timeoutMs} ms session after another one got its node ${path}`,
          )
      })
    }
  }

  /** With a session of its own, because a sync without an answer holds up the later requests of its connection. */
  async addSyncReader(id: number): Promise<void> {
    const reader = await this.#ensemble.connect(id, { timeoutMs: LONG_TIMEOUT_MS })
    await this.#probe(reader, async () => {
      const acknowledged = this.#version
      const [, { stat }] = await Promise.all([reader.sync(COUNTER), reader.getData(COUNTER)])
      if (stat.version < acknowledged) this.#violations.add(`server ${id} answered a sync and a read with an overwritten value`)
    })
  }

  /** Returns null if the write was not acknowledged. */
  increment(): Promise<true | null> {
    return this.#asContender(async (contender) => {
      this.#version = (await contender.setData(COUNTER, null)).version
    })
  }

  /** Tries to create each node. Returns null until it has all. */
  async contend(): Promise<true | null> {
    await this.increment()
    for (const lock of this.#locks.filter(({ isTaken }) => !isTaken)) {
      await this.#asContender(async (contender) => {
        await contender.create(lock.path, null, RawCreateMode.ephemeral)
        lock.isTaken = true
      })
    }
    return this.#locks.every(({ isTaken }) => isTaken) ? true : null
  }

  /** Returns null if the member does not serve, or if a node that the work creates exists. */
  async #asContender(work: (contender: RawClient) => Promise<void>): Promise<true | null> {
    try {
      if (this.#contender?.isClosed !== false)
        this.#contender = await this.#ensemble.connect(this.#member, { timeoutMs: LONG_TIMEOUT_MS })
      await work(this.#contender)
      return true
    } catch (error) {
      if (error instanceof ConnectionClosedError || (error instanceof RawReplyError && error.code === NODE_EXISTS)) return null
      throw error
    }
  }

  /** Asks once, which must succeed, and then repeatedly until the connection ends. It does not wait for the later answers. */
  async #probe(client: RawClient, ask: () => Promise<void>): Promise<void> {
    await ask()
    const timer = setInterval(() => {
      // A closed connection or an error code is a correct answer of a member without a quorum.
      ask().catch((error: unknown) => {
        if (!(error instanceof ConnectionClosedError || error instanceof RawReplyError)) this.#violations.add(String(error))
      })
    }, PROBE_INTERVAL_MS)
    void client.connection.closed.then(() => clearInterval(timer))
  }
}
