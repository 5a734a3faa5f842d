// Classifies the results of fault matrix cells, and summarises a run of the matrix.

import { KNOWN_CELL_FAILURES } from '../known/known-failures.ts'
import type { CellResult } from './run-cell.ts'

export type CellStatus = 'passed' | 'known' | 'untested' | 'failed'

export interface CellVerdict {
  readonly status: CellStatus
  readonly reason: string
}

export function classifyCellResult(result: CellResult): CellVerdict {
  const { cell, seed, violations, ineffective, availability } = result
  const broken = Object.keys(violations)
  if (broken.length > 0) {
    const outageMs = availability?.longestOutageMs ?? Number.POSITIVE_INFINITY
    const known = KNOWN_CELL_FAILURES.find(
      (each) => each.cells.includes(cell) && outageMs <= each.outageMs && broken.every((name) => each.invariants.includes(name)),
    )
    if (known !== undefined) return { status: 'known', reason: known.cause }
    return { status: 'failed', reason: Object.values(violations).join('; ') }
  }
  if (KNOWN_CELL_FAILURES.some(({ example }) => example.cell === cell && example.seed === seed))
    return { status: 'failed', reason: 'it passes, but is the example of a known failure: remove or correct that entry' }
  if (ineffective.length === 0) return { status: 'passed', reason: '' }
  // In a pair, one event may mask the other. A single event must always have an effect.
  return { status: cell.includes('+') ? 'untested' : 'failed', reason: `${ineffective.join(' and ')} had no effect` }
}

export function describeCellResult(result: CellResult): string {
  const { cell, seed, variant, availability } = result
  const { status, reason } = classifyCellResult(result)
  const outage = availability === null ? '' : `; longest outage ${Math.round(availability.longestOutageMs)} ms`
  return `${status}: --cell ${cell} --seed ${seed} (${variant}${outage})${reason === '' ? '' : `\n  ${reason}`}`
}

export function summariseMatrixResults(results: readonly CellResult[]): string {
  const count = (status: CellStatus): number => results.filter((result) => classifyCellResult(result).status === status).length
  const reports = results.flatMap(({ availability, ineffective }) => (ineffective.length > 0 ? [] : (availability ?? [])))
  const [serve, refuse, wait] = ['serve', 'refuse', 'wait'].map(
    (kind) => reports.filter(({ lastVerdict }) => lastVerdict === kind).length,
  )
  return [
    `${results.length} cells: ${count('passed')} passed, ${count('failed')} failed, ${count('known')} known, ${count('untested')} untested`,
    `${serve} had to serve, ${refuse} had to refuse, ${wait} were allowed to wait`,
    `${reports.reduce((sum, { hadToSurvive }) => sum + hadToSurvive, 0)} sessions had to survive`,
    `${results.flatMap(({ ineffective }) => ineffective).length} events had no effect`,
  ].join('\n')
}
