// The parts that `cp`, `mv` and `import` share.

import type { OptionSpec } from '../../command/option-parser.ts'
import { ShellError } from '../../command/shell-error.ts'
import { applyPlan } from '../../subtree/apply-plan.ts'
import {
  addSequenceCounterRaises,
  type CopyDestination,
  isTimedPause,
  type NodeRef,
  type SubtreeCopyPlan,
} from '../../subtree/copy-plan.ts'
import { absolutePathUnder, collectSubtree, type NodeRecordWithStat } from '../../subtree/node-record.ts'
import { parseCounterPolicy } from '../../subtree/sequence-counters.ts'
import type { SubtreeChangeContext } from '../../subtree/signal-interruption.ts'
import { differenceText, diffSubtrees } from '../../subtree/subtree-diff.ts'
import type { CommandContext, CommandInvocation } from '../command.ts'

/** The number of paths that an error shows as text. The JSON output has all of them. */
const DISPLAYED_MAX = 20

function shortened(lines: readonly string[]): string[] {
  return [...lines.slice(0, DISPLAYED_MAX), ...(lines.length > DISPLAYED_MAX ? [`and ${lines.length - DISPLAYED_MAX} more`] : [])]
}

export const ACL_OPTIONS: readonly OptionSpec[] = [
  { name: 'a', group: 'acl', help: "gives every node exactly the source's ACL, even where that opens a protected target" },
  { name: 'noacl', group: 'acl', help: 'drops the ACLs: new nodes are open to everybody, unless they inherit an ACL' },
]

export const TTL_OPTION: OptionSpec = { name: 'nottl', help: 'drops the TTLs, so that the copies of TTL nodes are permanent' }

/** Builds the destination of a copy from its path and the options `-f`, `-counters`, `TTL_OPTION` and `ACL_OPTIONS`. */
export function copyTargetOf(
  { client, path }: Pick<NodeRef, 'client' | 'path'>,
  call: CommandInvocation,
  { operation, warn }: SubtreeChangeContext,
): CopyDestination {
  const counters = parseCounterPolicy('-counters', call.value('counters'))
  const acls = call.has('a') ? 'exact' : call.has('noacl') ? 'none' : 'protective'
  return {
    client,
    root: path,
    operation,
    warn,
    counters,
    acls,
    keepsTtls: !call.has(TTL_OPTION.name),
    mayOverwrite: call.has('f'),
  }
}

/**
 * Writes the copied nodes. Returns the paths that have kept their own ACL or inherited one (`acl.inherit`), instead of the source's.
 * Without `-f`, throws and lists the paths if any target node other than `/` already exists.
 */
export async function writeCopy(
  target: CopyDestination,
  plan: SubtreeCopyPlan,
  context: CommandContext,
  nextStep = 'run it again with -f',
): Promise<ReadonlySet<string>> {
  const { existing, steps, isTopKept } = plan
  const [first] = existing
  if (first !== undefined && !target.mayOverwrite) {
    const lines = [`${existing.length} of ${steps.length} nodes exist already, and nothing was changed:`, ...shortened(existing)]
    if (!context.isJson && existing.length > 1) for (const line of lines) context.print(line)
    throw new ShellError(`Node already exists: ${first}`, { code: 'NODE_EXISTS', path: first, paths: existing })
  }
  if (isTopKept) context.warn('/ keeps its own data and access control list: -f replaces them')
  const { closed } = await applyPlan(target.client, await addSequenceCounterRaises(target, plan, nextStep), context)
  return new Set([...closed, ...plan.keptAcls])
}

export interface CopyCheckOptions {
  readonly context: CommandContext
  readonly hasAcl: boolean
  /** Whether the descendants were copied, too. */
  readonly isDeep: boolean
  /** The target paths whose ACL is kept or inherited, and so is expected to differ from the source's. */
  readonly closed: ReadonlySet<string>
}

/**
 * Reads both subtrees again, and throws if a source node is missing or different in the target. Ephemeral nodes are ignored, and
 * so are extra nodes in the target. Returns the nodes of the source, and the number of expected ACL differences.
 */
export async function verifyCopy(
  source: NodeRef,
  target: NodeRef,
  options: CopyCheckOptions,
): Promise<{ readonly nodes: ReadonlyMap<string, NodeRecordWithStat>; readonly otherAclCount: number }> {
  const { context, hasAcl, isDeep, closed } = options
  const reading = { operation: context.operation, hasAcl }
  const [sourceNodes, targetNodes] = await Promise.all([
    collectSubtree(source.client, source.path, reading),
    collectSubtree(target.client, target.path, closed.size === 0 ? reading : { ...reading, onHidden: () => undefined }),
  ])
  const found = diffSubtrees(sourceNodes, targetNodes).filter(({ sign, path }) => {
    const isCopied = (isDeep || path === '/') && !isTimedPause(path)
    return sign !== '+' && isCopied && sourceNodes.get(path)?.kind !== 'ephemeral'
  })
  const differences = found.filter(
    ({ path, fields }) => fields.join() !== 'acl' || !closed.has(absolutePathUnder(target.path, path)),
  )
  if (differences.length === 0) return { nodes: sourceNodes, otherAclCount: found.length }
  const lines = [
    `${source.text} and ${target.text} are not equal after the copy: somebody else may have changed them meanwhile`,
    ...shortened(differences.map(differenceText)),
  ]
  throw new ShellError(lines.join('\n'), { code: 'NOT_EQUAL', path: target.path, paths: differences.map(({ path }) => path) })
}
