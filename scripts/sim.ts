// `npm run sim -- KIND`: runs one of the simulator's programs. docs/internals/simulator.md describes them.

import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

interface Kind {
  readonly subject: string
  readonly program: string
  readonly nodeFlags?: readonly string[]
}

const CLI = 'packages/simulator/src/cli'
/** For the programs that make the most short-lived garbage. */
const LARGE_NURSERY = ['--min-semi-space-size=32', '--max-semi-space-size=32']

const KINDS: Readonly<Record<string, Kind>> = {
  scenarios: { subject: 'random scenarios of whole ensembles (the default)', program: `${CLI}/main.ts` },
  consensus: { subject: 'schedules of elections and Zab', program: `${CLI}/run-consensus.ts`, nodeFlags: LARGE_NURSERY },
  states: { subject: 'the pause in each lasting state', program: `${CLI}/run-states.ts`, nodeFlags: LARGE_NURSERY },
  matrix: { subject: 'every pair of failures', program: `${CLI}/run-matrix.ts`, nodeFlags: LARGE_NURSERY },
  mutants: { subject: 'the planted bugs', program: `${CLI}/run-mutants.ts` },
  coverage: { subject: 'the branches that no seed reaches', program: 'tests/tools/coverage/run.ts' },
}

const USAGE = `usage: npm run sim -- [KIND] [options]

${Object.entries(KINDS)
  .map(([name, { subject }]) => `  ${name.padEnd(12)}${subject}`)
  .join('\n')}

KIND --help lists the options.`

const words = process.argv.slice(2)
const isListWanted = words.length === 0 || words.join() === '--help'
const [name = '', ...options] = words[0]?.startsWith('-') ? ['scenarios', ...words] : words
const kind = Object.hasOwn(KINDS, name) ? KINDS[name] : undefined
if (isListWanted) {
  console.log(USAGE)
} else if (kind === undefined) {
  console.error(`There is no kind of simulation '${name}'.\n\n${USAGE}`)
  process.exitCode = 2
} else {
  const program = fileURLToPath(new URL(`../${kind.program}`, import.meta.url))
  const { status } = spawnSync(process.execPath, [...(kind.nodeFlags ?? []), program, ...options], { stdio: 'inherit' })
  process.exitCode = status ?? 1
}
