// Runs schedules of elections and Zab from seeds. See docs/internals/simulator.md#schedules-of-elections-and-zab, or --help.

import { fileURLToPath } from 'node:url'
import { PLANTED_BUGS } from '../consensus/planted-bugs.ts'
import { describeSchedule, runSchedule } from '../consensus/schedule.ts'
import { knownCauseOfSchedule } from '../known/recognise.ts'
import { isAnyOf, type PlantedBug } from '../mutants/hunt.ts'
import { exitWithUsageError, parseOptions, validateIntegerOptions, validateNumberOptions } from './command-options.ts'
import { describeKnownCause, failureKindOf } from './failure-groups.ts'
import { runSeedSeries, type SeedOutcome, type SeedSeriesOptions, serveSeeds } from './seed-series.ts'

const USAGE = `usage: npm run sim -- consensus [options]

  --seed N          runs one schedule, and prints its transcript
  --seeds COUNT     runs COUNT schedules (1000)
  --minutes M       runs schedules for M minutes, by default from a new seed
  --from N          the first seed of a series (1)
  --jobs COUNT      the number of processes for a series (1)
  --voters COUNT    the number of voters, which the seed chooses otherwise
  --plant NAME      plants one of these bugs first: ${Object.keys(PLANTED_BUGS).join(', ')}
  --mutants         plants each bug in turn, and fails unless a seed breaks one of its invariants and passes without it

A series goes on after a failure, and groups the failures by invariant. It exits with 1, unless known-failures.ts excuses them all.`

const text = { type: 'string' } as const
const flag = { type: 'boolean' } as const
const options = parseOptions({
  options: {
    seed: text,
    seeds: text,
    minutes: text,
    from: text,
    jobs: text,
    voters: text,
    plant: text,
    mutants: flag,
    help: flag,
    worker: flag,
  },
})
validateNumberOptions(options, { seed: 0, seeds: 1, minutes: 0, from: 0, jobs: 1, voters: 1 })
validateIntegerOptions(options, ['seed', 'seeds', 'from', 'jobs', 'voters'])
if (options.plant !== undefined && !Object.hasOwn(PLANTED_BUGS, options.plant))
  exitWithUsageError(`--plant ${options.plant}: one of ${Object.keys(PLANTED_BUGS).join(', ')} is expected`)
const voterCount = options.voters === undefined ? undefined : Number(options.voters)

if (options.help === true) console.log(USAGE)
else if (options.worker === true) {
  plantBug()
  serveSeeds(runInSeries)
} else if (options.mutants === true) {
  const missed: string[] = []
  for (const [name, bug] of Object.entries(PLANTED_BUGS)) if (!(await isFound(name, bug))) missed.push(name)
  console.log(missed.length === 0 ? 'all bugs were found' : `NOT FOUND: ${missed.join(', ')}`)
  process.exitCode = missed.length === 0 ? 0 : 1
} else process.exitCode = (options.seed === undefined ? await runSeries(options.plant, () => false) : runOne()) ? 0 : 1

async function isFound(name: string, bug: PlantedBug): Promise<boolean> {
  let found: number | undefined
  await runSeries(name, (_, seed) => {
    if (
      isAnyOf(
        bug.breaks,
        failureWith(() => bug.plant(), seed),
      ) &&
      failureWith(bug.plantControl, seed) === null
    )
      found ??= seed
    return found !== undefined
  })
  console.log(found === undefined ? `${name} was NOT FOUND: ${bug.breaks.join(' or ')}\n` : `seed ${found} finds ${name}\n`)
  return found !== undefined
}

function failureWith(plant: PlantedBug['plantControl'], seed: number): Error | null {
  const remove = plant?.()
  const { failure } = runSchedule(seed, { voterCount })
  remove?.()
  return failure
}

function plantBug(): void {
  if (options.plant !== undefined) PLANTED_BUGS[options.plant]?.plant()
}

function runOne(): boolean {
  plantBug()
  const { ensemble, failure } = runSchedule(Number(options.seed), { voterCount, print: console.log })
  console.log(`${describeSchedule(ensemble)}\n${failure?.stack ?? 'passed'}`)
  const known = knownCauseOfSchedule({ ensemble, failure })
  if (known !== null) console.log(describeKnownCause(known))
  return failure === null
}

function runInSeries(seed: number): SeedOutcome {
  const before = process.cpuUsage()
  const { ensemble, failure } = runSchedule(seed, { voterCount })
  const known = knownCauseOfSchedule({ ensemble, failure })
  const { user, system } = process.cpuUsage(before)
  return {
    failure: failure && { kind: failureKindOf(failure), report: `${failure.message}\n  ${describeSchedule(ensemble)}`, known },
    counts: { schedules: 1, epochs: ensemble.ledger.epochs.size, cpuMicros: user + system },
  }
}

/** Returns whether all schedules passed with the planted `bug`. */
function runSeries(bug: string | undefined, endsAt: NonNullable<SeedSeriesOptions['endsAt']>): Promise<boolean> {
  const isTimed = options.minutes !== undefined
  const words = [
    ...(voterCount === undefined ? [] : ['--voters', `${voterCount}`]),
    ...(bug === undefined ? [] : ['--plant', bug]),
  ]
  return runSeedSeries({
    noun: 'schedules',
    from: Number(options.from ?? (isTimed ? Date.now() : 1)),
    count: Number(options.seeds ?? (isTimed ? Number.POSITIVE_INFINITY : 1000)),
    limitMs: Number(options.minutes ?? Number.POSITIVE_INFINITY) * 60_000,
    jobs: Number(options.jobs ?? 1),
    program: { path: fileURLToPath(import.meta.url), arguments: ['--worker', ...words] },
    commandOf: (seed) => ['npm run sim -- consensus --seed', seed, ...words].join(' '),
    describe: ({ schedules = 0, epochs = 0, cpuMicros = 0 }) =>
      `${epochs} epochs, ${Math.round((schedules * 1e6) / Math.max(cpuMicros, 1))} schedules per second of processor time`,
    endsAt,
  })
}
