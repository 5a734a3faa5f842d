// A simple model of the tree at every zxid, built from the committed transactions. It shares no code with the servers' tree: a node is an
// immutable object, and each change appends a new one.

import type { Stat } from '@tskeeper/protocol/server'
import { type DecodedNodeChange, deleteChangeFor, type Transaction } from './transaction.ts'

export interface ModelNode {
  readonly data: string
  /** See `aclText`. */
  readonly acl: string
  readonly stat: Stat
}

/** The fields of a transaction that its changes depend on. */
export type TransactionStamp = Pick<Transaction, 'zxid' | 'timeMs' | 'sessionId'>

/** The state of a path from `zxid` on; null without a node. */
interface Version {
  readonly zxid: number
  readonly node: ModelNode | null
}

/** False for the root and the /zookeeper subtree, which servers create and change without transactions. */
export function isModelledPath(path: string): boolean {
  return !/^\/($|zookeeper($|\/))/.test(path)
}

export function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/')) || '/'
}

export class TreeModel {
  private readonly versions = new Map<string, Version[]>()
  /** For each path, all children that it has ever had. */
  private readonly childPaths = new Map<string, string[]>()

  /** The state at `zxid`, without its history. */
  copy(zxid: number = Number.POSITIVE_INFINITY): TreeModel {
    const copy = new TreeModel()
    for (const [path, versions] of this.versions) copy.versions.set(path, versions.filter((one) => one.zxid <= zxid).slice(-1))
    for (const [path, children] of this.childPaths) copy.childPaths.set(path, [...children])
    return copy
  }

  /** All paths that have ever had a node. */
  paths(): string[] {
    return [...this.versions.keys()]
  }

  at(path: string, zxid: number = Number.POSITIVE_INFINITY): ModelNode | null {
    return this.versions.get(path)?.findLast((version) => version.zxid <= zxid)?.node ?? null
  }

  /** The states of the path at `from`, and after each change up to `to`. */
  between(path: string, from: number, to: number): (ModelNode | null)[] {
    const later = (this.versions.get(path) ?? []).filter(({ zxid }) => zxid > from && zxid <= to)
    return [this.at(path, from), ...later.map(({ node }) => node)]
  }

  /** The zxid of the last change of the path; 0 for none. */
  lastChange(path: string): number {
    return this.versions.get(path)?.at(-1)?.zxid ?? 0
  }

  /** The full paths of the children. */
  children(path: string, zxid: number): string[] {
    return (this.childPaths.get(path) ?? []).filter((child) => this.at(child, zxid) !== null)
  }

  descendants(path: string, zxid: number): string[] {
    return this.children(path, zxid).flatMap((child) => [child, ...this.descendants(child, zxid)])
  }

  ephemerals(sessionId: bigint, zxid: number): string[] {
    return this.paths().filter((path) => this.at(path, zxid)?.stat.ephemeralOwner === sessionId)
  }

  apply(transaction: TransactionStamp, change: DecodedNodeChange): void {
    const { zxid } = transaction
    const { kind, path } = change
    if (!this.versions.has(path)) {
      this.versions.set(path, [])
      append(this.childPaths, parentOf(path), path)
    }
    this.put(path, zxid, changed(this.at(path), transaction, change))
    const parent = this.at(parentOf(path))
    if (parent === null || (kind !== 'create' && kind !== 'delete')) return
    const { stat } = parent
    const numChildren = stat.numChildren + (kind === 'create' ? 1 : -1)
    // `parentCounter` counts only child creations, while the cversion counts both creations and deletions.
    const cversion = change.parentCounter === undefined ? stat.cversion + 1 : 2 * change.parentCounter - numChildren
    this.put(parentOf(path), zxid, { ...parent, stat: { ...stat, numChildren, cversion, pzxid: zxid } })
  }

  /** Resets the tree at `zxid` to its state at `backupZxid`, and deletes the ephemeral nodes whose owners are not in `sessions`. */
  restore(zxid: number, backupZxid: number, sessions: ReadonlyMap<bigint, unknown>): void {
    for (const path of this.paths()) this.put(path, zxid, this.at(path, backupZxid))
    for (const path of this.paths()) {
      const sessionId = this.at(path)?.stat.ephemeralOwner ?? 0n
      if (sessionId !== 0n && !sessions.has(sessionId)) this.apply({ zxid, timeMs: 0, sessionId }, deleteChangeFor(path))
    }
  }

  private put(path: string, zxid: number, node: ModelNode | null): void {
    const versions = this.versions.get(path) as Version[]
    // Keep only the last version for each zxid, because no client may see the state between two operations of a multi.
    if (versions.at(-1)?.zxid === zxid) versions.pop()
    versions.push({ zxid, node })
  }
}

function changed(
  node: ModelNode | null,
  { zxid, timeMs, sessionId }: TransactionStamp,
  change: DecodedNodeChange,
): ModelNode | null {
  const { kind, data, acl } = change
  const written = { mzxid: zxid, mtime: timeMs, dataLength: data.length }
  if (kind === 'delete') return null
  if (node === null) {
    const ephemeralOwner = change.isEphemeral ? sessionId : 0n
    const counters = { version: 0, cversion: 0, aversion: 0, numChildren: 0 }
    return { data, acl, stat: { ...written, ...counters, czxid: zxid, ctime: timeMs, pzxid: zxid, ephemeralOwner } }
  }
  const { stat } = node
  if (kind === 'acl') return { ...node, acl, stat: { ...stat, aversion: stat.aversion + 1 } }
  return { ...node, data, stat: { ...stat, ...written, version: stat.version + 1 } }
}

function append(lists: Map<string, string[]>, key: string, item: string): void {
  const list = lists.get(key)
  if (list === undefined) lists.set(key, [item])
  else list.push(item)
}
