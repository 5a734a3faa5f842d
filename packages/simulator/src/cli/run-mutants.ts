// Checks that the simulator finds the planted bugs. See docs/internals/simulator.md, or --help.

import type { Mutant } from '../mutants/mutant.ts'
import { MUTANTS } from '../mutants/mutants.ts'
import { raceThreads } from '../race/thread-race.ts'
import { foreignDisks } from '../run/foreign-disks.ts'
import { simulate } from '../run/simulation.ts'
import { DEFAULT_INTENSITY, makeScenario } from '../scenario/make-scenario.ts'
import { checkNumbers, parseOptions, refuse } from './command-options.ts'

const SEEDS_MAX = 500

/**
 * A seed that finds the bug, for each planted bug that only few seeds find. A change to the server can invalidate these seeds.
 */
const FINDERS: ReadonlyMap<string, number> = new Map([
  ['wrong-vote-order', 3],
  ['no-truncate', 16],
  ['failed-snapshot-ends', 3],
  ['failed-snapshot-counts', 1],
  ['diff-at-once', 1],
  ['holds-whole-diff', 1],
  ['window-ignores-limit', 1],
  ['roots-not-compared', 22],
  ['learner-forgets-logged', 23],
  ['cut-events', 20],
  ['local-sync', 32],
  ['read-without-fence', 32],
  ['children-of-another-node', 11],
  ['no-session-lease', 28],
  ['thread-ignores-lease', 216],
  ['deaf-leader-stays', 7],
  ['leader-stays', 34],
  ['lease-without-quorum', 29],
  ['sync-without-quorum', 29],
  ['histories-not-compared', 11],
  ['replaced-is-removed', 10],
  ['local-stays-local', 11],
  ['makes-up-reads', 10],
  ['lock-of-its-own', 14],
  ['ping-confirms-later-ping', 1],
  ['reply-confirms-later-ping', 2],
  ['downgrade-takes-new-token', 1],
  ['downgrade-signals-late', 3],
  ['one-token-for-all-locks', 1],
  ['party-of-its-own', 36],
  ['selector-ignores-latches', 26],
  ['value-in-container', 76],
  ['later-epoch-wins', 42],
  ['elected-without-port', 18],
  ['fuzzy-backup', 177],
  ['restore-keeps-sessions', 30],
  ['restore-holds-no-writes', 297],
  ['restore-keeps-zxid', 30],
  ['own-limit-only', 22],
  ['session-end-skips-a-node', 39],
  ['leader-forgets-logged', 133],
  ['leader-without-followers', 10],
  ['reply-passes-shared-event', 11],
  ['snapshot-for-stray', 17],
  ['drops-unanswered', 14],
  ['snapshot-not-written', 5],
  ['sessions-not-reported', 5],
  ['thread-passes-held-events', 4],
  ['reads-half-a-multi', 5],
  ['reply-behind-event', 5],
  ['reply-passes-deferred-event', 5],
  ['thread-reads-between-slices', 5],
  ['old-connection-stays', 3],
  ['majority-of-voters', 14],
  ['lock-ignores-writers', 14],
  ['queue-without-claims', 9],
  ['queue-deletes-first', 9],
  ['read-passes-sliced-reply', 85],
  ['list-shows-later-child', 6],
  ['status-trusts-followers', 10],
  ['backup-trusts-followers', 2],
  ['parts-ignore-children', 6],
  ['remembers-abandoned-writes', 1],
])

const USAGE = `usage: sim:mutants [options]

Plants each bug in turn into the servers, and searches for the first seed whose run fails.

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
checkNumbers(options, { seeds: 1 })
const seedsMax = Number(options.seeds ?? SEEDS_MAX)
const known = MUTANTS.map(({ name }) => name)
const names = options.only?.split(',') ?? known
const unknown = names.find((name) => !known.includes(name))
if (unknown !== undefined) refuse(`--only ${unknown}: one of ${known.join(', ')} is expected`)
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
  await foreignDisks()
  const beganMs = performance.now()
  const remove = mutant.plant()
  try {
    for (const seed of seedsFor(mutant)) {
      const scenario = mutant.scenarioOf?.(seed) ?? makeScenario(seed, DEFAULT_INTENSITY, mutant.needsOperators === true ? 1 : 0)
      const { failure } = await (mutant.needsRace === true ? raceThreads(seed) : simulate(scenario))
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

function* seedsFor({ name, fitsSeed = () => true }: Mutant): Generator<number> {
  const finder = options.quick === true ? FINDERS.get(name) : undefined
  if (finder !== undefined && finder <= seedsMax) yield finder
  for (let seed = 1; seed <= seedsMax; seed++) if (seed !== finder && fitsSeed(seed)) yield seed
}

function print(name: string, seed: string, beganMs: number, what: string): void {
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1)
  const line = what.replaceAll('\n', ' ')
  console.log(
    `${name.padEnd(26)}${seed.padStart(6)}${seconds.padStart(9)}  ${line.length > 110 ? `${line.slice(0, 107)}...` : line}`,
  )
}
