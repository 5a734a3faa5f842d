/**
 * Tests our server and Apache's with software of other projects. See --help. Exit code 0 only if every case passed and the two
 * servers agree.
 */
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import {
  choiceOption,
  integerAtLeast,
  numberOption,
  readCommandLine,
  textOption,
  UsageError,
} from '@tskeeper/harness/command-line'
import { itemsOfShard } from '../../packages/simulator/src/cli/shard.ts'
import { buildIfStale } from '../../scripts/build/current.ts'
import type { ServerTarget } from '../support/server-process.ts'
import { APACHE_LINES, fetchApacheRelease } from './apache-release.ts'
import { expectedDifferences } from './expected-differences.ts'
import { type CaseResult, canonicalJson, type Suite } from './suite.ts'
import { adminServerSuite } from './suites/admin-server.ts'
import { auditSuite } from './suites/audit.ts'
import { cClientSuite } from './suites/c-client.ts'
import { configurationSuite } from './suites/configuration.ts'
import { consoleEnsembleSuite } from './suites/console-ensemble.ts'
import { dataDirectoriesSuite } from './suites/data-directories.ts'
import { differentialSuite } from './suites/differential.ts'
import { electionSuite } from './suites/election.ts'
import { javaClientSuite } from './suites/java-client.ts'
import { kazooSuite } from './suites/kazoo.ts'
import { locksCommandSuite } from './suites/locks-command.ts'
import { mixedRolesSuite } from './suites/mixed-ensemble-roles.ts'
import { mixedSessionsSuite } from './suites/mixed-ensemble-sessions.ts'
import { nodeClientSuite } from './suites/node-client.ts'
import { oracleSuite } from './suites/oracle.ts'
import { ourShellSuite } from './suites/our-shell.ts'
import { overtakenLockSuite } from './suites/overtaken-lock.ts'
import { protocolSuite } from './suites/protocol.ts'
import { recipesOfOthersSuite } from './suites/recipes-of-others.ts'
import { saslSuite } from './suites/sasl.ts'
import { saslEnsembleSuite } from './suites/sasl-ensemble.ts'
import { snapshotToolsSuite } from './suites/snapshot-tools.ts'
import { tlsSuite } from './suites/tls.ts'
import { tlsEnsembleSuite } from './suites/tls-ensemble.ts'
import { zkCliSuite } from './suites/zk-cli.ts'

const suites: readonly Suite[] = [
  protocolSuite,
  differentialSuite,
  zkCliSuite,
  ourShellSuite,
  kazooSuite,
  cClientSuite,
  javaClientSuite,
  nodeClientSuite,
  recipesOfOthersSuite,
  locksCommandSuite,
  tlsSuite,
  dataDirectoriesSuite,
  snapshotToolsSuite,
  configurationSuite,
  adminServerSuite,
  auditSuite,
  electionSuite,
  mixedRolesSuite,
  mixedSessionsSuite,
  overtakenLockSuite,
  saslSuite,
  saslEnsembleSuite,
  oracleSuite,
  tlsEnsembleSuite,
  consoleEnsembleSuite,
]

interface Tally {
  passed: number
  /** The messages of all failed cases. */
  readonly failures: string[]
}

const USAGE = `usage: node tests/compat/run.ts [options]

Plays the same cases with software that other people wrote against our server and against Apache's, and compares what they saw.

  --only TEXT,...   suites with one of these in their name (all of them)
  --except TEXT,... leaves out those with one of these in their name
  --case PATTERN    cases whose names this regular expression finds (all of them)
  --shard I/N       runs only the I-th of N parts of the chosen suites
  --list            prints the suites, and runs nothing
  --target SERVER   ours, apache or both (both)
  --apache LINE     the newest release of ${APACHE_LINES.join(' or ')}, fetched with Maven (Debian's 3.8)
  --seed N          of the requests that the suite differential draws (its own seeds)
  --steps N         so many of these requests (its own number)
  --verbose         prints what each case saw, too`

/** Apache's server comes first: if a case fails there, the case is wrong. */
const BOTH: readonly ServerTarget[] = ['apache', 'ours']

const text = { type: 'string' } as const
const flag = { type: 'boolean' } as const
const options = {
  only: text,
  except: text,
  case: text,
  shard: text,
  target: text,
  apache: text,
  seed: text,
  steps: text,
  list: flag,
  verbose: flag,
}
const { chosen, casePattern, targets, apacheLine, seed, steps, isListing, isVerbose } = readCommandLine(
  USAGE,
  { options },
  ({ values }) => {
    const target = choiceOption(values, 'target', 'both', ['ours', 'apache', 'both'])
    const excepted = values.except === undefined ? [] : suitesCalled(textOption(values, 'except', ''), 'except')
    const named = [...new Set(suitesCalled(textOption(values, 'only', '')))].filter((suite) => !excepted.includes(suite))
    const chosen = itemsOfShard(named, textOption(values, 'shard', '1/1'))
    if (chosen.length === 0) throw new UsageError('--only, --except and --shard leave no suite')
    return {
      chosen,
      casePattern: patternOption(textOption(values, 'case', '')),
      targets: target === 'both' ? BOTH : [target],
      apacheLine: choiceOption(values, 'apache', null, APACHE_LINES),
      seed: numberOption(values, 'seed', null, integerAtLeast(0)),
      steps: numberOption(values, 'steps', null, integerAtLeast(1)),
      isListing: values.list === true,
      isVerbose: values.verbose === true,
    }
  },
)

buildIfStale()
process.exitCode = await main()
// Clients and child processes of a failed case must not keep the run alive.
process.exit()

function suitesCalled(parts: string, option = 'only'): readonly Suite[] {
  return parts.split(',').flatMap((part) => suitesWith(part, option))
}

function suitesWith(part: string, option: string): readonly Suite[] {
  const found = suites.filter((suite) => suite.name.includes(part))
  if (found.length > 0) return found
  throw new UsageError(
    `--${option} ${part}: expected part of one of these names: ${suites.map((suite) => suite.name).join(', ')}`,
  )
}

function patternOption(value: string): RegExp {
  try {
    return new RegExp(value)
  } catch (error) {
    throw new UsageError(`--case ${value}: a regular expression is expected: ${String(error)}`)
  }
}

async function main(): Promise<number> {
  if (isListing) {
    for (const suite of chosen) console.log(`${suite.name}: ${suite.purpose}`)
    return 0
  }
  const missing = missingSoftware()
  if (missing.length > 0) {
    for (const message of missing) console.error(message)
    return 1
  }
  if (apacheLine !== null && !useRelease(apacheLine)) return 1
  const tally: Tally = { passed: 0, failures: [] }
  for (const suite of chosen) await runSuite(suite, tally)
  // Repeats the failures at the end, because a whole run prints more than a thousand lines.
  for (const failure of tally.failures) console.log(failure)
  console.log(`${tally.passed} passed, ${tally.failures.length} failed`)
  return tally.failures.length === 0 ? 0 : 1
}

/** Selects this release for Apache's servers. Returns false if it is not available. */
function useRelease(line: (typeof APACHE_LINES)[number]): boolean {
  const release = fetchApacheRelease(line)
  if ('problem' in release) {
    console.log(`NOT RUN: Apache's release ${line} is not available: ${release.problem}`)
    return false
  }
  process.env['APACHE_CLASS_PATH'] = release.classPath
  console.log(`Apache's release: ${release.version}`)
  return true
}

function missingSoftware(): string[] {
  const messages = new Set<string>()
  for (const suite of chosen) {
    for (const needed of suite.software) {
      if ('command' in needed) {
        if (!isOnPath(needed.command)) messages.add(`${needed.command} is not on the PATH, and the suite ${suite.name} needs it`)
      } else if (!existsSync(needed.file)) {
        messages.add(`${needed.file} is missing, and the suite ${suite.name} needs it: apt-get install ${needed.debianPackage}`)
      }
    }
  }
  return [...messages]
}

function isOnPath(command: string): boolean {
  return (process.env['PATH'] ?? '').split(delimiter).some((directory) => existsSync(join(directory, command)))
}

async function runSuite(suite: Suite, tally: Tally): Promise<void> {
  const results = new Map<ServerTarget, readonly CaseResult[]>()
  const possible = targets.filter((target) => suite.targets?.includes(target) ?? true)
  for (const target of possible) results.set(target, await runSuiteOn(suite, target, tally))
  const apache = results.get('apache')
  const ours = results.get('ours')
  if (apache !== undefined && ours !== undefined) compareResults(suite, apache, ours, tally)
}

async function runSuiteOn(suite: Suite, target: ServerTarget, tally: Tally): Promise<readonly CaseResult[]> {
  const directory = mkdtempSync(join(tmpdir(), `tskeeper-compat-${suite.name}-`))
  const startedMs = performance.now()
  const results: CaseResult[] = []
  const isChosen = (caseName: string): boolean => casePattern.test(caseName)
  const report = (result: CaseResult): void => {
    // Programs in other languages always run all of their cases.
    if (result.isOk && !isChosen(result.name)) return
    results.push(result)
    printLine(tally, target, suite, result.isOk, result.name, result.detail)
    if (isVerbose) console.log(`         ${canonicalJson(result.observed)}`)
  }
  try {
    await suite.run({ target, directory, seed, steps, isChosen, report })
  } catch (error) {
    const detail = error instanceof Error ? (error.stack ?? error.message) : String(error)
    report({ name: 'the suite runs to its end', isOk: false, detail, observed: null })
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
  console.log(`${target.padEnd(6)} took ${((performance.now() - startedMs) / 1000).toFixed(0)} s: ${suite.name}`)
  return results
}

/** Compares the results of cases that passed on both servers. The report already has the failed ones. */
function compareResults(suite: Suite, apache: readonly CaseResult[], ours: readonly CaseResult[], tally: Tally): void {
  const oursByName = new Map(ours.map((result) => [result.name, result]))
  const differences = expectedDifferences.filter((entry) => entry.lines?.includes(apacheLine ?? '3.8') ?? true)
  const differing = new Set<string>()
  for (const theirs of apache) {
    const mine = oursByName.get(theirs.name)
    if (mine === undefined) {
      printLine(tally, 'both', suite, false, theirs.name, 'the case ran against Apache only')
      continue
    }
    if (!theirs.isOk || !mine.isOk) continue
    const theirText = canonicalJson(theirs.observed)
    const myText = canonicalJson(mine.observed)
    if (theirText === myText) {
      tally.passed++
      continue
    }
    differing.add(theirs.name)
    const expected = differences.find((entry) => entry.suite === suite.name && entry.caseName === theirs.name)
    if (expected === undefined) printLine(tally, 'both', suite, false, theirs.name, firstDifference(theirText, myText))
    else printLine(tally, 'both', suite, true, `${theirs.name} (differs as expected: ${expected.reason})`, '')
  }
  for (const entry of differences) {
    if (entry.suite !== suite.name || differing.has(entry.caseName) || !casePattern.test(entry.caseName)) continue
    printLine(tally, 'both', suite, false, entry.caseName, 'the servers were expected to differ, but agree')
  }
}

function firstDifference(theirs: string, mine: string): string {
  let at = 0
  while (at < theirs.length && theirs[at] === mine[at]) at++
  const from = Math.max(0, at - 120)
  return `the servers differ\n  apache: ...${theirs.slice(from, at + 280)}\n  ours:   ...${mine.slice(from, at + 280)}`
}

function printLine(tally: Tally, who: string, suite: Suite, isOk: boolean, name: string, detail: string): void {
  const line = `${who.padEnd(6)} ${isOk ? 'ok  ' : 'FAIL'} ${suite.name}: ${name}`
  const text = isOk || detail === '' ? line : `${line}\n${detail.replaceAll(/^/gm, '         ')}`
  console.log(text)
  if (isOk) tally.passed++
  else tally.failures.push(text)
}
