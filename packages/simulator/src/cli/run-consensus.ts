// Runs schedules of elections and Zab from seeds. See docs/internals/consensus-schedules.md, or --help.

import { PLANTED_BUGS } from '../consensus/planted-bugs.ts'
import { describeSchedule, runSchedule } from '../consensus/schedule.ts'
import { exitWithUsageError, parseOptions, validateIntegerOptions, validateNumberOptions } from './command-options.ts'

const USAGE = `usage: sim:consensus [options]

  --seed N          runs one schedule, and prints its transcript
  --seeds COUNT     runs COUNT schedules (1000); stops at the first failure
  --minutes M       runs schedules for M minutes, by default from a new seed
  --from N          the first seed of a series (1)
  --voters COUNT    the number of voters, which the seed chooses otherwise
  --plant NAME      plants one of these bugs first: ${Object.keys(PLANTED_BUGS).join(', ')}
  --mutants         plants each bug in turn, and fails unless its series finds it`

const text = { type: 'string' } as const
const flag = { type: 'boolean' } as const
const options = parseOptions({
  options: { seed: text, seeds: text, minutes: text, from: text, voters: text, plant: text, mutants: flag, help: flag },
})
validateNumberOptions(options, { seed: 0, seeds: 1, minutes: 0, from: 0, voters: 1 })
validateIntegerOptions(options, ['seed', 'seeds', 'from', 'voters'])
const voterCount = options.voters === undefined ? undefined : Number(options.voters)

if (options.help === true) console.log(USAGE)
else if (options.mutants === true) {
  const missed = Object.keys(PLANTED_BUGS).filter((name) => withBug(name, runSeries))
  console.log(missed.length === 0 ? 'all bugs were found' : `NOT FOUND: ${missed.join(', ')}`)
  process.exitCode = missed.length === 0 ? 0 : 1
} else process.exitCode = withBug(options.plant, options.seed === undefined ? runSeries : runOne) ? 0 : 1

function withBug(name: string | undefined, run: (words: string) => boolean): boolean {
  const words = voterCount === undefined ? '' : ` --voters ${voterCount}`
  if (name === undefined) return run(words)
  if (!Object.hasOwn(PLANTED_BUGS, name))
    exitWithUsageError(`--plant ${name}: one of ${Object.keys(PLANTED_BUGS).join(', ')} is expected`)
  const remove = PLANTED_BUGS[name]?.()
  const hasPassed = run(`${words} --plant ${name}`)
  remove?.()
  return hasPassed
}

function runOne(): boolean {
  const { ensemble, failure } = runSchedule(Number(options.seed), { voterCount, print: console.log })
  console.log(`${describeSchedule(ensemble)}\n${failure?.stack ?? 'passed'}`)
  return failure === null
}

/** `words` are the command-line options that reproduce a failure. */
function runSeries(words: string): boolean {
  const isTimed = options.minutes !== undefined
  const from = Number(options.from ?? (isTimed ? Date.now() : 1))
  const countMax = Number(options.seeds ?? (isTimed ? Number.POSITIVE_INFINITY : 1000))
  const endMs = performance.now() + Number(options.minutes ?? Number.POSITIVE_INFINITY) * 60_000
  const before = process.cpuUsage()
  let count = 0
  let epochCount = 0
  for (; count < countMax && performance.now() < endMs; count++) {
    const { ensemble, failure } = runSchedule(from + count, { voterCount })
    epochCount += ensemble.ledger.epochs.size
    if (failure === null) continue
    console.log(`${failure.message}\n  ${describeSchedule(ensemble)}`)
    console.log(`  repeat it with: npm run sim:consensus -- --seed ${from + count}${words}`)
    return false
  }
  const { user, system } = process.cpuUsage(before)
  const rate = Math.round((count * 1e6) / Math.max(user + system, 1))
  console.log(`${count} schedules from seed ${from} on passed, with ${epochCount} epochs: ${rate} per second of processor time`)
  return true
}
