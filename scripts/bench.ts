// `npm run bench -- NAME`: runs one benchmark from its sources, on the current build. docs/internals/benchmarks.md has the results.

import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { buildIfStale } from './build/current.ts'

interface Benchmark {
  readonly subject: string
  readonly program: string
  /** The simulator reaches into the libraries, so it needs their sources instead of the bundles. */
  readonly isSimulated?: boolean
}

const ROOT = fileURLToPath(new URL('../', import.meta.url))
const SHIPPED_LIBRARIES = new URL('../packages/bench/src/shipped-libraries.ts', import.meta.url).href
const inPackage = (file: string): string => `${ROOT}packages/bench/src/${file}.ts`

const BENCHMARKS: Readonly<Record<string, Benchmark>> = {
  load: { subject: 'one load on running servers', program: inPackage('load/main') },
  bulk: { subject: 'a busy counter and semaphore, and commands on many nodes', program: inPackage('bulk/main') },
  compare: { subject: 'two servers or ensembles, side by side', program: inPackage('compare') },
  cost: { subject: 'the processor time of two builds for an operation', program: inPackage('cost') },
  etcd: { subject: "linearizable reads, beside etcd's", program: inPackage('etcd/main') },
  failover: { subject: 'what clients notice of a change of leader', program: inPackage('failover/main') },
  fleet: {
    subject: "many small workers on Apache's servers, simulated",
    program: `${ROOT}tests/simulated/jobs/measure-fleet.ts`,
    isSimulated: true,
  },
  history: { subject: 'queries of a long history', program: inPackage('history') },
  large: { subject: 'large trees and many clients', program: inPackage('large/main') },
  // This one shares its ensembles with the fault suites.
  links: {
    subject: 'slow disks, long links and lasting failures',
    program: `${ROOT}tests/faults/measure-links.ts`,
  },
  queue: { subject: 'the queue and the lock', program: inPackage('queue/main') },
  scale: { subject: 'reads with more servers', program: inPackage('scale') },
  standstill: { subject: 'the longest stall of the main thread', program: inPackage('standstill/main') },
  testing: { subject: 'how soon tskeeper/testing has a server ready', program: inPackage('testing') },
  threads: { subject: "the main thread's time for a read over TLS, with and without I/O threads", program: inPackage('threads') },
}

const USAGE = `usage: npm run bench -- NAME [options]

${Object.entries(BENCHMARKS)
  .map(([name, { subject }]) => `  ${name.padEnd(12)}${subject}`)
  .join('\n')}

NAME --help lists the options.`

const [name = '--help', ...options] = process.argv.slice(2)
const benchmark = Object.hasOwn(BENCHMARKS, name) ? BENCHMARKS[name] : undefined
if (benchmark !== undefined) {
  buildIfStale()
  const imports = benchmark.isSimulated ? [] : ['--import', SHIPPED_LIBRARIES]
  const words = [...imports, benchmark.program, ...options]
  process.exitCode = spawnSync(process.execPath, words, { stdio: 'inherit' }).status ?? 1
} else if (name === '--help') {
  console.log(USAGE)
} else {
  console.error(`There is no benchmark '${name}'.\n\n${USAGE}`)
  process.exitCode = 1
}
