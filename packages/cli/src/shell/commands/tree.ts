// tree, find and du, which draw, search and measure a subtree.

import { decodeText } from '@tskeeper/client'
import { baseName, parentPath } from '@tskeeper/protocol'
import { ShellError } from '../../command/shell-error.ts'
import { nodeKindOfStat } from '../../subtree/node-record.ts'
import { depthBelow, forEachConcurrently, type WalkedNode, walkTree } from '../../subtree/tree-walk.ts'
import type { CommandInvocation, CommandResult, ReadCommand, ReadCommandContext } from '../command.ts'

export const treeCommand: ReadCommand = {
  name: 'tree',
  synopsis: '[-d depth] [-s] [path]',
  purpose: 'Draws a subtree.',
  options: [
    { name: 'd', value: 'depth', help: 'levels below the path' },
    { name: 's', help: 'shows the data size of each node' },
  ],
  wordsMin: 0,
  wordsMax: 1,
  isExtra: true,
  run: tree,
}

export const findCommand: ReadCommand = {
  name: 'find',
  synopsis: '[-name pattern] [-type kind] [-size bytes] [-text text] [path]',
  purpose: 'Prints the paths of the nodes that match all given conditions.',
  options: [
    { name: 'name', value: 'pattern', help: 'name of the node; * is any text and ? any character' },
    { name: 'type', value: 'kind', help: 'persistent or ephemeral' },
    { name: 'size', value: 'bytes', help: 'bytes of data: 10, +10 for more, -10 for less' },
    { name: 'text', value: 'text', help: 'text that the data must contain' },
  ],
  wordsMin: 0,
  wordsMax: 1,
  isExtra: true,
  run: find,
}

export const duCommand: ReadCommand = {
  name: 'du',
  synopsis: '[-d depth] [path]',
  purpose: 'Adds up the nodes and the bytes of data at and below each path.',
  options: [{ name: 'd', value: 'depth', help: 'the number of levels to list below the path (default: 1)' }],
  wordsMin: 0,
  wordsMax: 1,
  isExtra: true,
  run: du,
}

async function tree(call: CommandInvocation, context: ReadCommandContext): Promise<CommandResult> {
  const root = rootOf(call)
  const nodes = new Map<string, WalkedNode>()
  const levels = depthOf(call, Number.POSITIVE_INFINITY)
  const walk = walkReadable(root, context, levels)
  for await (const node of walk.nodes) nodes.set(node.path, node)
  const top = nodes.get(root)
  if (top === undefined) return { json: null }
  if (context.isJson) context.print(treeJson(top, nodes))
  else draw(top, nodes, call.has('s'), context)
  return { json: null, exitCode: walk.exitCode() }
}

function childrenOf(node: WalkedNode, nodes: ReadonlyMap<string, WalkedNode>): WalkedNode[] {
  return node.children.flatMap((path) => nodes.get(path) ?? [])
}

/** Prints line by line, because the drawing of a deep tree can be longer than any string. */
function draw(top: WalkedNode, nodes: ReadonlyMap<string, WalkedNode>, hasSizes: boolean, context: ReadCommandContext): void {
  const waiting = [{ node: top, text: top.path, indent: '' }]
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const { node, text, indent } = next
    context.print(hasSizes ? `${text} (${node.stat.dataLength})` : text)
    for (const [index, child] of childrenOf(node, nodes).reverse().entries()) {
      const [branch, below] = index === 0 ? ['└── ', '    '] : ['├── ', '│   ']
      waiting.push({ node: child, text: indent + branch + baseName(child.path), indent: indent + below })
    }
  }
}

/** Serializes without recursion, because `JSON.stringify` would overflow the stack on a deep tree. */
function treeJson(top: WalkedNode, nodes: ReadonlyMap<string, WalkedNode>): string {
  let text = ''
  const waiting: (WalkedNode | string)[] = [top]
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    if (typeof next === 'string') {
      text += next
      continue
    }
    text += `{"path":${JSON.stringify(next.path)},"dataLength":${next.stat.dataLength},"children":[`
    waiting.push(']}')
    for (const [index, child] of childrenOf(next, nodes).reverse().entries()) {
      if (index > 0) waiting.push(',')
      waiting.push(child)
    }
  }
  return text
}

async function find(call: CommandInvocation, context: ReadCommandContext): Promise<CommandResult> {
  const matches = matcherOf(call)
  const text = call.value('text')
  const found: string[] = []
  const walk = walkReadable(rootOf(call), context)
  await forEachConcurrently(filtered(walk.nodes, matches), async ({ path }) => {
    const isFound = text === null || decodeText((await context.client.get(path, context.operation)).data).includes(text)
    if (isFound) found.push(path)
  })
  // Concurrent reads may have added the paths out of order.
  found.sort()
  return { out: found, json: { paths: found }, exitCode: walk.exitCode() }
}

async function* filtered(nodes: AsyncGenerator<WalkedNode>, matches: (node: WalkedNode) => boolean): AsyncGenerator<WalkedNode> {
  for await (const node of nodes) if (matches(node)) yield node
}

function matcherOf(call: CommandInvocation): (node: WalkedNode) => boolean {
  const tests: ((node: WalkedNode) => boolean)[] = []
  const name = call.value('name')
  if (name !== null) {
    const pattern = globPattern(name)
    tests.push(({ path }) => pattern.test(baseName(path)))
  }
  const kind = call.value('type')
  if (kind !== null) {
    if (kind !== 'persistent' && kind !== 'ephemeral') throw new ShellError(`-type must be persistent or ephemeral, not ${kind}`)
    tests.push(({ stat }) => nodeKindOfStat(stat) === kind)
  }
  const size = call.value('size')
  if (size !== null) tests.push(sizeTest(size))
  return (node) => tests.every((test) => test(node))
}

function sizeTest(text: string): (node: WalkedNode) => boolean {
  const match = /^([+-]?)(\d+)$/.exec(text)
  if (match === null) throw new ShellError(`-size must be a number of bytes such as 10, +10 or -10, not ${text}`)
  const size = Number(match[2])
  if (match[1] === '+') return ({ stat }) => stat.dataLength > size
  if (match[1] === '-') return ({ stat }) => stat.dataLength < size
  return ({ stat }) => stat.dataLength === size
}

function globPattern(glob: string): RegExp {
  const escaped = glob
    .replaceAll(/[.+^${}()|[\]\\]/g, '\\$&')
    .replaceAll('*', '.*')
    .replaceAll('?', '.')
  return new RegExp(`^${escaped}$`, 's')
}

async function du(call: CommandInvocation, context: ReadCommandContext): Promise<CommandResult> {
  const root = rootOf(call)
  const levels = depthOf(call, 1)
  const usages = new Map<string, { nodes: number; bytes: number }>()
  const walk = walkReadable(root, context)
  for await (const { path, stat } of walk.nodes) {
    for (let at = path, depth = depthBelow(root, path); depth >= 0; depth--, at = parentPath(at)) {
      if (depth > levels) continue
      const usage = usages.get(at) ?? { nodes: 0, bytes: 0 }
      usage.nodes++
      usage.bytes += stat.dataLength
      usages.set(at, usage)
    }
  }
  const rows = [...usages].map(([path, usage]) => ({ path, ...usage })).sort((left, right) => (left.path < right.path ? -1 : 1))
  return { out: subtreeSizeTable(rows), json: { paths: rows }, exitCode: walk.exitCode() }
}

/** Walks a subtree, and skips unreadable nodes with a warning. The exit code is then 1, as for the system's `find`. */
function walkReadable(
  root: string,
  context: ReadCommandContext,
  levels = Number.POSITIVE_INFINITY,
): { nodes: AsyncGenerator<WalkedNode>; exitCode(): number } {
  let exitCode = 0
  const onDenied = (path: string): void => {
    exitCode = 1
    context.warn(`skipped ${path}: Insufficient permission`)
  }
  return { nodes: walkTree(context.client, root, context.operation, { levels, onDenied }), exitCode: () => exitCode }
}

function rootOf(call: CommandInvocation): string {
  return call.words.length === 0 ? '/' : call.path
}

function depthOf(call: CommandInvocation, otherwise: number): number {
  const depth = call.int('d') ?? otherwise
  if (depth < 0) throw call.usage()
  return depth
}

/** The totals of a subtree. */
interface UsageRow {
  readonly path: string
  readonly nodes: number
  readonly bytes: number
}

/** Formats a header and one line per row, with the numbers right-aligned. */
export function subtreeSizeTable(rows: readonly UsageRow[]): string[] {
  const nodesWidth = columnWidth(rows, 'nodes')
  const bytesWidth = columnWidth(rows, 'bytes')
  const line = (nodes: string, bytes: string, path: string): string =>
    `${nodes.padStart(nodesWidth)}  ${bytes.padStart(bytesWidth)}  ${path}`
  return [line('nodes', 'bytes', 'path'), ...rows.map(({ nodes, bytes, path }) => line(String(nodes), String(bytes), path))]
}

function columnWidth(rows: readonly UsageRow[], column: 'nodes' | 'bytes'): number {
  return rows.reduce((width, row) => Math.max(width, String(row[column]).length), column.length)
}
