import { collectSubtree, type NodeRecord, type ReadSubtreeOptions } from '../../subtree/node-record.ts'
import { differenceText, diffSubtrees, type SubtreeDifference } from '../../subtree/subtree-diff.ts'
import type { CommandContext, CommandInvocation, CommandResult, ShellCommand } from '../command.ts'
import { connectToNodeRef } from '../subtree/node-ref.ts'

export const diffCommand: ShellCommand = {
  name: 'diff',
  synopsis: '[-a] [-v] left right',
  purpose: 'Compares two subtrees, here or on other servers (zk://host:port/path). Exit code 1 if they differ.',
  options: [
    { name: 'a', help: 'compare the access control lists, too' },
    { name: 'v', help: 'show the parts of data and access control lists that differ' },
  ],
  wordsMin: 2,
  wordsMax: 2,
  isExtra: true,
  run: diff,
}

async function diff(call: CommandInvocation, context: CommandContext): Promise<CommandResult> {
  const [leftText = '', rightText = ''] = call.words
  const left = await connectToNodeRef(leftText, context)
  const right = await connectToNodeRef(rightText, context)
  let hidden = 0
  const options: ReadSubtreeOptions = { operation: context.operation, hasAcl: call.has('a'), onHidden: () => hidden++ }
  const [leftNodes, rightNodes] = await Promise.all([
    collectSubtree(left.client, left.path, options),
    collectSubtree(right.client, right.path, options),
  ])
  if (hidden > 0) context.warn('Some password hashes were not compared, because reading them requires the admin permission')
  const differences = diffSubtrees(leftNodes, rightNodes)
  const details = call.has('v') ? await detailsOf(leftNodes, rightNodes) : () => ''
  return {
    out: differences.map((found) => differenceText(found) + details(found)),
    json: { left: leftText, right: rightText, differences: differences.map((found) => ({ ...found })) },
    exitCode: differences.length === 0 ? 0 : 1,
  }
}

/** Imports the diff code on demand, so that the shell starts without it. */
async function detailsOf(
  left: ReadonlyMap<string, NodeRecord>,
  right: ReadonlyMap<string, NodeRecord>,
): Promise<(difference: SubtreeDifference) => string> {
  const { aclChangeText, dataChangeText } = await import('../../text/change-text.ts')
  return ({ path, fields }) => {
    const before = left.get(path)
    const after = right.get(path)
    if (before === undefined || after === undefined) return ''
    const data = fields.includes('data') ? `  ${dataChangeText(before.data, after.data)}` : ''
    return fields.includes('acl') ? `${data}  access list ${aclChangeText(before.acl ?? [], after.acl ?? [])}` : data
  }
}
