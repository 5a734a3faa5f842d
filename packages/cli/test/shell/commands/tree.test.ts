import { expect, test } from 'vitest'
import { parseOptions } from '../../../src/command/option-parser.ts'
import { CommandInvocation, type ReadCommandContext } from '../../../src/shell/command.ts'
import { treeCommand } from '../../../src/shell/commands/tree.ts'

const LEVELS = 5000

async function linesOfChain(isJson: boolean): Promise<string[]> {
  const lines: string[] = []
  const childrenWithStat = async (path: string) => ({ children: path.length < 2 * LEVELS ? ['a'] : [], stat: { dataLength: 0 } })
  const context = { client: { childrenWithStat }, operation: {}, isJson, print: (line: string) => lines.push(line) }
  await treeCommand.run(
    new CommandInvocation(treeCommand, parseOptions(['/a'], treeCommand.options)),
    context as unknown as ReadCommandContext,
  )
  return lines
}

test('tree draws thousands of levels', async () => {
  const lines = await linesOfChain(false)
  expect([lines.length, lines.at(-1)]).toEqual([LEVELS, `${'    '.repeat(LEVELS - 2)}└── a`])
})

test('tree writes thousands of levels as JSON', async () => {
  const [text = ''] = await linesOfChain(true)
  let node = JSON.parse(text)
  while (node.children.length > 0) node = node.children[0]
  expect(node).toEqual({ path: '/a'.repeat(LEVELS), dataLength: 0, children: [] })
})
