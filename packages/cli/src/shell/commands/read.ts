// get, ls and stat.

import { decodeText } from '@tskeeper/client'
import type { OptionSpec } from '../../command/option-parser.ts'
import { ShellError } from '../../command/shell-error.ts'
import { walkTree } from '../../subtree/tree-walk.ts'
import { dataJson, encodeBase64, statJson } from '../../text/json-values.ts'
import { statLines } from '../../text/stat-text.ts'
import {
  bracketedListText,
  type CommandInvocation,
  type CommandResult,
  optionHelpLines,
  type ReadCommand,
  type ReadCommandContext,
} from '../command.ts'

const WATCH: OptionSpec = { name: 'w', help: 'Watch for changes on the znode' }
const PRINT_STAT: OptionSpec = { name: 's', help: 'Print znode stats additionally' }

export const getCommand: ReadCommand = {
  name: 'get',
  synopsis: '[-s] [-w] [-b] [-x] path',
  purpose: 'Prints the data of a node.',
  options: [
    PRINT_STAT,
    WATCH,
    { name: 'b', help: 'Output data in base64 format' },
    { name: 'x', help: 'Output data in hexdump format' },
  ],
  wordsMin: 1,
  hasOptionTable: true,
  run: get,
}

export const lsCommand: ReadCommand = {
  name: 'ls',
  synopsis: '[-s] [-w] [-R] path',
  purpose: 'Lists the children of a node, or with -R everything below it.',
  options: [
    { name: 's', help: 'stat' },
    { name: 'w', help: 'watch' },
    { name: 'R', help: 'recurse' },
    { name: '?', help: 'help' },
  ],
  wordsMin: 0,
  run: list,
}

export const statCommand: ReadCommand = {
  name: 'stat',
  synopsis: '[-w] path',
  purpose: 'Prints the Stat of a node. In the shell, -w sets a watch, which also reports the creation of a missing node.',
  options: [{ name: 'w', help: 'watch' }],
  wordsMin: 1,
  run: stat,
}

async function get(call: CommandInvocation, context: ReadCommandContext): Promise<CommandResult> {
  const value = await context.client.get(call.path, watchOptions(call, context))
  const stat = call.has('s') ? statLines(value.stat) : []
  const { printBytes, isJson } = context
  if (printBytes !== undefined && !isJson && !call.has('x')) {
    if (!call.has('b')) printBytes(value.data)
    // The line after the data ends it: base64, or else an empty one before the Stat.
    const end = call.has('b') ? [encodeBase64(value.data)] : call.has('s') ? [''] : []
    return { out: [...end, ...stat], json: null }
  }
  return {
    out: [...dataLines(call, value), ...stat],
    json: { path: call.path, ...dataJson(value), stat: statJson(value.stat) },
  }
}

function dataLines(call: CommandInvocation, value: { readonly data: Uint8Array; readonly isNull: boolean }): string[] {
  if (value.isNull) return ['null']
  if (call.has('b')) return [encodeBase64(value.data)]
  if (call.has('x')) return hexdumpLines(value.data)
  return [decodeText(value.data)]
}

async function list(call: CommandInvocation, context: ReadCommandContext): Promise<CommandResult> {
  if (call.has('?')) {
    const help = ['usage: ls [options] path', ...optionHelpLines(call.command.options)]
    for (const line of help) context.print(line)
    throw call.usage()
  }
  if (call.words.length === 0) throw call.usage()
  const { path } = call
  if (call.has('R')) return listDeep(call, context)
  const options = watchOptions(call, context)
  const { children, stat } = await context.client.childrenWithStat(path, options)
  const sorted = children.sort()
  return {
    out: [bracketedListText(sorted), ...(call.has('s') ? statLines(stat) : [])],
    json: { path, children: sorted, stat: statJson(stat) },
  }
}

/** Prints each path as it is found, because the tree may be large. */
async function listDeep(call: CommandInvocation, context: ReadCommandContext): Promise<CommandResult> {
  const paths: string[] = []
  const show = (path: string): void => {
    if (context.isJson) paths.push(path)
    else context.print(path)
  }
  if (isWatchWanted(call, context)) await context.client.children(call.path, { ...context.operation, watch: context.watcher })
  for await (const { path, children } of walkTree(context.client, call.path, context.operation)) {
    if (path === call.path) show(path)
    for (const child of children) show(child)
    if (context.environment.isOutClosed?.()) break
  }
  return { json: { paths } }
}

async function stat(call: CommandInvocation, context: ReadCommandContext): Promise<CommandResult> {
  const { path } = call
  const found = await context.client.exists(path, watchOptions(call, context))
  if (found === null) throw new ShellError(`Node does not exist: ${path}`, { code: 'NO_NODE', path })
  return { out: statLines(found), json: { path, stat: statJson(found) } }
}

function watchOptions(
  call: CommandInvocation,
  context: ReadCommandContext,
): ReadCommandContext['operation'] & { watch?: ReadCommandContext['watcher'] } {
  return isWatchWanted(call, context) ? { ...context.operation, watch: context.watcher } : context.operation
}

/** In the deprecated syntax, any second argument requests a watch. */
function isWatchWanted(call: CommandInvocation, context: ReadCommandContext): boolean {
  if (call.words.length < 2) return call.has('w')
  const { name } = call.command
  const today = name === 'get' ? 'get [-s] [-w] path' : `${name} [-w] path`
  context.warn(`'${name} path [watch]' has been deprecated. Please use '${today}' instead.`)
  return true
}

const BYTES_PER_LINE = 16
const HEAD = [
  '         +-------------------------------------------------+',
  '         |  0  1  2  3  4  5  6  7  8  9  a  b  c  d  e  f |',
]
const RULE = '+--------+-------------------------------------------------+----------------+'

/** Formats the bytes as a table with 16 per line, next to their printable characters. */
export function hexdumpLines(bytes: Uint8Array): string[] {
  const lines = [...HEAD, RULE]
  for (let offset = 0; offset < bytes.length; offset += BYTES_PER_LINE) {
    const row = [...bytes.subarray(offset, offset + BYTES_PER_LINE)]
    const hex = row.map((byte) => ` ${byte.toString(16).padStart(2, '0')}`).join('')
    const text = row.map((byte) => (byte > 0x1f && byte < 0x7f ? String.fromCharCode(byte) : '.')).join('')
    const address = offset.toString(16).padStart(8, '0')
    lines.push(`|${address}|${hex.padEnd(3 * BYTES_PER_LINE)} |${text.padEnd(BYTES_PER_LINE)}|`)
  }
  return bytes.length === 0 ? [] : [...lines, RULE]
}
