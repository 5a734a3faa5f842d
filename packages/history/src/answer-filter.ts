// Leaves nodes and changes out of an answer, so that a revert does not download what it does not need. A filter only saves
// work: a server may ignore it.

import { baseName, childPath, parentPath } from '@tskeeper/protocol'
import { hexText } from '@tskeeper/protocol/basics'
import { ENTRIES_DIRECTORY, FLAT_JOB, parseJobName } from '@tskeeper/protocol/layouts'
import type { Change } from './node-change.ts'
import type { PastNode } from './past-tree.ts'

export interface AnswerFilter {
  /** These nodes come without their data and their descendants. */
  readonly pruned?: readonly string[] | undefined
  /**
   * A tree has no nodes for the jobs of queues. With `names`, their parents still list them. The changes of jobs have no data and
   * no ACLs.
   */
  readonly jobs?: 'names' | 'none' | undefined
  /** Only the changes of these sessions are wanted. The ids are in hexadecimal, as `hexText` writes them. */
  readonly sessions?: readonly string[] | undefined
}

/** Whether the node is named like a job. Outside a directory of entries, it is a job only if it has no children. */
export function hasJobName(path: string): boolean {
  return FLAT_JOB.test(baseName(path)) || isEntryPath(path)
}

export function isJob(path: string, node: Pick<PastNode, 'stat'> | null | undefined): boolean {
  return isEntryPath(path) || (FLAT_JOB.test(baseName(path)) && !node?.stat.numChildren)
}

export function isEntryPath(path: string): boolean {
  return baseName(parentPath(path)) === ENTRIES_DIRECTORY && parseJobName(baseName(path)) !== null
}

/** The names of the node's children that are no jobs. */
export function childrenWithoutJobs(tree: { node(path: string): PastNode | null }, path: string, node: PastNode): string[] {
  return node.children.filter((name) => {
    const child = childPath(path, name)
    return !hasJobName(child) || !(isEntryPath(child) || isJob(child, tree.node(child)))
  })
}

/** Null if the filter drops the change. */
export function filterChange(change: Change, { pruned = [], jobs, sessions }: AnswerFilter): Change | null {
  const { path, deed } = change
  if (sessions?.includes(hexText(change.sessionId)) === false) return null
  if (pruned.some((top) => path.startsWith(`${top}/`))) return null
  if (!('data' in deed) || !(pruned.includes(path) || (jobs !== undefined && hasJobName(path)))) return change
  return { ...change, deed: deed.type === 'created' ? { ...deed, data: null, acl: [] } : { ...deed, data: null } }
}
