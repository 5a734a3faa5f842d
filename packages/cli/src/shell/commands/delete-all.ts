import { ShellError } from '../../command/shell-error.ts'
import { BATCH_SIZE } from '../../subtree/change-plan.ts'
import { maxArguments } from '../argument-count.ts'
import type { CommandCall, CommandResult, NodeCommand, NodeContext } from '../command.ts'
import { changeEachNode } from '../subtree/recursive-change.ts'

export const deleteAllCommand: NodeCommand = {
  name: 'deleteall',
  synopsis: 'path [-b batch size]',
  purpose: 'Deletes a node and everything below it, children first, with one transaction per batch.',
  options: [{ name: 'b', value: 'batch size', help: 'the number of nodes in each transaction' }],
  wordsMin: 1,
  check: maxArguments(1),
  run: removeAll,
}

async function removeAll(call: CommandCall, context: NodeContext): Promise<CommandResult> {
  const batchSize = batchSizeOf(call)
  const { path } = call
  const refusal = new ShellError('Failed to delete some node(s) in the subtree!', { code: 'NOT_EMPTY', path })
  const deleted = await changeEachNode(path, context, 'deleted', (paths) => ({
    steps: paths.reverse().map((each) => ({ type: 'delete', path: each })),
    batchSize,
    refusal,
    nextStep: 'run it again. It needs the permission delete, and fails while other clients add nodes',
  }))
  return { json: { path, deleted } }
}

function batchSizeOf(call: CommandCall): number {
  const text = call.value('b')
  if (text === null) return BATCH_SIZE
  if (!/^[+-]?\d+$/.test(text)) throw new ShellError('-b argument must be an int value')
  return Math.max(1, Number(text))
}
