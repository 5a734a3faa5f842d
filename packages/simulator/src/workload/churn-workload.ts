// Changes a few paths again and again, in every way, so that one snapshot overlaps several incarnations of the same node. It checks nothing
// itself: `SnapshotReplayChecker` replays the snapshots.

import { type Acl, isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { SeededRandom } from '@tskeeper/core'
import { parentOf, type TreeModel } from '../invariants/tree-model.ts'

const TOP_PATH = '/churn'
const PATHS = ['a', 'b', 'a/a', 'a/b', 'b/a', 'a/a/a'].map((name) => `${TOP_PATH}/${name}`)
const QUOTA_PATH = `/zookeeper/quota${TOP_PATH}`
const EVERYBODY: Acl = { perms: 31, scheme: 'world', id: 'anyone' }
const NOW = Number.POSITIVE_INFINITY
/** Errors that are expected, because other clients and the container reaper change the same nodes. */
const REFUSALS: readonly string[] = ['NO_NODE', 'NODE_EXISTS', 'NOT_EMPTY', 'NO_CHILDREN_FOR_EPHEMERALS']
/** The number of other errors that a series of steps tolerates: enough for a few lost connections, but not for a long outage. */
const FAILURES_MAX = 4

type Builder = ReturnType<ZooKeeper['transaction']>

export interface ChurnClient {
  readonly zk: ZooKeeper
  /** Closes the session, and begins another. */
  renew(): Promise<unknown>
}

/** Runs `count` steps in sequence. Switches paths every few steps, so that later writes do not hide an incorrect replay. */
export async function runNodeChurn(client: ChurnClient, model: TreeModel, choice: number, count: number): Promise<string> {
  const random = new SeededRandom(choice)
  const steps = new Steps(client, model, random)
  let path = random.pick(PATHS)
  let failureCount = 0
  for (let left = count; left > 0; left--) {
    if (random.below(5) === 0) path = random.pick(PATHS)
    await steps.take(path).catch((error: unknown) => {
      if (!isZooKeeperError(error) || (!REFUSALS.includes(error.code) && ++failureCount > FAILURES_MAX)) throw error
    })
  }
  return `of ${count} steps`
}

class Steps {
  private readonly client: ChurnClient
  private readonly model: TreeModel
  private readonly random: SeededRandom

  constructor(client: ChurnClient, model: TreeModel, random: SeededRandom) {
    this.client = client
    this.model = model
    this.random = random
  }

  take(path: string): Promise<unknown> {
    const { client, model, random } = this
    const { zk } = client
    const node = model.at(path)
    if (path === TOP_PATH) return zk.create(path, '', { acl: aclOf(0) })
    if (node === null) {
      const isPossible = model.at(parentOf(path))?.stat.ephemeralOwner === 0n
      return isPossible ? zk.create(path, this.data(), this.nature()) : this.take(parentOf(path))
    }
    const dice = random.below(100)
    if (dice < 20) return zk.set(path, this.data())
    if (dice < 40) return zk.setAcl(path, this.acl())
    if (dice < 90 && node.stat.ephemeralOwner === zk.sessionId) return this.succeed(path)
    if (dice < 55) return zk.create(`${path}/${random.pick(['a', 'b'])}`, this.data(), this.nature())
    if (dice < 80) return node.stat.numChildren === 0 ? zk.delete(path) : this.removal(path).commit()
    return dice < 95 ? this.tree(this.removal(path), path).commit() : this.switchQuota()
  }

  /** Deletes an ephemeral node by closing its session, often just after a change, and creates another node at its path. */
  private async succeed(path: string): Promise<unknown> {
    const { client, random } = this
    if (random.below(3) === 0) await client.zk.set(path, this.data())
    if (random.below(3) === 0) await client.zk.setAcl(path, this.acl())
    await client.renew()
    return this.tree(client.zk.transaction(), path).commit()
  }

  /** A multi that deletes the subtree. */
  private removal(path: string): Builder {
    const multi = this.client.zk.transaction()
    for (const one of [path, ...this.model.descendants(path, NOW)].reverse()) multi.delete(one)
    return multi
  }

  /** Adds a new node to the multi, perhaps with children and a further change. */
  private tree(multi: Builder, path: string): Builder {
    multi.create(path, this.data(), { acl: this.acl() })
    for (const name of this.random.pick([[], ['a'], ['b'], ['b', 'a']]))
      multi.create(`${path}/${name}`, this.data(), this.nature())
    if (this.random.below(4) === 0) multi.set(this.random.pick([path, parentOf(path)]), this.data())
    return multi
  }

  private async switchQuota(): Promise<unknown> {
    const { zk } = this.client
    const limits = `${QUOTA_PATH}/zookeeper_limits`
    const usage = `${QUOTA_PATH}/zookeeper_stats`
    if ((await zk.exists(QUOTA_PATH)) !== null) return zk.transaction().delete(usage).delete(limits).delete(QUOTA_PATH).commit()
    return zk.transaction().create(QUOTA_PATH).create(limits, 'count=1000,bytes=-1').create(usage).commit()
  }

  private nature(): NonNullable<Parameters<Builder['create']>[2]> {
    const mode = this.random.pick([
      'persistent',
      'persistent',
      'ephemeral',
      'ephemeral',
      'ephemeral',
      'container',
      'ttl',
    ] as const)
    return mode === 'ttl' ? { mode, acl: this.acl(), ttlMs: 300 } : { mode, acl: this.acl() }
  }

  /**
   * Picks an ACL that grants everyone all permissions. A snapshot omits new nodes with new ACLs, so most ACLs are reused: the top node's
   * ACL always stays in use.
   */
  private acl(): Acl[] {
    return this.random.pick([[EVERYBODY], [EVERYBODY], aclOf(0), aclOf(0), aclOf(this.random.below(256))])
  }

  private data(): string {
    return 'x'.repeat(this.random.below(40))
  }
}

function aclOf(host: number): Acl[] {
  return [EVERYBODY, { perms: 1, scheme: 'ip', id: `10.8.0.${host}` }]
}
