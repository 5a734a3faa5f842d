// A program that is never restarted. It takes a lock, changes a setting, watches that setting, and keeps ephemeral nodes of its own.
// When its session expires, it begins another.

import { isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import type { SeededRandom } from '@tskeeper/core'
import { Lock } from '@tskeeper/recipes'
import type { LockMonitor } from '../invariants/lock-monitor.ts'
import { Violation } from '../invariants/violation.ts'
import type { Machine } from '../world/machine.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'

export const SESSION_TIMEOUT_MS = 2000
const SETTING = '/setting'
const LOCK = '/lock'
const WATCH_KINDS = ['one-shot', 'persistent'] as const

export interface DisasterClientDeps {
  readonly machine: Machine
  readonly network: VirtualNetwork
  readonly random: SeededRandom
  readonly connectString: string
  /** Null if this simulation does not check locks. */
  readonly locks: LockMonitor | null
}

/** A session, and the state that the program believes it has. */
interface ExpectedSessionState {
  readonly zk: ZooKeeper
  /** For each ephemeral node with an acknowledged change, whether it exists. */
  readonly claims: Map<string, boolean>
  /** The setting's last observed value, by watch kind. */
  readonly shown: Map<string, string | null>
}

export class DisasterClient {
  readonly machine: Machine
  /** If true, the client starts no further workload steps. Its watches stay active. */
  isResting = false
  /** The number of completed steps under the lock. */
  stepCount = 0
  expiryCount = 0
  private readonly deps: DisasterClientDeps
  private beliefs: ExpectedSessionState
  private nameCount = 0

  constructor(deps: DisasterClientDeps) {
    this.deps = deps
    this.machine = deps.machine
    this.beliefs = this.begin()
    this.goOn()
  }

  private begin(): ExpectedSessionState {
    const { machine, network, connectString } = this.deps
    const runtime = machineClientRuntime(machine, network)
    const zk = new ZooKeeper(connectString, { runtime, retryWrites: false, sessionTimeoutMs: SESSION_TIMEOUT_MS })
    const beliefs: ExpectedSessionState = { zk, claims: new Map(), shown: new Map() }
    zk.on('state', ({ state }) => {
      if (state !== 'expired') return
      this.expiryCount++
      this.beliefs = this.begin()
    })
    zk.connect().catch(() => {})
    const read = (kind: (typeof WATCH_KINDS)[number]): void =>
      this.insist(zk, async () => {
        if (kind === 'one-shot') await zk.exists(SETTING, { watch: () => read(kind) })
        beliefs.shown.set(kind, await settingIn(zk))
      })
    read('one-shot')
    this.insist(zk, () => zk.addWatch(SETTING, 'persistent', () => read('persistent')).then(() => read('persistent')))
    return beliefs
  }

  /** Repeats the action until it succeeds or the session is over. */
  private insist(zk: ZooKeeper, action: () => Promise<unknown>): void {
    action().catch((error: unknown) => {
      this.tolerate(error)
      if (zk.state !== 'expired') this.machine.after(50, () => this.insist(zk, action))
    })
  }

  private tolerate(error: unknown): void {
    if (!isZooKeeperError(error)) this.machine.world.fail(error)
  }

  private goOn(): void {
    this.machine.after(10 + this.deps.random.below(150), () => {
      const step = this.isResting ? Promise.resolve() : this.step(this.beliefs)
      void step.catch((error: unknown) => this.tolerate(error)).then(() => this.goOn())
    })
  }

  private async step({ zk, claims }: ExpectedSessionState): Promise<void> {
    const { machine, random, locks } = this.deps
    const name = `${machine.name}-${++this.nameCount}`
    const [held] = [...claims].find(([, exists]) => exists) ?? []
    const path = held ?? `/${name}`
    claims.delete(path)
    await (held === undefined ? zk.create(path, '', { mode: 'ephemeral' }) : zk.delete(path))
    claims.set(path, held === undefined)
    if (locks === null) return this.write(zk, name)
    await using lease = await new Lock(zk, LOCK).acquire({ deadlineMs: SESSION_TIMEOUT_MS })
    locks.granted(machine.name, LOCK, lease)
    await this.write(zk, name)
    await new Promise<void>((resolve) => void machine.after(random.below(30), resolve))
  }

  private async write(zk: ZooKeeper, value: string): Promise<void> {
    await ((await zk.exists(SETTING)) === null ? zk.create(SETTING, value) : zk.set(SETTING, value))
    this.stepCount++
  }

  /** Compares the client's expected state with the servers' data. No client may write meanwhile. False if the session is not usable yet. */
  async check(areClaimsChecked: boolean): Promise<boolean> {
    const { zk, claims, shown } = this.beliefs
    const { name } = this.machine
    try {
      await zk.sync('/')
      for (const [path, exists] of areClaimsChecked ? claims : []) {
        if (((await zk.exists(path)) !== null) === exists) continue
        throw new Violation(
          'a restore leaves no false locks',
          `${name} keeps its session, but ${path} ${exists ? 'is gone' : 'is back'}`,
        )
      }
      const stored = await settingIn(zk)
      if (shown.size < WATCH_KINDS.length) return false
      for (const [kind, value] of shown)
        if (value !== stored)
          throw new Violation('watches miss nothing', `the ${kind} watch of ${name} shows ${value} instead of ${stored}`)
      return true
    } catch (error) {
      this.tolerate(error)
      return false
    }
  }
}

async function settingIn(zk: ZooKeeper): Promise<string | null> {
  try {
    return (await zk.get(SETTING)).text()
  } catch (error) {
    if (isZooKeeperError(error, 'NO_NODE')) return null
    throw error
  }
}
