// Runs scenarios from seeds. See docs/internals/simulator.md, or --help.

import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { Violation } from '../invariants/violation.ts'
import { simulateAndRecognise } from '../known/recognise.ts'
import { simulate } from '../run/simulation.ts'
import { SCENARIO_FEATURE_NAMES, scenarioOfSeed } from '../scenario/generator.ts'
import type { Scenario } from '../scenario/scenario.ts'
import { shrinkScenario } from '../scenario/shrink.ts'
import { exitWithUsageError, parseOptions, validateIntegerOptions, validateNumberOptions } from './command-options.ts'
import { describeKnownCause } from './failure-groups.ts'
import {
  EXTRA_FEATURES,
  featureConflictsIn,
  featureOverridesOf,
  toCommandArguments,
  validateFeatureNames,
} from './feature-flags.ts'
import { formatRunSummary } from './run-summary.ts'
import { runSeedSeries, serveSeeds } from './seed-series.ts'
import { SERIES_KINDS, type SeriesName } from './series-kinds.ts'

const HELP = `npm run sim -- --seed N [--transcript] [--logs]   one run
             --seed N --shrink [--output FILE]     searches for a shorter scenario with the same failure
             --seed N --output FILE                also writes the scenario, for the playground
             --scenario FILE [--transcript]        runs a scenario that --shrink has written
             --seeds COUNT [--from N]              runs COUNT seeds from N (1)
             --minutes M [--from N]                runs seeds for M minutes, by default from a new seed
             --jobs COUNT                          the number of processes for a series (1)
             --with FEATURE,...                    switches these features on in every run
             --without all|FEATURE,...             switches these features off, or all others
             --changes COUNT                       adds COUNT reconfigurations to each run, with server failures near each
             --operators                           adds operator actions to every run
             --retries                             clients use retryWrites in every run
             --keeper                              clients use Keeper's extensions in every run
             --roaming                             clients restart their xids on each connection in every run
             --leases                              adds locks, late replies and failing links to every run
             --extras any|none|NAME,...            adds random, no or these rare settings and faults to every run:
                                                   ${EXTRA_FEATURES.join(', ')}
             --races COUNT [--from N]              runs COUNT races between the threads of a server, with seeds from N (1)
             --disasters COUNT [--from N]          loses and restores COUNT ensembles under running programs, with seeds from N (1)
             --storms COUNT [--from N]             runs COUNT storms of impatient clients on slow disks, with seeds from N (1)

A series goes on after a failure, and groups the failures by invariant. It exits with 1, unless known-failures.ts excuses them all.

features: ${SCENARIO_FEATURE_NAMES.join(', ')}`

/** The maximum number of runs while shrinking a scenario. */
const SHRINK_RUNS_MAX = 600

const options = parseOptions({
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string' },
    races: { type: 'string' },
    disasters: { type: 'string' },
    storms: { type: 'string' },
    from: { type: 'string' },
    minutes: { type: 'string' },
    with: { type: 'string' },
    without: { type: 'string' },
    changes: { type: 'string' },
    extras: { type: 'string' },
    operators: { type: 'boolean', default: false },
    retries: { type: 'boolean', default: false },
    keeper: { type: 'boolean', default: false },
    roaming: { type: 'boolean', default: false },
    leases: { type: 'boolean', default: false },
    jobs: { type: 'string', default: '1' },
    worker: { type: 'boolean', default: false },
    scenario: { type: 'string' },
    output: { type: 'string' },
    transcript: { type: 'boolean', default: false },
    logs: { type: 'boolean', default: false },
    shrink: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

validateNumberOptions(options, { seed: 0, seeds: 1, races: 1, disasters: 1, storms: 1, from: 0, minutes: 0, changes: 0, jobs: 1 })
validateIntegerOptions(options, ['seed', 'seeds', 'races', 'disasters', 'storms', 'from', 'jobs'])
const complaint = validateFeatureNames(options)
if (complaint !== null) exitWithUsageError(complaint)
if (!options.worker) for (const conflict of featureConflictsIn(options)) console.error(`warning: ${conflict}`)

process.exitCode = await run()

async function run(): Promise<number> {
  const series = (['races', 'disasters', 'storms', 'seeds'] as const).find((name) => options[name] !== undefined)
  if (options.worker) serveSeries(series ?? 'seeds')
  else if (options.help) console.log(HELP)
  else if (options.scenario !== undefined) return runOne(readScenario(options.scenario))
  else if (series !== undefined || options.minutes !== undefined) return runSeries(series ?? 'seeds')
  else {
    const scenario = scenarioOf(Number(options.seed ?? 1))
    if (options.shrink) return runShrinker(scenario)
    if (options.output !== undefined) writeFileSync(options.output, `${JSON.stringify(scenario, null, 1)}\n`)
    return runOne(scenario)
  }
  return 0
}

function readScenario(path: string): Scenario {
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as Scenario
  } catch (error) {
    return exitWithUsageError(`--scenario ${path}: a file from --output is expected (${String(error)})`)
  }
}

function scenarioOf(seed: number): Scenario {
  return scenarioOfSeed(seed, featureOverridesOf(seed, options))
}

async function runOne(scenario: Scenario): Promise<number> {
  const outcome = await simulateAndRecognise(scenario, {
    isTranscriptKept: options.transcript || options.logs,
    areLogsKept: options.logs,
  })
  for (const line of outcome.transcript) console.log(line)
  console.log(formatRunSummary(outcome))
  if (outcome.known !== null) console.log(describeKnownCause(outcome.known))
  return outcome.failure === null ? 0 : 1
}

async function runSeries(name: SeriesName): Promise<number> {
  const count = options[name]
  const hasPassed = await runSeedSeries({
    ...SERIES_KINDS[name],
    noun: name,
    from: Number(options.from ?? (count === undefined ? Math.floor(Date.now() / 1000) * 1000 : 1)),
    count: Number(count ?? Number.POSITIVE_INFINITY),
    limitMs: Number(options.minutes ?? Number.POSITIVE_INFINITY) * 60_000,
    jobs: Number(options.jobs),
    program: { path: fileURLToPath(import.meta.url), arguments: ['--worker', ...process.argv.slice(2)] },
    commandOf: (seed) =>
      name === 'seeds'
        ? ['npm run sim -- --seed', seed, ...toCommandArguments(options)].join(' ')
        : `npm run sim -- --${name} 1 --from ${seed}`,
  })
  if (!hasPassed && name === 'seeds') console.log('Add --transcript to see the events of a run, or --shrink to shorten it.')
  return hasPassed ? 0 : 1
}

function serveSeries(name: SeriesName): void {
  // Disable stack traces, because creating them for thousands of refused connections is slow. `--seed` shows them.
  if (name === 'seeds') Error.stackTraceLimit = 0
  serveSeeds((seed) => SERIES_KINDS[name].run(seed, scenarioOf))
}

async function runShrinker(scenario: Scenario): Promise<number> {
  const { failure } = await simulate(scenario)
  if (failure === null) {
    console.log(`seed ${scenario.seed} passed: there is nothing to shrink`)
    return 0
  }
  const isSame = async (candidate: Scenario): Promise<boolean> => kindOf((await simulate(candidate)).failure) === kindOf(failure)
  const shortest = await shrinkScenario(scenario, isSame, SHRINK_RUNS_MAX)
  await writeScenario(shortest)
  return runOne(shortest)
}

async function writeScenario(scenario: Scenario): Promise<void> {
  const { faults, clients } = scenario
  console.log(`${faults.length} faults and ${clients.reduce((sum, plan) => sum + plan.length, 0)} operations are left`)
  const text = JSON.stringify(scenario, null, 1)
  if (options.output === undefined) console.log(text)
  else writeFileSync(options.output, `${text}\n`)
}

/** Failures of the same invariant count as the same bug. */
function kindOf(failure: Error | null): string {
  if (failure === null) return ''
  return failure instanceof Violation ? failure.invariant : failure.message
}
