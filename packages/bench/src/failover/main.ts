/** `npm run bench -- failover`: what clients notice of a failover. docs/internals/benchmarks.md describes the method. */
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import {
  integerAtLeast,
  numberAtLeast,
  numberOption,
  readCommandLine,
  textOption,
  UsageError,
} from '@tskeeper/harness/command-line'
import { checkTargetInstalled, parseBenchmarkTarget } from '../compare/benchmark-target.ts'
import { tableWithHeading } from '../compare/comparison-report.ts'
import { formatMachineInfo, readMachineInfo } from '../compare/machine-info.ts'
import { MeasuredEnsemble } from '../compare/measured-ensemble.ts'
import { createScratchDirectory } from '../compare/scratch-directory.ts'
import { type MedianAndRange, medianAndRangeOf } from '../compare/statistics.ts'
import { etcdVersion } from '../etcd/etcd-cluster.ts'
import { FAILOVER_MEMBER_COUNT, type FailoverCluster } from './cluster.ts'
import { EtcdFailoverCluster } from './etcd-failover-cluster.ts'
import { FAILOVER_TRIGGERS, type FailoverMetrics, type FailoverTrigger, measureFailover } from './measure-failover.ts'
import { ZooKeeperCluster } from './zookeeper-cluster.ts'

const USAGE = `usage: npm run bench -- failover [options]

Changes the leader of three members while 64 clients write, and measures what the clients of running members notice.

  --systems A,B,...   ours, apache, apache:DIRECTORY, etcd or etcd:PROGRAM (ours,apache,etcd)
  --events A,B,...    ${FAILOVER_TRIGGERS.join(', ')} (all)
  --count N           changes for each system and event (10)
  --etcd-deadline S   etcd's clients then give up on a write, and send it again (3)`

/** Lets the JVM and V8 compile the servers' code. */
const WARMUP_MS = 3000
const COLUMNS = ['lostConnections', 'writesWithoutResult', 'longestDelayMs'] as const

type MakeCluster = (directory: string) => Promise<FailoverCluster>

const text = { type: 'string' } as const
const options = { systems: text, events: text, count: text, 'etcd-deadline': text }
const { systems, events, count } = readCommandLine(USAGE, { options }, ({ values }) => {
  const deadlineMs = numberOption(values, 'etcd-deadline', 3, numberAtLeast(0.1)) * 1000
  return {
    systems: textOption(values, 'systems', 'ours,apache,etcd')
      .split(',')
      .map((name) => parseSystem(name, deadlineMs)),
    events: textOption(values, 'events', FAILOVER_TRIGGERS.join()).split(',').map(parseEvent),
    count: numberOption(values, 'count', 10, integerAtLeast(1)),
  }
})

function parseSystem(name: string, deadlineMs: number): MakeCluster {
  if (name === 'etcd' || name.startsWith('etcd:')) {
    const program = name.replace(/^etcd:/, '')
    const version = etcdVersion(program)
    if (version === null) throw new UsageError(`--systems ${name}: ${program} is not etcd's server, or is not there`)
    return async (directory) => new EtcdFailoverCluster({ name: `etcd ${version}`, program, directory, deadlineMs })
  }
  const target = parseBenchmarkTarget(name)
  checkTargetInstalled(target)
  return async (directory) =>
    new ZooKeeperCluster(await MeasuredEnsemble.create(target, directory, FAILOVER_MEMBER_COUNT), name === 'ours')
}

function parseEvent(name: string): FailoverTrigger {
  const event = FAILOVER_TRIGGERS.find((each) => each === name)
  if (event === undefined) throw new UsageError(`--events ${name}: one of ${FAILOVER_TRIGGERS.join(', ')} is expected`)
  return event
}

function cell(spread: MedianAndRange | null): string {
  if (spread === null) return '-'
  const [median, min, max] = [spread.median, spread.min, spread.max].map(Math.round)
  return min === max ? `${median}` : `${median} [${min}..${max}]`
}

const directory = createScratchDirectory('bench-failover')
const rows = new Map(events.map((event): [FailoverTrigger, string[][]] => [event, []]))
for (const makeCluster of systems) {
  const cluster = await makeCluster(mkdtempSync(join(directory, 'system-')))
  await cluster.start()
  await measureFailover(cluster, null, WARMUP_MS)
  for (const event of events) {
    if (event === 'move-leader' && cluster.moveLeader === null) continue
    const changes: FailoverMetrics[] = []
    while (changes.length < count) changes.push(await measureFailover(cluster, event))
    const row = [event, cluster.name, ...COLUMNS.map((column) => cell(medianAndRangeOf(changes.map((change) => change[column]))))]
    rows.get(event)?.push(row)
    console.error(row.join(' | '))
  }
  await cluster.kill()
}
const machine = readMachineInfo(directory)
console.log(`${formatMachineInfo(machine)}.\nMeasured on ${machine.date}: median [minimum..maximum] of ${count} changes.\n`)
const head = ['event', 'system', 'connections lost', 'writes without a result', 'longest delay of a write, ms']
console.log(tableWithHeading('Changes of leader', head, [...rows.values()].flat()))
