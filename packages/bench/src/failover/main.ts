/** `npm run bench:failover`: what clients notice of a failover. docs/internals/benchmarks.md describes the method. */
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { integerAtLeast, numberAtLeast, numberOption, readCommandLine, textOption, UsageError } from '../command-line.ts'
import { tableWithHeading } from '../compare/comparison-report.ts'
import { machineText, readMachineInfo } from '../compare/machine-info.ts'
import { MeasuredEnsemble } from '../compare/measured-ensemble.ts'
import { scratchDirectory } from '../compare/scratch-directory.ts'
import { type Spread, spreadOf } from '../compare/statistics.ts'
import { checkTarget, parseTarget } from '../compare/target.ts'
import { etcdVersion } from '../etcd/etcd-cluster.ts'
import { type Cluster, MEMBERS } from './cluster.ts'
import { EtcdMembers } from './etcd-members.ts'
import { type FailoverMetrics, LEADER_EVENTS, type LeaderEvent, measureFailover } from './measure-failover.ts'
import { ZooKeeperCluster } from './zookeeper-cluster.ts'

const USAGE = `usage: bench:failover [options]

Changes the leader of three members while 64 clients write, and measures what the clients of running members notice.

  --systems A,B,...   ours, apache, apache:DIRECTORY, etcd or etcd:PROGRAM (ours,apache,etcd)
  --events A,B,...    ${LEADER_EVENTS.join(', ')} (all)
  --count N           changes for each system and event (10)
  --etcd-deadline S   etcd's clients then give up on a write, and send it again (3)`

/** Lets the JVM and V8 compile the servers' code. */
const WARMUP_MS = 3000
const COLUMNS = ['lostConnections', 'writesWithoutResult', 'longestDelayMs'] as const

type MakeCluster = (directory: string) => Promise<Cluster>

const text = { type: 'string' } as const
const options = { systems: text, events: text, count: text, 'etcd-deadline': text }
const { systems, events, count } = readCommandLine(USAGE, { options }, ({ values }) => {
  const deadlineMs = numberOption(values, 'etcd-deadline', 3, numberAtLeast(0.1)) * 1000
  return {
    systems: textOption(values, 'systems', 'ours,apache,etcd')
      .split(',')
      .map((name) => parseSystem(name, deadlineMs)),
    events: textOption(values, 'events', LEADER_EVENTS.join()).split(',').map(parseEvent),
    count: numberOption(values, 'count', 10, integerAtLeast(1)),
  }
})

function parseSystem(name: string, deadlineMs: number): MakeCluster {
  if (name === 'etcd' || name.startsWith('etcd:')) {
    const program = name.replace(/^etcd:/, '')
    const version = etcdVersion(program)
    if (version === null) throw new UsageError(`--systems ${name}: ${program} is not etcd's server, or is not there`)
    return async (directory) => new EtcdMembers({ name: `etcd ${version}`, program, directory, deadlineMs })
  }
  const target = parseTarget(name)
  checkTarget(target)
  return async (directory) => new ZooKeeperCluster(await MeasuredEnsemble.create(target, directory, MEMBERS), name === 'ours')
}

function parseEvent(name: string): LeaderEvent {
  const event = LEADER_EVENTS.find((each) => each === name)
  if (event === undefined) throw new UsageError(`--events ${name}: one of ${LEADER_EVENTS.join(', ')} is expected`)
  return event
}

function cell(spread: Spread | null): string {
  if (spread === null) return '-'
  const [median, min, max] = [spread.median, spread.min, spread.max].map(Math.round)
  return min === max ? `${median}` : `${median} [${min}..${max}]`
}

const directory = scratchDirectory('bench-failover')
const rows = new Map(events.map((event): [LeaderEvent, string[][]] => [event, []]))
for (const makeCluster of systems) {
  const cluster = await makeCluster(mkdtempSync(join(directory, 'system-')))
  await cluster.start()
  await measureFailover(cluster, null, WARMUP_MS)
  for (const event of events) {
    if (event === 'move-leader' && cluster.moveLeader === null) continue
    const changes: FailoverMetrics[] = []
    while (changes.length < count) changes.push(await measureFailover(cluster, event))
    const row = [event, cluster.name, ...COLUMNS.map((column) => cell(spreadOf(changes.map((change) => change[column]))))]
    rows.get(event)?.push(row)
    console.error(row.join(' | '))
  }
  await cluster.kill()
}
const machine = readMachineInfo(directory)
console.log(`${machineText(machine)}.\nMeasured on ${machine.date}: median [minimum..maximum] of ${count} changes.\n`)
const head = ['event', 'system', 'connections lost', 'writes without a result', 'longest delay of a write, ms']
console.log(tableWithHeading('Changes of leader', head, [...rows.values()].flat()))
