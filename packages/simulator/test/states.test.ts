import { ElectionBackoff } from '@tskeeper/core'
import { expect, onTestFinished, test } from 'vitest'
import { patchMethod } from '../src/probe/patch-method.ts'
import { hasHealthyQuorum, nameOfCell, quickCellsOf, stateCellGroups, stateOf } from '../src/states/cells.ts'
import { runStateCell } from '../src/states/run-cell.ts'
import { isClearlyLonger, readStoredPauses } from '../src/states/stored-pauses.ts'

const GROUPS = stateCellGroups()
const CELLS = new Map(GROUPS.flatMap(({ cells }) => cells.map((cell) => [nameOfCell(cell), cell] as const)))
const STORED = readStoredPauses()

function isSlower(name: string): boolean {
  return isClearlyLonger(runStateCell(CELLS.get(name) ?? expect.unreachable(name)), STORED.get(name) ?? expect.unreachable(name))
}

test('the file has a pause for each cell, and for no other', () => {
  expect([...STORED.keys()]).toEqual([...CELLS.keys()])
})

test('each change runs a part of each group', () => {
  expect(GROUPS.filter(({ cells }) => quickCellsOf(cells).length < 3).map(({ title }) => title)).toEqual([])
})

test('a healthy quorum has no defect, and is linked both ways', () => {
  expect(hasHealthyQuorum(stateOf(3, { 1: 'dead' }, [[1, 2]]))).toBe(true)
  expect(hasHealthyQuorum(stateOf(3, { 1: 'dead' }, [[3, 2]]))).toBe(false)
  expect(hasHealthyQuorum(stateOf(3, { 1: 'dead', 2: 'refused' }))).toBe(false)
})

test('no stored pause of three voters with a healthy quorum, fast links and fast disks exceeds the guaranteed 5 s', () => {
  const names = GROUPS.find(({ title }) => title === 'three voters, a healthy quorum')?.cells.map(nameOfCell) ?? []
  expect(names.length).toBeGreaterThan(1000)
  expect(names.filter((name) => (STORED.get(name) ?? 0) > 5000)).toEqual([])
})

test.each([
  [1700, 1000, false],
  [1800, 1000, true],
  [Number.POSITIVE_INFINITY, 100_000, true],
  [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY, false],
])('%d ms is clearly longer than %d ms: %s', (pauseMs, otherMs, expected) => {
  expect(isClearlyLonger(pauseMs, otherMs)).toBe(expected)
})

test.each([
  ['the wait for a winner never doubles', 'backoffOf', '5 voters, leader 5, rtt 2000: 5:dead'],
  ['a failed winner is not passed over', 'hasFailed', '3 voters, leader 3: 3:dropped'],
])('planted bug: a cell gets slower if %s', (_, method, name) => {
  expect(isSlower(name)).toBe(false)
  onTestFinished(patchMethod(ElectionBackoff, method, () => () => (method === 'backoffOf' ? 1 : false)))
  expect(isSlower(name)).toBe(true)
})
