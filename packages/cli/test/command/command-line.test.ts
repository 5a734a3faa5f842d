import { expect, test } from 'vitest'
import { FakeEnvironment } from '../../../../tests/support/fake-environment.ts'
import { readRestoreArguments } from '../../src/backup/restore-options.ts'
import { readCommandLine } from '../../src/command/command-line.ts'

const SYNTAX = {
  command: 'tskeeper try',
  operands: 'PATH',
  description: 'Tries it.',
  options: {
    to: { value: 'MOMENT', isRequired: true, help: 'the moment' },
    yes: { short: 'y', help: 'do not ask' },
  },
} as const

test('the help is generated from the options', () => {
  const environment = new FakeEnvironment()
  expect(readCommandLine(SYNTAX, ['-h'], environment)).toBeNull()
  expect(environment.stdout).toBe(`\
Usage: tskeeper try PATH --to MOMENT [--yes]
Tries it.

  --to MOMENT  the moment
  -y, --yes    do not ask
`)
})

test('with long options only, words with one dash stay positional and a value may start with a dash', () => {
  const read = (...args: string[]) => readCommandLine({ ...SYNTAX, hasLongOptionsOnly: true }, args, new FakeEnvironment())
  expect(read('-size', '-10', '--to', '-5m', '/a', '--yes', '--', '--yes')).toEqual({
    values: { to: '-5m', yes: true },
    positionals: ['-size', '-10', '/a', '--', '--yes'],
  })
  expect(() => read('/a', '--to')).toThrow('--to needs a value')
  expect(() => read('/a')).toThrow('--to is missing')
})

test('restore takes several admin ports', async () => {
  const given = await readRestoreArguments(['backup', '--admin', 'a:1, b:2', '--admin', 'c:3'], new FakeEnvironment())
  expect(given?.servers.map(({ host }) => host)).toEqual(['a:1', 'b:2', 'c:3'])
})
