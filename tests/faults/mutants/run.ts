// Checks that `npm run test:all` finds the planted bugs of table.ts. They are planted in a scratch copy of the repository.

import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createVitest, type Vitest } from 'vitest/node'
import { exitWithUsageError, parseOptions } from '../../../packages/simulator/src/cli/command-options.ts'
import { buildIfStale } from '../../../scripts/build/current.ts'
import { type Finder, MUTANTS, type Mutant } from './table.ts'

const REPOSITORY = fileURLToPath(new URL('../../..', import.meta.url))
const COPIED = ['bin', 'conf', 'dist', 'docker', 'packages', 'scripts', 'tests', 'package.json', 'vitest.config.ts']
const USAGE = `usage: node tests/faults/mutants/run.ts [options]

Plants each bug of tests/faults/mutants/table.ts in a copy of the repository. Its tests must pass without the bug, and fail with it
in the way that the table names.

  --only NAME,... plants only these bugs (all)`

const options = parseOptions({ options: { only: { type: 'string' }, help: { type: 'boolean' } } })
if (options.help === true) {
  console.log(USAGE)
  process.exit()
}
const known = MUTANTS.map(({ name }) => name)
const names = options.only?.split(',') ?? known
const unknown = names.find((name) => !known.includes(name))
if (unknown !== undefined) exitWithUsageError(`--only ${unknown}: one of ${known.join(', ')} is expected`)
const chosen = MUTANTS.filter(({ name }) => names.includes(name))
for (const { name, file, text } of chosen) {
  const count = sourceOf(file).split(text).length - 1
  if (count !== 1)
    exitWithUsageError(`${name}: ${file} must contain this text once, not ${count} times. Correct table.ts:\n${text}`)
}

buildIfStale()
const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'tskeeper-mutants-')))
try {
  copyRepository()
  process.chdir(scratch)
  // One instance serves all runs. Each run gets new workers, which load the product anew.
  const vitest = await createVitest('test', { root: scratch, watch: false, bail: 1, silent: true, reporters: [{}] })
  // The setup would build the package again for each bug, although its tests run the sources.
  for (const project of vitest.projects) project.config.globalSetup = []
  try {
    process.exitCode = (await huntAll(vitest)) ? 0 : 1
  } finally {
    await vitest.close()
  }
} finally {
  process.chdir(REPOSITORY)
  rmSync(scratch, { recursive: true, force: true })
}

function sourceOf(file: string): string {
  return readFileSync(join(REPOSITORY, file), 'utf8')
}

/** Other people's packages are linked. The links to our own are relative, so their copies stay within the scratch copy. */
function copyRepository(): void {
  mkdirSync(join(scratch, 'node_modules'))
  for (const name of [...COPIED, 'node_modules/@tskeeper'])
    cpSync(join(REPOSITORY, name), join(scratch, name), { recursive: true, verbatimSymlinks: true })
  for (const name of readdirSync(join(REPOSITORY, 'node_modules')))
    if (!/^(\.|@tskeeper$)/.test(name)) symlinkSync(join(REPOSITORY, 'node_modules', name), join(scratch, 'node_modules', name))
}

function install(file: string, source: string): void {
  writeFileSync(join(scratch, file), source)
}

async function huntAll(vitest: Vitest): Promise<boolean> {
  await vitest.standalone()
  for (const file of new Set(chosen.map(({ finder }) => finder.file))) {
    const patterns = chosen.filter(({ finder }) => finder.file === file).map(({ finder }) => finder.tests.source)
    const failure = await firstFailure(vitest, { file, tests: new RegExp(patterns.join('|')) })
    if (failure !== null) throw new Error(`${file} fails without a planted bug: ${failure.test}: ${failure.message}`)
  }
  let survivors = 0
  for (const mutant of chosen) if (!(await hunt(vitest, mutant))) survivors++
  console.log(survivors === 0 ? `all ${chosen.length} were found` : `${survivors} of ${chosen.length} were not found`)
  return survivors === 0
}

async function hunt(vitest: Vitest, { name, file, text, replacement, finder, failure: harm }: Mutant): Promise<boolean> {
  const beganMs = performance.now()
  install(file, sourceOf(file).split(text).join(replacement))
  const failure = await firstFailure(vitest, finder)
  install(file, sourceOf(file))
  const isFound = failure !== null && harm.test(failure.message)
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1)
  console.log(
    `${name.padEnd(34)}${seconds.padStart(5)} s  ${isFound ? failure.test.slice(0, 110) : `NOT FOUND by ${finder.file}`}`,
  )
  if (!isFound && failure !== null)
    console.log(`  not counted, because it does not match ${harm}: ${failure.test}: ${failure.message}`)
  return isFound
}

/** Null if the tests pass. Throws if `npm run test:all` has none of them, or if they cannot be loaded. */
async function firstFailure(vitest: Vitest, { file, tests }: Finder): Promise<{ test: string; message: string } | null> {
  const [found] = await vitest.globTestSpecifications([file])
  if (found === undefined) throw new Error(`${file} is not part of npm run test:all`)
  const specification = found.project.createSpecification(found.moduleId, { testNamePattern: tests })
  const { testModules } = await vitest.runTestSpecifications([specification])
  const module = testModules.find(({ moduleId }) => moduleId === found.moduleId)
  for (const test of module?.children.allTests('failed') ?? [])
    return { test: test.fullName, message: test.result().errors?.[0]?.message ?? '' }
  if ([...(module?.children.allTests('passed') ?? [])].length > 0) return null
  throw new Error(`${file} ran no test that matches ${tests}. ${module?.errors()[0]?.message ?? ''}`)
}
