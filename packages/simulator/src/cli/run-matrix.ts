// Runs every event and every ordered pair of events. See docs/internals/simulator.md#the-fault-matrix, or --help.

import { appendFileSync, readFileSync, truncateSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { fileURLToPath } from 'node:url'
import { asError } from '@tskeeper/protocol/basics'
import { KNOWN_CELL_FAILURES } from '../known/known-failures.ts'
import { MATRIX_CELLS, sampleMatrixCells } from '../matrix/cells.ts'
import { REGRESSION_CELLS } from '../matrix/regression-cells.ts'
import { classifyCellResult, describeCellResult, summariseMatrixResults } from '../matrix/report.ts'
import { type CellResult, type MatrixCellAndSeed, runCell } from '../matrix/run-cell.ts'
import { exitWithUsageError, parseOptions, validateIntegerOptions, validateNumberOptions } from './command-options.ts'
import { itemsOfShard } from './shard.ts'
import { serveWorkerTasks, withWorkers } from './workers.ts'

const USAGE = `usage: npm run sim -- matrix [options]

  --seed N          draws each cell's offset, disk speed and details (1)
  --cell NAME       runs one cell, and prints its transcript with the servers' logs
  --pairs COUNT     runs the singles, the known failures, and only COUNT pairs
  --only TEXT       runs only the cells whose names contain TEXT
  --shard I/N       runs only the I-th of N parts
  --results FILE    appends each result to FILE, and skips the cells that it already has
  --jobs COUNT      the number of processes (one for each processor)
  --list            prints the names of the cells instead of running them`
const PROGRESS_INTERVAL = 200

const text = { type: 'string' } as const
const flag = { type: 'boolean' } as const
const options = parseOptions({
  options: {
    seed: text,
    cell: text,
    pairs: text,
    only: text,
    shard: text,
    results: text,
    jobs: text,
    list: flag,
    help: flag,
    worker: flag,
  },
})
validateNumberOptions(options, { seed: 0, pairs: 0, jobs: 1 })
validateIntegerOptions(options, ['seed', 'pairs', 'jobs'])
const seed = Number(options.seed ?? 1)
// Disable stack traces unless a single cell runs. They are not printed, and clients of a dead member create thousands of errors.
if (options.cell === undefined) Error.stackTraceLimit = 0

if (options.help === true) console.log(USAGE)
else if (options.worker === true) serveWorkerTasks(runCell)
else if (options.list === true) console.log([...new Set(selectRuns().map(({ cell }) => cell))].join('\n'))
else {
  const results = options.cell === undefined ? await runPass(selectRuns()) : [await runOne(options.cell)]
  const statuses = results.map((result) => classifyCellResult(result).status)
  process.exitCode = statuses.includes('failed') || statuses.every((status) => status === 'untested') ? 1 : 0
}

async function runOne(cell: string): Promise<CellResult> {
  const extra = Object.keys(options).find((name) => name !== 'cell' && name !== 'seed')
  if (extra !== undefined) exitWithUsageError(`--${extra}: --cell takes only --seed`)
  if (!MATRIX_CELLS.has(cell))
    exitWithUsageError(`--cell ${cell}: a name from --list is expected, such as kill@leader+hung-disk@follower`)
  const result = await runCell({ cell, seed }, ({ transcript, failure }) =>
    console.log([...transcript, failure?.stack ?? ''].join('\n')),
  )
  console.log(describeCellResult(result))
  return result
}

function keyOf(run: MatrixCellAndSeed): string {
  return `${run.cell} ${run.seed}`
}

function selectRuns(): MatrixCellAndSeed[] {
  const runs = [
    ...REGRESSION_CELLS,
    ...KNOWN_CELL_FAILURES.map(({ example }) => example),
    ...sampleMatrixCells(seed, Number(options.pairs ?? MATRIX_CELLS.size)).map(({ name }) => ({ cell: name, seed })),
  ]
  const distinct = [...new Map(runs.map((run) => [keyOf(run), run])).values()]
  const selected = itemsOfShard(
    distinct.filter(({ cell }) => cell.includes(options.only ?? '')),
    options.shard,
  )
  return selected.length > 0
    ? selected
    : exitWithUsageError(`${process.argv.slice(2).join(' ')}: this selects none of the cells in --list`)
}

async function runPass(runs: readonly MatrixCellAndSeed[]): Promise<CellResult[]> {
  const path = options.results
  const earlier = new Map((path === undefined ? [] : openResults(path)).map((result) => [keyOf(result), result]))
  const results: CellResult[] = []
  const add = (result: CellResult): void => {
    results.push(result)
    if (['failed', 'known'].includes(classifyCellResult(result).status)) console.log(describeCellResult(result))
  }
  for (const result of runs.flatMap((run) => earlier.get(keyOf(run)) ?? [])) add(result)
  if (results.length > 0) console.log(`${results.length} results are from ${path}`)
  const pending = runs.filter((run) => !earlier.has(keyOf(run)))
  const jobs = Math.min(pending.length, Number(options.jobs ?? availableParallelism()))
  await withWorkers(
    { jobs, program: { path: fileURLToPath(import.meta.url), arguments: ['--worker'] } },
    runCell,
    async (run) => {
      for (let next = pending.shift(); next !== undefined; next = pending.shift()) {
        const result = await run(next)
        if (path !== undefined) appendFileSync(path, `${JSON.stringify(result)}\n`)
        add(result)
        if (results.length % PROGRESS_INTERVAL === 0) console.log(`${results.length} of ${runs.length} cells`)
      }
    },
  )
  console.log(`seed ${seed}, ${Math.round(process.uptime())} s\n${summariseMatrixResults(results)}`)
  return results
}

/** Creates the file if it is missing, and drops a last line that an interrupted pass has left unfinished. */
function openResults(path: string): CellResult[] {
  try {
    const content = readFileSync(path, { encoding: 'utf8', flag: 'a+' })
    const lines = content.split('\n')
    if (!lines.every((line) => '{"cell":'.startsWith(line.slice(0, 8)))) throw new Error('it has other content')
    const unfinished = lines.pop() ?? ''
    const results = lines.map((line) => JSON.parse(line) as CellResult)
    if (!results.every((result) => result.violations && result.ineffective)) throw new Error('a result is incomplete')
    if (unfinished !== '') truncateSync(path, Buffer.byteLength(content) - Buffer.byteLength(unfinished))
    return results
  } catch (error) {
    return exitWithUsageError(
      `--results ${path}: a new file, or one from an earlier pass, is expected (${asError(error).message})`,
    )
  }
}
