/** `npm run bench -- threads`: how much of a read over TLS the I/O threads take off the main thread. */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { integerAtLeast, numberAtLeast, numberOption, readCommandLine } from '@tskeeper/harness/command-line'
import { freePort } from '@tskeeper/harness/ports'
import { measureAlternately } from './compare/alternating-runs.ts'
import { parseBenchmarkTarget } from './compare/benchmark-target.ts'
import { tableWithHeading } from './compare/comparison-report.ts'
import { type LoadScenario, standaloneScenarios } from './compare/load-scenarios.ts'
import { type MeasuredLoad, measureLoad } from './compare/measured-load.ts'
import { MeasuredServer, type ServerUnderLoad, stopAndDeleteData } from './compare/measured-server.ts'
import { createScratchDirectory } from './compare/scratch-directory.ts'
import { LOOPBACK_HOST } from './compare/server-probes.ts'
import { formatMedianAndRange, medianAndRangeOf, summarizeRatios } from './compare/statistics.ts'

const USAGE = `usage: npm run bench -- threads [options]

Loads a server without I/O threads and one with them in turn, with reads over TLS. Prints the processor time for a read, of the
main thread and of all threads. Needs Linux and openssl.

  --threads N   the second server's ioThreads (2)
  --repeat N    pairs for each row, after one that does not count (7)
  --duration S  of each measured interval (1), after --warmup S (0.5)`

const ROWS = ['get 128x1', 'get 64x32']
const FIGURES: Readonly<Record<string, (load: MeasuredLoad) => number>> = {
  'main thread, µs a read': (load) => load.mainThreadUsPerOperation,
  'all threads, µs a read': (load) => load.cpuUsPerOperation,
  'reads a second': (load) => load.report.throughputPerS,
}

const text = { type: 'string' } as const
const plan = readCommandLine(USAGE, { options: { threads: text, repeat: text, duration: text, warmup: text } }, ({ values }) => ({
  threadCount: numberOption(values, 'threads', 2, integerAtLeast(1)),
  repeats: numberOption(values, 'repeat', 7, integerAtLeast(1)),
  durationS: numberOption(values, 'duration', 1, numberAtLeast(0.1)),
  warmupS: numberOption(values, 'warmup', 0.5, numberAtLeast(0)),
}))
const scratch = createScratchDirectory('bench-threads')
const certificatePath = join(scratch, 'certificate.pem')
const keyStorePath = join(scratch, 'key-store.pem')

/** Writes a self-signed certificate for the loopback address, and a store with the certificate and its key. */
function writeCertificate(): void {
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=benchmark'.split(' ')
  const files = ['-keyout', keyStorePath, '-out', certificatePath]
  execFileSync('openssl', [...request, '-addext', `subjectAltName=IP:${LOOPBACK_HOST}`, ...files], { stdio: 'pipe' })
  writeFileSync(keyStorePath, readFileSync(certificatePath), { flag: 'a' })
}

/** Returns the server with the address of its TLS port. */
async function startTlsServer(stack: AsyncDisposableStack, ioThreads: number): Promise<ServerUnderLoad> {
  const server = await MeasuredServer.create(parseBenchmarkTarget('ours'), join(scratch, `threads-${ioThreads}`))
  stack.defer(() => stopAndDeleteData([server]))
  const secureClientPort = await freePort()
  await server.start({
    ioThreads,
    secureClientPort,
    secureClientPortAddress: LOOPBACK_HOST,
    'ssl.keyStore.location': keyStorePath,
    'ssl.clientAuth': 'none',
  })
  return { name: `ioThreads=${ioThreads}`, address: `${LOOPBACK_HOST}:${secureClientPort}`, groupIds: server.groupIds }
}

async function measure(server: ServerUnderLoad, row: LoadScenario): Promise<MeasuredLoad> {
  const interval = ['--duration', String(plan.durationS), '--warmup', String(plan.warmupS)]
  const result = await measureLoad(server, [...row.argv, ...interval, '--tls-ca', certificatePath])
  if ('failed' in result) throw new Error(`${row.name}, ${server.name}: ${result.failed}`)
  console.error(`${row.name}, ${server.name}: ${result.mainThreadUsPerOperation.toFixed(2)} µs of the main thread`)
  return result
}

writeCertificate()
await using stack = new AsyncDisposableStack()
const servers = [await startTlsServer(stack, 0), await startTlsServer(stack, plan.threadCount)] as const
const lines: string[][] = []
for (const row of standaloneScenarios(false).filter(({ name }) => ROWS.includes(name))) {
  for (const server of servers) await measure(server, row)
  const { a, b } = await measureAlternately(servers, plan.repeats, (server) => measure(server, row))
  for (const [title, figureOf] of Object.entries(FIGURES)) {
    const without = a.map(figureOf)
    const withThreads = b.map(figureOf)
    const ratio = summarizeRatios(withThreads.map((value, index) => [value, without[index] ?? null]))
    lines.push([row.name, title, ...[medianAndRangeOf(without), medianAndRangeOf(withThreads), ratio].map(formatMedianAndRange)])
  }
}
console.log(tableWithHeading('Reads over TLS', ['load', 'figure', ...servers.map(({ name }) => name), 'ratio'], lines))
