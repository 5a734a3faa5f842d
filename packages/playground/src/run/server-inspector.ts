// Reads the state of one server from its disk and its memory, without changing either.

import { TreeWalk } from '@tskeeper/core'
import { isEpochStart } from '@tskeeper/protocol/basics'
import { ByteReader, ByteWriter, readStat } from '@tskeeper/protocol/server'
import type { ObservedReplica } from '@tskeeper/server/internals'
import { DATA_DIRECTORY, databaseOf, durableEntries, type Machine, type ServerNode } from '@tskeeper/simulator'
import { summarizeTxn, type TxnSummary } from './format.ts'

const EPOCH_FILE = `${DATA_DIRECTORY}/version-2/currentEpoch`

export type DisplayedServerRole = 'leader' | 'follower' | 'observer' | 'standalone' | 'read-only' | 'looking' | 'down'
export type TreeNode = { readonly path: string; readonly data: string; readonly isEphemeral: boolean }

export class ServerInspector {
  readonly node: ServerNode
  readonly id: number
  readonly machine: Machine
  /** The last zxid that this server knows to be committed. Its tree may be ahead, because a restart replays the whole log. */
  committedZxid = 0

  constructor(node: ServerNode) {
    this.node = node
    this.id = node.id
    this.machine = node.machine
  }

  get role(): DisplayedServerRole {
    return this.machine.isUp ? (this.node.server?.mode ?? 'looking') : 'down'
  }

  get isServing(): boolean {
    return !['down', 'looking', 'read-only'].includes(this.role)
  }

  get epoch(): number {
    const { disk } = this.node.disk
    return disk.exists(EPOCH_FILE) ? Number(new TextDecoder().decode(disk.readFile(EPOCH_FILE))) : 0
  }

  get lastZxid(): number {
    return Math.max(this.log(1)[0]?.zxid ?? 0, isEpochStart(this.committedZxid) ? 0 : this.committedZxid)
  }

  /** Reads the server's private database. The simulator's probe is only a fallback, because it works only after the server has served. */
  private get database(): ObservedReplica['database'] | null {
    const { server } = this.node
    if (server === null) return null
    const replica = Reflect.get(server, 'replica') as (ObservedReplica & { readonly isUnloaded: boolean }) | undefined
    if (replica === undefined) return databaseOf(this.machine.name)
    return replica.isUnloaded ? null : replica.database
  }

  /** Whether the tree has changes that may never be committed. No client can read it then. */
  get isTreeAhead(): boolean {
    return this.role === 'looking' && (this.database?.lastZxid ?? 0) > this.committedZxid
  }

  /** Refreshes `committedZxid`. Call after each simulator event. */
  update(): void {
    if (this.isServing) this.committedZxid = this.database?.lastZxid ?? this.committedZxid
  }

  /** The last entries that are safely on the disk. */
  log(count: number): TxnSummary[] {
    return durableEntries(this.node.disk.disk, count).map(summarizeTxn)
  }

  /** The data of a node in this server's tree; null if it has no such node. */
  dataOf(path: string): string | null {
    const tree = this.database?.tree
    const node = tree?.findPath(path) ?? 0
    return node === 0 ? null : new TextDecoder().decode(tree?.data(node) ?? undefined)
  }

  /** Up to `countMax` nodes by path, without the root and the server's own nodes. Null if the server has no tree in memory. */
  tree(countMax: number): TreeNode[] | null {
    const tree = this.database?.tree
    if (tree === undefined) return null
    const nodes: TreeNode[] = []
    const walk = new TreeWalk(tree, tree.findPath('/'))
    for (walk.advance(); walk.next !== 0 && nodes.length < countMax; walk.advance()) {
      const path = tree.path(walk.next)
      if (`${path}/`.startsWith('/zookeeper/')) continue
      const stat = new ByteWriter()
      tree.nodes.writeStat(walk.next, stat)
      const data = new TextDecoder().decode(tree.data(walk.next)?.slice(0, 200))
      nodes.push({ path, data, isEphemeral: readStat(new ByteReader(stat.written())).ephemeralOwner !== 0n })
    }
    walk.close()
    return nodes.sort((one, other) => (one.path < other.path ? -1 : 1))
  }
}
