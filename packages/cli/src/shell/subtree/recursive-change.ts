import { applyPlan } from '../../subtree/apply-plan.ts'
import type { ChangePlan } from '../../subtree/change-plan.ts'
import { runInterruptibly } from '../../subtree/signal-interruption.ts'
import { walkTree } from '../../subtree/tree-walk.ts'
import { LOST_REPLY_TEXT } from '../../text/error-text.ts'
import type { SessionCommandContext } from '../command.ts'

/** Applies the plan for all paths of a subtree, which come parents first. Returns the number of changed nodes. */
export function applyRecursiveChange(
  root: string,
  outer: SessionCommandContext,
  verb: string,
  planFor: (paths: string[]) => Omit<ChangePlan, 'report'>,
): Promise<number> {
  return runInterruptibly(outer, async (context) => {
    const paths: string[] = []
    for await (const { path } of walkTree(context.client, root, { ...context.operation, withPin: true })) paths.push(path)
    const report: ChangePlan['report'] = ({ done, isUnknown }) => [
      ...(done.size > 0 ? [`Before that, the command ${verb} ${done.size} of ${paths.length} nodes`] : []),
      ...(isUnknown ? [LOST_REPLY_TEXT] : []),
    ]
    return (await applyPlan(context.client, { ...planFor(paths), report }, context)).doneCount
  })
}
