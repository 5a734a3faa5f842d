// Plans the steps that return a subtree to an earlier state.

import { hasNewReaders } from '@tskeeper/history/acl-comparison'
import { shownData } from '@tskeeper/history/data-preview'
import type { PastNode } from '@tskeeper/history/past-tree'
import { isSameNodeData } from '@tskeeper/history/tree-difference'
import { baseName, childPath, hasMaskedPasswordHash, PIN_NAME, parentPath, withoutTemporaryEntries } from '@tskeeper/protocol'
import { shownText } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'
import { type PastTreeView, truncatedResponseError } from '../history/query-history.ts'
import type { LiveNode } from '../subtree/read-nodes.ts'
import { isSameAcl } from '../subtree/subtree-diff.ts'
import { maskPasswordHash } from '../text/acl-text.ts'
import { aclChangeText, dataChangeText } from '../text/change-text.ts'

export type RevertStep =
  | { readonly type: 'create'; readonly path: string; readonly past: PastNode }
  | { readonly type: 'set'; readonly path: string; readonly past: PastNode; readonly now: LiveNode }
  | { readonly type: 'set-acl'; readonly path: string; readonly past: PastNode; readonly now: LiveNode }
  | { readonly type: 'delete'; readonly path: string; readonly now: LiveNode }

export interface RevertPlan {
  /** Creations with parents first, then changes, then deletions with parents last. */
  readonly steps: readonly RevertStep[]
  /** Newer nodes that are not deleted: ephemeral nodes, which clients still use, and their ancestors. */
  readonly kept: readonly string[]
  /** Former ephemeral nodes. They are not recreated, because only their clients can do that. */
  readonly gone: readonly string[]
  /** Nodes that cannot be recreated, because an ephemeral node now exists at their path or at an ancestor's path. */
  readonly blocked: readonly string[]
  /**
   * Nodes whose ACL cannot be reverted, because this session lacks the admin permission. If the current ACL allows additional readers, the
   * data is not reverted either.
   */
  readonly locked: readonly string[]
  /**
   * Pin nodes that recipes created after the target moment. A pin keeps the servers from deleting a container that holds data, so
   * the revert keeps it.
   */
  readonly pins: readonly string[]
}

const SYSTEM_PATH = '/zookeeper'
/** The nodes in which the servers count the usage of a quota. */
const QUOTA_USAGE = /^\/zookeeper\/quota\/.*\/zookeeper_stats$/

/** Yields the nodes of the past subtree at `root`, parents first, without the subtrees at `omitted`. */
export function* walkPastSubtree(
  tree: Pick<PastTreeView, 'node'>,
  root: string,
  omitted: ReadonlySet<string> = new Set(),
): Generator<[path: string, node: PastNode]> {
  const waiting = [root]
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    if (omitted.has(path)) continue
    const node = path === SYSTEM_PATH ? null : tree.node(path)
    if (node === null && path !== root && path !== SYSTEM_PATH) throw truncatedResponseError(path)
    if (node === null) continue
    if (node === 'denied' || node.acl.some(hasMaskedPasswordHash)) throw unreadableNodeError(path)
    // Drop the temporary ACL entries that another command, such as `cp`, may have had on the node at that moment.
    yield [path, { ...node, acl: withoutTemporaryEntries(node.acl) }]
    for (const name of [...node.children].reverse()) waiting.push(path === '/' ? `/${name}` : `${path}/${name}`)
  }
}

export function unreadableNodeError(path: string): CommandError {
  return new CommandError(
    `You may not see all of ${shownText(path)}: log in as the super user, or name the directory with --data`,
  )
}

/**
 * Adds a pin child to each past node that was persistent and had data, if the live node is a container or TTL node. Otherwise
 * the servers would delete the reverted node after its last child. Its past children are no protection: clients may delete them,
 * and they may be containers now, too.
 */
export function addContainerPins(then: Map<string, PastNode>, reapablePaths: readonly string[]): void {
  for (const path of reapablePaths) {
    const node = then.get(path)
    if (node?.kind !== 'persistent' || (node.data?.length ?? 0) === 0) continue
    if (node.children.includes(PIN_NAME)) continue
    const stat = { ...node.stat, cversion: 0, numChildren: 0 }
    then.set(childPath(path, PIN_NAME), { ...node, data: new Uint8Array(0), children: [], stat })
  }
}

/** `mustStay` selects nodes that are not deleted, although they are newer than the target moment. */
export function planRevert(
  then: ReadonlyMap<string, PastNode>,
  now: ReadonlyMap<string, LiveNode>,
  mustStay: (path: string) => boolean = () => false,
): RevertPlan {
  const creations: RevertStep[] = []
  const changes: RevertStep[] = []
  const deletions: RevertStep[] = []
  const gone: string[] = []
  const locked: string[] = []
  const pins: string[] = []
  const blocked = new Set<string>()
  for (const [path, node] of then) {
    const live = now.get(path)
    const isEphemeralNow = live !== undefined && live.stat.ephemeralOwner !== 0n
    if (node.kind === 'ephemeral') {
      if (!isEphemeralNow) gone.push(path)
    } else if (isEphemeralNow || blocked.has(parentPath(path))) blocked.add(path)
    else if (live === undefined) creations.push({ type: 'create', path, past: node })
    else {
      // Servers mask password hashes for users without the admin permission.
      const isLocked = live.acl.some(hasMaskedPasswordHash)
      const acl = isLocked ? node.acl.map(maskPasswordHash) : node.acl
      const wouldReveal = isLocked && hasNewReaders(acl, live.acl)
      if (!isSameNodeData(node.data, live.data) && !QUOTA_USAGE.test(path) && !wouldReveal)
        changes.push({ type: 'set', path, past: node, now: live })
      if (isSameAcl(acl, live.acl)) continue
      if (isLocked) locked.push(path)
      else changes.push({ type: 'set-acl', path, past: node, now: live })
    }
  }
  const wasLasting = (path: string): boolean => (then.get(path)?.kind ?? 'ephemeral') !== 'ephemeral'
  const kept = new Set<string>()
  for (const [path, node] of [...now].reverse()) {
    if (wasLasting(path)) continue
    if (node.stat.ephemeralOwner !== 0n || kept.has(path)) {
      if (!then.has(path) || node.stat.ephemeralOwner === 0n) kept.add(path)
      kept.add(parentPath(path))
    } else if (baseName(path) === PIN_NAME && node.stat.numChildren === 0 && wasLasting(parentPath(path))) pins.push(path)
    else if (!mustStay(path)) deletions.push({ type: 'delete', path, now: node })
  }
  return {
    steps: [...creations, ...changes, ...deletions],
    kept: [...kept].filter((path) => now.has(path) && !wasLasting(path)).sort(),
    gone,
    blocked: [...blocked],
    locked,
    pins,
  }
}

/** One line, such as `~ /a  "now" -> "then"`. */
export function revertStepText(step: RevertStep): string {
  const path = shownText(step.path)
  switch (step.type) {
    case 'create':
      return `+ ${path}  ${shownData(step.past.data)}`
    case 'set':
      return `~ ${path}  ${dataChangeText(step.now.data, step.past.data)}`
    case 'set-acl':
      return `~ ${path}  access list ${aclChangeText(step.now.acl, step.past.acl)}`
    case 'delete':
      return `- ${path}  ${shownData(step.now.data)}`
  }
}
