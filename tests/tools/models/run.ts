// Checks the Promela models in `models/`: `npm run suite models`.

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { exitWithUsageError } from '../../../packages/simulator/src/cli/command-options.ts'
import { itemsOfShard } from '../../../packages/simulator/src/cli/shard.ts'
import { search, searchesOf, type Verdict } from './spin.ts'

const MODELS = fileURLToPath(new URL('../../../models', import.meta.url))
const HELP = `usage: node tests/tools/models/run.ts [--nightly] [--shard I/N] [MODEL...]

Checks the named models, such as "requests", or all in models/. With --shard, it runs only the I-th of N parts of each
model's searches. These lines of a model list its searches:

  // check: -DX=1 ...            every assertion must hold in every state
  // nightly: -DX=1 ...          a long check, which runs only with --nightly
  // rule: rule-name -DX=1 ...   with -DWITHOUT_RULE_NAME added, an assertion must fail
  // gap: -DX=1 ...              a known weakness: an assertion must fail although all rules apply
`

function readArguments() {
  const options = { nightly: { type: 'boolean' }, shard: { type: 'string' }, help: { type: 'boolean' } } as const
  try {
    return parseArgs({ options, allowPositionals: true })
  } catch (error) {
    return exitWithUsageError((error as Error).message)
  }
}

const { values: options, positionals: wanted } = readArguments()
const counts = { passed: 0, failed: 0 }

function report(title: string, { isPassed, text }: Verdict): void {
  counts[isPassed ? 'passed' : 'failed']++
  process.stdout.write(`${isPassed ? 'ok    ' : 'FAILED'} ${title}: ${text}\n`)
}

function attempt(title: string, action: () => void): void {
  try {
    action()
  } catch (error) {
    report(title, { isPassed: false, text: (error as Error).message })
  }
}

function check(name: string): void {
  const model = join(MODELS, `${name}.pml`)
  const searches = searchesOf(readFileSync(model, 'utf8')).filter(({ isNightly }) => options.nightly || !isNightly)
  for (const each of itemsOfShard(searches, options.shard)) {
    const title = [each.isGap ? `${name} (known gap)` : name, ...each.flags].join(' ')
    attempt(title, () => report(title, search(model, each)))
  }
}

if (options.help) process.stdout.write(HELP)
else {
  const files = existsSync(MODELS) ? readdirSync(MODELS) : []
  const names = files.filter((file) => file.endsWith('.pml')).map((file) => basename(file, '.pml'))
  if (names.length === 0) report(MODELS, { isPassed: false, text: 'there is no model' })
  for (const name of wanted.length > 0 ? wanted : names) {
    if (names.includes(name)) attempt(name, () => check(name))
    else report(name, { isPassed: false, text: `there is no such model: one of ${names.join(', ')}` })
  }
  process.stdout.write(`${counts.passed} passed, ${counts.failed} failed\n`)
  process.exitCode = counts.failed === 0 ? 0 : 1
}
