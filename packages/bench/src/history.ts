/** `npm run bench -- history`: measures history queries on a large data directory. See docs/internals/benchmarks.md. */
import { spawn } from 'node:child_process'
import { existsSync, linkSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { integerAtLeast, numberOption, readCommandLine } from '@tskeeper/harness/command-line'
import { measureAlternately } from './compare/alternating-runs.ts'
import { parseBenchmarkTarget } from './compare/benchmark-target.ts'
import { MeasuredServer } from './compare/measured-server.ts'
import { formatMedianAndRange, medianAndRangeOf, summarizeRatios } from './compare/statistics.ts'
import { sampleNodePath, writeSampleHistory } from './history/sample-history.ts'

const USAGE = `usage: npm run bench -- history [options]

Writes a data directory with a long history, about 200 bytes for each transaction, and measures commands that query it. Then it
compares building a past tree with starting a server on the same files.

  --transactions N   (10000000)
  --nodes N          (1000000)
  --repeat N         runs of each command (5)
  --dir DIRECTORY    keeps the data there, and reuses the data of an earlier run with the same options`

const PROGRAM = fileURLToPath(new URL('../../../dist/bundle/main.js', import.meta.url))
/** With NODE_EXTRA_CA_CERTS, Node spends 0.1 s reading certificates at startup. The server's launcher unsets it too. */
const ENVIRONMENT = { ...process.env, NODE_EXTRA_CA_CERTS: undefined }

interface Run {
  readonly firstMs: number
  readonly totalMs: number
  /** The peak resident memory. */
  readonly peakMb: number
}

async function measure(args: readonly string[]): Promise<Run> {
  const beganMs = performance.now()
  const child = spawn(process.execPath, [PROGRAM, ...args], { env: ENVIRONMENT, stdio: ['ignore', 'pipe', 'inherit'] })
  let firstMs = 0
  let peakMb = 0
  child.stdout.on('data', () => {
    firstMs ||= performance.now() - beganMs
  })
  const sampler = setInterval(() => {
    peakMb = Math.max(peakMb, peakOf(child.pid))
  }, 10)
  const exitCode = await new Promise<number | null>((resolve) => child.once('close', resolve))
  clearInterval(sampler)
  if (exitCode !== 0) throw new Error(`tskeeper ${args.join(' ')} ended with ${exitCode}`)
  return { firstMs, totalMs: performance.now() - beganMs, peakMb }
}

function peakOf(pid: number | undefined): number {
  try {
    const status = readFileSync(`/proc/${pid}/status`, 'latin1')
    return Number(/^VmHWM:\s+(\d+) kB/m.exec(status)?.[1] ?? 0) / 1000
  } catch {
    // The process has ended, or the system has no /proc.
    return 0
  }
}

const settings = readCommandLine(
  USAGE,
  {
    options: {
      transactions: { type: 'string' },
      nodes: { type: 'string' },
      repeat: { type: 'string' },
      dir: { type: 'string' },
      help: { type: 'boolean' },
    },
  },
  ({ values }) => ({
    transactions: numberOption(values, 'transactions', 10_000_000, integerAtLeast(10_000)),
    nodes: numberOption(values, 'nodes', 1_000_000, integerAtLeast(100)),
    repeats: numberOption(values, 'repeat', 5, integerAtLeast(1)),
    directory: values.dir ?? null,
  }),
)
const { transactions, nodes, repeats } = settings
const directory = settings.directory ?? mkdtempSync(join(tmpdir(), 'bench-history-'))
const path = sampleNodePath(Math.floor(nodes / 3))

async function measureCommands(): Promise<void> {
  console.log('command | first line ms | all ms | MB')
  for (const args of [
    ['history', path],
    ['history', path, '--since', '10m'],
    ['history', '/services/app-7', '-R', '-n', '1000'],
  ]) {
    const runs: Run[] = []
    while (runs.length < repeats) runs.push(await measure([...args, '--data', directory]))
    const figures = (['firstMs', 'totalMs', 'peakMb'] as const).map((key) =>
      formatMedianAndRange(medianAndRangeOf(runs.map((run) => run[key]))),
    )
    console.log([args.join(' '), ...figures].join(' | '))
  }
}

/** Compares building a past tree with starting a server. Both load the last snapshot and replay the same transactions. */
async function compareWithStart(): Promise<void> {
  const args = ['get', path, '--at', `0x${transactions.toString(16)}`, '--data', directory]
  const get = async (): Promise<number> => (await measure(args)).totalMs
  const { a, b } = await measureAlternately([get, startServer], repeats, (run) => run())
  const ratio = summarizeRatios(a.map((ms, index) => [ms, b[index] ?? null]))
  console.log(
    `\nget --at, ms | start of a server, ms | ratio\n${[medianAndRangeOf(a), medianAndRangeOf(b), ratio].map(formatMedianAndRange).join(' | ')}`,
  )
}

/** Starts a server on hard links to the sample's files, so that its new files do not end up in the sample. */
async function startServer(): Promise<number> {
  const place = join(directory, 'server')
  const server = await MeasuredServer.create(parseBenchmarkTarget('ours'), place)
  const files = join(place, 'data', 'version-2')
  mkdirSync(files, { recursive: true })
  try {
    for (const name of readdirSync(join(directory, 'version-2'))) linkSync(join(directory, 'version-2', name), join(files, name))
    return await server.start({}, path)
  } finally {
    await server.kill()
    server.clear()
  }
}

try {
  if (!existsSync(join(directory, 'version-2'))) {
    console.log(`Writing ${transactions} transactions to ${directory} ...`)
    const snapshots = [Math.floor(transactions * 0.95)]
    writeSampleHistory({ dataDirectory: directory, transactions, nodes, endMs: Date.now(), stepMs: 10, snapshots })
  }
  await measureCommands()
  await compareWithStart()
} finally {
  if (settings.directory === null) rmSync(directory, { recursive: true, force: true })
}
