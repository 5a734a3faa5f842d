/** `npm run bench -- scale`: measures how many more reads an ensemble serves with more servers. See docs/internals/benchmarks.md. */
import { integerAtLeast, numberAtLeast, numberOption, parseCommandLine, runWithUsageErrors } from '@tskeeper/harness/command-line'
import { checkTargetInstalled, parseBenchmarkTarget } from './compare/benchmark-target.ts'
import { createScratchDirectory } from './compare/scratch-directory.ts'
import { measureReadScaling, type ReadScalingResult } from './scale/measure-read-scaling.ts'

const USAGE = `usage: npm run bench -- scale [options]

Loads ensembles of growing size with reads. Each server gets the same small share of one processor, as if it were a small machine of
its own. Every reply is verified. Needs Linux and root.

  --servers N,N,...   sizes of the ensembles (1,3,5)
  --cores F           the share of a processor for each server (0.1)
  --duration S        measured interval (5)
  --target TARGET     ours, apache or cmd:COMMAND {cfg} (ours)
  --json              one line of JSON instead of a table`

async function main(): Promise<void> {
  const text = { type: 'string' } as const
  const flag = { type: 'boolean' } as const
  const { values } = parseCommandLine({
    options: {
      servers: text,
      cores: text,
      duration: text,
      target: text,
      json: flag,
      help: flag,
    },
  })
  if (values.help === true) {
    console.log(USAGE)
    return
  }
  const target = parseBenchmarkTarget(values.target ?? 'ours')
  checkTargetInstalled(target)
  const rows = await measureReadScaling({
    target,
    sizes: (values.servers ?? '1,3,5').split(',').map((servers) => numberOption({ servers }, 'servers', 1, integerAtLeast(1))),
    cores: numberOption(values, 'cores', 0.1, { min: 0.02, max: 1, isInteger: false }),
    durationS: numberOption(values, 'duration', 5, numberAtLeast(0.5)),
    directory: createScratchDirectory('bench-scale'),
  })
  console.log(values.json === true ? JSON.stringify(rows) : table(rows))
}

function table(rows: readonly ReadScalingResult[]): string {
  const one = (rows[0]?.readsPerS ?? 0) / (rows[0]?.servers ?? 1)
  const lines = rows.map(({ servers, readsPerS, medianMs, serverCores, generatorCores }) =>
    [
      servers,
      Math.round(readsPerS),
      (readsPerS / one).toFixed(1),
      medianMs.toFixed(1),
      serverCores.toFixed(2),
      generatorCores.toFixed(2),
    ].join(' | '),
  )
  const head = 'servers | reads/s | times one server | median ms | cores of all servers | cores of the generator'
  return markdownTable(head, lines)
}

function markdownTable(head: string, lines: readonly string[]): string {
  const rule = head.split(' | ').fill('---:').join(' | ')
  return [head, rule, ...lines].map((line) => `| ${line} |`).join('\n')
}

await runWithUsageErrors(USAGE, main)
