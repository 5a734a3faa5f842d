// Compares our server with Apache's on slow disks, on long links and in failures. packages/bench/results/links.md and
// docs/operating/what-happens-if.md describe the methods.

import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import {
  choiceOption,
  integerAtLeast,
  numberOption,
  parseRegexOption,
  readCommandLine,
  UsageError,
} from '@tskeeper/harness/command-line'
import { formatMachineInfo, readMachineInfo } from '../../packages/bench/src/compare/machine-info.ts'
import { fetchApacheRelease } from '../compat/apache-release.ts'
import { otherClassPath } from '../support/server-process.ts'
import { type Cell, measureCell, warmUp } from './links/cell.ts'
import { CONDITIONS, type Condition, FAST, ShapedEnsemble } from './links/conditions.ts'
import { inOwnNamespaces } from './links/failing-ensemble.ts'
import { DOCUMENTED_SCENARIOS, FAILURES, parseScenario, TARGETS } from './links/failures.ts'
import { printInterruptions } from './links/interruptions.ts'
import { LOADS, ONE_WRITE, WARMING_LOADS } from './links/loads.ts'
import { printOutages } from './links/outages.ts'
import { type Comparison, lineOf, missesOf, tableOf } from './links/verdict.ts'

const USAGE = `Usage: npm run bench -- links [options]

  --only PATTERN    measures the cells whose names match, such as 'sync 600 ms, temporary: steady' or 'Mbit.*burst';
                    'interruptions' selects the single requests during stalled links and elections
  --checkout DIR    measures the server of another built checkout
  --repeat N        runs each load at least N times (default: 1; short loads repeat anyway)

A cell is named 'CONDITION: LOAD' or 'CONDITION, temporary: LOAD'.
Conditions: ${CONDITIONS.map(({ name }) => name).join(', ')}
Loads: ${LOADS.map(({ name }) => name).join(', ')}

Exits with 1 if a median exceeds 1.5 times Apache's plus two round trips and syncs, or if more locks or sessions are lost.

These options measure lasting failures instead, and judge nothing. --only, --checkout and --repeat apply, too.
They need root, unshare, ip and nft.

  --failures        measures the scenarios of the manual's page "What happens if ...?"
  --fail SCENARIO   measures this scenario; can be repeated
  --sync-ms N       the time of a sync on a healthy disk (default: ${FAST.syncMs})
  --tls             uses TLS between the members, with certificates for their host names
  --server NAME     measures only 'ours' or 'apache'
  --logs DIR        keeps the servers' logs

A scenario is FAILURE:TARGET, or several with offsets in ms: 'hung-disk:follower,kill:leader@1500'.
Failures:
${FAILURES.map(({ name, meaning }) => `  ${name.padEnd(23)}${meaning}`).join('\n')}
Targets:
${Object.entries(TARGETS)
  .map(([name, meaning]) => `  ${name.padEnd(23)}${meaning}`)
  .join('\n')}

Needs Linux, cc and Java 17. Maven fetches Apache's server, unless APACHE_CLASS_PATH names its jars.`

const SERVERS = ['ours', 'apache'] as const
const JAVA_WARM_UPS = 5

const CELLS: readonly Cell[] = CONDITIONS.flatMap((condition) => {
  if (condition.lastsMs !== undefined) return [{ condition, isTemporary: true, load: ONE_WRITE }]
  return (condition === FAST ? [false] : [false, true]).flatMap((isTemporary) =>
    LOADS.map((load) => ({ condition, isTemporary, load })),
  )
})

const options = readCommandLine(
  USAGE,
  {
    options: {
      only: { type: 'string' },
      checkout: { type: 'string' },
      repeat: { type: 'string' },
      failures: { type: 'boolean' },
      fail: { type: 'string', multiple: true },
      'sync-ms': { type: 'string' },
      tls: { type: 'boolean' },
      server: { type: 'string' },
      logs: { type: 'string' },
    },
  },
  ({ values: { fail = [], ...values } }) => {
    const only = parseRegexOption('--only', values.only ?? '')
    const named = [...(values.failures ? DOCUMENTED_SCENARIOS : []), ...fail].map(parseScenario)
    const hasFailures = named.length > 0
    if (!hasFailures && (values['sync-ms'] ?? values.tls ?? values.server ?? values.logs) !== undefined)
      throw new UsageError('--sync-ms, --tls, --server and --logs need --failures or --fail')
    const scenarios = named.filter(({ name }) => only.test(name))
    const cells = hasFailures ? [] : CELLS.filter((cell) => only.test(nameOf(cell)))
    const hasInterruptions = !hasFailures && only.test('interruptions')
    const example = named[0]?.name ?? 'sync 100 ms: burst'
    if (cells.length === 0 && scenarios.length === 0 && !hasInterruptions)
      throw new UsageError(`--only ${values.only}: no cell matches; a name such as '${example}' is expected`)
    const checkout = values.checkout === undefined ? undefined : resolve(values.checkout)
    if (checkout !== undefined && !existsSync(resolve(checkout, 'dist')))
      throw new UsageError(`--checkout ${values.checkout}: a checkout of tskeeper after npm run build is expected`)
    const server = choiceOption(values, 'server', null, SERVERS)
    return {
      cells,
      hasInterruptions,
      scenarios,
      checkout,
      servers: server === null ? SERVERS : [server],
      hasTls: values.tls === true,
      logs: values.logs,
      syncMs: numberOption(values, 'sync-ms', FAST.syncMs, integerAtLeast(0)),
      repeats: numberOption(values, 'repeat', 1, integerAtLeast(1)),
    }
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

function printMachine(): void {
  const machine = readMachineInfo(tmpdir())
  console.log(`${formatMachineInfo(machine)}; ${machine.java}`)
}

async function printTable(cells: readonly Cell[]): Promise<void> {
  printMachine()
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
if (options.scenarios.length > 0) {
  // Maven needs the machine's network.
  const apache = options.servers.includes('apache') ? chooseApache() : 'is not measured'
  await inOwnNamespaces(() => {
    printMachine()
    console.log(`Apache ${apache}`)
    return printOutages(options.scenarios, options)
  })
}
