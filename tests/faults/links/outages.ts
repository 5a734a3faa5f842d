// Injects a scenario's failures into a new ensemble, and measures what its clients notice. docs/operating/what-happens-if.md
// describes the method.

import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { connect, isZooKeeperError, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { type Lease, Lock } from '@tskeeper/recipes'
import type { ProcessEnsemble } from '../../support/process-ensemble.ts'
import type { ServerTarget } from '../../support/server-process.ts'
import { delay } from '../suite.ts'
import { FailingEnsemble, type FailingEnsembleOptions } from './failing-ensemble.ts'
import type { Scenario, Step } from './failures.ts'
import { COLUMNS, longestPauseMs, type Outage, STALLED_MS } from './outage-report.ts'

export interface OutageOptions extends FailingEnsembleOptions {
  readonly servers: readonly ServerTarget[]
  readonly repeats: number
  /** The directory that receives the servers' logs. */
  readonly logs: string | undefined
}

/** The client's default. */
const WRITER_TIMEOUT_MS = 30_000
const IDLE_TIMEOUTS_MS = [6000, 15_000]
const WRITE_INTERVAL_MS = 100
const DATA = new Uint8Array(1024)
const WARM_UP_MS = 2000
const TICK_MS = 2000
/** Longer than `syncLimit`, and than the idle sessions' timeouts plus a tick. */
const WATCH_MS_MIN = 18_000
const WATCH_MS_MAX = 60_000
/** The ensemble has recovered when all clients have been served for this time. */
const CALM_MS = 5000
const CHECK_MS = 250

/** A client that holds a lock of its own. Unlike `LockHolder`, it can move to another member. */
class Client {
  readonly zk: ZooKeeper
  readonly timeoutMs: number
  readonly lockPath: string
  readonly lease: Lease
  readonly acknowledgedMs: number[] = []

  private constructor(zk: ZooKeeper, timeoutMs: number, lockPath: string, lease: Lease) {
    this.zk = zk
    this.timeoutMs = timeoutMs
    this.lockPath = lockPath
    this.lease = lease
  }

  static async open(members: ProcessEnsemble, id: number, timeoutMs: number, retryWrites = false): Promise<Client> {
    const addressOf = (member: number): string => `127.0.0.1:${members.portsOf(member).client}`
    const options = { sessionTimeoutMs: timeoutMs, renewSession: true, retryWrites, logger: silentLogger }
    // The library chooses its first server at random.
    const zk = await members.eventually(`a client connects to server ${id}`, async () => {
      const candidate = await connect(members.ids.map(addressOf).join(), options)
      if (candidate.server === addressOf(id)) return candidate
      await candidate.close()
      return null
    })
    const lockPath = `/lock-${id}-${timeoutMs}${retryWrites ? '-retrying' : ''}`
    await zk.create(lockPath, null)
    return new Client(zk, timeoutMs, lockPath, await new Lock(zk, lockPath).acquire())
  }

  get isWriter(): boolean {
    return this.timeoutMs === WRITER_TIMEOUT_MS
  }

  get isServed(): boolean {
    if (this.zk.state !== 'connected') return false
    return !this.isWriter || performance.now() - (this.acknowledgedMs.at(-1) ?? 0) < STALLED_MS
  }

  async writeUntilClosed(): Promise<void> {
    while (this.zk.state !== 'closed') {
      try {
        await this.zk.set(this.lockPath, DATA)
        this.acknowledgedMs.push(performance.now())
      } catch (error) {
        if (!isZooKeeperError(error)) throw error
      }
      await delay(WRITE_INTERVAL_MS)
    }
  }
}

/** `roles` has the ids of the leader and its followers. Steps overlap, but on one member each waits for the previous one. */
async function inject(ensemble: FailingEnsemble, roles: readonly number[], steps: readonly Step[]): Promise<void> {
  const injected = new Map<number, Promise<void>>()
  const ids = { leader: roles.slice(0, 1), follower: roles.slice(1, 2), other: roles.slice(2), all: roles }
  let victims: readonly number[] = []
  for (const { failure, target, offsetMs } of steps) {
    await delay(offsetMs)
    if (target === 'successor') victims = [await leaderAmong(ensemble.members, roles.slice(1))]
    else if (target !== 'same') victims = ids[target]
    for (const id of victims) {
      const victim = { id, peers: roles.filter((peer) => peer !== id) }
      const next = Promise.resolve(injected.get(id)).then(() => failure.inject(ensemble, victim))
      injected.set(id, next)
    }
  }
  await Promise.all(injected.values())
}

function leaderAmong(members: ProcessEnsemble, ids: readonly number[]): Promise<number> {
  return members.eventually('a successor leads', async () => {
    const modes = await Promise.all(ids.map((id) => members.mode(id)))
    return ids[modes.indexOf('leader')] ?? null
  })
}

async function awaitRecovery(clients: readonly Client[]): Promise<void> {
  const limitMs = performance.now() + WATCH_MS_MAX
  let endMs = performance.now() + WATCH_MS_MIN
  while (performance.now() < Math.min(endMs, limitMs)) {
    await delay(CHECK_MS)
    if (!clients.every((client) => client.isServed)) endMs = Math.max(endMs, performance.now() + CALM_MS)
  }
}

/** Looks for the locks' nodes, because a disconnected client cannot know whether its session has expired. */
async function expiredSessions(clients: readonly Client[]): Promise<number[] | null> {
  const askThrough = async ({ zk }: Client): Promise<number[]> => {
    const options = { linearizable: true, deadlineMs: CALM_MS }
    const nodes = await Promise.all(clients.map(({ lockPath }) => zk.get(lockPath, options)))
    return clients.filter((_, index) => nodes[index]?.stat.numChildren === 0).map(({ timeoutMs }) => timeoutMs)
  }
  return Promise.any(clients.filter((client) => client.isWriter && client.isServed).map(askThrough)).catch(() => null)
}

async function stateOf(members: ProcessEnsemble, id: number): Promise<string> {
  const exit = members.process(id).exitStatus
  return `${id} ${exit === null ? ((await members.mode(id)) ?? 'not serving') : `exited (${exit.signal ?? exit.code})`}`
}

async function measure(ensemble: FailingEnsemble, steps: readonly Step[]): Promise<Outage> {
  const { members } = ensemble
  await members.whenServing(members.ids)
  const plain = await Promise.all(
    [...IDLE_TIMEOUTS_MS, WRITER_TIMEOUT_MS].flatMap((timeoutMs) => members.ids.map((id) => Client.open(members, id, timeoutMs))),
  )
  // Both kinds share a run, because each client has its own session and node, and moves on its own.
  const retrying = await Promise.all(members.ids.map((id) => Client.open(members, id, WRITER_TIMEOUT_MS, true)))
  const clients = [...plain, ...retrying]
  try {
    const writers = clients.filter((client) => client.isWriter)
    for (const writer of writers) void writer.writeUntilClosed()
    // Otherwise each run would fail at the same point between two pings.
    // oxlint-disable-next-line no-restricted-properties -- only a benchmark runs this
    await delay(WARM_UP_MS + Math.random() * TICK_MS)
    const leader = await members.whenServing(members.ids)
    const roles = [leader, ...members.ids.filter((id) => id !== leader)]
    const startMs = performance.now()
    await inject(ensemble, roles, steps)
    await awaitRecovery(clients)
    const histories = plain.filter((client) => client.isWriter).map((writer) => writer.acknowledgedMs)
    const pauseOf = (history: readonly number[]): number => longestPauseMs(history, startMs, performance.now())
    return {
      ensemblePauseMs: pauseOf(histories.flat()),
      clientPauseMs: Math.max(...histories.map(pauseOf)),
      retryingClientPauseMs: Math.max(...retrying.map((writer) => pauseOf(writer.acknowledgedMs))),
      lostLocks: clients.filter(({ lease }) => lease.signal.aborted).map(({ timeoutMs }) => timeoutMs),
      lostSessions: await expiredSessions(clients),
      members: (await Promise.all(roles.map((id) => stateOf(members, id)))).join(', '),
    }
  } finally {
    await Promise.all(clients.map(({ zk }) => zk.close({ deadlineMs: CHECK_MS })))
  }
}

async function printRun({ name, steps }: Scenario, server: ServerTarget, run: number, options: OutageOptions): Promise<Outage> {
  await using ensemble = await FailingEnsemble.start(server, options)
  const outage = await measure(ensemble, steps)
  const figures = Object.entries(COLUMNS).map(([column, textOf]) => `${column} ${textOf([outage])}`)
  console.log(`${name}, ${server}: ${figures.join(', ')}; ${outage.members}`)
  if (options.logs !== undefined) {
    for (const id of ensemble.members.ids) {
      const copy = join(options.logs, name, `${server}-${run}`, `server-${id}`)
      cpSync(join(ensemble.members.serverDirectory(id), 'logs'), copy, { recursive: true })
    }
  }
  return outage
}

export async function printOutages(scenarios: readonly Scenario[], options: OutageOptions): Promise<void> {
  console.log("Losses list the clients' session timeouts. Each line ends with the states of leader, follower and other.")
  const rows = scenarios.map((scenario) => ({
    scenario,
    results: new Map<ServerTarget, Outage[]>(options.servers.map((server) => [server, []])),
  }))
  for (let run = 1; run <= options.repeats; run++) {
    for (const { scenario, results } of rows) {
      for (const [server, outages] of results) outages.push(await printRun(scenario, server, run, options))
    }
  }
  const columns = Object.keys(COLUMNS)
  console.log(`\n| ${options.servers.join(' / ')} | ${columns.join(' | ')} |\n|---|${'---:|'.repeat(columns.length)}`)
  for (const { scenario, results } of rows) {
    const entries = Object.values(COLUMNS).map((textOf) => [...results.values()].map(textOf).join(' / '))
    console.log(`| ${scenario.name} | ${entries.join(' | ')} |`)
  }
}
