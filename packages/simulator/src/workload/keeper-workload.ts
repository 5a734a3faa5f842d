// Bursts of requests with Keeper's extensions, and ordinary writes, all on the same few nodes. `KeeperModel` judges the results.

import type { ZooKeeper } from '@tskeeper/client'
import { SeededRandom } from '@tskeeper/core'
import { CreateMode, KeeperOp, Op, Perm, type Stat } from '@tskeeper/protocol/server'
import {
  isKeeperReadOp,
  isMultiOp,
  type KeeperOperation,
  type KeeperRequest,
  predictKeeperWrite,
} from '../invariants/clickhouse-keeper-model.ts'
import { deleteChangeFor } from '../invariants/transaction.ts'
import { parentOf, type TransactionStamp, type TreeModel } from '../invariants/tree-model.ts'
import type { WorkloadClientDeps } from './client-deps.ts'
import { KeeperSession, OPTION_BYTES_BY_READ_OP } from './keeper-session.ts'

const ROOT = '/house'
const PARENTS = [ROOT, ROOT, `${ROOT}/a`, `${ROOT}/b`]
const PATHS = ['a', 'b', 'c', 'd', 'a/a', 'a/b', 'b/a', 'b/b'].map((name) => `${ROOT}/${name}`)
const { checkNotExists, createIfNotExists, checkStat, tryRemove, filteredList, listWithData } = KeeperOp
const WRITES = [checkNotExists, createIfNotExists, createIfNotExists, checkStat, checkStat, tryRemove, Op.setData]
const MULTI_OPS = [...WRITES, ...WRITES, Op.create, Op.delete, Op.check]
const MULTI_READ_OPS = [...OPTION_BYTES_BY_READ_OP.keys(), listWithData, listWithData]
const OPS = [...WRITES, Op.multi, Op.multi, Op.multi, filteredList, listWithData, listWithData, Op.multiRead, Op.multiRead]
const MODES = [CreateMode.persistent, CreateMode.ephemeral]
const RARE_MODES = [CreateMode.container, CreateMode.container, CreateMode.persistentSequential]
const ANY_STAT: Stat = {
  ...{ czxid: -1, mzxid: -1, ctime: -1, mtime: -1, version: -1, cversion: -1, aversion: -1 },
  ...{ ephemeralOwner: -1n, dataLength: -1, numChildren: -1, pzxid: -1 },
}

export class KeeperWorkload {
  private readonly deps: WorkloadClientDeps
  private readonly newValue: () => string
  private session: KeeperSession | null = null

  constructor(deps: WorkloadClientDeps, newValue: () => string) {
    this.deps = deps
    this.newValue = newValue
  }

  /** Pipelines several requests, sometimes followed by a closeSession. */
  async burst(choice: number): Promise<string> {
    const random = new SeededRandom(choice)
    const server = random.pick(this.deps.connectString.split(','))
    if (this.session?.isUsable !== true) this.session = new KeeperSession(this.deps, server.replace(/:.*/, ''))
    const { session } = this
    await session.ready
    if (!session.isUsable) return 'has no connection'
    let { model, stamp } = this.foresee(session.id)
    const replies = Array.from({ length: 2 + random.below(6) }, () => {
      const request = this.request(random, model, stamp)
      if (!isKeeperReadOp(request.op)) {
        model = predictKeeperWrite(model, stamp, request).after
        stamp = { ...stamp, zxid: stamp.zxid + 1 }
      }
      return session.sendRequest(request)
    })
    if (random.next() < 0.15) session.close()
    await Promise.all(replies)
    return `${replies.length} requests`
  }

  /** Sends an ordinary write through the tskeeper client. */
  async plainWrite(zk: ZooKeeper, choice: number): Promise<string> {
    const random = new SeededRandom(choice)
    const path = random.pick(PATHS)
    await random.pick<() => Promise<unknown>>([
      () => zk.create(path, this.newValue(), { mode: random.pick(['persistent', 'ephemeral']) }),
      () => zk.set(path, this.newValue()),
      () => zk.setAcl(path, [{ scheme: 'world', id: 'anyone', perms: Perm.all }]),
      () => zk.delete(path),
    ])()
    return path
  }

  /** Predicts the next write's zxid and the tree after all pending proposals, so that conditions on uncommitted state often hold. */
  private foresee(sessionId: bigint): { model: TreeModel; stamp: TransactionStamp } {
    const { history, nodes } = this.deps
    const model = nodes.model.copy()
    let zxid = history.lastCommitted + 1
    for (let next = history.transactions.get(zxid); next !== undefined; next = history.transactions.get(++zxid)) {
      const changes = next.type === Op.closeSession ? model.ephemerals(next.sessionId, zxid).map(deleteChangeFor) : next.changes
      for (const change of changes) model.apply(next, change)
    }
    return { model, stamp: { zxid, sessionId, timeMs: 0 } }
  }

  private request(random: SeededRandom, model: TreeModel, stamp: TransactionStamp): KeeperRequest {
    if (model.at(ROOT) === null) {
      const part = { ...this.part(random, createIfNotExists, model), path: ROOT, mode: CreateMode.persistent }
      return { op: createIfNotExists, parts: [part] }
    }
    const op = random.pick(OPS)
    if (!isMultiOp(op)) return { op, parts: [this.part(random, op, model)] }
    const parts: KeeperOperation[] = []
    for (let left = 1 + random.below(5); left > 0; left--) {
      if (op === Op.multiRead) parts.push(this.part(random, random.pick(MULTI_READ_OPS), model))
      else parts.push(this.part(random, random.pick(MULTI_OPS), predictKeeperWrite(model, stamp, { op, parts }).after))
    }
    return { op, parts }
  }

  private part(random: SeededRandom, type: number, model: TreeModel): KeeperOperation {
    const chance = (share: number): boolean => random.next() < share
    const isOnParent = OPTION_BYTES_BY_READ_OP.has(type) ? chance(0.8) : type === checkStat && chance(0.3)
    const paths = isOnParent ? PARENTS : PATHS
    // Prefer paths for which the operation can succeed. Otherwise nearly every multi would fail.
    const needsNode = type !== createIfNotExists && type !== Op.create && type !== checkNotExists
    const likely = paths.filter((one) => model.at(needsNode ? one : parentOf(one)) !== null)
    const path = random.pick(likely.length > 0 && chance(0.8) ? likely : paths)
    // Some conditions describe the committed tree, which pending writes may have outdated.
    const stat = (chance(0.25) ? this.deps.nodes.model : model).at(path)?.stat ?? ANY_STAT
    const field = random.pick(Object.keys(ANY_STAT)) as keyof Stat
    const value = stat[field]
    const error = chance(0.3) ? random.pick([-1, 1]) : 0
    return {
      type,
      path,
      data: this.newValue() + '.'.repeat(random.below(3)),
      mode: random.pick(type === createIfNotExists && chance(0.15) ? RARE_MODES : MODES),
      version: chance(0.6) ? -1 : stat.version + Number(chance(0.3)),
      stat: { ...(chance(0.3) ? stat : ANY_STAT), [field]: typeof value === 'bigint' ? value + BigInt(error) : value + error },
      isWatched: chance(0.3),
      filter: random.pick([0, 0, 1, 2]),
      wantsStats: chance(0.8),
      wantsData: chance(0.8),
    }
  }
}
