/** `npm run bench -- bulk`: a busy counter and semaphore, and commands on many nodes. packages/bench/README.md describes the method. */
import { loadavg } from 'node:os'
import { basename, resolve } from 'node:path'
import { choiceOption, integerAtLeast, numberAtLeast, numberOption, readCommandLine } from '@tskeeper/harness/command-line'
import { tableWithHeading } from '../compare/comparison-report.ts'
import { processorSecondsOf } from '../compare/process-sampler.ts'
import { createScratchDirectory } from '../compare/scratch-directory.ts'
import { formatMedianAndRange, medianAndRangeOf, summarizeRatios } from '../compare/statistics.ts'
import { requestCountOf, startServer } from '../queue/servers.ts'
import { ROWS, type Row } from './bulk-rows.ts'

const USAGE = `usage: npm run bench -- bulk [options]

Measures recipes that many callers share, and commands on many nodes. The server syncs its log. Each run is also reported on the
standard error.

  --only ROW,...    some of these rows (all): ${Object.keys(ROWS).join(', ')}
  --against FOLDER  alternates with the server, the libraries and the command of another built checkout
  --nodes N         the nodes or jobs of export, cp and empty (100000)
  --seconds N       how long a run of counter and semaphore lasts (1)
  --repeat N        runs for each figure, of which the median counts (7)`

const text = { type: 'string' } as const
const options = { only: text, against: text, nodes: text, seconds: text, repeat: text }
const plan = readCommandLine(USAGE, { options }, ({ values }) => ({
  only: values.only?.split(',').map((only) => choiceOption({ only }, 'only', null, Object.keys(ROWS))) ?? null,
  against: values.against === undefined ? null : resolve(values.against),
  nodeCount: numberOption(values, 'nodes', 100_000, integerAtLeast(2)),
  durationMs: 1_000 * numberOption(values, 'seconds', 1, numberAtLeast(0.1)),
  repeats: numberOption(values, 'repeat', 7, integerAtLeast(1)),
}))
const scratch = createScratchDirectory('bench-bulk')

/** An item is an add, a permit, a node or a job. */
interface Run {
  readonly seconds: number
  /** Items per second. */
  readonly rate: number
  /** The server's processor time for an item. */
  readonly serverUs: number
  readonly requestsPerItem: number
}

/** One checkout with its own server. */
interface Side {
  readonly label: string
  readonly runs: Run[]
  readonly measure: () => Promise<Run>
}

async function startSide(stack: AsyncDisposableStack, row: Row, label: string, checkout?: string): Promise<Side> {
  const { address, groupIds } = await startServer(stack, scratch, checkout)
  const workload = await row.start({ ...plan, stack, scratch, address, checkout })
  const measure = async (): Promise<Run> => {
    await workload.prepare?.()
    const requestsBefore = await requestCountOf(address)
    const serverBeforeS = processorSecondsOf(groupIds)
    const beganMs = performance.now()
    const itemCount = await workload.run()
    const seconds = (performance.now() - beganMs) / 1_000
    const serverUs = ((processorSecondsOf(groupIds) - serverBeforeS) * 1e6) / itemCount
    const requestsPerItem = ((await requestCountOf(address)) - requestsBefore) / itemCount
    return { seconds, rate: itemCount / seconds, serverUs, requestsPerItem }
  }
  return { label, runs: [], measure }
}

/** Returns a line of the table for each checkout. */
async function measureRow(row: Row): Promise<string[][]> {
  await using stack = new AsyncDisposableStack()
  const ours = await startSide(stack, row, 'tskeeper')
  const other = plan.against === null ? null : await startSide(stack, row, basename(plan.against), plan.against)
  const sides = other === null ? [ours] : [ours, other]
  for (let round = 0; round < row.warmUps + plan.repeats; round++) {
    for (const { label, runs, measure } of round % 2 === 0 ? sides : sides.toReversed()) {
      const run = await measure()
      if (round >= row.warmUps) runs.push(run)
      console.error(`${row.title}, ${label}: ${Math.round(run.rate)} a second, in ${run.seconds.toFixed(2)} s`)
    }
  }
  const ratio = formatMedianAndRange(summarizeRatios(ours.runs.map((run, index) => [run.rate, other?.runs[index]?.rate ?? null])))
  return sides.map((side) => [row.title, side.label, ...cellsOf(side.runs), side === ours ? ratio : ''])
}

function cellsOf(runs: readonly Run[]): string[] {
  const figures = ['seconds', 'rate', 'serverUs', 'requestsPerItem'] as const
  return figures.map((figure) => formatMedianAndRange(medianAndRangeOf(runs.map((run) => run[figure]))))
}

const lines: string[][] = []
for (const [name, row] of Object.entries(ROWS)) if (plan.only?.includes(name) ?? true) lines.push(...(await measureRow(row)))
const heads = ['row', 'checkout', 'seconds', 'a second', "the server's µs each", 'requests each', 'speed ratio']
console.log(`${tableWithHeading(`One server; commands on ${plan.nodeCount.toLocaleString('en')} nodes`, heads, lines)}\n`)
console.log(`load average: ${loadavg()[0]}`)
