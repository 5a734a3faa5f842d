// `tskeeper diff`: compares a subtree at two moments.

import { shownData } from '@tskeeper/history/data-preview'
import type { PastNode } from '@tskeeper/history/past-tree'
import { differingFields, type NodeDifference } from '@tskeeper/history/tree-difference'
import { hexText, shownText } from '@tskeeper/protocol/basics'
import { BufferedOutput } from '../command/buffered-output.ts'
import { readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { aclChangeText, dataChangeText } from '../text/change-text.ts'
import { aclJson, dataJson, type JsonValue } from '../text/json-values.ts'
import { POINT_IN_TIME_HELP, parsePointInTime } from '../text/time-arguments.ts'
import { INEXACT_TREE_WARNING } from './gap-warnings.ts'
import { HISTORY_LOCATION_OPTIONS, locateHistory, singlePathArgument } from './history-location.ts'
import { queryHistory } from './query-history.ts'

const SYNTAX = {
  command: 'tskeeper diff',
  operands: 'PATH',
  description:
    'Compares a subtree at two moments: - is deleted, + is created, ~ is changed. The exit code is 1 if there are differences.\n' +
    `MOMENT is ${POINT_IN_TIME_HELP}.`,
  options: {
    from: { value: 'MOMENT', isRequired: true, help: 'the earlier moment' },
    to: { value: 'MOMENT', help: 'the later moment (default: now)' },
    json: { help: 'print one JSON object per line' },
    ...HISTORY_LOCATION_OPTIONS,
  },
  hasLongOptionsOnly: true,
} as const

export async function runDiff(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const { from, to, json } = given.values
  const typed = singlePathArgument(given.positionals, SYNTAX)
  const nowMs = Date.now()
  const toMoment = to === undefined ? null : parsePointInTime('--to', to, nowMs, (line) => environment.error(line))
  const fromMoment = parsePointInTime('--from', from, nowMs, (line) => environment.error(line))
  const { place: location, path } = await locateHistory(given.values, typed, environment)
  const query = { ask: 'difference', path, from: fromMoment, to: toMoment } as const
  const output = new BufferedOutput(environment)
  let count = 0
  for await (const item of queryHistory(location, query, environment)) {
    if (item.item === 'tree' && !item.isExact) environment.error(INEXACT_TREE_WARNING)
    if (item.item === 'denied') environment.error(`skipped ${shownText(item.path)}: Insufficient permission\n`)
    if (item.item !== 'difference') continue
    output.write(json ? differenceJson(item.difference) : differenceText(item.difference))
    count++
  }
  output.flush()
  return count === 0 ? 0 : 1
}

function differenceText({ path, before, after }: NodeDifference): string {
  const name = shownText(path)
  if (before === null) return `+ ${name}  ${shownData(after?.data ?? null)}\n`
  if (after === null) return `- ${name}  ${shownData(before.data)}\n`
  const fields = differingFields(before, after)
  const data = fields.includes('data') ? `  ${dataChangeText(before.data, after.data)}` : ''
  const acl = fields.includes('acl') ? `  access list ${aclChangeText(before.acl, after.acl)}` : ''
  return `~ ${name} (${fields.join(', ')})${data}${acl}\n`
}

function differenceJson({ path, before, after }: NodeDifference): string {
  return `${JSON.stringify({ path, before: nodeJson(before), after: nodeJson(after) })}\n`
}

function nodeJson(node: PastNode | null): JsonValue {
  if (node === null) return null
  const { data, stat, acl } = node
  return {
    ...dataJson({ data: data ?? new Uint8Array(0), isNull: data === null }),
    version: stat.version,
    mtimeMs: stat.mtime,
    mzxid: hexText(stat.mzxid),
    ephemeralOwner: hexText(stat.ephemeralOwner),
    acl: aclJson(acl),
  }
}
