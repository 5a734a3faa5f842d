// Operations that change the shape of the tree and use every kind of read. They check nothing themselves: `ClientTrafficChecker`
// compares each reply with the model.

import type { ZooKeeper } from '@tskeeper/client'
import type { NodeHistory } from '../invariants/node-history.ts'
import { parentOf } from '../invariants/tree-model.ts'
import type { Operation, TreeReadKind } from '../scenario/scenario.ts'

const TOP_PATH = '/tree'
const QUOTA_PATH = `/zookeeper/quota${TOP_PATH}`
const USAGE_PATH = `${QUOTA_PATH}/zookeeper_stats`
/** The parents that one multi creates. */
const PARENT_COUNT = 2
/** Clients choose paths from this many recent changes. */
const RECENT_COUNT = 40

export class TreeWorkload {
  private readonly nodes: NodeHistory
  private readonly newValue: () => string

  constructor(nodes: NodeHistory, newValue: () => string) {
    this.nodes = nodes
    this.newValue = newValue
  }

  async carryOut(zk: ZooKeeper, operation: Operation & { readonly kind: `tree-${string}` }): Promise<string> {
    switch (operation.kind) {
      case 'tree-cycle':
        return this.cycle(zk, operation.width, operation.isEphemeral, operation.isLastKept)
      case 'tree-quota':
        return this.setQuota(zk, operation.countMax)
      case 'tree-set': {
        const path = this.recentPath(operation.choice)
        await zk.set(path, this.newValue())
        return path
      }
      case 'tree-acl': {
        const path = this.recentPath(operation.choice)
        // Each ACL is new to the servers, and still grants all permissions to everyone.
        const everybody = { perms: 31, scheme: 'world', id: 'anyone' }
        await zk.setAcl(path, [
          everybody,
          { perms: 1, scheme: 'ip', id: `10.9.${operation.choice >> 8}.${operation.choice & 255}` },
        ])
        return path
      }
      case 'tree-read': {
        const path = this.recentPath(operation.choice)
        await read(zk, operation.read, path, operation.isWatched)
        return `${operation.read} ${path}`
      }
    }
  }

  /**
   * Creates several parents in one multi. Each in turn gets children, is listed and is deleted. So the next parent reuses the
   * freed records, with the same czxid and cversion.
   */
  private async cycle(zk: ZooKeeper, width: number, isEphemeral: boolean, isLastKept: boolean): Promise<string> {
    const name = this.newValue().slice(1)
    const parents = Array.from({ length: PARENT_COUNT }, (_, index) => `${TOP_PATH}/${name}-${index}`)
    await this.createTop(zk)
    await zk.multi(parents.map((path) => ({ type: 'create', path, data: '' })))
    for (const [index, parent] of parents.entries()) {
      const children = Array.from({ length: width }, (_, child) => `${parent}/${index}-${child}`)
      const filling = zk.transaction()
      for (const child of children) filling.create(child, 'data', { mode: isEphemeral ? 'ephemeral' : 'persistent' })
      await filling.commit()
      await zk.children(parent)
      if (isLastKept && index === parents.length - 1) break
      await zk.multi([...children, parent].map((path) => ({ type: 'delete', path })))
    }
    return name
  }

  private async setQuota(zk: ZooKeeper, countMax: number): Promise<string> {
    await this.createTop(zk)
    const limits = `count=-1,bytes=-1=;countHardLimit=${countMax}`
    await zk.transaction().create(QUOTA_PATH).create(`${QUOTA_PATH}/zookeeper_limits`, limits).create(USAGE_PATH).commit()
    return limits
  }

  private async createTop(zk: ZooKeeper): Promise<void> {
    if ((await zk.exists(TOP_PATH)) === null) await zk.put(TOP_PATH, '')
  }

  /** A recently changed node below `TOP_PATH`, or its parent. It may no longer exist. */
  private recentPath(choice: number): string {
    const recent = this.nodes.changes.slice(-RECENT_COUNT).filter(({ path }) => path.startsWith(`${TOP_PATH}/`))
    const path = recent[(choice >> 1) % recent.length]?.path
    return path === undefined ? TOP_PATH : choice % 2 === 0 ? path : parentOf(path)
  }
}

function read(zk: ZooKeeper, kind: TreeReadKind, path: string, isWatched: boolean): Promise<unknown> {
  const options = isWatched ? { watch: () => {} } : {}
  switch (kind) {
    case 'data':
      return zk.get(path, options)
    case 'exists':
      return zk.exists(path, options)
    case 'children':
      return zk.children(path, options)
    case 'children-and-stat':
      return zk.childrenWithStat(path, options)
    case 'acl':
      return zk.getAcl(path)
    case 'descendants':
      return zk.getAllChildrenNumber(parentOf(path))
    case 'ephemerals':
      return zk.getEphemerals(parentOf(path))
    case 'usage':
      return zk.get(USAGE_PATH)
    case 'multi':
      return zk.multiRead(
        [parentOf(path), path, USAGE_PATH].flatMap((path) => (['children', 'get'] as const).map((type) => ({ type, path }))),
      )
  }
}
