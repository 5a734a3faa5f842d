// Compares the pauses of the table of lasting states with the stored ones. See docs/internals/simulator.md#lasting-states, or --help.

import { availableParallelism } from 'node:os'
import { fileURLToPath } from 'node:url'
import { asError } from '@tskeeper/protocol/basics'
import { nameOfCell, quickCellsOf, type StateCell, stateCellGroups } from '../states/cells.ts'
import { runStateCell } from '../states/run-cell.ts'
import { formatPause, isClearlyLonger, readStoredPauses, writeStoredPauses } from '../states/stored-pauses.ts'
import { exitWithUsageError, parseOptions, validateIntegerOptions, validateNumberOptions } from './command-options.ts'
import { serveWorkerTasks, withWorkers } from './workers.ts'

const USAGE = `usage: npm run sim -- states [options]

Runs each cell, and fails if its pause is clearly longer than the one in packages/simulator/lasting-states.tsv.

  --quick        runs a fixed part of each group
  --only TEXT    runs only the cells whose name or group contains TEXT
  --cell NAME    runs one cell, and prints its transcript
  --record       stores the new pauses instead of failing
  --jobs COUNT   the number of processes (one for each processor)`

/** The time limit of the guarantee "fast failover". */
const GUARANTEED_MS = 5000

/** The pause as text, because the messages between processes are JSON, which has no Infinity. */
type CellOutcome = { readonly pauseMs: string } | { readonly failure: string }

const text = { type: 'string' } as const
const flag = { type: 'boolean' } as const
const options = parseOptions({
  options: { quick: flag, only: text, cell: text, record: flag, jobs: text, help: flag, worker: flag },
})
validateNumberOptions(options, { jobs: 1 })
validateIntegerOptions(options, ['jobs'])
// Disable stack traces unless a single cell runs, because creating them for refused connections would take much of the run time.
if (options.cell === undefined) Error.stackTraceLimit = 0

if (options.help === true) console.log(USAGE)
else if (options.worker === true) serveWorkerTasks(outcomeOf)
else process.exitCode = (await runTable()) ? 0 : 1

async function outcomeOf(cell: StateCell): Promise<CellOutcome> {
  try {
    return { pauseMs: String(runStateCell(cell, options.cell === undefined ? {} : { print: console.log })) }
  } catch (error) {
    return { failure: asError(error).stack ?? '' }
  }
}

async function runTable(): Promise<boolean> {
  const groups = stateCellGroups()
  const stored = readStoredPauses()
  const measured = new Map<string, number>()
  const selected = groups
    .map(({ title, cells }) => ({ title, cells: select(title, cells) }))
    .filter(({ cells }) => cells.length > 0)
  const pending = selected.flatMap(({ cells }) => cells).reverse()
  if (pending.length === 0)
    exitWithUsageError(`${process.argv.slice(2).join(' ')}: this selects no cell. Their names are in lasting-states.tsv`)
  const jobs = Math.min(pending.length, Number(options.jobs ?? availableParallelism()))
  let failedCount = 0
  await withWorkers(
    { jobs, program: { path: fileURLToPath(import.meta.url), arguments: ['--worker'] } },
    outcomeOf,
    async (run) => {
      for (let cell = pending.pop(); cell !== undefined; cell = pending.pop()) {
        const name = nameOfCell(cell)
        const outcome = await run(cell)
        if ('failure' in outcome) {
          failedCount++
          console.log(`FAILED: ${name}\n${outcome.failure}`)
          continue
        }
        const pauseMs = Number(outcome.pauseMs)
        const storedMs = stored.get(name)
        measured.set(name, pauseMs)
        if (storedMs !== undefined && !isClearlyLonger(pauseMs, storedMs)) continue
        if (options.record !== true) failedCount++
        if (storedMs !== undefined) console.log(`SLOWER: ${formatPause(storedMs)} -> ${formatPause(pauseMs)}  ${name}`)
        else if (options.record !== true) console.log(`NOT STORED: ${formatPause(pauseMs)}  ${name}`)
      }
    },
  )
  console.log(' cells  median  over 5 s  never  slower  faster  group')
  for (const { title, cells } of selected) console.log(`${summarise(cells.map(nameOfCell), measured, stored)}  ${title}`)
  if (options.record === true && failedCount === 0) {
    const names = groups.flatMap(({ cells }) => cells.map(nameOfCell))
    const latest = new Map([...stored, ...measured])
    writeStoredPauses(names.flatMap((name) => (latest.has(name) ? [[name, latest.get(name) ?? 0] as const] : [])))
  }
  if (failedCount > 0) console.log(`${failedCount} cells failed. To see why: npm run sim -- states --cell 'NAME'`)
  return failedCount === 0
}

function select(title: string, cells: readonly StateCell[]): StateCell[] {
  const { quick, only = '', cell: wanted } = options
  return (quick === true ? quickCellsOf(cells) : cells).filter((cell) => {
    const name = nameOfCell(cell)
    return name === (wanted ?? name) && (title.includes(only) || name.includes(only))
  })
}

function summarise(names: readonly string[], measured: ReadonlyMap<string, number>, stored: ReadonlyMap<string, number>): string {
  const pairs = names.flatMap((name) => {
    const nowMs = measured.get(name)
    return nowMs === undefined ? [] : [{ nowMs, storedMs: stored.get(name) ?? nowMs }]
  })
  const count = (test: (nowMs: number, storedMs: number) => boolean): number =>
    pairs.filter(({ nowMs, storedMs }) => test(nowMs, storedMs)).length
  const sorted = Float64Array.from(pairs, ({ nowMs }) => nowMs).sort()
  return [
    `${pairs.length}`.padStart(6),
    formatPause(sorted[sorted.length >> 1] ?? 0).padStart(8),
    `${count((nowMs) => nowMs > GUARANTEED_MS)}`.padStart(10),
    `${count((nowMs) => !Number.isFinite(nowMs))}`.padStart(7),
    `${count(isClearlyLonger)}`.padStart(8),
    `${count((nowMs, storedMs) => isClearlyLonger(storedMs, nowMs))}`.padStart(8),
  ].join('')
}
