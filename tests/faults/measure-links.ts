// Compares our server with Apache's on slow disks and long links. packages/bench/results/links.md describes the method.

import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import { numberOption, parsePattern, readCommandLine, UsageError, wholeFrom } from '../../packages/bench/src/command-line.ts'
import { machineFacts, machineText } from '../../packages/bench/src/compare/machine-facts.ts'
import { fetchApacheRelease } from '../compat/apache-release.ts'
import { otherClassPath } from '../support/server-process.ts'
import { type Cell, measureCell, warmUp } from './links/cell.ts'
import { CONDITIONS, type Condition, FAST, ShapedEnsemble } from './links/conditions.ts'
import { printInterruptions } from './links/interruptions.ts'
import { LOADS, ONE_WRITE, WARMING_LOADS } from './links/loads.ts'
import { type Comparison, lineOf, missesOf, tableOf } from './links/verdict.ts'

const USAGE = `Usage: npm run bench:links -- [options]

  --only PATTERN    measures the cells whose names match, such as 'sync 600 ms, temporary: steady' or 'Mbit.*burst';
                    'interruptions' selects the single requests during stalled links and elections
  --checkout DIR    measures the server of another built checkout
  --repeat N        runs each load at least N times (default: 1; short loads repeat anyway)

A cell is named 'CONDITION: LOAD' or 'CONDITION, temporary: LOAD'.
Conditions: ${CONDITIONS.map(({ name }) => name).join(', ')}
Loads: ${LOADS.map(({ name }) => name).join(', ')}

Exits with 1 if a median exceeds 1.5 times Apache's plus two round trips and syncs, or if more locks or sessions are lost.
Needs Linux, cc and Java 17. Maven fetches Apache's server, unless APACHE_CLASS_PATH names its jars.`

const JAVA_WARM_UPS = 5

const CELLS: readonly Cell[] = CONDITIONS.flatMap((condition) => {
  if (condition.lastsMs !== undefined) return [{ condition, isTemporary: true, load: ONE_WRITE }]
  return (condition === FAST ? [false] : [false, true]).flatMap((isTemporary) =>
    LOADS.map((load) => ({ condition, isTemporary, load })),
  )
})

const options = readCommandLine(
  USAGE,
  { options: { only: { type: 'string' }, checkout: { type: 'string' }, repeat: { type: 'string' } } },
  ({ values }) => {
    const only = parsePattern('--only', values.only ?? '')
    const cells = CELLS.filter((cell) => only.test(nameOf(cell)))
    const hasInterruptions = only.test('interruptions')
    if (cells.length === 0 && !hasInterruptions)
      throw new UsageError(`--only ${values.only}: no cell matches; a name such as 'sync 100 ms: burst' is expected`)
    const checkout = values.checkout === undefined ? undefined : resolve(values.checkout)
    if (checkout !== undefined && !existsSync(resolve(checkout, 'packages/cli/dist')))
      throw new UsageError(`--checkout ${values.checkout}: a checkout of tskeeper after npm run build is expected`)
    return { cells, hasInterruptions, checkout, repeats: numberOption(values, 'repeat', 1, wholeFrom(1)) }
  },
)

function rowOf({ condition, isTemporary }: Cell): string {
  return isTemporary ? `${condition.name}, temporary` : condition.name
}

function nameOf(cell: Cell): string {
  return `${rowOf(cell)}: ${cell.load.name}`
}

function startOf({ condition, isTemporary }: Cell): Condition {
  return isTemporary ? FAST : condition
}

function chooseApache(): string {
  const classPath = otherClassPath()
  if (classPath !== null) return classPath
  const release = fetchApacheRelease('3.10')
  if ('problem' in release) throw new Error(release.problem)
  process.env['APACHE_CLASS_PATH'] = release.classPath
  return release.version
}

async function printTable(cells: readonly Cell[]): Promise<void> {
  const machine = machineFacts(tmpdir())
  console.log(`${machineText(machine)}; ${machine.java}`)
  console.log(`Medians in ms: ${options.checkout ?? 'tskeeper'} / Apache ${chooseApache()}`)
  const rows = new Map(cells.map((cell) => [rowOf(cell), new Map<string, Comparison>()]))
  let failures = 0
  // Apache's server adapts nothing to its latency, so one warm ensemble serves all rows. Ours starts anew for each lasting condition.
  await using apache = await ShapedEnsemble.start('apache', undefined, FAST)
  for (const load of new Set([...WARMING_LOADS, ...cells.map((cell) => cell.load)]))
    await warmUp(apache, FAST, load, JAVA_WARM_UPS)
  for (const start of new Set(cells.map(startOf))) {
    await using ours = await ShapedEnsemble.start('ours', options.checkout, start)
    for (const load of WARMING_LOADS) await warmUp(ours, start, load, 1)
    for (const cell of cells.filter((each) => startOf(each) === start)) {
      const comparison = await measureCell(cell, ours, apache, options.repeats)
      console.log(`${nameOf(cell)}: ${lineOf(comparison)}`)
      rows.get(rowOf(cell))?.set(cell.load.name, comparison)
      if (missesOf(comparison).length > 0) failures++
    }
  }
  console.log(`\n${tableOf(rows)}\n\n${cells.length - failures} passed, ${failures} failed`)
  if (failures > 0) process.exitCode = 1
}

if (options.cells.length > 0) await printTable(options.cells)
if (options.hasInterruptions) await printInterruptions(options.checkout)
