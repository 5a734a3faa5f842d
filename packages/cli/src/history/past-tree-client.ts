// Wraps a past tree in the client's read interface, so that the shell's read commands work on it.

import {
  type AclValue,
  type ChildrenOptions,
  type ChildrenValue,
  type NodeValue,
  type Stat,
  ZooKeeperError,
} from '@tskeeper/client'
import type { PastNode } from '@tskeeper/history/past-tree'
import { PIN_NAME } from '@tskeeper/protocol'
import type { TreeClient } from '../subtree/tree-client.ts'
import type { TreeView } from './query-history.ts'

export class PastTreeClient implements TreeClient {
  private readonly tree: TreeView

  constructor(tree: TreeView) {
    this.tree = tree
  }

  async get(path: string): Promise<NodeValue> {
    const { data, stat } = this.node(path)
    return { data: data ?? new Uint8Array(0), isNull: data === null, stat }
  }

  async exists(path: string): Promise<Stat | null> {
    const node = this.tree.node(path)
    if (node === 'denied') throw denied(path)
    return node?.stat ?? null
  }

  async children(path: string, options?: ChildrenOptions): Promise<string[]> {
    return (await this.childrenWithStat(path, options)).children
  }

  async childrenWithStat(path: string, options?: ChildrenOptions): Promise<ChildrenValue> {
    const { children, stat } = this.node(path)
    return { children: children.filter((name) => options?.withPin === true || name !== PIN_NAME), stat }
  }

  async getAcl(path: string): Promise<AclValue> {
    const { acl, stat } = this.node(path)
    return { acl: [...acl], stat }
  }

  private node(path: string): PastNode {
    const node = this.tree.node(path)
    if (node === 'denied') throw denied(path)
    if (node === null) throw new ZooKeeperError('NO_NODE', `there was no ${path}`, { path })
    return node
  }
}

function denied(path: string): ZooKeeperError {
  return new ZooKeeperError('NO_AUTH', `you had no permission to read ${path}`, { path })
}
