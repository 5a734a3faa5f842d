// Runs scenarios from seeds. See docs/internals/simulator.md, or --help.

import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { runDisasterRecovery } from '../disaster/disaster.ts'
import { Violation } from '../invariants/violation.ts'
import { runThreadRace } from '../race/thread-race.ts'
import { runReconnectStorm } from '../run/reconnect-storm.ts'
import { simulate } from '../run/simulation.ts'
import { SCENARIO_FEATURE_NAMES, scenarioOfSeed } from '../scenario/generator.ts'
import type { Scenario } from '../scenario/scenario.ts'
import { shrinkScenario } from '../scenario/shrink.ts'
import { exitWithUsageError, parseOptions, validateNumberOptions } from './command-options.ts'
import {
  EXTRA_FEATURES,
  featureConflictsIn,
  featureOverridesOf,
  toCommandArguments,
  validateFeatureNames,
} from './feature-flags.ts'
import { formatRunSummary } from './run-summary.ts'
import { runSeedSeries, runSeedWorker } from './seed-series.ts'

const HELP = `npm run sim -- --seed N [--transcript] [--logs]   one run
             --seed N --shrink [--output FILE]     searches for a shorter scenario with the same failure
             --seed N --output FILE                also writes the scenario, for the playground
             --scenario FILE [--transcript]        runs a scenario that --shrink has written
             --seeds COUNT [--from N]              runs COUNT seeds from N (1); stops at the first failure
             --minutes M [--from N]                runs seeds for M minutes, by default from a new seed
             --jobs COUNT                          with --seeds or --minutes: the number of processes (1)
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

features: ${SCENARIO_FEATURE_NAMES.join(', ')}`

/** The maximum number of runs while shrinking a scenario. */
const SHRINK_RUNS_MAX = 600
/** Time between two progress lines of a long series, in milliseconds. */
const REPORT_INTERVAL_MS = 10_000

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
const complaint = validateFeatureNames(options)
if (complaint !== null) exitWithUsageError(complaint)
if (!options.worker) for (const conflict of featureConflictsIn(options)) console.error(`warning: ${conflict}`)

process.on('unhandledRejection', (error) => {
  console.log(`unhandled promise rejection: ${error instanceof Error ? error.stack : String(error)}`)
  process.exit(1)
})

// Disable stack traces in a series, because creating them for thousands of refused connections is slow. The seed is enough to
// repeat a failure.
if (options.worker || options.seeds !== undefined || options.minutes !== undefined) Error.stackTraceLimit = 0

process.exitCode = await run()

async function run(): Promise<number> {
  if (options.worker) runSeedWorker(scenarioOf)
  else if (options.help) console.log(HELP)
  else if (options.races !== undefined) return runRaces(Number(options.from ?? 1), Number(options.races))
  else if (options.disasters !== undefined) return runDisasters(Number(options.from ?? 1), Number(options.disasters))
  else if (options.storms !== undefined) return runStorms(Number(options.from ?? 1), Number(options.storms))
  else if (options.scenario !== undefined) return runOne(readScenario(options.scenario))
  else if (options.seeds !== undefined) return runMany(Number(options.from ?? 1), Number(options.seeds), Number.POSITIVE_INFINITY)
  else if (options.minutes !== undefined) return runMany(freshSeed(), Number.POSITIVE_INFINITY, Number(options.minutes) * 60_000)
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

/** The first seed of a series without `--from`: a different one each time. */
function freshSeed(): number {
  return Number(options.from ?? Math.floor(Date.now() / 1000) * 1000)
}

async function runOne(scenario: Scenario): Promise<number> {
  const outcome = await simulate(scenario, { isTranscriptKept: options.transcript || options.logs, areLogsKept: options.logs })
  for (const line of outcome.transcript) console.log(line)
  console.log(formatRunSummary(outcome))
  return outcome.failure === null ? 0 : 1
}

async function runDisasters(from: number, count: number): Promise<number> {
  let [failed, kept] = [0, 0]
  for (let seed = from; seed < from + count; seed++) {
    const { failure, failedCount, keptCount } = await runDisasterRecovery(seed)
    failed += failedCount
    kept += keptCount
    if (failure === null) continue
    console.log(`${failure.stack}\nrepeat it with: npm run sim -- --disasters 1 --from ${seed}`)
    return 1
  }
  console.log(`${count} disasters passed; ${failed} restores failed and were repeated; ${kept} sessions continued`)
  return 0
}

async function runStorms(from: number, count: number): Promise<number> {
  for (let seed = from; seed < from + count; seed++) {
    const failure = await runReconnectStorm(seed)
    if (failure === null) continue
    console.log(`${failure.stack}\nrepeat it with: npm run sim -- --storms 1 --from ${seed}`)
    return 1
  }
  console.log(`${count} storms passed`)
  return 0
}

async function runRaces(from: number, count: number): Promise<number> {
  let readCount = 0
  for (let seed = from; seed < from + count; seed++) {
    const { failure, threadReadCount } = await runThreadRace(seed)
    readCount += threadReadCount
    if (failure === null) continue
    console.log(`${failure.stack}\nrepeat it with: npm run sim -- --races 1 --from ${seed}`)
    return 1
  }
  console.log(`${count} races passed; threads answered ${readCount} reads`)
  return 0
}

async function runMany(from: number, count: number, limitMs: number): Promise<number> {
  const beganMs = performance.now()
  let reportedMs = beganMs
  const words = toCommandArguments(options)
  const { done, commits, epochs, virtualMs, interrupted, unknown, failed } = await runSeedSeries({
    from,
    count,
    scenarioOf,
    jobs: Number(options.jobs),
    program: { path: fileURLToPath(import.meta.url), arguments: ['--worker', ...words] },
    mayGoOn: () => performance.now() - beganMs < limitMs,
    onProgress: (doneSoFar, upTo) => {
      if (performance.now() - reportedMs < REPORT_INTERVAL_MS) return
      reportedMs = performance.now()
      console.log(`${doneSoFar} seeds, up to ${upTo}, ${rate(doneSoFar, beganMs)}`)
    },
  })
  if (failed !== null) {
    const again = ['npm run sim -- --seed', failed.seed, ...words].join(' ')
    console.log(failed.summary)
    console.log(`repeat with a transcript:  ${again} --transcript`)
    console.log(`shrink it:                 ${again} --shrink`)
    return 1
  }
  console.log(
    `${done} seeds from ${from} on passed: ${rate(done, beganMs)}, ${(virtualMs / 3_600_000).toFixed(1)} virtual hours, ` +
      `${commits} transactions in ${epochs} epochs`,
  )
  if (interrupted > 0)
    console.log(`${interrupted} calls with retryWrites lost a connection; ${unknown} of them have an unknown outcome`)
  return 0
}

function rate(count: number, beganMs: number): string {
  return `${((count / (performance.now() - beganMs)) * 1000).toFixed(1)} runs/s`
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
