// Lists the branches of consensus, sessions and recovery that no seed reaches. V8 counts the blocks, and c8 finds their lines.

import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { availableParallelism, tmpdir } from 'node:os'
import { join, relative, sep } from 'node:path'
import { parseOptions, validateNumberOptions } from '../../../packages/simulator/src/cli/command-options.ts'
import { REASONS } from './reasons.ts'

const require = createRequire(import.meta.url)
/** Folders, or files without their extension. */
const SOURCES = [
  'core/src/member',
  'core/src/zab',
  'core/src/election',
  'core/src/session',
  'storage/src/directory',
  'server/src/ensemble',
  'server/src/standalone-server',
]
const JOBS = ['--jobs', `${availableParallelism()}`]
const USAGE = `usage: npm run sim -- coverage [options]

Lists the branches that no seed reaches in ${SOURCES.join(', ')}.

  --seeds COUNT       runs of the simulator (1000)
  --schedules COUNT   schedules of elections and Zab (20000)`

interface Block {
  readonly loc: { readonly start: { readonly line: number } }
}

/** A file in Istanbul's format. `b` and `f` have the counts of its branches and functions. */
interface FileCoverage {
  readonly branchMap: Readonly<Record<string, Block>>
  readonly fnMap: Readonly<Record<string, Block>>
  readonly b: Readonly<Record<string, readonly number[]>>
  readonly f: Readonly<Record<string, number>>
}

const options = parseOptions({
  options: {
    seeds: { type: 'string', default: '1000' },
    schedules: { type: 'string', default: '20000' },
    help: { type: 'boolean' },
  },
})
validateNumberOptions(options, { seeds: 1, schedules: 1 })
if (options.help === true) console.log(USAGE)
else report(measure())

function measure(): Record<string, FileCoverage> {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-coverage-'))
  const counts = join(directory, 'counts')
  try {
    runNode(['packages/simulator/src/cli/main.ts', '--seeds', options.seeds, ...JOBS], { NODE_V8_COVERAGE: counts })
    runNode(['packages/simulator/src/cli/run-consensus.ts', '--seeds', options.schedules, ...JOBS], { NODE_V8_COVERAGE: counts })
    const included = SOURCES.flatMap((source) => [`--include=packages/${source}/**`, `--include=packages/${source}.ts`])
    runNode([
      require.resolve('c8/bin/c8.js'),
      'report',
      '--reporter=json',
      `--temp-directory=${counts}`,
      `--reports-dir=${directory}`,
      ...included,
    ])
    return JSON.parse(readFileSync(join(directory, 'coverage-final.json'), 'utf8')) as Record<string, FileCoverage>
  } finally {
    rmSync(directory, { recursive: true })
  }
}

/** After a failing seed, the report still shows what the other seeds have reached. */
function runNode(words: readonly string[], variables: NodeJS.ProcessEnv = {}): void {
  if (spawnSync(process.execPath, words, { stdio: 'inherit', env: { ...process.env, ...variables } }).status !== 0)
    process.exitCode = 1
}

function report(files: Record<string, FileCoverage>): void {
  const totals = SOURCES.map((folder) => ({ folder, reached: 0, unreached: 0 }))
  for (const [path, { branchMap, fnMap, b, f }] of Object.entries(files)) {
    const name = relative('packages', path).replaceAll(sep, '/')
    const total = totals.find(({ folder }) => name.startsWith(folder))
    if (total === undefined) continue
    // V8 has no blocks for a function that never ran, so the function counts as one branch.
    const unreached = [
      ...Object.entries(branchMap).filter(([key]) => b[key]?.[0] === 0),
      ...Object.entries(fnMap).filter(([key]) => f[key] === 0),
    ].map(([, { loc }]) => loc.start.line)
    total.reached += Object.values(b).filter(([count]) => count !== 0).length
    total.unreached += unreached.length
    if (unreached.length === 0) continue
    const lines = readFileSync(path, 'utf8').split('\n')
    console.log(`\n${name}: ${REASONS.get(name) ?? 'NOT EXPLAINED in tests/tools/coverage/reasons.ts'}`)
    for (const line of new Set(unreached.sort((one, other) => one - other)))
      console.log(`${String(line).padStart(6)}  ${lines[line - 1]?.trim()}`)
  }
  console.table(totals)
}
