// Tests a real server process with faults. See --help, and README.md.

import {
  choiceOption,
  integerAtLeast,
  numberOption,
  type OptionValues,
  readCommandLine,
  textOption,
  UsageError,
} from '@tskeeper/harness/command-line'
import { SeededRandom } from '@tskeeper/protocol/basics'
import { itemsOfShard } from '../../packages/simulator/src/cli/shard.ts'
import { buildIfStale } from '../../scripts/build/current.ts'
import { ServerStartError, type ServerTarget } from '../support/server-process.ts'
import { TEST_SEED } from '../support/test-seed.ts'
import { sideJobsSuite } from './background-tasks.ts'
import { ensembleSuite } from './ensemble.ts'
import { ensembleLinksSuite } from './ensemble-links.ts'
import { ensembleMembersSuite } from './ensemble-members.ts'
import { ensembleOperatorsSuite } from './ensemble-operators.ts'
import { ensemblePartitionsSuite } from './ensemble-partitions.ts'
import { ensemblePausesSuite } from './ensemble-pauses.ts'
import { ensembleStormSuite } from './ensemble-storm.ts'
import { fullDiskSuite } from './full-disk.ts'
import { fuzzSuite } from './fuzz.ts'
import { kill9Suite } from './kill9.ts'
import { leaderChangesSuite } from './leader-changes.ts'
import { limitsSuite } from './limits.ts'
import { manySuite } from './many.ts'
import { modelSuite } from './model.ts'
import { nonReaderSuite } from './non-reader.ts'
import { recoverySuite } from './recovery.ts'
import { retriedWritesSuite } from './retried-writes.ts'
import { scaleSuite } from './scale.ts'
import { silentSuite } from './silent.ts'
import { type FaultCase, type FaultContext, FaultFound, type FaultSuite } from './suite.ts'

const suites: readonly FaultSuite[] = [
  kill9Suite,
  fullDiskSuite,
  sideJobsSuite,
  silentSuite,
  nonReaderSuite,
  fuzzSuite,
  manySuite,
  limitsSuite,
  modelSuite,
  ensembleSuite,
  ensembleLinksSuite,
  ensemblePartitionsSuite,
  ensembleMembersSuite,
  ensemblePausesSuite,
  ensembleStormSuite,
  ensembleOperatorsSuite,
  leaderChangesSuite,
  retriedWritesSuite,
  recoverySuite,
  scaleSuite,
]

const USAGE = `usage: node tests/faults/run.ts [options]

Kills, fills, fuzzes and stalls a real server, and prints one line for each case.

  --only NAME,...   cases of these suites, or with this in their name (all of them)
  --except NAME,... leaves out what --only would choose
  --shard I/N       runs only the I-th of N parts of the chosen cases
  --list            prints the names of suites and cases, and runs nothing
  --size SIZE       quick or full (full)
  --quick           the same as --size quick
  --rounds N        rounds of cases that consist of them (as many as the size has)
  --seed N          of all that is left to chance (TSKEEPER_SEED, or 1)
  --target SERVER   ours or apache (ours)`

interface SelectedCase {
  readonly suite: FaultSuite
  readonly faultCase: FaultCase
}

const allCases: readonly SelectedCase[] = suites.flatMap((suite) => suite.cases.map((faultCase) => ({ suite, faultCase })))

interface Selection {
  readonly target: ServerTarget
  readonly size: 'quick' | 'full'
  readonly selected: readonly SelectedCase[]
  readonly rounds: number | null
  readonly seed: number
  readonly isListing: boolean
}

function readSelection(): Selection {
  const text = { type: 'string' } as const
  const flag = { type: 'boolean' } as const
  const options = { only: text, except: text, shard: text, rounds: text, seed: text, target: text, size: text }
  return readCommandLine(USAGE, { options: { ...options, quick: flag, list: flag } }, ({ values }) => {
    const target = choiceOption(values, 'target', 'ours', ['ours', 'apache'])
    return {
      target,
      size: values.quick === true ? 'quick' : choiceOption(values, 'size', 'full', ['quick', 'full']),
      selected: selectCases(values, target),
      rounds: numberOption(values, 'rounds', null, integerAtLeast(1)),
      seed: numberOption(values, 'seed', TEST_SEED, integerAtLeast(0)),
      isListing: values.list === true,
    }
  })
}

function selectCases(values: OptionValues, target: ServerTarget): readonly SelectedCase[] {
  const excepted = casesCalled(values, 'except', [])
  const chosen = casesCalled(values, 'only', allCases).filter(
    (each) => !excepted.includes(each) && (each.faultCase.only ?? target) === target,
  )
  const selected = itemsOfShard(chosen, textOption(values, 'shard', '1/1'))
  if (selected.length === 0) throw new UsageError(`no case for --target ${target} is left`)
  return selected
}

/** The cases that an option selects, or the fallback without it. */
function casesCalled(values: OptionValues, option: string, fallback: readonly SelectedCase[]): readonly SelectedCase[] {
  const names = textOption(values, option, null)
  if (names === null) return fallback
  const parts = names.split(',')
  const unknown = parts.find((name) => casesOf(name).length === 0)
  // Two names may select the same case.
  if (unknown === undefined) return [...new Set(parts.flatMap(casesOf))]
  throw new UsageError(`--${option} ${unknown}: a suite or a part of a case's name is expected, as --list prints them`)
}

function casesOf(name: string): readonly SelectedCase[] {
  return allCases.filter(({ suite, faultCase }) => isCalled(suite, faultCase, name))
}

async function main(): Promise<number> {
  const selection = readSelection()
  if (selection.isListing) {
    for (const { suite, faultCase } of selection.selected) console.log(`${suite.name}: ${faultCase.name}`)
    return 0
  }
  console.log(`target ${selection.target}, size ${selection.size}, seed ${selection.seed}`)
  let passed = 0
  let failed = 0
  for (const { suite, faultCase } of selection.selected) {
    const startedMs = performance.now()
    const context: FaultContext = {
      ...selection,
      random: new SeededRandom(selection.seed).fork(faultCase.name),
      progress: (line) => console.error(`     ${suite.name}: ${line}`),
    }
    try {
      const figures = await faultCase.run(context)
      console.log(`ok   ${suite.name}: ${faultCase.name} (${seconds(startedMs)}): ${figures}`)
      passed++
    } catch (error) {
      console.log(`FAIL ${suite.name}: ${faultCase.name} (${seconds(startedMs)}, seed ${selection.seed}): ${describe(error)}`)
      failed++
    }
  }
  console.log(`${passed} passed, ${failed} failed`)
  return failed === 0 ? 0 : 1
}

/** A name is that of a suite, or a part of a case's name. */
function isCalled(suite: FaultSuite, faultCase: FaultCase, name: string): boolean {
  const isSuite = suites.some((each) => each.name === name)
  return isSuite ? suite.name === name : faultCase.name.includes(name)
}

function seconds(startedMs: number): string {
  return `${((performance.now() - startedMs) / 1000).toFixed(1)} s`
}

function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error instanceof FaultFound || error instanceof ServerStartError ? error.message : (error.stack ?? error.message)
}

buildIfStale()
process.exitCode = await main()
// Open sockets and timers of a failed case must not keep the process running.
process.exit()
