// Checks that the simulator finds the planted bugs. See docs/internals/simulator.md, or --help.

import type { Mutant } from '../mutants/mutant.ts'
import { MUTANTS } from '../mutants/mutants.ts'
import { runMutantSeed, seedsForMutant } from '../mutants/seed-search.ts'
import { getForeignClusterDisks } from '../run/foreign-cluster-disks.ts'
import { exitWithUsageError, parseOptions, validateNumberOptions } from './command-options.ts'

const SEEDS_MAX = 500

const USAGE = `usage: sim:mutants [options]

Plants each bug in turn into the servers, and searches for the first seed whose run fails. It skips seeds that lack the features
which src/mutants/seed-search.ts names for the bug.

  --only NAME,... plants only these bugs (all)
  --seeds COUNT   seeds to try for each (${SEEDS_MAX})
  --quick         starts with a seed that is known to find the bug, where one is recorded`

const options = parseOptions({
  options: { only: { type: 'string' }, seeds: { type: 'string' }, quick: { type: 'boolean' }, help: { type: 'boolean' } },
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
const chosen = MUTANTS.filter(({ name }) => names.includes(name))

console.log(`${'mutant'.padEnd(26)}${'seed'.padStart(6)}${'seconds'.padStart(9)}  what was found`)
let survivors = 0
for (const mutant of chosen) if (!(await hunt(mutant))) survivors++
console.log(
  survivors === 0
    ? `all ${chosen.length} were found`
    : `${survivors} of ${chosen.length} were not found in ${seedsMax} seeds each`,
)
process.exitCode = survivors === 0 ? 0 : 1

async function hunt(mutant: Mutant): Promise<boolean> {
  // Create the foreign disks before planting the bug, because they must come from correct servers.
  await getForeignClusterDisks()
  const beganMs = performance.now()
  const remove = mutant.plant()
  try {
    for (const seed of seedsForMutant(mutant, seedsMax, options.quick === true)) {
      const failure = await runMutantSeed(mutant, seed)
      if (failure === null) continue
      print(mutant.name, String(seed), beganMs, failure.message)
      return true
    }
    print(mutant.name, '-', beganMs, `NOT FOUND: ${mutant.description}`)
    return false
  } finally {
    remove()
  }
}

function print(name: string, seed: string, beganMs: number, what: string): void {
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1)
  const line = what.replaceAll('\n', ' ')
  console.log(
    `${name.padEnd(26)}${seed.padStart(6)}${seconds.padStart(9)}  ${line.length > 110 ? `${line.slice(0, 107)}...` : line}`,
  )
}
