/** `npm run bench:noise`: the latency of a quiet client while another program loads the server, for two servers in one run. */
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import {
  integerAtLeast,
  numberAtLeast,
  numberOption,
  parseRegexOption,
  readCommandLine,
  textOption,
  UsageError,
} from './command-line.ts'
import { measureAlternately } from './compare/alternating-runs.ts'
import { type BenchmarkTarget, checkTargetInstalled, parseBenchmarkTarget } from './compare/benchmark-target.ts'
import { tableWithHeading } from './compare/comparison-report.ts'
import { flushPageCache } from './compare/idle-machine.ts'
import { runLoadProcess } from './compare/load-process.ts'
import { formatMachineInfo, readMachineInfo } from './compare/machine-info.ts'
import { MeasuredEnsemble } from './compare/measured-ensemble.ts'
import { MeasuredServer } from './compare/measured-server.ts'
import { createScratchDirectory } from './compare/scratch-directory.ts'
import { sleep } from './compare/server-probes.ts'
import { compactNumberText, type MedianAndRange, medianAndRangeOf, summarizeRatios } from './compare/statistics.ts'
import { ControlSession } from './load/control-session.ts'
import { monotonicMs } from './load/generator-usage.ts'
import { LatencyHistogram } from './load/histogram.ts'
import { parseAddress } from './load/load-options.ts'
import { SocketTransport } from './load/socket-transport.ts'

const USAGE = `usage: bench:noise [options]

A quiet client reads in one session and writes in another, one request at a time, while a noisy program loads the servers.
In an ensemble of three, both use followers.

  --a, --b TARGET   as for bench:compare (apache, ours)
  --only REGEX      rows whose "PLACE, NOISE" matches. Places: one server, same member, other member.
                    Noises: 1x5000, 20x300, 1x100 of 200 KB, lists, events, sessions
  --repeat N        pairs per row (3)
  --duration S      of each measured interval (5), after --warmup S (2)
  --prime S         of load before the first row, for the servers' compilers (30)`

const PLACES = [['one server'], ['same member', 'other member']] as const
const COLUMNS = ['read p50, ms', 'read p99, ms', 'write p50, ms', 'write p99, ms', 'noise, operations/s']
/** The quiet client waits this long between a reply and its next request. */
const PAUSE_MS = 5
const QUIET_PATH = '/quiet'
const QUIET_DATA = Buffer.alloc(100)
const LOAD_TIMEOUT_MS = 600_000
/** The approximate rate of the watch workload, used to convert a duration into a number of rounds. */
const WATCH_ROUNDS_PER_S = 20

const text = { type: 'string' } as const
const options = { a: text, b: text, only: text, repeat: text, duration: text, warmup: text, prime: text }
const plan = readCommandLine(USAGE, { options }, ({ values }) => {
  const targets = [
    parseBenchmarkTarget(textOption(values, 'a', 'apache')),
    parseBenchmarkTarget(textOption(values, 'b', 'ours')),
  ] as const
  for (const target of targets) checkTargetInstalled(target)
  const durationS = numberOption(values, 'duration', 5, numberAtLeast(0.1))
  const interval = `--duration ${durationS} --warmup ${numberOption(values, 'warmup', 2, numberAtLeast(0))}`
  const noises = Object.entries({
    '1x5000': `set --window 5000 --payload 100 ${interval}`,
    '20x300': `set --connections 20 --window 300 --payload 100 ${interval}`,
    '1x100 of 200 KB': `set --window 100 --payload 200000 --keys 10 ${interval}`,
    lists: `children --children 20000 --connections 4 --window 4 --payload 0 ${interval}`,
    events: `watch --connections 1000 --payload 100 --operations ${Math.ceil(durationS * WATCH_ROUNDS_PER_S)}`,
    sessions: `connect --connections 200 ${interval}`,
  })
  const only = parseRegexOption('--only', textOption(values, 'only', ''))
  const [alone = [], ensemble = []] = PLACES.map((places) =>
    places
      .flatMap((place) => noises.map(([noise, load]) => ({ name: `${place}, ${noise}`, place, load })))
      .filter(({ name }) => only.test(name)),
  )
  if (alone.length + ensemble.length === 0) throw new UsageError(`--only ${only.source}: no row matches`)
  const repeats = numberOption(values, 'repeat', 3, integerAtLeast(1))
  return { targets, alone, ensemble, durationS, repeats, primeS: numberOption(values, 'prime', 30, numberAtLeast(0.1)) }
})
const directory = createScratchDirectory('bench-noise')

interface System {
  readonly servers: MeasuredServer | MeasuredEnsemble
  /** The addresses of the quiet client's server, and of the other follower. */
  readonly near: string
  readonly far: string
}

async function start(target: BenchmarkTarget, isEnsemble: boolean): Promise<System> {
  const home = mkdtempSync(join(directory, 'system-'))
  if (!isEnsemble) {
    const servers = await MeasuredServer.create(target, home)
    await servers.start()
    return { servers, near: servers.address, far: servers.address }
  }
  const servers = await MeasuredEnsemble.create(target, home, 3)
  await servers.startEmpty()
  const leader = await servers.leader()
  const [near = '', far = ''] = servers.members.filter((member) => member !== leader).map(({ address }) => address)
  return { servers, near, far }
}

function runNoise(address: string, load: string): ReturnType<typeof runLoadProcess> {
  return runLoadProcess(address, ['--workload', ...load.split(' ')], LOAD_TIMEOUT_MS)
}

function withSession(address: string, task: (session: ControlSession) => Promise<void>): Promise<void> {
  return ControlSession.use(new SocketTransport([parseAddress(address)]), { sessionTimeoutMs: 30_000 }, task)
}

/** Measures one value for each of `COLUMNS`. Only requests that overlap the background load's measured interval count. */
async function measure(quietAddress: string, noiseAddress: string, load: string): Promise<(number | null)[]> {
  await flushPageCache()
  const ended = new AbortController()
  const noise = runNoise(noiseAddress, load).finally(() => ended.abort())
  const sample = async (request: (session: ControlSession) => Promise<void>): Promise<[number, number][]> => {
    const spans: [number, number][] = []
    await withSession(quietAddress, async (session) => {
      while (!ended.signal.aborted) {
        const sentMs = monotonicMs()
        await request(session)
        spans.push([sentMs, monotonicMs()])
        await sleep(PAUSE_MS)
      }
    })
    return spans
  }
  const reads = sample((session) => session.exists(QUIET_PATH))
  const writes = sample((session) => session.set(QUIET_PATH, QUIET_DATA))
  // Wait for the background load even after a failure, so that it cannot disturb the next measurement.
  await Promise.allSettled([noise, reads, writes])
  const [report, ...samples] = await Promise.all([noise, reads, writes])
  if ('failed' in report) throw new Error(`the noise failed: ${report.failed}`)
  const { beginMs, endMs } = report.outcome.interval
  const latenciesMs = samples.flatMap((spans) => {
    const histogram = new LatencyHistogram()
    for (const [sentMs, doneMs] of spans) if (doneMs >= beginMs && sentMs < endMs) histogram.record((doneMs - sentMs) * 1000)
    return [0.5, 0.99].map((fraction) => (histogram.count === 0 ? null : histogram.percentile(fraction) / 1000))
  })
  // Recompute the watch workload's throughput, because its report omits the time between rounds.
  const perS = report.allToldMs === null ? report.throughputPerS : (1000 * report.outcome.operations) / (endMs - beginMs)
  return [...latenciesMs, perS]
}

function cell(pairs: readonly (readonly [b: number | null, a: number | null])[]): string {
  const median = (spread: MedianAndRange | null): string => (spread === null ? '-' : compactNumberText(spread.median))
  const [b, a] = [0, 1].map((side) => median(medianAndRangeOf(pairs.flatMap((pair) => pair[side] ?? []))))
  return `${b} / ${a} (${median(summarizeRatios(pairs))})`
}

const [targetA, targetB] = plan.targets
const lines: string[][] = []
for (const rows of [plan.alone, plan.ensemble].filter(({ length }) => length > 0)) {
  const systems = [await start(targetA, rows === plan.ensemble), await start(targetB, rows === plan.ensemble)] as const
  for (const { servers, near } of systems) {
    await withSession(near, (session) => session.create(QUIET_PATH, QUIET_DATA))
    await runNoise(servers.address, `mix --read-share 0.5 --connections 64 --window 4 --warmup 0 --duration ${plan.primeS}`)
  }
  for (const { name, place, load } of rows) {
    const { a, b } = await measureAlternately(systems, plan.repeats, ({ servers, near, far }) =>
      measure(near, place === 'other member' ? far : near, load).catch((error: unknown) => {
        console.error(`FAILED: ${name}, ${servers.name}: ${String(error)}`)
        process.exitCode = 2
        return []
      }),
    )
    const line = [name, ...COLUMNS.map((_, at) => cell(b.map((figures, pair) => [figures[at] ?? null, a[pair]?.[at] ?? null])))]
    lines.push(line)
    console.error(line.join(' | '))
  }
  for (const { servers } of systems) {
    await servers.kill()
    servers.clear()
  }
}
const machine = readMachineInfo(directory)
console.log(
  `${formatMachineInfo(machine)}.\nMeasured on ${machine.date}: medians of ${plan.repeats} pairs of ${plan.durationS} s.\n`,
)
console.log(tableWithHeading(`A quiet client: ${targetB.name} / ${targetA.name} (ratio)`, ['noise', ...COLUMNS], lines))
