/**
 * `npm run bench -- cost`: compares the processor time that two builds or configurations take for an operation. See
 * docs/internals/benchmarks.md.
 */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import {
  integerAtLeast,
  numberAtLeast,
  numberOption,
  parseRegexOption,
  readCommandLine,
  UsageError,
} from '@tskeeper/harness/command-line'
import { type BenchmarkTarget, parseBenchmarkTarget } from './compare/benchmark-target.ts'
import { ensembleScenarios, type LoadScenario, standaloneScenarios } from './compare/load-scenarios.ts'
import { MeasuredEnsemble } from './compare/measured-ensemble.ts'
import { measureLoad } from './compare/measured-load.ts'
import { type ExtraConfig, MeasuredServer } from './compare/measured-server.ts'
import { createScratchDirectory } from './compare/scratch-directory.ts'
import { formatMedianAndRange, medianAndRangeOf, summarizeRatios } from './compare/statistics.ts'

const USAGE = `usage: npm run bench -- cost [options]

Runs two servers on the same processor at the same time, and their loads on another one. Noise affects both servers equally, so
differences of a few percent are visible. The times are higher than those of a server that runs alone. Needs Linux.

  --a, --b TARGET            ours (the default), ours:DIRECTORY for another built checkout, or 'cmd:PROGRAM ARGUMENTS {cfg}'
  --a-set, --b-set KEY=VALUE a line for that server's configuration
  --a-retry-writes, --b-retry-writes
                             that side's load is like our client with its default retryWrites, not like other clients
  --ensemble N               two ensembles of so many servers instead, and the sum of their times
  --only REGEX               the rows of npm run bench -- compare whose name matches (those of gets and sets with 64x32)
  --repeat N                 pairs per row, each with new servers (5)
  --duration S               of each measured interval (5), after --warmup S (10), in which the engine compiles`

const SERVER_PROCESSOR = '0'
const LOAD_PROCESSOR = '1'

interface Side {
  readonly target: BenchmarkTarget
  readonly config: ExtraConfig
  readonly loadArgv: readonly string[]
}

function sideOf(target = 'ours', line?: string, retryWrites = false): Side {
  const { name, command } = parseBenchmarkTarget(target)
  const [, key, value = ''] = /^([^=]+)=(.*)$/.exec(line ?? '') ?? []
  if (line !== undefined && key === undefined) throw new UsageError(`a line of the configuration is KEY=VALUE, not ${line}`)
  return {
    target: { name, command: ['taskset', '-c', SERVER_PROCESSOR, ...command] },
    config: key === undefined ? {} : { [key]: value },
    loadArgv: retryWrites ? ['--retry-writes'] : [],
  }
}

function rowsOf(isEnsemble: boolean, pattern = '^[gs]et 64x32'): LoadScenario[] {
  const only = parseRegexOption('--only', pattern)
  const rows = (isEnsemble ? ensembleScenarios() : standaloneScenarios(false)).filter(
    ({ name, isCounted }) => !isCounted && only.test(name),
  )
  if (rows.length === 0)
    throw new UsageError(`--only ${pattern} matches no row: npm run bench -- compare --list prints their names`)
  return rows
}

const text = { type: 'string' } as const
const settings = readCommandLine(
  USAGE,
  {
    options: {
      a: text,
      b: text,
      'a-set': text,
      'b-set': text,
      'a-retry-writes': { type: 'boolean' },
      'b-retry-writes': { type: 'boolean' },
      ensemble: text,
      only: text,
      repeat: text,
      duration: text,
      warmup: text,
      help: { type: 'boolean' },
    },
  },
  ({ values }) => ({
    sides: [
      sideOf(values.a, values['a-set'], values['a-retry-writes']),
      sideOf(values.b, values['b-set'], values['b-retry-writes']),
    ],
    ensembleSize: numberOption(values, 'ensemble', 0, integerAtLeast(2)),
    rows: rowsOf(values.ensemble !== undefined, values.only),
    repeats: numberOption(values, 'repeat', 5, integerAtLeast(1)),
    durationS: numberOption(values, 'duration', 5, numberAtLeast(1)),
    warmupS: numberOption(values, 'warmup', 10, numberAtLeast(0)),
  }),
)

/** The CPU microseconds per operation for each side. */
async function measurePair(sides: readonly Side[], row: LoadScenario, top: string): Promise<number[]> {
  const servers: (MeasuredServer | MeasuredEnsemble)[] = []
  try {
    for (const [index, side] of sides.entries()) servers.push(await start(side, join(top, String(index))))
    const argv = [...row.argv, '--duration', String(settings.durationS), '--warmup', String(settings.warmupS)]
    const loads = servers.map((server, index) => measureLoad(server, [...argv, ...(sides[index]?.loadArgv ?? [])]))
    return (await Promise.all(loads)).map((result) => {
      if ('failed' in result) throw new Error(`${row.name}: ${result.failed}`)
      return result.cpuUsPerOperation
    })
  } finally {
    for (const server of servers) {
      await server.kill()
      server.clear()
    }
  }
}

async function start({ target, config }: Side, directory: string): Promise<MeasuredServer | MeasuredEnsemble> {
  const { ensembleSize } = settings
  if (ensembleSize === 0) {
    const server = await MeasuredServer.create(target, directory)
    await server.start(config)
    return server
  }
  const ensemble = await MeasuredEnsemble.create(target, directory, ensembleSize)
  await ensemble.startEmpty(ensemble.members.map(() => config))
  return ensemble
}

const top = createScratchDirectory('bench-cost')
// The load generators inherit this CPU affinity.
execFileSync('taskset', ['--all-tasks', '--pid', '--cpu-list', LOAD_PROCESSOR, String(process.pid)])

console.log('load | a, us for an operation | b | speed of b against a')
for (const row of settings.rows) {
  const pairs: (readonly [number, number])[] = []
  for (let repeat = 0; repeat < settings.repeats; repeat++) {
    const inOrder = <Item>(items: readonly Item[]): readonly Item[] => (repeat % 2 === 0 ? items : items.toReversed())
    const [a = 0, b = 0] = inOrder(await measurePair(inOrder(settings.sides), row, top))
    pairs.push([a, b])
  }
  const spreads = [medianAndRangeOf(pairs.map(([a]) => a)), medianAndRangeOf(pairs.map(([, b]) => b)), summarizeRatios(pairs)]
  console.log([row.name, ...spreads.map(formatMedianAndRange)].join(' | '))
}
