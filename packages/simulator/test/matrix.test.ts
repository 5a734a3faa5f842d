import { FastLeaderElection } from '@tskeeper/core'
import { expect, onTestFinished, test } from 'vitest'
import { Violation } from '../src/invariants/violation.ts'
import { KNOWN_CELL_FAILURES } from '../src/known/known-failures.ts'
import { MATRIX_CELLS, planMatrixCell, sampleMatrixCells } from '../src/matrix/cells.ts'
import { MATRIX_EVENTS } from '../src/matrix/event-catalogue.ts'
import { REGRESSION_CELLS } from '../src/matrix/regression-cells.ts'
import { classifyCellResult, summariseMatrixResults } from '../src/matrix/report.ts'
import { runCell } from '../src/matrix/run-cell.ts'
import { isAnyOf } from '../src/mutants/hunt.ts'
import { MUTANTS } from '../src/mutants/mutants.ts'
import { patchMethod } from '../src/probe/patch-method.ts'
import { Machine } from '../src/world/machine.ts'
import { World } from '../src/world/world.ts'

test('a pass has every event and every ordered pair of events', () => {
  const names = sampleMatrixCells(5).flatMap(({ name, isStandalone }) => (isStandalone ? [] : [name.replaceAll(/@\w+/g, '')]))
  const events = Object.keys(MATRIX_EVENTS)
  expect([...new Set(names)].sort()).toEqual([...events, ...events.flatMap((a) => events.map((b) => `${a}+${b}`))].sort())
})

test('a sample is the beginning of the pass with its seed', () => {
  const sample = sampleMatrixCells(5, 100)
  expect(sample.filter(({ steps }) => steps.length === 2)).toHaveLength(100)
  expect(sample).toEqual(sampleMatrixCells(5).slice(0, sample.length))
  expect(sample).not.toEqual(sampleMatrixCells(6, 100))
})

test('seeds vary the roles, the disks and the offset', () => {
  const cell = MATRIX_CELLS.get('remove@follower+kill@leader') ?? expect.unreachable()
  const drawn = Array.from({ length: 60 }, (_, seed) => planMatrixCell(cell, seed).variant.split(', ')).flat()
  expect(drawn).toEqual(
    expect.arrayContaining([
      'leader 1',
      'leader 3',
      'fast disks',
      'syncs of 100 ms',
      'at the reply',
      'at the promise',
      '23000 ms apart',
    ]),
  )
})

// `sim -- matrix` runs the same cells and seeds without the bugs.
test.each(REGRESSION_CELLS)('$cell shows the harm of the bug $mutant', async (run) => {
  const bug = MUTANTS.find(({ name }) => name === run.mutant) ?? expect.unreachable()
  const remove = bug.plant()
  const failures: unknown[] = []
  const result = await runCell(run, ({ failure }) => failures.push(failure)).finally(remove)
  failures.push(...Object.entries(result.violations).map(([invariant, message]) => new Violation(invariant, message)))

  expect(
    failures.some((failure) => isAnyOf(bug.breaks, failure)),
    JSON.stringify(result.violations),
  ).toBe(true)
  expect(classifyCellResult(result).status).toBe('failed')
})

// The quorum needs the blocked member, so the oracles demand no service, and only the gap between writes shows the harm.
test('a blocked winner yields only if the other voter repeats the vote that it has dropped', async () => {
  const gapMs = async () =>
    (await runCell({ cell: 'blocked-port@follower+hung-disk@leader', seed: 113003 })).availability?.longestGapMs
  expect(await gapMs()).toBeLessThan(5000)
  onTestFinished(patchMethod(FastLeaderElection, 'hasJustResigned', () => () => false))
  expect(await gapMs()).toBeGreaterThan(30_000)
})

test.each([
  'kill@leader+hung-disk@leader',
  'pause@leader+backup',
  'partition@follower+cannot-send@follower',
  'shrink-to@leader+empty-disk@leader',
])('%s is no pass, because its second event has no effect', async (cell) => {
  const result = await runCell({ cell, seed: 1 })
  expect(result.ineffective).toEqual([cell.split('+')[1]])
  expect(summariseMatrixResults([result])).toMatch(/0 passed, 0 failed, 0 known, 1 untested\n0 had to serve/)
})

test.each(KNOWN_CELL_FAILURES)('"$cause" is known only as it is listed', async ({ cells, example, outageMs }) => {
  expect(cells.filter((cell) => !MATRIX_CELLS.has(cell))).toEqual([])
  const result = await runCell(example)
  expect(classifyCellResult(result).status).toBe('known')
  const changes = [
    { violations: {} },
    { violations: { ...result.violations, agreement: 'a write is lost' } },
    { availability: { ...(result.availability ?? expect.unreachable()), longestOutageMs: outageMs + 1 } },
    { cell: 'kill@leader+no-dns' },
  ]
  for (const change of changes) expect(classifyCellResult({ ...result, ...change }).status).toBe('failed')
})

test('a throttled process runs only in its share of each period', async () => {
  const world = new World(1)
  const machine = new Machine(world, 'server', '10.0.0.1')
  machine.boot()
  world.after(250, machine.throttle(5, 95))
  const times: number[] = []
  for (const ms of [10, 97, 120, 350]) machine.after(ms, () => times.push(world.nowMs))
  await world.runUntil(1000)
  expect(times).toEqual([95, 97, 195, 350])
})
