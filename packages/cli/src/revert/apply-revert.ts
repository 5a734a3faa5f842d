// Checks and applies a revert plan. Nodes that have changed since the preview are skipped and reported.

import type { ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { hasNewReaders } from '@tskeeper/history/acl-comparison'
import type { PastNode } from '@tskeeper/history/past-tree'
import { formatAcl, Perm, parentPath } from '@tskeeper/protocol'
import { shownText } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'
import { applyPlan, CONFLICT_CODES, type PlanOutcome } from '../subtree/apply-plan.ts'
import type { ChangePlan, CreateModeOptions, PlanStep } from '../subtree/change-plan.ts'
import { dryRun, dryRunSetAcl } from '../subtree/dry-run.ts'
import type { LiveNode } from '../subtree/read-nodes.ts'
import type { CounterRaise } from '../subtree/sequence-counters.ts'
import type { SubtreeChangeContext } from '../subtree/signal-interruption.ts'
import { forEachConcurrently } from '../subtree/tree-walk.ts'
import { toShellError } from '../text/error-text.ts'
import type { RevertPlan, RevertStep } from './revert-plan.ts'

/**
 * Throws if the servers would refuse a step, so that a revert does not fail halfway. It dry-runs one step for each combination of
 * ACL and permission. `now` includes the parent of the subtree.
 */
export async function checkRevertSteps(
  client: ZooKeeper,
  { steps }: RevertPlan,
  now: ReadonlyMap<string, Pick<LiveNode, 'acl'>>,
): Promise<void> {
  const trials = new Map<string, RevertStep>()
  for (const step of steps) {
    const needed = { create: Perm.create, delete: Perm.delete, set: Perm.write, 'set-acl': Perm.admin }[step.type]
    const acl = now.get(step.type === 'create' || step.type === 'delete' ? parentPath(step.path) : step.path)?.acl
    const isOpen = acl?.some(({ scheme, perms }) => scheme === 'world' && (perms & needed) !== 0) ?? true
    if (!isOpen) trials.set(`${step.type} ${acl?.map(formatAcl).join()}`, step)
    // Servers may have TTL nodes disabled. Dry-run a TTL create at the first step's path, because its parent exists.
    if (step.type === 'create' && step.past.kind === 'ttl') trials.set('ttl', { ...step, path: steps[0]?.path ?? step.path })
  }
  await forEachConcurrently(trials.values(), async (step) => {
    const error = await tryStep(client, step)
    // Ignore conflicts, which the revert skips, and quota errors, which its own deletions may resolve.
    if (error === null || CONFLICT_CODES.has(error.code) || error.code === 'QUOTA_EXCEEDED') return
    const verb = { create: 'create', delete: 'delete', set: 'write', 'set-acl': 'set the ACL of' }[step.type]
    const what = step === trials.get('ttl') ? 'TTL nodes' : shownText(step.path)
    throw new CommandError(
      `Nothing was changed: the servers refuse to ${verb} ${what}\n${toShellError(error, step.path).message}`,
    )
  })
}

function tryStep(client: ZooKeeper, step: RevertStep): Promise<ZooKeeperError | null> {
  const { path } = step
  if (step.type === 'create') return dryRun(client, [{ type: 'create', path, acl: step.past.acl, ...kindOf(step.past) }])
  if (step.type === 'delete') return dryRun(client, [{ type: 'delete', path }])
  if (step.type === 'set') return dryRun(client, [{ type: 'set', path, data: null }])
  return dryRunSetAcl(client, path, step.past.acl)
}

/** On an unexpected error, a lost connection or an interruption, throws an error that says how much was done. */
export function applyRevert(
  client: ZooKeeper,
  plan: RevertPlan,
  context: SubtreeChangeContext,
  raises: ReadonlyMap<string, CounterRaise> = new Map(),
): Promise<PlanOutcome> {
  // These nodes have gained readers that must not see the old data, so their ACL and data are reverted atomically.
  const exposed = new Set(
    plan.steps.flatMap((step) => (step.type === 'set' && hasNewReaders(step.past.acl, step.now.acl) ? [step.path] : [])),
  )
  const lists = new Set(plan.steps.flatMap(({ type, path }) => (type === 'set-acl' && exposed.has(path) ? [path] : [])))
  const steps = plan.steps.flatMap((step): PlanStep[] => {
    const { type, path } = step
    if (type === 'create') return [{ type, path, data: step.past.data, acl: step.past.acl, kind: kindOf(step.past) }]
    const seen = step.now.stat
    if (type === 'delete') return [{ type, path, seen }]
    const { data, acl } = step.past
    if (type === 'set-acl') return lists.has(path) ? [] : [{ type, path, seen, acl }]
    return [{ type, path, seen, data, acl: lists.has(path) ? acl : null, oldLength: seen.dataLength }]
  })
  const report: ChangePlan['report'] = ({ done, isUnknown }) => {
    if (done.size === 0 && !isUnknown) return ['No node was reverted']
    const count = `${done.size} of ${new Set(steps.map(({ path }) => path)).size} nodes were reverted`
    return [`The revert is incomplete: ${count}${isUnknown ? ', and more may have been' : ''}. Run it again with the same moment`]
  }
  return applyPlan(client, { steps, raises, skipsChanged: true, report }, context)
}

function kindOf({ kind, ttlMs }: PastNode): CreateModeOptions {
  if (kind === 'ttl' && ttlMs !== null) return { mode: 'ttl', ttlMs }
  return { mode: kind === 'container' ? 'container' : 'persistent' }
}
