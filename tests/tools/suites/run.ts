// Runs the suites of `table.ts`, on one machine for `.ci/run` and one at a time for the workflows.

import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { quoteShellArguments } from '@tskeeper/harness/command-line'
import { installRuntime, SOURCES } from '../../deployment/runtimes/runtimes.ts'
import { forwardSignals, type Outcome, runShell } from './shell.ts'
import { CHANGE_SUITES, type ChangeSuite, NIGHTLY_JOBS, NIGHTLY_SUITES, type NightlySuite, partsOf, type Suite } from './table.ts'

const USAGE = `usage: node tests/tools/suites/run.ts COMMAND

  list change|nightly   prints the jobs as JSON, for the matrix of a workflow
  install [NAME]        installs what a suite needs; without a name, what all suites of a change need (Debian, root)
  run NAME [ARGUMENTS]  runs one suite, or one part of it such as 'history 2/4', and adds the arguments to its command;
                        \`npm run suite NAME -- ARGUMENTS\` does the same, and lists the names without one
  all                   runs all suites of a change

TSKEEPER_SEED sets the seed (default: 1). A suite or part that exceeds its time limit is ended, and fails.`

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const SEED = process.env['TSKEEPER_SEED'] ?? '1'
/** The lanes share these ports, which are below the range that Linux uses for outgoing connections. */
const FIRST_PORT = 12_000
const PORTS_PER_LANE = 3_900
/** The summary repeats this many lines from the end of a failed suite's output. */
const FAILURE_LINES = 25
/** This only ends a suite that hangs. The slowest one needs up to 17 minutes if it shares two slow cores with four others. */
const CHANGE_LIMIT_MINUTES = 30
/** For each part. A suite that needs longer must be split, so that people can still run it. */
const NIGHTLY_LIMIT_MINUTES = 60
const INSTALL_LIMIT_MINUTES = 15

interface Result {
  readonly suite: ChangeSuite
  readonly isPassed: boolean
  readonly seconds: number
  readonly lines: readonly string[]
}

function run(
  command: string,
  env: NodeJS.ProcessEnv,
  limitMinutes: number,
  output: number | 'inherit' = 'inherit',
): Promise<Outcome> {
  return runShell(command, {
    cwd: ROOT,
    env: { TSKEEPER_SEED: SEED, ...process.env, ...env },
    output,
    limitMs: limitMinutes * 60_000,
  })
}

function limitMinutesOf(suite: Suite): number {
  return CHANGE_SUITES.some(({ name }) => name === suite.name) ? CHANGE_LIMIT_MINUTES : NIGHTLY_LIMIT_MINUTES
}

function timeoutLine(suite: Suite): string {
  return `The suite '${suite.name}' was ended at its time limit of ${limitMinutesOf(suite)} minutes.`
}

function environmentOf({ threads }: Suite): NodeJS.ProcessEnv {
  return threads ? { TSKEEPER_TEST_THREADS: '2' } : {}
}

async function install(suites: readonly Suite[]): Promise<boolean> {
  const packages = [...new Set(suites.flatMap((suite) => suite.packages?.split(' ') ?? []))].join(' ')
  const apt = `apt-get update -qq && apt-get install -y -qq --no-install-recommends ${packages}`
  const commands = packages === '' ? [] : [`dpkg -s ${packages} >/dev/null 2>&1 || { ${apt}; }`]
  for (const command of [...commands, ...new Set(suites.flatMap((suite) => suite.setUp ?? []))]) {
    const outcome = await run(command, { DEBIAN_FRONTEND: 'noninteractive' }, INSTALL_LIMIT_MINUTES)
    if (outcome === 'passed') continue
    console.error(`This step of the installation ${outcome}: ${command}`)
    return false
  }
  return true
}

/** Prints the output when the suite has ended, so that lanes do not mix their lines. */
async function runInLane(suite: ChangeSuite, directory: string): Promise<Result> {
  const firstPort = FIRST_PORT + (suite.lane - 1) * PORTS_PER_LANE
  const isAlone = CHANGE_SUITES.every(({ stage, lane }) => stage !== suite.stage || lane === suite.lane)
  const ports = isAlone ? {} : { TSKEEPER_TEST_PORTS: `${firstPort}-${firstPort + PORTS_PER_LANE}` }
  const path = join(directory, suite.name)
  const output = openSync(path, 'w')
  const startMs = performance.now()
  const outcome = await run(suite.command, { ...environmentOf(suite), ...ports }, limitMinutesOf(suite), output)
  closeSync(output)
  // The simulator's progress lines would hide its result.
  const lines = readFileSync(path, 'utf8')
    .split('\n')
    .filter((line) => !line.endsWith('runs/s'))
  if (outcome === 'timed out') lines.push(timeoutLine(suite))
  const isPassed = outcome === 'passed'
  const seconds = Math.round((performance.now() - startMs) / 1000)
  console.log(`== ${suite.name}: ${isPassed ? 'passed' : 'FAILED'} after ${seconds} s\n${lines.join('\n')}`)
  return { suite, isPassed, seconds, lines }
}

/** A failed suite does not stop the others, so one run shows all failures. */
async function runAll(): Promise<boolean> {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-suites-'))
  const results: Result[] = []
  for (const stage of new Set(CHANGE_SUITES.map((suite) => suite.stage))) {
    const suites = CHANGE_SUITES.filter((suite) => suite.stage === stage)
    const runLane = async (lane: number): Promise<void> => {
      for (const suite of suites) if (suite.lane === lane) results.push(await runInLane(suite, directory))
    }
    await Promise.all([...new Set(suites.map((suite) => suite.lane))].map(runLane))
  }
  rmSync(directory, { recursive: true })
  printSummary(results)
  return results.every((result) => result.isPassed)
}

function printSummary(results: readonly Result[]): void {
  console.log('== Durations')
  for (const { suite, seconds } of results)
    console.log(`${String(seconds).padStart(5)} s  stage ${suite.stage}, lane ${suite.lane}: ${suite.name}`)
  for (const { suite, lines } of results.filter((result) => !result.isPassed)) {
    console.log(`FAILED. To repeat it: TSKEEPER_SEED=${SEED} npm run suite '${suite.name}'`)
    for (const line of lines.slice(-FAILURE_LINES)) console.log(line.slice(0, 500))
  }
}

/** A failed part does not stop the others. */
async function runParts(parts: readonly Suite[], words: readonly string[]): Promise<boolean> {
  const failed: string[] = []
  const added = words.length === 0 ? '' : ` ${quoteShellArguments(words)}`
  for (const part of parts) {
    const command = withArguments(part.command, added)
    console.log(`== ${part.name}: ${command}`)
    const startMs = performance.now()
    const outcome = await run(command, environmentOf(part), limitMinutesOf(part))
    if (outcome === 'timed out') console.error(timeoutLine(part))
    if (outcome !== 'passed') failed.push(part.name)
    console.log(`== ${part.name}: ${outcome} after ${Math.round((performance.now() - startMs) / 1000)} s`)
  }
  for (const name of failed)
    console.log(`FAILED. To repeat it: TSKEEPER_SEED=${SEED} npm run suite '${name}'${added === '' ? '' : ` --${added}`}`)
  return failed.length === 0
}

/** `npm run` keeps options for itself, unless they follow `--`. */
function withArguments(command: string, added: string): string {
  const endsWithScript = /\bnpm run (--silent )?\S+$/.test(command)
  return command + (endsWithScript && added !== '' ? ' --' : '') + added
}

/** All parts of a suite, or the one part with this name. */
function partsNamed(name: string | undefined): Suite[] {
  const parts = [...CHANGE_SUITES, ...NIGHTLY_SUITES].flatMap((suite) =>
    partsOf(suite).filter((part) => suite.name === name || part.name === name),
  )
  if (parts.length > 0) return parts
  const problem = name === undefined ? 'Name a suite.' : `There is no suite '${name}'.`
  return refuse(`${problem}\n\nFor each change: ${namesOf(CHANGE_SUITES)}\n\nEach night: ${namesOf(NIGHTLY_SUITES)}`)
}

function namesOf(suites: readonly (Suite | NightlySuite)[]): string {
  return suites.map((suite) => `'${suite.name}'${'minutes' in suite ? ` (${durationOf(suite)})` : ''}`).join(', ')
}

function durationOf({ command, minutes }: NightlySuite): string {
  return `${typeof command === 'string' ? '' : `${command.length} parts of `}${minutes} min`
}

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}

async function main([command, argument, ...rest]: readonly string[]): Promise<boolean> {
  if (command === 'run') return runParts(partsNamed(argument), rest)
  if (rest.length > 0) refuse(USAGE)
  if (command === 'all' && argument === undefined) return runAll()
  if (command === 'install') {
    if (argument !== undefined) return install(partsNamed(argument))
    for (const source of SOURCES) installRuntime(source)
    return install(CHANGE_SUITES)
  }
  if (command === 'list' && (argument === 'change' || argument === 'nightly')) {
    const jobs: readonly Suite[] = argument === 'change' ? CHANGE_SUITES : NIGHTLY_JOBS
    console.log(JSON.stringify(jobs.map(({ name }) => ({ name }))))
    return true
  }
  return refuse(USAGE)
}

forwardSignals()
process.exitCode = (await main(process.argv.slice(2))) ? 0 : 1
