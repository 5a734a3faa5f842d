// Checks the nodes that servers delete by themselves: containers that have lost their last child, and expired TTL nodes. Times
// are those in the transactions, from the leader's clock.

import { hexText } from '@tskeeper/protocol/basics'
import { Op } from '@tskeeper/protocol/server'
import type { DecodedNodeChange, Transaction } from './transaction.ts'
import { Violation } from './violation.ts'

interface ReapableNode {
  /** 0 for a container. */
  readonly ttlMs: number
  /** The time of its creation or last change. */
  changedMs: number
  childCount: number
  hasHadChildren: boolean
}

export class ReapedNodeChecker {
  private readonly nodes = new Map<string, ReapableNode>()

  /** Adds the next committed change. */
  changed(transaction: Transaction, { kind, path, ttlMs }: DecodedNodeChange): void {
    if (kind === 'acl') return
    const node = this.nodes.get(path)
    if (kind === 'set') {
      if (node !== undefined) node.changedMs = transaction.timeMs
      return
    }
    const parent = this.nodes.get(path.slice(0, path.lastIndexOf('/')))
    if (kind === 'delete') {
      if (transaction.type === Op.deleteContainer) checkReaped(transaction, path, node)
      this.nodes.delete(path)
      if (parent !== undefined) parent.childCount--
      return
    }
    if (ttlMs !== null) this.nodes.set(path, { ttlMs, changedMs: transaction.timeMs, childCount: 0, hasHadChildren: false })
    if (parent === undefined) return
    parent.childCount++
    parent.hasHadChildren = true
  }

  /** The paths that the servers have yet to delete: containers, and also TTL nodes if all clocks are reliable. */
  waiting(areClocksTrue: boolean): readonly string[] {
    return [...this.nodes]
      .filter(([, node]) => node.childCount === 0 && (node.ttlMs === 0 ? node.hasHadChildren : areClocksTrue))
      .map(([path]) => path)
  }
}

function checkReaped({ zxid, timeMs }: Transaction, path: string, node: ReapableNode | undefined): void {
  const fault = reasonAgainst(timeMs, node)
  if (fault !== null) throw new Violation('nothing is reaped early', `${hexText(zxid)} deletes ${path}, ${fault}`)
}

function reasonAgainst(timeMs: number, node: ReapableNode | undefined): string | null {
  if (node === undefined) return 'which is neither a container nor a TTL node'
  if (node.childCount > 0) return `which has ${node.childCount} children`
  if (node.ttlMs === 0) return node.hasHadChildren ? null : 'a container that has never had a child'
  const ageMs = timeMs - node.changedMs
  return ageMs > node.ttlMs ? null : `which was changed ${ageMs} ms before and may live for ${node.ttlMs} ms`
}
