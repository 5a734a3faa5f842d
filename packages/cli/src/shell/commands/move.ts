import { parentPath } from '@tskeeper/protocol'
import { ShellError } from '../../command/shell-error.ts'
import { applyPlan } from '../../subtree/apply-plan.ts'
import type { ChangePlan, PlanStep } from '../../subtree/change-plan.ts'
import { type NodeRef, planSubtreeCopy } from '../../subtree/copy-plan.ts'
import { absolutePathUnder, collectSubtree, type NodeRecordWithStat } from '../../subtree/node-record.ts'
import { COUNTERS_OPTION_HELP } from '../../subtree/sequence-counters.ts'
import { runInterruptibly } from '../../subtree/signal-interruption.ts'
import { forEachConcurrently, ignoreErrorCodes } from '../../subtree/tree-walk.ts'
import { pluralize } from '../../text/pluralize.ts'
import type { CommandContext, CommandInvocation, CommandResult, ShellCommand } from '../command.ts'
import { withPartialChangeReport } from '../partial-change-report.ts'
import { connectToNodeRef, refuseTargetInSource } from '../subtree/node-ref.ts'
import { ACL_OPTIONS, copyTargetOf, TTL_OPTION, verifyCopy, writeCopy } from '../subtree/write-copy.ts'
import { deleteQuotaAdvice, planQuotaMove } from './quota.ts'

/** Printed after a failed move. Completing it with `cp -f` leaves stale nodes in the target, such as already consumed queue jobs. */
const STALE_NODES = 'Nodes that a client has deleted from the source meanwhile stay in the copy: delete them there, too'

export const moveCommand: ShellCommand = {
  name: 'mv',
  synopsis: '[-a|-noacl] [-nottl] [-counters all|none] source target',
  purpose:
    'Moves a subtree with its ACLs, quotas, containers and TTLs, here or to another server (zk://host:port/path): copies it, compares both, and only then ' +
    'deletes the source.',
  options: [...ACL_OPTIONS, TTL_OPTION, { name: 'counters', value: 'all|none', help: COUNTERS_OPTION_HELP }],
  wordsMin: 2,
  wordsMax: 2,
  isExtra: true,
  isSafeguard: true,
  run: move,
}

async function move(call: CommandInvocation, outer: CommandContext): Promise<CommandResult> {
  const [from = '', to = ''] = call.words
  const source = await connectToNodeRef(from, outer)
  const target = await connectToNodeRef(to, outer)
  if (source.path === '/')
    throw new ShellError(`${from} cannot be deleted: copy it with cp -r -c`, { code: 'BAD_ARGUMENTS', path: '/' })
  refuseTargetInSource(source, target, 'moved')
  await refuseSameNode(source, target, outer)
  const deleting = `deleteall ${word(source.path)}${source.isHere ? '' : " on the source's servers"}`
  const counters = call.has('counters') ? `-counters ${call.value('counters')} ` : ''
  const flags = [...ACL_OPTIONS, TTL_OPTION].map(({ name }) => (call.has(name) ? `-${name} ` : '')).join('')
  const copyingAgain = `run cp -r ${flags}-f -c ${counters}${word(from)} ${word(to)}, and then ${deleting}`
  return runInterruptibly(outer, async (context) => {
    const subtree = copyTargetOf(target, call, context)
    const hasCounters = subtree.counters !== 'none'
    const hasAcl = subtree.acls !== 'none'
    const nodes = await collectSubtree(source.client, source.path, {
      ...subtree,
      hasAcl,
      hasCounters,
      hasTtls: subtree.keepsTtls,
    })
    refuseEphemerals(source, nodes)
    const quotas = await planQuotaMove(source, target, context)
    const plan = await planSubtreeCopy(subtree, await withContainers(source, nodes, context), source)
    const closed = await writeCopy(subtree, plan, context, copyingAgain)
    const copied = await withPartialChangeReport(target.path, async (recordChanges) => {
      recordChanges(`copied ${pluralize(nodes.size, 'node')}, and deleted none\n${STALE_NODES}\nTo finish, ${copyingAgain}`)
      const { nodes: again } = await verifyCopy(source, target, { context, hasAcl, isDeep: true, closed })
      refuseChangedChildren(source, nodes, again, hasCounters)
      await quotas.setOnTarget()
      return again
    })
    // A client may have created ephemeral nodes meanwhile. They stay, and so do their ancestors.
    const lasting = [...copied.values()].filter(({ kind }) => kind === 'persistent').reverse()
    const steps = lasting.map(({ path, stat }): PlanStep => {
      const cversion = hasCounters ? (stat.cversion + stat.numChildren) | 0 : -1
      return { type: 'delete', path: absolutePathUnder(source.path, path), seen: stat, cversion }
    })
    const report: ChangePlan['report'] = ({ done, isUnknown, hasConflict }) => {
      const rest = `the source still has ${isUnknown ? 'up to ' : ''}${steps.length - done.size} of ${steps.length} nodes`
      return hasConflict
        ? [
            `The copy is outdated, because another client has changed the source, and ${rest}`,
            STALE_NODES,
            `To finish, stop that client, ${copyingAgain}`,
          ]
        : [
            `The copy is complete, but ${rest}`,
            `To finish, run ${deleting} with the permission delete, unless clients still write there`,
          ]
    }
    await applyPlan(source.client, { steps, mayOpenParents: true, report }, context)
    await withPartialChangeReport(source.path, (recordChanges) => {
      recordChanges(
        `moved ${pluralize(copied.size, 'node')}\nTo finish, remove the source's quotas with ${deleteQuotaAdvice(source)}`,
      )
      return quotas.deleteFromSource()
    })
    return { out: [`Moved ${pluralize(copied.size, 'node')}`], json: { source: from, target: to, moved: copied.size } }
  })
}

/** Marks the containers, which would otherwise never be deleted. Apache's servers do not identify them. */
async function withContainers(
  { client, path: root }: NodeRef,
  nodes: ReadonlyMap<string, NodeRecordWithStat>,
  { operation }: CommandContext,
): Promise<NodeRecordWithStat[]> {
  const containers = new Set<string>()
  await forEachConcurrently(nodes.keys(), async (path) => {
    if (await client.isContainer(absolutePathUnder(root, path), operation).catch(ignoreErrorCodes('NO_NODE')))
      containers.add(path)
  })
  return Array.from(nodes, ([path, node]) => (containers.has(path) ? { ...node, mode: { mode: 'container' } } : node))
}

/** Quotes text that contains whitespace, for a suggested shell command. The shell has no escape characters. */
function word(text: string): string {
  const quote = text.includes('"') ? "'" : '"'
  return /\s/.test(text) ? quote + text + quote : text
}

/** Throws if the target is the root of a chroot that points at the source. The move would then delete the only copy. */
async function refuseSameNode(source: NodeRef, target: NodeRef, { operation }: CommandContext): Promise<void> {
  if (target.path !== '/' || target.client.chroot !== source.client.chroot + source.path) return
  const [one, other] = await Promise.all([source, target].map(({ client, path }) => client.exists(path, operation)))
  if (one != null && one.czxid === other?.czxid && one.ctime === other.ctime)
    throw new ShellError(`${source.text} and ${target.text} are the same node`, { code: 'BAD_ARGUMENTS', path: source.path })
}

/** Throws if the subtree has an ephemeral node, because that means that a client is still using the subtree. */
function refuseEphemerals(source: NodeRef, nodes: ReadonlyMap<string, NodeRecordWithStat>): void {
  const paths = [...nodes.values()]
    .filter(({ kind }) => kind === 'ephemeral')
    .map(({ path }) => absolutePathUnder(source.path, path))
  const [first] = paths
  if (first === undefined) return
  const message = `${source.text} is in use: ${first} is ephemeral and belongs to a client. Stop the clients first, or copy with cp -r -c`
  throw new ShellError(message, { code: 'BAD_ARGUMENTS', path: first, paths })
}

/**
 * Throws if a source child was deleted during the copy, because the move would bring that child back. If a child was both created and
 * deleted during the copy, source and target look equal, but the target would reuse its sequence number.
 */
function refuseChangedChildren(
  source: NodeRef,
  before: ReadonlyMap<string, NodeRecordWithStat>,
  after: ReadonlyMap<string, NodeRecordWithStat>,
  hasCounters: boolean,
): void {
  for (const [each, { stat }] of before) {
    const now = after.get(each)
    if (now !== undefined && (!hasCounters || now.stat.cversion === stat.cversion)) continue
    const path = absolutePathUnder(source.path, now === undefined ? parentPath(each) : each)
    throw new ShellError(`${source.text} is in use: the children of ${path} changed during the copy`, { code: 'NOT_EQUAL', path })
  }
}
