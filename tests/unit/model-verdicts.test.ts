// Checks how the suite `models` reads a model's header and the verifier's report.

import { expect, test } from 'vitest'
import { searchesOf, verdictOf } from '../tools/models/spin.ts'

const CHECK = { flags: [], rule: null }
const RULE = { flags: [], rule: 'owner-only' }

const reportOf = (line: string, errors: number): string =>
  `${line}\nState-vector 20 byte, depth reached 9, errors: ${errors}\n     1234 states, stored\n`

test('a rule is switched off by a macro with its name', () => {
  expect(searchesOf('// check: -DA=1\n// rule: owner-only -DA=2\n')).toEqual([
    { rule: null, flags: ['-DA=1'] },
    { rule: 'owner-only', flags: ['-DA=2', '-DWITHOUT_OWNER_ONLY'] },
  ])
})

test('a nightly search is judged like a check', () => {
  const [, nightly = CHECK] = searchesOf('// check:\n// nightly: -DA=2\n')
  expect(nightly).toEqual({ rule: null, flags: ['-DA=2'], isNightly: true })
  expect(verdictOf(nightly, reportOf('pan:1: assertion violated (a==1)', 1)).isPassed).toBe(false)
})

test('a known gap needs a counterexample with all rules', () => {
  const [, gap = CHECK] = searchesOf('// check:\n// gap: -DA=2\n')
  expect(gap.flags).toEqual(['-DA=2'])
  expect(verdictOf(gap, reportOf('pan:1: assertion violated (a==1)', 1)).isPassed).toBe(true)
  expect(verdictOf(gap, reportOf('', 0)).isPassed).toBe(false)
})

test.each(['// check: A=1', '// check:\n// rule: -DA=1', '// rule: owner-only'])('the header %j is refused', (header) => {
  expect(() => searchesOf(header)).toThrow('"// check: -DX=1 ..."')
})

test.each([
  ['a complete search', reportOf('', 0), true, false],
  ['a violated assertion', reportOf('pan:1: assertion violated (a==1) (at depth 3)', 1), false, true],
  ['an index out of bounds', reportOf('pan:1: assertion violated - invalid array index (at depth 3)', 1), false, false],
  ['a deadlock', reportOf('pan:1: invalid end state (at depth 3)', 1), false, false],
  ['a search that reached the depth limit', reportOf('error: max search depth too small', 0), false, false],
  ['a search that reached the memory limit', reportOf('pan: reached -DMEMLIM bound', 0), false, false],
  ['an empty report', '', false, false],
])('%s is judged for a check and for a rule', (_name, report, passesCheck, passesRule) => {
  expect([verdictOf(CHECK, report).isPassed, verdictOf(RULE, report).isPassed]).toEqual([passesCheck, passesRule])
})
