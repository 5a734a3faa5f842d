// Checks that the simulator finds the planted bugs. See docs/internals/simulator.md, or --help.

import { describeRejected } from '../mutants/hunt.ts'
import type { Mutant } from '../mutants/mutant.ts'
import { MUTANTS } from '../mutants/mutants.ts'
import { huntMutant, seedsForMutant } from '../mutants/seed-search.ts'
import { exitWithUsageError, parseOptions, validateNumberOptions } from './command-options.ts'
import { itemsOfShard } from './shard.ts'

const SEEDS_MAX = 500

const USAGE = `usage: npm run sim -- mutants [options]

Plants each bug in turn into the servers, and searches for the first seed that breaks one of the bug's invariants, and passes
without the bug. It skips seeds that lack the features which src/mutants/seed-search.ts names for the bug.

  --only NAME,... plants only these bugs (all)
  --shard I/N     plants only the I-th of N parts of them
  --seeds COUNT   seeds to try for each (${SEEDS_MAX})
  --quick         starts with a seed that is known to find the bug, where one is recorded`

const options = parseOptions({
  options: {
    only: { type: 'string' },
    shard: { type: 'string' },
    seeds: { type: 'string' },
    quick: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
if (options.help === true) {
  console.log(USAGE)
  process.exit()
}
validateNumberOptions(options, { seeds: 1 })
const seedsMax = Number(options.seeds ?? SEEDS_MAX)
const known = MUTANTS.map(({ name }) => name)
const names = options.only?.split(',') ?? known
const unknown = names.find((name) => !known.includes(name))
if (unknown !== undefined) exitWithUsageError(`--only ${unknown}: one of ${known.join(', ')} is expected`)
const chosen = itemsOfShard(
  MUTANTS.filter(({ name }) => names.includes(name)),
  options.shard,
)
if (chosen.length === 0) exitWithUsageError(`--shard ${options.shard}: this part has no bug`)

console.log(`${'mutant'.padEnd(28)}${'seed'.padStart(6)}${'seconds'.padStart(9)}  what was found`)
let survivors = 0
for (const mutant of chosen) if (!(await search(mutant))) survivors++
console.log(
  survivors === 0
    ? `all ${chosen.length} were found`
    : `${survivors} of ${chosen.length} were not found in ${seedsMax} seeds each`,
)
process.exitCode = survivors === 0 ? 0 : 1

async function search(mutant: Mutant): Promise<boolean> {
  const beganMs = performance.now()
  const result = await huntMutant(mutant, seedsForMutant(mutant, seedsMax, options.quick === true))
  const { found } = result
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1)
  const what = found?.failure.message ?? `NOT FOUND: ${mutant.breaks.join(' or ')}, although ${mutant.description}`
  print(mutant.name, String(found?.seed ?? '-'), seconds, what)
  for (const line of describeRejected(result)) print('', '', '', line)
  return found !== null
}

function print(name: string, seed: string, seconds: string, what: string): void {
  const line = what.replaceAll('\n', ' ')
  console.log(
    `${name.padEnd(28)}${seed.padStart(6)}${seconds.padStart(9)}  ${line.length > 160 ? `${line.slice(0, 157)}...` : line}`,
  )
}
