import { expect, test } from 'vitest'
import {
  choiceOption,
  integerAtLeast,
  numberAtLeast,
  numberOption,
  parseCommandLine,
  quoteShellArguments,
  UsageError,
} from '../src/command-line.ts'

test('a valid number in range is accepted', () => {
  expect(numberOption({ n: '12' }, 'n', 5, integerAtLeast(1))).toBe(12)
  expect(numberOption({ n: '0.5' }, 'n', 5, numberAtLeast(0.1))).toBe(0.5)
  expect(numberOption({}, 'n', 5, integerAtLeast(1))).toBe(5)
  expect(numberOption({}, 'n', null, integerAtLeast(1))).toBeNull()
})

test.each(['', ' ', 'x', '1x', 'Infinity', 'NaN', '-1', '1.5'])('"%s" is not a whole number from 0', (text) => {
  expect(() => numberOption({ n: text }, 'n', 5, integerAtLeast(0))).toThrow(
    `--n ${text}: a whole number of at least 0 is expected`,
  )
})

test('a listed choice is accepted', () => {
  expect(choiceOption({ size: 'quick' }, 'size', 'full', ['quick', 'full'])).toBe('quick')
  expect(choiceOption({}, 'size', 'full', ['quick', 'full'])).toBe('full')
  expect(() => choiceOption({ size: 'big' }, 'size', 'full', ['quick', 'full'])).toThrow(
    new UsageError('--size big: one of quick, full is expected'),
  )
})

test.each([
  ['--nonsense 1', /^Unknown option '--nonsense'$/],
  ['--seed', /^Option '--seed <value>' argument missing$/],
  ['--seed --list', /^Option '--seed' argument is ambiguous\. .+$/],
])('"%s" is refused in one line', (line, message) => {
  const parse = (): unknown =>
    parseCommandLine({
      args: line.split(' '),
      options: { seed: { type: 'string' }, list: { type: 'boolean' } },
      allowPositionals: true,
    })
  expect(parse).toThrow(UsageError)
  expect(parse).toThrow(message)
})

test('arguments are quoted only where a shell needs it', () => {
  expect(quoteShellArguments(['--only', 'a|b c', '--out', '/tmp/x-1.json', "it's", ''])).toBe(
    "--only 'a|b c' --out /tmp/x-1.json 'it'\\''s' ''",
  )
})
